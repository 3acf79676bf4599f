// Long streams move in arrays, because a step of an async generator costs more than most work on an item.

export type Pages<Item> = AsyncIterable<readonly Item[]>;

/** Few enough that the items of a page are collected while they are young. */
const pageItemsMax = 1000;
const pageBytesMax = 1 << 20;

export function* paginate<Item extends { readonly value: Uint8Array }>(
  items: Iterable<Item>,
): Generator<Item[]> {
  let page: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    bytes += item.value.length;
    if (page.push(item) < pageItemsMax && bytes < pageBytesMax) continue;
    yield page;
    page = [];
    bytes = 0;
  }
  if (page.length > 0) yield page;
}
