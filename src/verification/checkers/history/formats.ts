// Reads dsys's own format: one operation per line, with the times of its call and return. Also
// reads replica reports, from which convergence is checked.

import { isLargeInteger } from '../../../foundation/input/exact-json.ts';
import { parseEdn, type Row, strayIn } from './file-rows.ts';
import {
  type Expiry,
  type Malformed,
  malformed,
  nemesisEvents,
  type Operation,
  type Outcome,
  type ReplicaReport,
  type ServerDetails,
  type Skipped,
  serverDetailsOf,
  skippedLines,
} from './history.ts';
import { Interner, isList, isMap, type Json, type JsonMap, show } from './json.ts';
import { timeOriginOf, withShiftedTimes } from './large-integers.ts';
import { MisplacedResults } from './misplaced-results.ts';

const functions = ['read', 'write', 'cas', 'append', 'delete', 'incr', 'txn', 'read-one'];

const timeFields = ['call', 'return', 'expires'];

/** An operation whose ranks are still to be set. */
type Unranked = Omit<Operation, 'call' | 'return'> & { call: number; return: number | null };

export const isNemesis = ({ map }: Row): boolean => map.process === 'nemesis';

/** The operations in the order of their calls. Their times are replaced by ranks. */
export function operationsOfIntervals(
  rows: Iterable<Row | Malformed>,
): readonly Operation[] | Malformed {
  const timed: Unranked[] = [];
  const keys = new Interner();
  const misplaced = new MisplacedResults();
  let origin: bigint | undefined;
  for (const given of rows) {
    if ('kind' in given) return given;
    if (isNemesis(given)) continue;
    origin ??= timeOriginOf(given.map.call);
    const row = withShiftedTimes(given, timeFields, origin);
    const fault = faultOf(row);
    if (fault !== null) return fault;
    misplaced.add(row);
    // All operations on a key share one string.
    const key = row.map.f === 'txn' ? null : String(keys.valueOf(keys.idOf(String(row.map.key))));
    timed.push(operationOfInterval(row, key, timed.length));
  }
  return misplaced.first ?? repeatedId(timed, ({ client, id }) => [client, id]) ?? ranked(timed);
}

/**
 * Finds an operation id that occurs twice, which suggests that two histories were concatenated. A file in
 * which all ids are the same is accepted, because its ids evidently mean nothing.
 */
function repeatedId<Entry extends { readonly line: number }>(
  entries: readonly Entry[],
  idOf: (entry: Entry) => readonly [client: string | null, id: number],
): Malformed | null {
  const isAscending = entries.every(
    (entry, at) => at === 0 || idOf(entries[at - 1] ?? entry)[1] < idOf(entry)[1],
  );
  if (isAscending) return null;
  const lines = new Map<string, number>();
  const ids = new Set<number>();
  let again: Malformed | null = null;
  for (const entry of entries) {
    const [client, id] = idOf(entry);
    const name = show([client, id]);
    const before = lines.get(name);
    if (before !== undefined && again === null) {
      const whose = client === null ? '' : ` of client ${client}`;
      const found = `another one: id ${id}${whose} is also on line ${before}`;
      again = malformed(entry.line, 'a single history', found);
    }
    lines.set(name, before ?? entry.line);
    ids.add(id);
  }
  return ids.size > 1 ? again : null;
}

function faultOf({ map, line }: Row): Malformed | null {
  const invalid = (expected: string, found: Json | undefined): Malformed =>
    malformed(line, expected, found === undefined ? 'nothing' : show(found));
  if ('type' in map && !('call' in map))
    return malformed(line, 'an operation with "call"', 'an event; the file mixes two formats');
  if (!functions.includes(String(map.f)))
    return invalid(`"f" to be one of ${functions.join(', ')}`, map.f);
  if (map.f !== 'txn' && typeof map.key !== 'string')
    return invalid('"key" to be a string', map.key);
  if (!Number.isSafeInteger(map.call))
    return invalid(`"call" to be an integer${timeRangeOf(map.call)}`, map.call);
  return faultOfEnd(map, invalid) ?? faultOfValue(map, invalid) ?? faultOfExpiry(map, invalid);
}

