// Detects the format of a history file and reads it. A file that mixes formats is rejected with the
// line, what was expected there, and what was found.

import { withLineFeeds } from '../../../foundation/input/lines.ts';
import {
  eachJsonLine,
  ednRows,
  jsonArrayRows,
  jsonLineRows,
  jsonObjectRows,
  type Row,
  type Rows,
  strayIn,
} from './file-rows.ts';
import {
  hasCalls,
  isEtcdRow,
  isEventRow,
  isLog,
  isNemesis,
  operationsOfEtcd,
  operationsOfIntervals,
  operationsOfRows,
  readLog,
  replicasOfRows,
} from './formats.ts';
import {
  type Conventions,
  type Format,
  type History,
  type HistoryText,
  type Malformed,
  malformed,
  nemesisEvents,
  type Operation,
  skippedLines,
  wholeText,
} from './history.ts';
import { canonical, isList, type Json, show } from './json.ts';
import { partialMark } from './write-history.ts';

const conventions: Readonly<Record<Format, Conventions>> = {
  dsys: { initials: [null], nullReads: 'exact', failedCas: 'comparison' },
  jepsen: { initials: [null, 0], nullReads: 'free', failedCas: 'nothing' },
  'jepsen-log': { initials: [null], nullReads: 'exact', failedCas: 'comparison' },
  porcupine: { initials: [''], nullReads: 'exact', failedCas: 'comparison' },
  etcd: { initials: [null], nullReads: 'exact', failedCas: 'comparison' },
};

export interface ReadingOptions {
  /** True if the values are pairs of a key and a value. Default: detected from the history. */
  readonly isKeyed?: boolean;
}

/** An empty text is an empty history. */
export function readHistory(given: HistoryText, options: ReadingOptions = {}): History | Malformed {
  // Stream dsys's own format, because the text and rows of a long run would need more memory than its
  // operations.
  const pieces = typeof given === 'string' ? [given] : given;
  if (hasIntervalLines(pieces))
    return withMark(
      asHistory('dsys', operationsOfIntervals(eachJsonLine(pieces))),
      eachJsonLine(pieces),
    );
  const text = withLineFeeds(wholeText(given).replace(/^\uFEFF/, ''));
  const history = isLog(text) ? historyOfLog(text) : historyOfData(text);
  if (history.kind !== 'operations') return history;
  const keys = splitKeys(history.operations, options.isKeyed);
  if (keys.kind === 'malformed') return keys;
  if (keys.kind === 'keys') return { ...history, operations: withoutVersions(keys.operations) };
  return keys.kind === 'ambiguous' ? { ...history, ambiguity: keys.why } : history;
}

function historyOfLog(text: string): History | Malformed {
  const log = readLog(text);
  if (log.kind === 'malformed') return log;
  const history = asHistory(log.isEarly ? 'jepsen-log' : 'jepsen', log.operations.map(renamed));
  return history.kind === 'operations' ? { ...history, skipped: log.skipped } : history;
}

function historyOfData(text: string): History | Malformed {
  const rows = rowsOf(text);
  return rows.kind === 'malformed' ? rows : historyOf(rows.rows);
}

function withMark(
  history: History | Malformed,
  [first]: Iterable<Row | Malformed>,
): History | Malformed {
  const isPartial = first !== undefined && 'map' in first && first.map.f === partialMark.f;
  return isPartial && history.kind === 'operations' ? { ...history, isPartial } : history;
}

function hasIntervalLines(pieces: Iterable<string>): boolean {
  for (const row of eachJsonLine(pieces)) {
    if ('kind' in row) return false;
    if (!isNemesis(row)) return 'call' in row.map && !('hash' in row.map) && !isEtcdRow(row);
  }
  return false;
}

