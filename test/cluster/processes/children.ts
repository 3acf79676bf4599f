// Lets tests find the processes that a command has started.

import { ProcessTable } from '../../../src/cluster/processes/processes.ts';

/** The children of every process that has any. */
export function childrenOf(): ReadonlyMap<number, readonly number[]> {
  const children = new Map<number, number[]>();
  for (const { pid, parent } of new ProcessTable().entries.values())
    children.set(parent, [...(children.get(parent) ?? []), pid]);
  return children;
}
