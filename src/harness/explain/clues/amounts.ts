// Finds the two reads between which a counter or the balances of a bank went wrong. A number does not
// reveal which write is missing or duplicated, so each read is compared with the sums that the writes
// allow.

import { sum } from '../../../foundation/arrays.ts';
import type { Operation } from '../../../verification/checkers/history/history.ts';
import { isMap } from '../../../verification/checkers/history/json.ts';
import { type FoundClue, placeOf, precedes } from './clues.ts';

/** Amounts by account. A counter has a single account with an empty name. */
type Amounts = ReadonlyMap<string, number>;

/** The range that the writes allow for an account at the time of one read. */
interface Bounds {
  readonly account: string;
  readonly least: number;
  readonly most: number;
}

interface Reading {
  readonly operation: Operation;
  /** The bounds that the read violates. Empty if the read is correct. */
  readonly broken: readonly Bounds[];
  /** True if no acknowledged write overlaps the read. Such a write could hide an error of the same size. */
  readonly isQuiet: boolean;
  /** For each account, when the latest write to it began. */
  readonly lastWrites: Amounts;
}

/**
 * A transfer is assumed to have taken effect only if its source account had at least this balance. With less,
 * it may have done nothing: it may have read a stale balance that was too low for the amount.
 */
const reserve = 20;

export function amountClues(
  witness: readonly Operation[],
  history: readonly Operation[],
): readonly FoundClue[] {
  const shown = witness.at(-1);
  if (shown === undefined) return [];
  // The verdict is about the total, which the reads of a single account would not show.
  if (
    isMap(shown.output) &&
    new Set(witness.filter(({ output }) => isMap(output)).map(totalOf)).size > 1
  )
    return witness.map((operation) => ({
      role: operation === shown ? 'wrong' : 'right',
      operation,
      text: readText(operation, undefined),
      remark: '',
    }));
  const all = readingsUntil(shown, history);
  const readings = limitToWrongAccount(all);
  // Look for the error only after the last correct read. A wrong read before that one was merely stale.
  const since = readings.findLastIndex(
    ({ operation, broken, isQuiet }) => operation !== shown && isQuiet && broken.length === 0,
  );
  const wrong =
    readings.slice(since + 1).find(({ broken }) => broken.length > 0) ?? readings.at(-1);
  if (wrong === undefined) return [];
  const right = readings.findLast(
    ({ operation, broken }) => broken.length === 0 && precedes(operation, wrong.operation),
  );
  const [broken] = wrong.broken;
  const last = readings.at(-1) ?? wrong;
  const selection = readings.length < all.length ? ' (of those that the lag cannot affect)' : '';
  const place = `${placeOf(shown)}${selection}`;
  const clue = (role: FoundClue['role'], reading: Reading, remark: string): FoundClue => ({
    role,
    operation: reading.operation,
    text: readText(reading.operation, (reading.broken[0] ?? broken)?.account),
    remark,
  });
  const allowed = broken === undefined ? '' : `: the writes until then allow ${boundsText(broken)}`;
  return [
    ...(right
      ? [clue('right', right, `It is the last read${place} that the writes explain.`)]
      : []),
    clue('wrong', wrong, `It is the ${right ? 'next' : 'first wrong'} read${place}${allowed}.`),
    ...(last === wrong ? [] : [clue('result', last, '')]),
  ];
}

/**
 * Narrows the readings to the one account that is wrong in the last read. It also drops reads that came so
 * soon after a write to that account that they may be stale. At a lagging node, stale values would otherwise
 * look like errors, or hide a real one.
 */
function limitToWrongAccount(readings: readonly Reading[]): readonly Reading[] {
  const last = readings.at(-1);
  const account = last?.broken[0]?.account;
  if (account === undefined) return readings;
  const lag = observedLag(readings);
  return readings
    .filter((reading) => reading === last || lag === 0 || timeSinceWrite(reading, account) > lag)
    .map((reading) => ({
      ...reading,
      broken: reading.broken.filter((each) => each.account === account),
    }));
}

/**
 * Estimates how far the node lags: the longest time after a write at which an account was still wrong, but
 * later became right without another write.
 */
function observedLag(readings: readonly Reading[]): number {
  let lag = 0;
  for (const [at, reading] of readings.entries())
    for (const { account } of reading.broken) {
      const next = readings[at + 1];
      const hasCaughtUp =
        next?.broken.every((each) => each.account !== account) &&
        next.lastWrites.get(account) === reading.lastWrites.get(account);
      if (hasCaughtUp) lag = Math.max(lag, timeSinceWrite(reading, account));
    }
  return lag;
}

function timeSinceWrite({ operation, lastWrites }: Reading, account: string): number {
  return operation.times[0] - (lastWrites.get(account) ?? Number.NEGATIVE_INFINITY);
}

function boundsText({ least, most }: Bounds): string {
  return least === most ? `only ${least}` : `${least} to ${most}`;
}