const rangeOf = (value: Json | undefined): string =>
  isLargeInteger(value) ? ' within ±(2^53 - 1)' : '';
const timeRangeOf = (value: Json | undefined): string =>
  isLargeInteger(value) ? ' within 2^52 of the first call' : '';

type Invalid = (expected: string, found: Json | undefined) => Malformed;

function faultOfEnd(map: JsonMap, invalid: Invalid): Malformed | null {
  const { call, return: end, out } = map;
  if (end !== null && !Number.isSafeInteger(end))
    return invalid(
      `"return" to be an integer${timeRangeOf(end)}, or null if the outcome is unknown`,
      end,
    );
  if (end !== null && Number(end) < Number(call))
    return invalid(`"return" not to be before the call at ${show(call ?? null)}`, end);
  if ((end === null) !== (out === null))
    return invalid('"return" and "out" to be both null (unknown outcome) or both set', out);
  if (out !== null && (!isMap(out) || typeof out.ok !== 'boolean'))
    return invalid('"out" to be null or to have "ok" true or false', out);
  return null;
}

function faultOfExpiry({ expires }: JsonMap, invalid: Invalid): Malformed | null {
  const isExpiry = (each: Json): boolean =>
    each === 'keep' ||
    (isList(each) &&
      Number.isSafeInteger(each[0]) &&
      (each[1] === null || (Number.isSafeInteger(each[1]) && Number(each[1]) >= Number(each[0]))));
  if (expires === undefined || (isMap(expires) && Object.values(expires).every(isExpiry)))
    return null;
  return invalid('"expires" to be {KEY: [earliest, latest or null] or "keep"}', expires);
}

const isStep = (step: Json): boolean =>
  isList(step) &&
  step.length === 3 &&
  (step[0] === 'r' || step[0] === 'w') &&
  typeof step[1] === 'string';

function faultOfValue({ f, value, old, out }: JsonMap, invalid: Invalid): Malformed | null {
  if (f === 'txn' && !(isList(value) && value.every(isStep)))
    return invalid('"value" to be a list of ["r", KEY, VALUE] and ["w", KEY, VALUE]', value);
  if (f === 'incr' && !Number.isSafeInteger(value))
    return invalid(`"value" to be the integer to add${rangeOf(value)}`, value);
  if (f === 'incr' && isMap(out) && out.ok === true && !Number.isSafeInteger(out.value))
    return invalid(`the new number${rangeOf(out.value)} as "value" in "out"`, out);
  if (f === 'append' && typeof value !== 'string')
    return invalid('"value" to be the string to append', value);
  if ((f === 'write' || f === 'cas') && value === undefined)
    return invalid('a "value" to write', value);
  return f === 'cas' && old === undefined
    ? invalid('"old", the value that the cas expects', old)
    : null;
}

function operationOfInterval({ map, line }: Row, key: string | null, position: number): Unranked {
  const out = isMap(map.out) ? map.out : null;
  const outcome: Outcome = out === null ? 'unknown' : out.ok === true ? 'ok' : 'fail';
  return {
    id: typeof map.id === 'number' ? map.id : position,
    client: map.client === undefined || map.client === null ? null : String(map.client),
    f: String(map.f),
    key,
    input: map.f === 'cas' ? [map.old ?? null, map.value ?? null] : (map.value ?? null),
    output: outcome === 'ok' ? (out?.value ?? null) : null,
    outcome,
    call: 0,
    return: null,
    line,
    times: [Number(map.call), map.return === null ? null : Number(map.return)],
    ...serverDetailsOf(map),
    ...(typeof out?.version === 'number' && { version: out.version }),
    ...(isMap(map.expires) && { expires: map.expires as Readonly<Record<string, Expiry>> }),
  };
}

