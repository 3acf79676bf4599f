// What this node's replica of the control group says about the leases that keys belong to. The replica may be
// behind, but the id of a lease is the index of its first entry, and a lease that has ended never returns.

import type { ClusterTime } from '../clocks/hlc.ts';
import type { LeaseView } from '../data/expiries.ts';
import type { LeaseRow } from '../model/applied-state.ts';
import type { LogIndex } from '../model/ids.ts';
import { limits } from '../model/limits.ts';
import type { Replicas } from './replica.ts';

export class KnownLeases implements LeaseView {
  readonly #replicas: Replicas;
  readonly #time: ClusterTime;

  constructor(replicas: Replicas, time: ClusterTime) {
    this.#replicas = replicas;
    this.#time = time;
  }

  hasEnded(lease: LogIndex): boolean {
    return lease <= (this.#replicas.control?.appliedIndex ?? 0) && this.#find(lease) === undefined;
  }

  endMs(lease: LogIndex): number {
    const leftMs = this.hasEnded(lease) ? 0 : (this.#find(lease)?.ttlMs ?? limits.leaseMsMax);
    return Math.ceil(this.#time.latestMs) + leftMs;
  }

  /** A key of a lease that never began would stay forever, so the client must ask again until it is known. */
  refusalOf(leases: readonly LogIndex[]) {
    const lease = leases.find((each) => this.#find(each) === undefined);
    if (lease === undefined) return null;
    if (this.hasEnded(lease))
      return { reason: 'lease-gone', message: `the lease ${lease} has ended` } as const;
    return { reason: 'overloaded', message: `this node knows of no lease ${lease}` } as const;
  }

  #find(lease: LogIndex): LeaseRow | undefined {
    const machine = this.#replicas.control?.machine;
    return machine?.kind === 'control'
      ? machine.control.locks.leases.get(String(lease))
      : undefined;
  }
}
