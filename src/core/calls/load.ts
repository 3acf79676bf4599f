// Counts the requests that this node executes for each partition. The counters belong to the process and not
// to a replica, so they only grow until the node restarts.

import type { GroupId } from '../model/ids.ts';
import { isOf, uncountedIdMin } from '../model/operation.ts';
import type { RequestCounts } from '../model/status.ts';
import type { Call } from './calls.ts';

export class Load {
  /** By group. */
  readonly #counts: { readonly group: GroupId; reads: number; writes: number }[] = [];

  /** Omits the partitions without requests. */
  get counts(): readonly RequestCounts[] {
    return this.#counts.flatMap((counts) => ({ ...counts }));
  }

  /** A transaction counts for all its partitions here, because the other leaders get no request for it. */
  count(call: Call, group: GroupId): void {
    const { request, caller } = call;
    const isUncounted = caller.kind === 'node' ? caller.isUncounted : request.id >= uncountedIdMin;
    if (isUncounted || call.isCounted) return;
    const { operation } = request;
    call.isCounted = true;
    if (operation.kind === 'get' || operation.kind === 'scan') this.#of(group).reads += 1;
    else if (isOf(operation, 'write', 'range')) this.#of(group).writes += 1;
    else if (operation.kind === 'transact') {
      for (const { group: touched, part } of operation.parts)
        this.#of(touched)[part.writes.length > 0 ? 'writes' : 'reads'] += 1;
    }
  }

  #of(group: GroupId) {
    this.#counts[group] ??= { group, reads: 0, writes: 0 };
    return this.#counts[group];
  }
}