/** If a call and a return have the same time, the call comes first, so the operations overlap. */
export function ranked<Timed extends Unranked>(timed: Timed[]): readonly Timed[] {
  const endOf = ({ times }: Unranked): number => times[1] ?? Number.POSITIVE_INFINITY;
  const byEnd = timed.filter(({ times }) => times[1] !== null).sort((a, b) => endOf(a) - endOf(b));
  timed.sort((a, b) => a.times[0] - b.times[0]);
  let calls = 0;
  let returns = 0;
  for (let rank = 0; ; rank++) {
    const called = timed[calls];
    const ended = byEnd[returns];
    if (called !== undefined && (ended === undefined || called.times[0] <= endOf(ended))) {
      called.call = rank;
      called.return = null;
      calls++;
    } else if (ended !== undefined) {
      ended.return = rank;
      returns++;
    } else return timed;
  }
}

/** One line per report: `{"node":"node1","group":3,"appliedIndex":118,"hash":"…"}`. */
export function replicasOfRows(rows: readonly Row[]): readonly ReplicaReport[] | Malformed {
  const replicas: ReplicaReport[] = [];
  for (const { map, line } of rows) {
    const { node, group, appliedIndex, hash } = map;
    const isReport =
      typeof node === 'string' &&
      Number.isSafeInteger(group) &&
      Number.isSafeInteger(appliedIndex) &&
      typeof hash === 'string';
    if (!isReport)
      return malformed(line, 'a report with "node", "group", "appliedIndex" and "hash"', show(map));
    replicas.push({ node, group: Number(group), appliedIndex: Number(appliedIndex), hash });
  }
  return replicas;
}

// Reads Jepsen's format, which has one event for the call of an operation and one for its return,
// and pairs them. The order of the events in the file is their order in time. Events of the nemesis
// are skipped.

interface Event extends ServerDetails {
  readonly type: EventType;
  /** null if the file does not name the process. */
  readonly process: string | null;
  /** null if the file does not name the function. */
  readonly f: string | null;
  readonly key: string | null;
  readonly value: Json;
  readonly index: number;
  readonly line: number;
  readonly isFinal: boolean;
}

const eventTypes = ['invoke', 'ok', 'fail', 'info'] as const;
type EventType = (typeof eventTypes)[number];

const outcomes: Readonly<Record<EventType, Outcome>> = {
  invoke: 'unknown',
  info: 'unknown',
  ok: 'ok',
  fail: 'fail',
};

/** The operations in the order of their calls. */
export function operationsOfRows(rows: readonly Row[]): readonly Operation[] | Malformed {
  const events: Event[] = [];
  const misplaced = new MisplacedResults();
  for (const row of rows) {
    const event = eventOf(row, events.length);
    if ('kind' in event) return event;
    misplaced.add(row);
    events.push(event);
  }
  if (misplaced.first !== null) return misplaced.first;
  const operations = hasCalls(rows) ? pairEvents(events) : operationsWithoutCalls(events);
  if ('kind' in operations) return operations;
  return repeatedId(events, ({ process, index }) => [process, index]) ?? operations;
}

/** Some files, such as the examples of Elle, contain only what the transactions returned. */
export function hasCalls(rows: readonly Row[]): boolean {
  return rows.length === 0 || rows.some(({ map }) => map.type === 'invoke');
}

/**
 * Converts a history that has only returns. Each operation is assumed to begin as soon as its process
 * finished the previous one.
 */
function operationsWithoutCalls(events: readonly Event[]): readonly Operation[] {
  const ends = new Map<string | null, number>();
  const timed = events.flatMap((event, at) => {
    const { process } = event;
    if (process === 'nemesis') return [];
    const call = (ends.get(process) ?? -1) + 1;
    const end = 2 * at + 2;
    if (process !== null) ends.set(process, end);
    const done = operationOfEvents({ event, rank: call, end: event, endRank: end });
    return [event.type === 'info' ? { ...done, times: [call, null] as const } : done];
  });
  return ranked(timed);
}

