// Binary search in anything that has a length and items by index.

/**
 * Returns the index of the first item for which `holds` is true, or the length if there is none. `holds` must
 * also be true for all later items.
 */
export function firstWhere<Item>(
  items: { readonly length: number; at(index: number): Item | undefined },
  holds: (item: Item) => boolean,
): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(items.at(middle) as Item)) high = middle;
    else low = middle + 1;
  }
  return low;
}
