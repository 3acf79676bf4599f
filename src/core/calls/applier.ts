// Carries out one output of a Raft group in the order of its contract: queue what must become durable,
// send messages, apply committed entries, and settle the calls that waited for them.

import type { HybridClock } from '../clocks/hlc.ts';
import type { ControlResult } from '../control/command-outcome.ts';
import type { Control } from '../control/control.ts';
import { isLockCommand } from '../control/lock-table.ts';
import type { ApplyResult, Partition } from '../data/partition.ts';
import type { Snapshot } from '../model/applied-state.ts';
import { assert } from '../model/assert.ts';
import type { Command, DataCommand } from '../model/command.ts';
import type { Entry } from '../model/configuration.ts';
import type { ControlRow } from '../model/control-row.ts';
import { controlGroup, type LogIndex } from '../model/ids.ts';
import type { RaftOutput } from '../raft/contract.ts';
import type { Durability, Outbox, StateSaver } from '../replicas/durability.ts';
import type { Replica } from '../replicas/replica.ts';
import type { Calls } from './calls.ts';
import type { Reads, Turns } from './reads.ts';
import type { TentativeWrites } from './tentative-writes.ts';
import type { TransactionCalls } from './transaction-calls.ts';

export interface ApplierOptions {
  readonly clock: HybridClock;
  readonly durability: Durability;
  readonly outbox: Outbox;
  readonly calls: Calls;
  readonly reads: Reads;
  readonly tentativeWrites: TentativeWrites;
  readonly saver: StateSaver;
  readonly transactions: TransactionCalls;
  readonly turns: Turns;
  /** Called when reads were confirmed or lost. */
  readonly onReads: (replica: Replica, output: RaftOutput) => void;
  /** Called when the cluster's metadata, such as its members and settings, may have changed. */
  readonly onRow: (row: ControlRow, index: LogIndex) => void;
}

export class Applier {
  readonly #options: ApplierOptions;

  constructor(options: ApplierOptions) {
    this.#options = options;
  }

  carryOut(replica: Replica, output: RaftOutput): void {
    const { durability, outbox, reads, onReads } = this.#options;
    if (output.persist) {
      if (output.persist.snapshot) this.#install(replica, output.persist.snapshot);
      durability.addRaft(replica, output.persist);
    }
    const { group } = replica;
    for (const { to, message, lane } of output.messages)
      outbox.send(to, { kind: 'group', group, message }, lane);
    if (group === controlGroup) outbox.report(output.decisions);
    if (output.committed.length > 0) this.#applyAll(replica, output.committed);
    reads.onOutput(replica, output);
    if (output.reads.length + output.lostReads.length > 0) onReads(replica, output);
  }

  #install(replica: Replica, snapshot: Snapshot): void {
    const { calls, clock, durability, outbox, tentativeWrites, onRow } = this.#options;
    replica.install(snapshot, durability.openNumber);
    const { machine } = replica;
    if (machine.kind === 'data') clock.raise(machine.partition.hlc);
    calls.onSnapshotInstalled(replica);
    tentativeWrites.settle(replica);
    if (machine.kind === 'control') onRow(machine.control.row, replica.appliedIndex);
    const { index, term } = snapshot.point;
    outbox.event('snapshot-installed', replica.group, { index, term });
  }

  #applyAll(replica: Replica, entries: readonly Entry[]): void {
    const { machine } = replica;
    if (machine.kind === 'control') this.#applyControl(replica, machine.control, entries);
    else this.#applyData(replica, machine.partition, entries);
  }

  #applyControl(replica: Replica, control: Control, entries: readonly Entry[]): void {
    const { calls, onRow } = this.#options;
    const before = control.row;
    for (const entry of entries) {
      const outcome = applyToControl(control, entry);
      replica.advance(entry);
      calls.wake(replica, 'entry', { entry, outcome }, entry.index);
    }
    this.#onApplied(replica, entries);
    if (control.row !== before) onRow(control.row, replica.appliedIndex);
  }

  #applyData(replica: Replica, partition: Partition, entries: readonly Entry[]): void {
    const { calls, tentativeWrites, transactions, turns, clock } = this.#options;
    let merged = false;
    for (const entry of entries) {
      const outcome = applyToPartition(partition, entry);
      replica.advance(entry);
      // The response to this entry has the clock, which must not be behind the entry's timestamp.
      clock.raise(partition.hlc);
      merged ||= outcome?.kind === 'merged';
      calls.wake(replica, 'entry', { entry, outcome }, entry.index);
      if (outcome !== null) transactions.onApplied(replica, outcome);
    }
    if (merged) tentativeWrites.settle(replica);
    turns.onApplied(replica, entries);
    this.#onApplied(replica, entries);
  }

  #onApplied(replica: Replica, entries: readonly Entry[]): void {
    replica.raft.onApplied(replica.appliedIndex);
    this.#options.saver.onApplied(entries.length);
    this.#options.calls.onState(replica);
  }
}

/** Applies an entry to a partition. Returns null if the entry is not a command. */
export function applyToPartition(
  partition: Partition,
  { index, term, payload }: Entry,
): ApplyResult | null {
  if (payload.kind !== 'command') return null;
  const { command } = payload;
  assert(isDataCommand(command), () => `${command.kind} in a partition`);
  return partition.apply({ index, term }, command);
}

/** Applies an entry to the control group. Returns null if the entry is not a command. */
function applyToControl(control: Control, { index, payload }: Entry): ControlResult | null {
  if (payload.kind !== 'command') return null;
  const { command } = payload;
  assert(!isDataCommand(command), () => `${command.kind} in the control group`);
  return isLockCommand(command) ? control.locks.apply(command, index) : control.apply(command);
}

function isDataCommand(command: Command): command is DataCommand {
  switch (command.kind) {
    case 'write':
    case 'merge':
    case 'watermark':
    case 'owner-released':
    case 'prepare':
    case 'resolve':
    case 'commit':
    case 'abort':
    case 'forget':
    case 'raise':
    case 'expire':
      return true;
    default:
      return false;
  }
}