function eventOf({ map, line }: Row, position: number): Event | Malformed {
  const type = eventTypes.find((each) => each === map.type);
  if (type === undefined)
    return malformed(line, 'an event with "type" invoke, ok, fail or info', found(map));
  const index = typeof map.index === 'number' ? map.index : position;
  const f = textOrNull(map.f);
  if (map.value !== undefined && f === null && !Array.isArray(map.value))
    return malformed(line, 'an event with "f", or with a list of steps as "value"', show(map));
  return {
    type,
    process: textOrNull(map.process),
    f,
    key: textOrNull(map.key),
    value: map.value ?? null,
    index,
    line,
    isFinal: map['final?'] === true || map.final === true,
    ...serverDetailsOf(map),
  };
}

function found(map: JsonMap): string {
  return 'call' in map ? 'an operation with "call"; the file mixes two formats' : show(map);
}

function textOrNull(value: Json | undefined): string | null {
  if (value === undefined || value === null) return null;
  return typeof value === 'string' ? value : show(value);
}

function pairEvents(events: readonly Event[]): readonly Operation[] | Malformed {
  const open: OpenOperation[] = [];
  const operations: OpenOperation[] = [];
  for (const [rank, event] of events.entries()) {
    if (event.process === 'nemesis') continue;
    if (event.type === 'invoke') {
      const fault = begin({ event, rank, end: null, endRank: null }, open, operations);
      if (fault !== null) return fault;
      continue;
    }
    const at = open.findIndex((each) => isReturnOf(each.event, event, open));
    const begun = open[at];
    if (begun === undefined) return malformed(event.line, expectedCall(event), showEvent(event));
    open.splice(at, 1);
    begun.end = event;
    begun.endRank = event.type === 'info' ? null : rank;
  }
  return operations.map(operationOfEvents);
}

interface OpenOperation {
  readonly event: Event;
  readonly rank: number;
  end: Event | null;
  endRank: number | null;
}

function begin(
  opened: OpenOperation,
  open: OpenOperation[],
  operations: OpenOperation[],
): Malformed | null {
  const { event } = opened;
  const busy = open.find(({ event: { process } }) => process !== null && process === event.process);
  if (busy !== undefined) {
    const expected = `process ${event.process} to finish its call on line ${busy.event.line} first`;
    return malformed(event.line, expected, showEvent(event));
  }
  open.push(opened);
  operations.push(opened);
  return null;
}

/**
 * If the file does not name processes, a return belongs to the oldest open call with the same
 * function and value.
 */
function isReturnOf(call: Event, end: Event, open: readonly OpenOperation[]): boolean {
  if (call.process !== end.process) return false;
  if (end.process !== null) return end.f === null || call.f === null || call.f === end.f;
  if (call.f !== end.f) return false;
  const exact = open.some(
    ({ event }) => event.f === end.f && show(event.value) === show(end.value),
  );
  return !exact || show(call.value) === show(end.value);
}

function expectedCall({ type, process, f }: Event): string {
  const who = process === null ? '' : ` of process ${process}`;
  return `a call (invoke ${f ?? 'txn'}${who}) before its ${type}`;
}

function showEvent({ type, process, f, value }: Event): string {
  return `${type} ${f ?? 'txn'} ${show(value)}${process === null ? '' : ` of process ${process}`}`;
}

function operationOfEvents({ event, rank, end, endRank }: OpenOperation): Operation {
  const outcome = end === null ? 'unknown' : outcomes[end.type];
  return {
    id: event.index,
    client: event.process,
    f: event.f ?? 'txn',
    key: event.key,
    input: event.value,
    output: outcome === 'ok' && end !== null ? end.value : null,
    outcome,
    call: rank,
    return: endRank,
    line: event.line,
    times: [rank, endRank],
    ...serverDetailsOf(event),
    ...(end?.error !== undefined && serverDetailsOf(end)),
    ...(event.isFinal || end?.isFinal === true ? { isFinal: true } : {}),
  };
}

