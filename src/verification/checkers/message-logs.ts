// Checks logs of messages, as in Kafka. Each key has a log, in which every message has one offset and every
// offset at most one message. Offsets may have gaps, and a poll may end early, but it must not skip a
// message.
//
//   send {key, msg} → offset                poll {key: offset} → {key: [[offset, msg], …]}
//   commit_offsets {key: offset}            list_committed_offsets [key] → {key: offset}

import { isLargeInteger } from '../../foundation/input/exact-json.ts';
import type { Operation } from './history/history.ts';
import { canonical, isList, isMap, type Json, type JsonMap } from './history/json.ts';
import { type Anomaly, type CheckerResult, resultOf, unknownResult, withDoubt } from './result.ts';

/** An offset beyond 2^53, such as a time in nanoseconds, is kept as its digits. */
export type Offset = number | string;

export function isOffset(value: Json | undefined): value is Offset {
  return Number.isInteger(value) || isLargeInteger(value);
}

/**
 * Converts an offset to a bigint. A number beyond 2^53 is converted through its decimal text, because the
 * exact value of the floating-point number may differ from the digits that were printed.
 */
export function exactOffset(offset: Offset): bigint {
  return BigInt(Math.abs(Number(offset)) < 1e21 ? String(offset) : offset);
}

export function larger(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}

/** The messages that a poll returned for each key. Null counts as an empty list. */
export type Polled = Readonly<
  Record<string, readonly (readonly [offset: Offset, msg: Json])[] | null>
>;

export function isPolled(value: Json): value is Polled {
  const isPair = (pair: Json) => isList(pair) && pair.length === 2 && isOffset(pair[0]);
  const isPairs = (pairs: Json) => pairs === null || (isList(pairs) && pairs.every(isPair));
  return isMap(value) && Object.values(value).every(isPairs);
}

export function checkMessageLogs(operations: readonly Operation[]): CheckerResult {
  const about = { model: 'kafka', operations: operations.length };
  const odd = operations.find((each) => !isUnderstood(each));
  if (odd !== undefined)
    return unknownResult(about, `the ${odd.f} on line ${odd.line} has an unknown form`);
  const logs = new Map<string, MessageLog>();
  const logOf = (key: string): MessageLog => {
    const log = logs.get(key) ?? new MessageLog(key);
    logs.set(key, log);
    return log;
  };
  const done = (f: string) => operations.filter((each) => each.f === f && each.outcome === 'ok');
  for (const each of operations) {
    if (each.f === 'send') logOf(String(fieldsOf(each.input).key)).onSend(each);
    if (each.f === 'commit_offsets')
      for (const key in fieldsOf(each.input)) logOf(key).commits.push(each);
  }
  for (const poll of done('poll'))
    for (const key in { ...fieldsOf(poll.input), ...fieldsOf(poll.output) })
      logOf(key).onPoll(poll);
  for (const list of done('list_committed_offsets'))
    for (const key in fieldsOf(list.output)) logOf(key).onList(list);
  const anomalies = [...logs.values()].flatMap((log) => log.finish());
  if (anomalies.length === 0 && !done('poll').some(({ isFinal }) => isFinal))
    return unknownResult(about, 'no poll is marked as final, so a message may be lost');
  const lists = done('list_committed_offsets');
  const hasListed = lists.some(({ output }) => Object.values(fieldsOf(output)).some(Boolean));
  const isUntested = done('commit_offsets').length > 0 && !hasListed;
  const doubt =
    'no committed offset was ever listed, so a lost commit would not have been noticed; ' +
    'list_committed_offsets must return what commit_offsets has stored';
  return withDoubt(resultOf(about, anomalies), isUntested && doubt);
}

const fieldsOf = (value: Json): JsonMap => (isMap(value) ? value : {});

function isUnderstood({ f, input, output, outcome }: Operation): boolean {
  if (f === 'send') return 'msg' in fieldsOf(input) && (outcome !== 'ok' || isOffset(output));
  return f !== 'poll' || (isMap(input) && (outcome !== 'ok' || isPolled(output)));
}

/** Records that an operation showed a message at this offset. */
interface Sighting {
  readonly offset: bigint;
  readonly msg: string;
  readonly by: Operation;
}

