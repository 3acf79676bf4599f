// Runs asynchronous work on many items, several at a time.

/**
 * After a failure of the work or of the iteration, it starts nothing more. It still waits for what is
 * running, so that the caller's counts are final, and then rejects with the first error.
 */
export async function forEachConcurrently<Item>(
  items: Iterable<Item> | AsyncIterable<Item>,
  concurrency: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  const running = new Set<Promise<unknown>>();
  const failures: unknown[] = [];
  let onRoom = (): void => undefined;
  try {
    for await (const item of items) {
      if (running.size >= concurrency)
        await new Promise<void>((resolve) => {
          onRoom = resolve;
        });
      if (failures.length > 0) break;
      const ended: Promise<unknown> = work(item)
        .catch((cause: unknown) => failures.push(cause))
        .finally(() => {
          running.delete(ended);
          onRoom();
        });
      running.add(ended);
    }
  } catch (cause) {
    failures.push(cause);
  }
  await Promise.all(running);
  if (failures.length > 0) throw failures[0];
}