export function isEventRow({ map }: Row): boolean {
  return isMap(map) && 'type' in map;
}

// Reads what Jepsen prints while it runs (jepsen.log, the console) and history.txt. An event is a
// line that ends in `PROCESS :TYPE :F VALUE ERROR`, separated by tabs. What comes before differs
// between the versions of Jepsen: nothing, `INFO  jepsen.util - `, or a time and a thread.

const levels = 'TRACE|DEBUG|INFO|WARN|ERROR|FATAL';
/** The beginning of a message, such as `INFO [2021-04-13 23:32:29,761] main - jepsen.core …`. */
const messageLine = new RegExp(String.raw`^(?:\S+\s+){0,4}?(?:${levels})\s`);
const eventLine =
  /(?:^|\s)(-?\d+|:?nemesis)\s+:(invoke|ok|fail|info)\s+(:\S+|"[^"]*"|nil)(?:\s+(.*))?$/;
const looksLikeEvent = /(?:^|jepsen\.util(?: -|:)?\s)\s*(?:\d+|:nemesis)\s+:\w/;
/** Matches Jepsen's log format of 2014, in which a failed cas means that its comparison failed. */
const earlyLine = /^INFO\s+jepsen\.util - /;
/** After this message, Jepsen analyzes the history. Later events belong to another test. */
const endOfTest = /jepsen\.core\b.*\b(?:Run complete|Analyzing)/;
const colors = new RegExp(String.raw`${String.fromCharCode(27)}\[[\d;]*m`, 'g');

/** How many lines are inspected to detect a log. A console may begin with the output of other programs. */
const inspectedLines = 2000;