class MessageLog {
  readonly commits: Operation[] = [];
  readonly #key: string;
  readonly #anomalies = new Map<string, Anomaly>();
  /** The sends that did not fail, by message. */
  readonly #sends = new Map<string, Operation>();
  readonly #polls: Operation[] = [];
  readonly #byOffset = new Map<bigint, Sighting>();
  readonly #byMessage = new Map<string, Sighting>();
  readonly #lastOfClient = new Map<string | null, Sighting>();

  constructor(key: string) {
    this.#key = key;
  }

  onSend(by: Operation): void {
    const msg = canonical(fieldsOf(by.input).msg ?? null);
    if (by.outcome !== 'fail') this.#sends.set(msg, by);
    if (by.outcome !== 'ok') return;
    const sighting = { offset: exactOffset(by.output as Offset), msg, by };
    const last = this.#lastOfClient.get(by.client);
    this.#see(sighting);
    this.#lastOfClient.set(by.client, sighting);
    if (last !== undefined && sighting.offset < last.offset)
      this.#report(
        'send-order',
        `a client got offset ${sighting.offset} after ${last.offset}`,
        last.by,
        by,
      );
  }

  /** Checks a poll. All sends must have been added first. */
  onPoll(by: Operation): void {
    this.#polls.push(by);
    let least = this.#offsetIn(by.input);
    for (const [offset, value] of this.#pairsOf(by)) {
      const msg = canonical(value);
      if (offset < least)
        this.#report(
          'poll-order',
          `a poll returned offset ${offset} where ${least} or more was due`,
          by,
        );
      if ((this.#sends.get(msg)?.call ?? Infinity) > (by.return ?? 0))
        this.#report(
          'unsent-message',
          `a poll returned ${msg}, which was not sent or was refused`,
          by,
        );
      this.#see({ offset, msg, by });
      least = offset + 1n;
    }
  }

  /**
   * Checks a committed offset. If it is beyond the next offset, a consumer that starts there would miss
   * messages.
   */
  onList(by: Operation): void {
    const earlier = this.commits.filter(({ call }) => call < (by.return ?? 0));
    const most = earlier.reduce((max, { input }) => larger(max, this.#offsetIn(input)), 0n);
    const offset = this.#offsetIn(by.output);
    if (offset > most + 1n)
      this.#report('uncommitted-offset', `offset ${offset} is listed, but nobody committed it`, by);
  }

  finish(): readonly Anomaly[] {
    for (const poll of this.#polls) {
      const offsets = this.#pairsOf(poll).map(([offset]) => offset);
      const from = this.#offsetIn(poll.input);
      const to = offsets.at(-1) ?? -1n;
      const found = new Set(offsets);
      for (const { offset, msg, by } of this.#byOffset.values()) {
        if (offset < from || found.has(offset)) continue;
        const what = `message ${msg} at offset ${offset}`;
        if (offset < to) this.#report('skipped-message', `a poll skipped ${what}`, by, poll);
        else if (poll.isFinal && (by.return ?? Infinity) < poll.call)
          this.#report('lost-message', `${what} is missing at the end`, by, poll);
      }
    }
    return [...this.#anomalies.values()];
  }

  #see(sighting: Sighting): void {
    const { offset, msg, by } = sighting;
    const there = this.#byOffset.get(offset) ?? sighting;
    const same = this.#byMessage.get(msg) ?? sighting;
    this.#byOffset.set(offset, there);
    this.#byMessage.set(msg, same);
    if (there.msg !== msg)
      this.#report(
        'offset-twice',
        `offset ${offset} has two messages, ${there.msg} and ${msg}`,
        there.by,
        by,
      );
    if (same.offset !== offset)
      this.#report(
        'message-twice',
        `message ${msg} has two offsets, ${same.offset} and ${offset}`,
        same.by,
        by,
      );
  }

  #pairsOf({ output }: Operation): readonly (readonly [offset: bigint, msg: Json])[] {
    return ((output as Polled)[this.#key] ?? []).map(([offset, msg]) => [exactOffset(offset), msg]);
  }

  #offsetIn(offsets: Json): bigint {
    const offset = fieldsOf(offsets)[this.#key];
    return isOffset(offset) ? exactOffset(offset) : 0n;
  }

  #report(name: string, why: string, ...operations: readonly Operation[]): void {
    if (this.#anomalies.has(name)) return;
    const witness = [...new Set(operations)].sort((a, b) => a.call - b.call);
    this.#anomalies.set(name, { name, why: `key ${this.#key}: ${why}`, story: [], witness });
  }
}
