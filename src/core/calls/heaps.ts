// Which nodes are short of memory, and which requests must be refused for that. A follower has to store all
// that its leader accepts, so one full node stops the growth of all partitions.

import type { NodeId } from '../model/ids.ts';
import { isOf, type Operation } from '../model/operation.ts';
import type { MemoryPressure } from '../model/status.ts';
import type { Liveness } from '../replicas/liveness.ts';

export class Heaps {
  readonly #liveness: Pick<Liveness, 'reachable'>;
  /** What the nodes have last reported, if it is not `none`. */
  readonly #pressures = new Map<NodeId, MemoryPressure>();

  constructor(liveness: Pick<Liveness, 'reachable'>) {
    this.#liveness = liveness;
  }

  set(node: NodeId, pressure: MemoryPressure): void {
    if (pressure === 'none') this.#pressures.delete(node);
    else this.#pressures.set(node, pressure);
  }

  pressureOf(node: NodeId): MemoryPressure {
    return this.#pressures.get(node) ?? 'none';
  }

  /** A node that cannot be reached gets no data, so it does not count. */
  refusalOf(operation: Operation) {
    if (this.#pressures.size === 0) return null;
    for (const [node, pressure] of this.#pressures)
      if (this.#liveness.reachable(node) && isRefusedUnder(pressure, operation))
        return { reason: 'memory-full', message: `the heap of ${node} is full` } as const;
    return null;
  }
}

/** A delete needs memory for its tombstone before it frees any, so a `critical` node refuses it too. */
export function isRefusedUnder(pressure: MemoryPressure, operation: Operation): boolean {
  if (pressure !== 'critical') return pressure === 'full' && storesValue(operation);
  return isOf(operation, 'write', 'range') || transactionWrites(operation).length > 0;
}

/** True for a write that is not only a delete. */
export function storesValue(operation: Operation): boolean {
  if (isOf(operation, 'write')) return operation.kind !== 'delete';
  return transactionWrites(operation).some(({ value }) => value !== null);
}

function transactionWrites(operation: Operation) {
  return operation.kind === 'transact' ? operation.parts.flatMap(({ part }) => part.writes) : [];
}