export function isLog(text: string): boolean {
  const start = text.trimStart();
  const [first = ''] = start.split('\n', 1);
  if (messageLine.test(first) || eventLine.test(first)) return true;
  if (/^[[({;#"]/.test(start)) return false;
  return start.split('\n', inspectedLines).some((line) => eventLine.test(line));
}

interface Log {
  readonly kind: 'log';
  readonly operations: readonly Operation[];
  readonly skipped: readonly Skipped[];
  /** True for the log format of 2014, in which a failed cas means that the register had another value. */
  readonly isEarly: boolean;
}

export function readLog(text: string): Log | Malformed {
  const events: Event[] = [];
  const strange: number[] = [];
  let isEarly = false;
  let end = 0;
  // A message, and the error of an event, may continue on the next lines.
  let mayContinue = true;
  for (const [index, raw] of text.split('\n').entries()) {
    const line = raw.replace(colors, '');
    if (line.trim() === '') continue;
    const event = eventOfLine(line, index + 1);
    if (event === null) {
      if (endOfTest.test(line) && events.length > 0) end = index + 1;
      if (messageLine.test(line)) mayContinue = true;
      else if (!mayContinue) strange.push(index + 1);
      continue;
    }
    if ('kind' in event) return event;
    if (end > 0)
      return malformed(index + 1, `the log of one test, which ended on line ${end}`, line.trim());
    mayContinue = event.hasError;
    isEarly ||= earlyLine.test(line);
    events.push({ ...event.event, index: events.length });
  }
  const operations = pairEvents(events);
  if ('kind' in operations) return operations;
  const nemesis = events.filter(({ process }) => process === 'nemesis').map(({ line }) => line);
  const skipped = [
    ...skippedLines(nemesis, nemesisEvents),
    ...skippedLines(strange, { what: 'lines of unknown form', isUnderstood: false }),
  ];
  return { kind: 'log', operations, skipped, isEarly };
}

interface LoggedEvent {
  readonly event: Event;
  readonly hasError: boolean;
}

/** Returns null for a line that is no event. */
function eventOfLine(line: string, number: number): LoggedEvent | Malformed | null {
  const match = eventLine.exec(line);
  const stray = strayInEvent(line, number);
  if (stray !== null) return stray;
  if (match === null)
    return looksLikeEvent.test(line)
      ? malformed(number, 'PROCESS :invoke, :ok, :fail or :info, :F VALUE', line.trim())
      : null;
  const [, process = '', type = '', f = '', rest = ''] = match;
  const [value, hasError] = valueIn(rest);
  if (value === undefined)
    return (
      strayIn(rest, number) ??
      malformed(number, 'a value at the end of the line', rest === '' ? 'nothing' : rest)
    );
  const event: Event = {
    type: type as Event['type'],
    process: process.replace(/^:/, ''),
    f: f === 'nil' ? null : f.replace(/^:|"/g, ''),
    key: null,
    value,
    index: 0,
    line: number,
    isFinal: false,
  };
  return { event, hasError };
}

/** Detects a zero-width character that would hide an event, so that it would be skipped as a log message. */
function strayInEvent(line: string, number: number): Malformed | null {
  if (!/\p{Cf}/u.test(line)) return null;
  const headOf = (text: string) => eventLine.exec(text)?.slice(1, 4).join();
  const isIntact = headOf(line) === headOf(line.replace(/\p{Cf}/gu, ''));
  return isIntact ? null : strayIn(line, number);
}

/** The value, and whether an error follows it. Errors can be any text, so they are not parsed. */
function valueIn(rest: string): readonly [Json | undefined, boolean] {
  if (rest.trim() === '') return [null, false];
  const [first = '', ...errors] = rest.split('\t').filter((part) => part.trim() !== '');
  const forms = parseEdn(first);
  if ('kind' in forms) return [undefined, false];
  return [forms[0]?.value, errors.length > 0 || forms.length > 1];
}

// Reads `operations.json` of etcd's robustness tests: one operation per JSON object, with a request
// and a response of the etcd API. After an error it is unknown whether the request took effect.

export function isEtcdRow({ map }: Row): boolean {
  return isMap(map.Input) && 'Type' in map.Input && 'Output' in map;
}

export function operationsOfEtcd(rows: readonly Row[]): readonly Operation[] | Malformed {
  const operations: Operation[] = [];
  const origin = timeOriginOf(rows[0]?.map.Call);
  for (const given of rows) {
    const row = withShiftedTimes(given, ['Call', 'Return'], origin);
    const { Call: call, Return: end } = row.map;
    if (!isEtcdRow(row) || !isMap(row.map.Output))
      return malformed(row.line, 'an operation with "Input" and "Output"', show(row.map));
    if (typeof call !== 'number' || typeof end !== 'number' || end < call)
      return malformed(row.line, '"Call" and a later "Return"', show([call ?? null, end ?? null]));
    operations.push(operationOfClient(row, operations.length, [call, end]));
  }
  return ranked(operations);
}

function operationOfClient(
  { map, line }: Row,
  id: number,
  [call, end]: [number, number],
): Operation {
  const { ClientId: client = null, Input: input = null, Output: output = null } = map;
  const isOk = isMap(output) && !isTrue(output.Error) && !isTrue(output.PartialResponse);
  const isKnown = isOk && isMap(output) && !isTrue(output.Persisted);
  return {
    id,
    client: client === null ? null : String(client),
    f: isMap(input) ? String(input.Type) : '',
    key: null,
    input,
    output: isKnown ? output : null,
    outcome: isKnown ? 'ok' : 'unknown',
    call: 0,
    return: null,
    line,
    // Nanoseconds become microseconds, the unit of all other histories.
    times: [call / 1000, isKnown ? end / 1000 : null],
  };
}

const isTrue = (value: Json | undefined): boolean =>
  value !== undefined && value !== null && value !== false && value !== '';
