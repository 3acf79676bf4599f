// Infers the order of writes to a register from the steps of single transactions. It needs no version
// order, so it also finds G0 where transactions see each other's uncommitted writes.

import { componentsOf, type DependencyGraph } from './dependency-graph.ts';
import type { Transaction, TransactionStep } from './steps.ts';

interface Overwrite {
  readonly from: number;
  readonly to: number;
  readonly why: string;
}

/** Adds the ww edges. `writerOf` returns the committed transaction whose value a read returned, if any. */
export function addOverwrites(
  graph: DependencyGraph,
  transactions: readonly Transaction[],
  writerOf: (read: TransactionStep) => Transaction | undefined,
): void {
  const suspected: Overwrite[] = [];
  for (const { node, steps } of transactions) {
    const writes = new Map<string, TransactionStep>();
    const reads = new Map<string, (readonly [TransactionStep, Transaction])[]>();
    for (const step of steps) {
      const { key, text } = step;
      if (step.kind === 'write') {
        // A write replaces the values that its transaction has read before.
        for (const [read, writer] of reads.get(key) ?? []) {
          const why = `it wrote ${text} to key ${key} after reading ${read.text}, which the other wrote`;
          graph.add({ from: writer.node, to: node, kind: 'ww', why });
        }
        reads.delete(key);
        writes.set(key, step);
        continue;
      }
      const writer = writerOf(step);
      const own = writes.get(key);
      if (writer === undefined || writer.node === node) continue;
      reads.set(key, [...(reads.get(key) ?? []), [step, writer]]);
      if (own === undefined) continue;
      const why = `it wrote ${text} to key ${key}, which the other read after writing ${own.text}`;
      suspected.push({ from: node, to: writer.node, why });
    }
  }
  for (const each of withinCycles(suspected, graph.size)) graph.add({ ...each, kind: 'ww' });
}

/**
 * Keeps only the overwrites that are part of a cycle. If a transaction writes a key and then reads another
 * value, it was either overwritten or read a stale value, which weak isolation levels allow. So one such read
 * proves nothing. But in a cycle of them, the reads cannot all have been stale.
 */
function withinCycles(overwrites: readonly Overwrite[], size: number): readonly Overwrite[] {
  if (overwrites.length === 0) return [];
  const successors = Array.from({ length: size }, (): number[] => []);
  for (const { from, to } of overwrites) successors[from]?.push(to);
  const components = componentsOf(size, (node) => successors[node] ?? []);
  return overwrites.filter(({ from, to }) => components[from] === components[to]);
}
