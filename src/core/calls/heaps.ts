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
    for (const [node, pressure] of this.#pressures) {
      const reason = this.#liveness.reachable(node) ? reasonFor(operation, pressure) : null;
      if (reason !== null) return { reason, message: `the heap of ${node} is full` };
    }
    return null;
  }
}

/** Why a node under this pressure refuses the operation, or null. Clients retry `overloaded`. */
export function reasonFor(
  operation: Operation,
  pressure: MemoryPressure,
): 'memory-full' | 'overloaded' | null {
  if (pressure === 'none') return null;
  const writes =
    operation.kind === 'transact' ? operation.parts.flatMap(({ part }) => part.writes) : [];
  const isWrite = isOf(operation, 'write');
  if ((isWrite && operation.kind !== 'delete') || writes.some(({ value }) => value !== null))
    return 'memory-full';
  return pressure === 'critical' && (isWrite || writes.length > 0) ? 'overloaded' : null;
}
