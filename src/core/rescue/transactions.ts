// Finishes the transactions of a rescue. The surviving logs end at different times, and some are missing, so
// a transaction can be committed in one partition and unknown to another.
//
//   some partition knows that it has committed ─► write all prepared parts; partial if one is missing
//   some partition knows that it has aborted   ─► drop them
//   neither                                    ─► drop them; undecided

import type { ApplyResult } from '../data/partition.ts';
import type { StateRow } from '../model/applied-state.ts';
import type { Command } from '../model/command.ts';
import type { GroupId } from '../model/ids.ts';
import type { SessionRef } from '../model/operation.ts';
import { type Part, type TransactionOutcome, transactionName } from '../model/transaction.ts';
import type { RescuedPartition } from './partition.ts';

export interface TransactionDoubts {
  /** Committed, and rescued without what they did in the `missing` partitions. */
  readonly partialTransactions: readonly DoubtfulTransaction[];
  /** Left out, because no survivor knows what the `missing` partition has decided. */
  readonly undecidedTransactions: readonly DoubtfulTransaction[];
  /** False if old entries were deleted from a log, so that older transactions may be partial too. */
  readonly hasWholeLogs: boolean;
}

export interface DoubtfulTransaction {
  readonly name: string;
  /** The keys that it writes outside the `missing` partitions, as far as the logs still have them. */
  readonly keys: readonly string[];
  readonly missing: readonly GroupId[];
}

/** What the survivors know about one transaction. */
interface Evidence {
  readonly txn: SessionRef;
  readonly anchor: GroupId;
  /** The partitions that are known to take part. A part is null if no surviving log has it. */
  readonly parts: Map<GroupId, Part | null>;
  /** The first outcome that each partition has learned. A later one finds nothing left to resolve. */
  readonly outcomes: Map<GroupId, TransactionOutcome>;
  /** The partitions that have accepted their part, provided that the transaction has committed. */
  readonly accepted: Set<GroupId>;
}

export class TransactionEvidence {
  readonly #partitions: ReadonlyMap<GroupId, RescuedPartition>;
  readonly #byName = new Map<string, Evidence>();

  /** The logs must not be applied yet. */
  constructor(partitions: ReadonlyMap<GroupId, RescuedPartition>) {
    this.#partitions = partitions;
    for (const [group, { replica }] of partitions) {
      for (const row of replica.rows) this.#add(group, row);
      for (const { payload } of replica.entries)
        if (payload.kind === 'command') this.#add(group, payload.command);
    }
    // A partition refuses a part once the client's session has moved past it. So if the transaction has
    // committed, such a session proves that the part came earlier. That holds only for the stored state,
    // because the entries after it may be those of a deposed leader.
    for (const evidence of this.#byName.values())
      for (const group of evidence.parts.keys()) {
        const known = partitions.get(group)?.state.transactions.decisionOn(evidence.txn);
        if (known) evidence.accepted.add(group);
        if (known && known.outcome !== 'gone') learn(evidence, group, known.outcome);
      }
  }

  /** Must be called for each entry that is applied after the stored state. */
  onApplied(group: GroupId, result: ApplyResult): void {
    if (result.kind === 'voted' && result.no === null)
      this.#of(result.txn, result.anchor).accepted.add(group);
    if (result.kind !== 'decided' || result.outcome === 'gone') return;
    const evidence = this.#of(result.txn, group);
    evidence.accepted.add(group);
    learn(evidence, group, result.outcome);
  }

  /** Writes or drops every prepared part. */
  resolveAll(): TransactionDoubts {
    const partial: DoubtfulTransaction[] = [];
    const undecided: DoubtfulTransaction[] = [];
    for (const evidence of this.#byName.values()) {
      const { parts, outcomes, accepted, anchor } = evidence;
      const isCommitted = [...outcomes.values()].includes('committed');
      const wasOpen = this.#resolve(evidence, isCommitted ? 'committed' : 'aborted');
      const lacks = (group: GroupId) => !accepted.has(group) || outcomes.get(group) === 'aborted';
      if (isCommitted) partial.push(...describe(evidence, [...parts.keys()].filter(lacks)));
      else if (wasOpen && outcomes.size === 0) undecided.push(...describe(evidence, [anchor]));
    }
    return {
      partialTransactions: partial,
      undecidedTransactions: undecided,
      hasWholeLogs: [...this.#partitions.values()].every(
        ({ replica }) => replica.start.index === 0,
      ),
    };
  }

  /** Returns false if no partition was waiting for the outcome. */
  #resolve({ txn, anchor, parts }: Evidence, outcome: TransactionOutcome): boolean {
    const waiting = [...parts.keys()]
      .flatMap((group) => this.#partitions.get(group) ?? [])
      .filter(({ state }) => state.transactions.isPrepared(transactionName(txn)));
    for (const partition of waiting)
      partition.append({ kind: 'resolve', txn, anchor, outcome, hlc: partition.state.hlc });
    return waiting.length > 0;
  }

  #add(group: GroupId, found: StateRow | Command): void {
    if (found.kind === 'prepare' || found.kind === 'prepared')
      this.#of(found.txn, found.anchor).parts.set(group, found.part);
    // A `commit` entry is no outcome yet, because applying it can still abort the transaction.
    else if (found.kind === 'commit')
      this.#of(found.txn, group, found.others).parts.set(group, found.part);
    else if (found.kind === 'decided') this.#of(found.txn, group, found.others);
    else if (found.kind === 'resolve')
      learn(this.#of(found.txn, found.anchor, [group]), group, found.outcome);
    else if (found.kind === 'forget')
      for (const txn of found.txns) learn(this.#of(txn, group), group, 'committed');
  }

  #of(txn: SessionRef, anchor: GroupId, others: readonly GroupId[] = []): Evidence {
    const name = transactionName(txn);
    const evidence: Evidence = this.#byName.get(name) ?? {
      txn,
      anchor,
      parts: new Map([[anchor, null]]),
      outcomes: new Map(),
      accepted: new Set(),
    };
    this.#byName.set(name, evidence);
    for (const group of others) if (!evidence.parts.has(group)) evidence.parts.set(group, null);
    return evidence;
  }
}

function learn({ outcomes }: Evidence, group: GroupId, outcome: TransactionOutcome): void {
  if (!outcomes.has(group)) outcomes.set(group, outcome);
}

/** Returns nothing if no partition is missing, or if the transaction only reads in the others. */
function describe({ txn, parts }: Evidence, missing: GroupId[]): DoubtfulTransaction[] {
  const present = [...parts].flatMap(([group, part]) => (missing.includes(group) ? [] : [part]));
  if (missing.length === 0 || present.every((part) => part?.writes.length === 0)) return [];
  const keys = present.flatMap((part) => part?.writes.map(({ key }) => key) ?? []);
  return [{ name: transactionName(txn), keys, missing: missing.sort((a, b) => a - b) }];
}
