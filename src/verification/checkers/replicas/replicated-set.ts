// Checks a set that is read at every node, during the run and after it. A read may be stale, as in Jepsen's
// set-full, and is then only counted. But a node must not lose an acknowledged element while it runs, and the
// final reads must be complete.

import type { Operation } from '../history/history.ts';
import { canonical } from '../history/json.ts';
import { type Anomaly, type CheckerResult, resultOf, unknownResult } from '../result.ts';
import {
  type AddIndex,
  findDuplicate,
  findUnexpected,
  indexAdds,
  type SetRead,
  setReadOf,
} from '../set.ts';
import { checkFinalReads } from './final-reads.ts';

export function checkReplicatedSet(operations: readonly Operation[]): CheckerResult {
  const about = { model: 'set', operations: operations.length };
  const reads = operations.filter(({ f, outcome }) => f === 'read' && outcome === 'ok');
  const findings = new ReadFindings(
    operations.filter(({ f }) => f === 'add'),
    reads.filter(({ isFinal }) => isFinal),
  );
  for (const read of reads) findings.add(read);
  const anomalies = [...checkFinalReads('set', operations), ...findings.anomalies];
  const result =
    anomalies.length === 0 && !reads.some(({ isFinal }) => isFinal)
      ? unknownResult(about, 'there is no final read, so lost elements would not have been noticed')
      : resultOf(about, anomalies);
  return { ...result, warnings: findings.warnings };
}

/** Takes the reads in the order of their calls, and keeps only the latest one of each node. */
class ReadFindings {
  readonly #adds: AddIndex;
  /** An element that no final read has is lost, so a read without it is not stale. */
  readonly #isLost: (element: string) => boolean;
  /** When the adds were acknowledged, in ascending order. */
  readonly #acknowledgments: readonly number[];
  readonly #latest = new Map<string | undefined, SetRead>();
  /** Elements that vanished, but were never acknowledged. */
  readonly #rolledBack = new Set<string>();
  #vanished: readonly Anomaly[] = [];
  #unexpected: readonly Anomaly[] = [];
  #duplicates = { count: 0, anomalies: [] as readonly Anomaly[] };
  #reads = 0;
  #staleReads = 0;
  #acknowledged = 0;

  constructor(adds: readonly Operation[], finals: readonly Operation[]) {
    const kept = finals.map((read) => setReadOf(read).set);
    this.#isLost = (element) => kept.length > 0 && !kept.some((set) => set.has(element));
    this.#adds = indexAdds(adds);
    this.#acknowledgments = adds
      .filter(({ input }) => !this.#isLost(canonical(input)))
      .flatMap(({ outcome, return: end }) => (outcome === 'ok' && end !== null ? [end] : []))
      .sort((a, b) => a - b);
  }

  get anomalies(): readonly Anomaly[] {
    return [...this.#vanished, ...this.#unexpected, ...this.#duplicates.anomalies];
  }

  get warnings(): readonly string[] {
    const stale = this.#staleReads;
    const rolledBack = this.#rolledBack.size;
    return [
      ...(stale > 0
        ? [`stale reads: ${stale} of ${this.#reads} lacked an acknowledged element`]
        : []),
      ...(rolledBack > 0
        ? [`elements that were read without an acknowledgment, and then vanished: ${rolledBack}`]
        : []),
    ];
  }

  add(read: Operation): void {
    const view = setReadOf(read);
    this.#countIfStale(view.set, read.call);
    this.#compareWithPrevious(view);
    if (this.#unexpected.length === 0) this.#unexpected = findUnexpected(view, this.#adds);
    const count = view.elements.length - view.set.size;
    if (count > this.#duplicates.count)
      this.#duplicates = { count, anomalies: findDuplicate(view, this.#adds) };
  }

  #countIfStale(elements: ReadonlySet<string>, call: number): void {
    while ((this.#acknowledgments[this.#acknowledged] ?? Infinity) < call) this.#acknowledged += 1;
    let found = 0;
    for (const element of elements) {
      const add = this.#adds.get(element);
      if (add?.outcome === 'ok' && (add.return ?? Infinity) < call && !this.#isLost(element))
        found += 1;
    }
    this.#reads += 1;
    if (found < this.#acknowledged) this.#staleReads += 1;
  }

  #compareWithPrevious(view: SetRead): void {
    const { read, set } = view;
    const previous = this.#latest.get(read.node);
    this.#latest.set(read.node, view);
    if (previous === undefined || previous.read.incarnation !== read.incarnation) return;
    const gone = [...previous.set].filter((element) => !set.has(element));
    const adds = gone.flatMap((element) => this.#adds.get(element) ?? []);
    for (const { input, outcome } of adds)
      if (outcome === 'unknown') this.#rolledBack.add(canonical(input));
    const acknowledged = adds.filter(({ outcome }) => outcome === 'ok');
    if (this.#vanished.length === 0)
      this.#vanished = describeVanished(acknowledged, previous.read, read);
  }
}

function describeVanished(
  adds: readonly Operation[],
  before: Operation,
  after: Operation,
): readonly Anomaly[] {
  const add = adds.at(-1);
  if (add === undefined) return [];
  const what = `${canonical(add.input)}${adds.length > 1 ? ` and ${adds.length - 1} more` : ''}`;
  const reads = `the read on line ${before.line} returned ${what}, but that on line ${after.line} did not`;
  const why = `acknowledged elements vanished from ${after.node}, which had not restarted: ${reads}`;
  const witness = [add, before, after].sort((a, b) => a.call - b.call);
  return [{ name: 'vanished-element', why, story: [], witness }];
}