function readText(read: Operation, account: string | undefined): string {
  const amounts = amountsIn(read);
  if (amounts.has('')) return `read → ${amounts.get('')}`;
  if (account !== undefined) return `read → ${amounts.get(account)} in account ${account}`;
  return `read → ${totalOf(read)} in all accounts`;
}

function totalOf(read: Operation): number {
  return sum([...amountsIn(read).values()]);
}

/** The reads of the node and the key of `last`, in the order of their responses. */
function readingsUntil(last: Operation, history: readonly Operation[]): readonly Reading[] {
  const operations = history.filter(({ key, outcome }) => key === last.key && outcome !== 'fail');
  const isRead = ({ f, outcome }: Operation): boolean => f === 'read' && outcome === 'ok';
  const first = isMap(last.output) ? operations.find(isRead) : undefined;
  const sums = new Sums(first === undefined ? new Map([['', 0]]) : amountsIn(first));
  const events = operations
    .filter((each) => each.f !== 'read' || (isRead(each) && each.node === last.node))
    .flatMap((operation) => [
      { operation, at: operation.call, isEnd: false },
      ...(operation.outcome === 'ok'
        ? [{ operation, at: operation.return ?? 0, isEnd: true }]
        : []),
    ]);
  const readings: Reading[] = [];
  for (const { operation, isEnd } of events.sort((a, b) => a.at - b.at)) {
    if (!isEnd) sums.begin(operation);
    else if (operation.f !== 'read') sums.acknowledge(operation);
    else readings.push(sums.compare(operation));
    if (isEnd && operation === last) break;
  }
  return readings;
}

/** The sums of a set of writes: either those that have begun, or those that are certain. */
class Totals {
  readonly gains = new Map<string, number>();
  readonly losses = new Map<string, number>();
  /** How many acknowledged writes are among them. */
  writes = 0;

  add(changes: Amounts): void {
    for (const [account, change] of changes) {
      const sums = change > 0 ? this.gains : this.losses;
      sums.set(account, (sums.get(account) ?? 0) + Math.abs(change));
    }
  }

  copy(): Totals {
    const copy = new Totals();
    copy.add(this.gains);
    copy.add(new Map([...this.losses].map(([account, loss]) => [account, -loss])));
    copy.writes = this.writes;
    return copy;
  }
}

/** Tracks the allowed sums, given the calls and responses of a history in order. */
class Sums {
  readonly #initial: Amounts;
  readonly #begun = new Totals();
  readonly #certain = new Totals();
  readonly #lastWrites = new Map<string, number>();
  /** For each open read, what was certain when it began. */
  readonly #snapshots = new Map<Operation, Totals>();

  constructor(initial: Amounts) {
    this.#initial = initial;
  }

  begin(operation: Operation): void {
    if (operation.f === 'read') {
      this.#snapshots.set(operation, this.#certain.copy());
      return;
    }
    const changes = changesBy(operation);
    this.#begun.add(changes);
    for (const account of changes.keys()) this.#lastWrites.set(account, operation.times[0]);
    if (operation.outcome === 'ok') this.#begun.writes += 1;
  }

  acknowledge(write: Operation): void {
    const { f, input } = write;
    const source = f === 'transfer' && isMap(input) ? String(input.from) : null;
    if (source === null || this.#boundsOf(source, this.#certain).least >= reserve)
      this.#certain.add(changesBy(write));
    this.#certain.writes += 1;
  }

  compare(operation: Operation): Reading {
    const certain = this.#snapshots.get(operation) ?? this.#certain;
    this.#snapshots.delete(operation);
    const broken = [...amountsIn(operation)].flatMap(([account, amount]) => {
      const bounds = this.#boundsOf(account, certain);
      return amount >= bounds.least && amount <= bounds.most ? [] : [bounds];
    });
    const isQuiet = certain.writes === this.#begun.writes;
    return { operation, broken, isQuiet, lastWrites: new Map(this.#lastWrites) };
  }

  #boundsOf(account: string, certain: Totals): Bounds {
    const of = (amounts: Amounts): number => amounts.get(account) ?? 0;
    return {
      account,
      least: of(this.#initial) + of(certain.gains) - of(this.#begun.losses),
      most: of(this.#initial) + of(this.#begun.gains) - of(certain.losses),
    };
  }
}

function amountsIn({ output }: Operation): Amounts {
  const entries = isMap(output) ? Object.entries(output) : [['', output] as const];
  return new Map(entries.map(([account, amount]) => [account, Number(amount)]));
}

function changesBy({ input }: Operation): Amounts {
  if (!isMap(input)) return new Map([['', Number(input)]]);
  const from = String(input.from);
  const to = String(input.to);
  const amount = Number(input.amount);
  return from === to ? new Map() : new Map<string, number>().set(from, -amount).set(to, amount);
}
