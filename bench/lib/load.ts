// Closed-loop load: a fixed number of callers, each of which waits for its result before sending
// the next request. Several stores are measured in turn, one second at a time, so that changes in
// the speed of the machine affect all of them.

/**
 * One operation. Its number is unique within a measurement of a store. If it rejects, the program
 * ends.
 */
export type Operation = (number: number) => Promise<unknown>;

export interface LoadOptions {
  /** Number of concurrent callers. */
  readonly inFlight: number;
  /** Whole seconds per store. */
  readonly seconds: number;
}

interface MeasuredStore {
  readonly operation: Operation;
  /** Number of the next operation. */
  number: number;
  operations: number;
  elapsedMs: number;
}

/**
 * Returns the operations per second of each store, in the given order. Each one is warmed up for a
 * second first. `onTurn` is called with the position of the store that is measured next.
 */
export async function compareInTurn(
  operations: readonly Operation[],
  { inFlight, seconds, onTurn }: LoadOptions & { readonly onTurn?: (store: number) => void },
): Promise<number[]> {
  const stores = operations.map(
    (operation): MeasuredStore => ({ operation, number: 0, operations: 0, elapsedMs: 0 }),
  );
  for (const [index, store] of stores.entries()) {
    onTurn?.(index);
    await runForASecond(store, inFlight);
  }
  for (const turn of turns(stores, Math.max(1, Math.floor(seconds)))) {
    for (const store of turn) {
      onTurn?.(stores.indexOf(store));
      const begin = performance.now();
      store.operations += await runForASecond(store, inFlight);
      store.elapsedMs += performance.now() - begin;
    }
  }
  return stores.map((store) => (store.operations * 1000) / store.elapsedMs);
}

/**
 * Each measurement is influenced by the one before it, so the order is rotated and every second
 * time reversed. With three stores, six turns cover all possible orders.
 */
function turns(stores: readonly MeasuredStore[], count: number): MeasuredStore[][] {
  return Array.from({ length: count }, (_, turn) => {
    const from = turn % stores.length;
    const order = [...stores.slice(from), ...stores.slice(0, from)];
    return turn % 2 === 0 ? order : order.reverse();
  });
}

async function runForASecond(store: MeasuredStore, inFlight: number): Promise<number> {
  const operation = () => store.operation(store.number++);
  return runFor({ inFlight, seconds: 1, operation });
}

/** Returns the number of operations after the last one has finished. */
export async function runFor({
  inFlight,
  seconds,
  operation,
}: LoadOptions & { readonly operation: Operation }): Promise<number> {
  const end = performance.now() + seconds * 1000;
  let next = 0;
  const caller = async (): Promise<void> => {
    while (performance.now() < end) await operation(next++);
  };
  await Promise.all(Array.from({ length: inFlight }, caller));
  return next;
}