function rowsOf(text: string): Rows {
  const start = text.trimStart();
  if (start === '') return { kind: 'rows', rows: [] };
  if (/^\{\s*("|\})/.test(start))
    return /^\{\s*\n/.test(start) ? jsonObjectRows(text) : jsonLineRows(text);
  if (/^\[\s*(\{\s*"|\])/.test(start)) return jsonArrayRows(text);
  if (/^[[({;#]/.test(start)) return ednRows(text);
  if (start.startsWith('JEPSEN'))
    return malformed(1, 'history.edn, from the same directory', "Jepsen's binary format");
  if (start.includes('\0')) return malformed(1, 'a text file', 'binary data');
  const line = text.slice(0, text.length - start.length).split('\n').length;
  const expected = 'JSON lines, a JSON array, EDN, or a Jepsen log';
  const [first = ''] = start.split('\n', 1);
  return strayIn(first, line) ?? malformed(line, expected, first);
}

function historyOf(all: readonly Row[]): History | Malformed {
  // Drop the nemesis rows, which describe what happened to the cluster.
  const rows = all.filter((row) => !isNemesis(row));
  const [first] = rows;
  if (first === undefined) {
    return asHistory('dsys', []);
  }
  if (isEtcdRow(first)) return asHistory('etcd', operationsOfEtcd(rows));
  if ('hash' in first.map) return asReplicas(rows);
  if ('call' in first.map) return withMark(asHistory('dsys', operationsOfIntervals(rows)), all);
  if (!isEventRow(first)) {
    const expected = 'an operation (with "call"), an event (with "type") or a report (with "hash")';
    return malformed(first.line, expected, Object.keys(first.map).join(', '));
  }
  const operations = operationsOfRows(all);
  if ('kind' in operations) return operations;
  const isPorcupine = operations.some(({ f }) => f === 'get' || f === 'put');
  const history = asHistory(isPorcupine ? 'porcupine' : 'jepsen', operations.map(renamed));
  if (history.kind !== 'operations') return history;
  const lines = all.filter(isNemesis).map(({ line }) => line);
  const skipped = skippedLines(lines, nemesisEvents);
  return hasCalls(rows) ? { ...history, skipped } : { ...history, skipped, hasNoCalls: true };
}

const names: Readonly<Record<string, string>> = { get: 'read', put: 'write', broadcast: 'add' };

function renamed(operation: Operation): Operation {
  const f = names[operation.f];
  return f === undefined ? operation : { ...operation, f, request: operation.f };
}

function asHistory(
  format: Format,
  operations: readonly Operation[] | Malformed,
): History | Malformed {
  if ('kind' in operations) return operations;
  return { kind: 'operations', format, operations, conventions: conventions[format] };
}

function asReplicas(rows: readonly Row[]): History | Malformed {
  const replicas = replicasOfRows(rows);
  return 'kind' in replicas ? replicas : { kind: 'replicas', replicas };
}

// Histories of several objects. Jepsen (`independent`) and Maelstrom write the value of every call
// as `[key value]`, and a cas as `[key [old new]]` or `[key old new]`. A single register whose
// values are pairs looks similar, so the whole history decides which one it is.

type Keys =
  | { readonly kind: 'keys'; readonly operations: readonly Operation[] }
  /** The history has one object, or names its keys in another way. */
  | { readonly kind: 'none' }
  | { readonly kind: 'ambiguous'; readonly why: string };

/** Splits `[key value]` pairs. `isKeyed` is the user's choice; if it is undefined, the history decides. */
function splitKeys(
  operations: readonly Operation[],
  isKeyed: boolean | undefined,
): Keys | Malformed {
  const hasKeys = operations.length === 0 || operations.some(({ key }) => key !== null);
  if (hasKeys || isKeyed === false) return { kind: 'none' };
  if (isKeyed === undefined && !namesKeys(operations)) return { kind: 'none' };
  const other = operations.find((each) => !canBeKeyed(each));
  const proof = operations.find(isCertainlyKeyed);
  if (isKeyed === true || proof !== undefined) {
    if (other === undefined) return keyed(operations);
    const example = proof === undefined ? '' : `, as on line ${proof.line}`;
    return malformed(other.line, `a value [key value]${example}`, show(other.input));
  }
  if (other !== undefined || !isObserved(operations)) return { kind: 'none' };
  if (isImpossibleAsOne(operations)) return keyed(operations);
  const [first] = operations;
  const example = `${first?.f ?? ''} ${show(first?.input ?? null)}`;
  const why = `${example} can mean the key and the value, or a pair as the value of one register`;
  return { kind: 'ambiguous', why: `${why}; use --keyed or --no-keyed` };
}

function canBeKeyed({ f, input }: Operation): boolean {
  if (!isList(input)) return false;
  const [key = null, value = null] = input;
  if (f === 'txn') return input.length === 2 && !isList(key) && isList(value);
  if (f !== 'cas') return input.length === 2;
  return input.length === 3 || (input.length === 2 && isList(value) && value.length === 2);
}

/**
 * Is this operation's input certainly a `[key value]` pair, and not just a value that is a list? For example,
 * a read has no value when it is called, so the `k` in its input `[k nil]` must be a key.
 */
function isCertainlyKeyed(operation: Operation): boolean {
  const { f, input } = operation;
  if (!isList(input) || !canBeKeyed(operation)) return false;
  if (f === 'txn') return true;
  if (f === 'cas') return input.length === 3;
  return f !== 'write' && input[1] === null && !isList(input[0] ?? null);
}

/**
 * Does some read return `[key value]` with the key that it was called with? Also true without any reads. If
 * not, the pairs in this history are not keys and values.
 */
function namesKeys(operations: readonly Operation[]): boolean {
  const reads = operations.filter(({ f, output }) => f === 'read' && output !== null);
  return reads.length === 0 || reads.some((read) => respondTo(read) !== undefined);
}

const isObserved = (operations: readonly Operation[]): boolean =>
  operations.some(({ f }) => f !== 'write');

/**
 * Would the history be impossible if it were about one register whose values are pairs? That is so if a
 * successful cas expected a value that no operation wrote.
 */
function isImpossibleAsOne(operations: readonly Operation[]): boolean {
  const written = new Set(
    operations.flatMap(({ f, input }) =>
      isList(input) && f !== 'read' ? [canonical(f === 'cas' ? (input[1] ?? null) : input)] : [],
    ),
  );
  return operations.some(
    ({ f, input, outcome }) =>
      f === 'cas' && outcome === 'ok' && isList(input) && !written.has(canonical(input[0] ?? null)),
  );
}

function keyed(operations: readonly Operation[]): Keys | Malformed {
  const split: Operation[] = [];
  for (const operation of operations) {
    const { f, input, output, line } = operation;
    const [key = null, ...values] = isList(input) ? input : [];
    const answer = respondTo(operation);
    if (answer === undefined)
      return malformed(line, `a response [key value] for key ${show(key)}`, show(output));
    split.push({
      ...operation,
      key: typeof key === 'string' ? key : canonical(key),
      input: f === 'cas' && values.length === 2 ? values : (values[0] ?? null),
      output: answer,
    });
  }
  return { kind: 'keys', operations: split };
}

/** Returns the response without its key, or undefined if it has a different key or none. */
function respondTo({ f, input, output }: Operation): Json | undefined {
  if (output === null) return null;
  if (!isList(output) || !isList(input)) return undefined;
  const [key = null, ...values] = output;
  if (canonical(key) !== canonical(input[0] ?? null)) return undefined;
  if (f === 'cas' && values.length === 2) return values;
  return values.length === 1 ? (values[0] ?? null) : undefined;
}

// Jepsen's test of etcd writes the value of a register as `[version value]`. The version is unknown in a call
// and known in its response, so the pairs would never be equal. Each pair is therefore replaced by its value.

/** Returns the same operations if their values have no versions. */
function withoutVersions(operations: readonly Operation[]): readonly Operation[] {
  const writes = operations.filter(({ f }) => f !== 'read');
  const isVersioned =
    writes.length > 0 &&
    writes.every(({ f, input }) => (f === 'write' || f === 'cas' ? hasNoVersion(input) : false)) &&
    operations.every(({ f, output }) => f !== 'read' || output === null || isPair(output));
  return isVersioned ? operations.map(withoutVersion) : operations;
}

const isPair = (value: Json): value is readonly Json[] => isList(value) && value.length === 2;

const hasNoVersion = (value: Json): boolean =>
  isPair(value) && value[0] === null && value[1] !== null;

function withoutVersion(operation: Operation): Operation {
  const { input, output } = operation;
  return { ...operation, input: valueIn(input), output: valueIn(output) };
}

const valueIn = (value: Json): Json => (isPair(value) ? (value[1] ?? null) : value);
