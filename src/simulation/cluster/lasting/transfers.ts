// Observes the transfers of leaderships and snapshots. Needless ones only slow a cluster down, so the bounds
// on requests would not reveal them.

import type { Ready } from '../../../core/contract.ts';
import type { GroupId, NodeId } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import type { InstallSnapshot } from '../../../core/raft/contract.ts';
import type { MachineView, Observer } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';

/** A disk that is this much slower than the others must not lead. */
const stalledMs = 2 * limits.electionTicksMax * limits.tickMs;
/** Longer than a leader waits before it returns a group to its preferred node. */
const returnMs = 5000;
/** A leader may repeat this many chunks of a snapshot while it learns how slow the network is. */
const repetitionsMax = 6;

export class Transfers implements Observer {
  /** By `group receiver chunk`. A snapshot that starts again and again therefore adds nothing. */
  readonly #chunks = new Set<string>();
  /** The nodes whose disks have stalled, with the groups that they have handed over since. */
  readonly #stalled = new Map<NodeId, Set<GroupId>>();

  /** The messages of each snapshot. Null while frames may get lost, so that repetitions are needed. */
  #sent: Map<string, number> | null = null;

  /** The number of different snapshot chunks that were sent. */
  get chunks(): number {
    return this.#chunks.size;
  }

  /** How much longer the phase must last to see whether a leadership returns. */
  get observationMs(): number {
    return [...this.#stalled.values()].some(({ size }) => size > 0) ? returnMs : 0;
  }

  /**
   * Forgets which chunks were sent. Called when the check begins to wait for a request or a change and waits
   * for no other, so that a chunk which is sent again for a later snapshot extends the wait again.
   */
  forgetChunks(): void {
    this.#chunks.clear();
  }

  limitRepetitions(): void {
    this.#sent = new Map();
  }

  onSlowDisk(node: NodeId, delayMs: number): void {
    if (delayMs >= stalledMs) this.#stalled.set(node, new Set());
  }

  onEnd({ name }: MachineView): void {
    this.#stalled.delete(name);
  }

  onRecovery(): void {
    this.#stalled.clear();
    this.#sent = null;
  }

  onReady({ name }: MachineView, { messages }: Ready): void {
    for (const { to, message: envelope } of messages) {
      if (envelope.kind === 'pbft' && envelope.message.kind === 'state')
        this.#chunks.add(`0 ${to} ${envelope.message.chunk}`);
      if (envelope.kind !== 'group') continue;
      const { group, message } = envelope;
      if (message.kind === 'install-snapshot') this.#onChunk(group, to, message);
      if (message.kind !== 'timeout-now') continue;
      this.#stalled.get(name)?.add(group);
      if (!this.#stalled.get(to)?.has(group)) continue;
      const facts = `group ${group}: ${name} returned the leadership to ${to}, whose disk is still stalled`;
      throw new Violation('lasting-progress', facts, { group });
    }
  }

  #onChunk(group: GroupId, to: NodeId, { term, index, chunk, chunks }: InstallSnapshot): void {
    this.#chunks.add(`${group} ${to} ${chunk}`);
    const name = `${group} ${to} ${term} ${index}`;
    const count = (this.#sent?.get(name) ?? 0) + 1;
    this.#sent?.set(name, count);
    if (count <= 1.5 * chunks + repetitionsMax) return;
    const facts = `group ${group}: ${chunks} chunks took ${count} messages to ${to}, although none was lost`;
    throw new Violation('lasting-progress', facts, { group });
  }
}
