// The language of `dsys txn`: one step on each line, in a file, on stdin, or typed by a person.
//
//   check stock 5      stop here if the key has another value; an empty value means: no value
//   get user:1001
//   put user:1001 Alice
//   put "my key" "a value"   # a comment
//   del cart:17
//   incr orders 1
//
// The syntax is described in docs/reference/transaction-files.md.

import type {
  Db,
  Transaction,
  TransactionOptions,
  TransactionValue,
} from '../../database/client/api.ts';
import { DsysError, quoted as shellWord, usageError } from '../../foundation/errors.ts';
import { parseDelta } from '../../foundation/home/settings.ts';
import { ifPossible } from '../../foundation/if-possible.ts';
import {
  findInvisible,
  findStrayInWord,
  type StrayCharacter,
  strayHint,
  withoutStrings,
} from '../../foundation/input/characters.ts';
import { shortened } from '../../foundation/phrases.ts';
import { looksLikePattern, notAPattern } from './wildcards.ts';

const kinds = ['check', 'get', 'put', 'del', 'incr'] as const;
const syntaxPage = 'docs/reference/transaction-files.md';

export interface TxnStep {
  readonly kind: (typeof kinds)[number];
  readonly key: string;
  readonly value: string;
}

export interface ScriptRead extends TransactionValue {
  readonly key: string;
}

interface ScriptResult {
  readonly txnId: string | null;
  readonly reads: readonly ScriptRead[];
}

const blanks = /[\t\p{Zs}]+/u;
/** Double quotes enclose a JSON string. Single and curly quotes enclose text without escapes. */
const quoted = /^(?:"[^"\\]*(?:\\.[^"\\]*)*"|'[^']*'|“[^”]*”|‘[^’]*’)(?![^\t\p{Zs}])/su;
const onlyComment = /^\s*(#|$)/;
const decimal = /^[+-]?\d+([.,]\d+)*$/;
/** A hint repeats its step twice, and must still fit the terminal. */
const shownStepLengthMax = 50;

/**
 * Parses `KEY=VALUE` of a flag. The key may be a JSON string, and must be one if there is a second `=`, which
 * could belong to either side.
 */
export function parsePair(kind: 'check' | 'put', pair: string): TxnStep {
  const where = `--${kind} ${JSON.stringify(shortened(pair, shownStepLengthMax))}`;
  const [, inQuotes, bare, value] =
    /^(?:("[^"\\]*(?:\\.[^"\\]*)*")|([^"=][^=]*))=(.*)$/s.exec(pair) ?? [];
  if (value === undefined)
    throw usageError(`${where} is not KEY=VALUE`, `use --${kind} KEY=VALUE, or '"KEY"=VALUE'`);
  if (bare === undefined)
    return { kind, key: unquote(inQuotes ?? '') ?? refuseEscape(where), value };
  if (bare !== bare.trim())
    throw usageError(
      `${where} has a space around its key`,
      `write --${kind} KEY=VALUE without spaces, or keep them: --${kind} '"KEY "=VALUE'`,
    );
  if (!value.includes('=')) return { kind, key: bare, value };
  const spell = (at: number) =>
    `--${kind} ${shellWord(`${JSON.stringify(pair.slice(0, at))}${pair.slice(at)}`)}`;
  throw usageError(
    `${where} has several =, so it is not clear where the key ends`,
    pair.length > shownStepLengthMax
      ? `put the key in double quotes: --${kind} '"KEY"=VALUE'`
      : `put the key in double quotes: ${spell(bare.length)}, or ${spell(pair.lastIndexOf('='))}`,
  );
}

export function parseScript(text: string): readonly TxnStep[] {
  return text.split('\n').flatMap((line, at) => parseLine(line, `line ${at + 1}`) ?? []);
}

/** Returns null for an empty line or a comment. */
export function parseLine(given: string, where = 'this step'): TxnStep | null {
  const line = given.trim();
  if (onlyComment.test(line)) return null;
  const [word, afterWord] = splitWord(line);
  refuseStray(findStrayInWord(word), where);
  const kind = kinds.find((each) => each === word.toLowerCase());
  if (kind === undefined || afterWord === '') throw notAStep(line, where);
  const [inQuotes] = quoted.exec(afterWord) ?? [];
  const [spelling, rest] = splitWord(afterWord, inQuotes?.length);
  const isQuoted = inQuotes !== undefined;
  if (!isQuoted) refuseStray(findStrayInWord(spelling), where);
  if (!isQuoted && /^"[^"]*$/.test(spelling)) throw badQuotes(where);
  const key = isQuoted ? (unquote(spelling) ?? refuseEscape(where)) : spelling;
  if ((kind === 'get' || kind === 'del') && !onlyComment.test(rest)) throw notAStep(line, where);
  const step = { kind, key, value: parseValue(kind, rest, isQuoted, where) };
  const other = otherReading(step, rest, isQuoted);
  if (other !== null) throw twoReadings(step, other, where);
  if (kind === 'put' && rest === '')
    throw usageError(`${where} has no value`, `for an empty one, write: put ${quote(key)} ""`);
  return step;
}

/** Splits at the first run of blanks at or after `from`. */
function splitWord(text: string, from = 0): readonly [word: string, rest: string] {
  const found = blanks.exec(text.slice(from));
  if (found === null) return [text, ''];
  const end = from + found.index;
  return [text.slice(0, end), text.slice(end + found[0].length)];
}

/**
 * After a key without quotes, the value is the rest of the line, because files rely on that to store JSON
 * strings and text with a #. Quotes around the key make quotes and comments in the value syntax too.
 */
function parseValue(
  kind: TxnStep['kind'],
  rest: string,
  isKeyQuoted: boolean,
  where: string,
): string {
  const inQuotes = isKeyQuoted ? wholeQuoted(rest) : null;
  if (inQuotes !== null) return unquote(inQuotes) ?? refuseEscape(where);
  if (isKeyQuoted && rest.startsWith('"')) throw badQuotes(where);
  const [before, comment] = splitComment(rest);
  // Neither `#fff` nor `Issue # 5` looks like a comment.
  const isProse = /^#\s/.test(comment) && /\p{L}/u.test(comment);
  const isComment = isProse && (isKeyQuoted ? before !== '' : decimal.test(before));
  const value = isComment || !hasText(kind) ? before : rest;
  refuseStray(findInvisible(value.split(blanks).join(' ')), where);
  return value;
}

function hasText(kind: TxnStep['kind']): boolean {
  return kind === 'put' || kind === 'check';
}

/** The quoted string that makes up the text, apart from a comment. */
function wholeQuoted(text: string): string | null {
  const [found] = quoted.exec(text) ?? [];
  return found !== undefined && onlyComment.test(text.slice(found.length)) ? found : null;
}

/** Splits at the first word that begins with #. A # in a JSON string does not count. */
function splitComment(text: string): readonly [before: string, comment: string] {
  const at = withoutStrings(text).search(/(?<!\S)#/);
  return at < 0 ? [text, ''] : [text.slice(0, at).trimEnd(), text.slice(at)];
}

/** Returns null if the text has an invalid escape. */
function unquote(text: string): string | null {
  if (!text.startsWith('"')) return text.slice(1, -1);
  const content: string | null = ifPossible(() => JSON.parse(text.replaceAll('\t', '\\t')));
  return content === null || /\p{Surrogate}/u.test(content) ? null : content;
}

function refuseEscape(where: string): never {
  throw usageError(
    `${where} has an invalid escape in double quotes`,
    'write a backslash as \\\\, or use single quotes',
  );
}

interface OtherReading {
  /** The literal reading, where the other one differs. */
  readonly finding: string;
  readonly key: string;
  readonly value: string;
}

/** Returns what else the author of a step may have meant, or null if the step is unambiguous. */
function otherReading(step: TxnStep, rest: string, isKeyQuoted: boolean): OtherReading | null {
  const { kind, key, value } = step;
  if (!isKeyQuoted && /^["']/.test(key))
    return { finding: 'the quote is part of the key', key: key.replace(/["']/g, ''), value };
  // If the value differs from its spelling, it had quotes or a comment, which were read as syntax.
  if (kind === 'get' || kind === 'del' || value !== rest) return null;
  const inQuotes = wholeQuoted(value);
  if (inQuotes !== null) {
    const content = unquote(inQuotes) ?? inQuotes.slice(1, -1);
    return { finding: 'the quotes are part of the value', key, value: content };
  }
  const [before, comment] = splitComment(value);
  if (comment !== '') return { finding: 'the # is part of the value', key, value: before };
  if (/^=\s/.test(value))
    return { finding: 'the = is part of the value', key, value: value.slice(1).trimStart() };
  const at = isKeyQuoted || value !== '' ? -1 : key.indexOf('=');
  if (at <= 0) return null;
  return { finding: 'the = is part of the key', key: key.slice(0, at), value: key.slice(at + 1) };
}

function twoReadings(step: TxnStep, other: OtherReading, where: string): DsysError {
  const spell = ({ key, value }: Omit<TxnStep, 'kind'>): string =>
    [step.kind, quote(key), ...(hasText(step.kind) || value !== '' ? [quote(value)] : [])].join(
      ' ',
    );
  return usageError(
    `${where} has two readings: it is not clear whether ${other.finding}`,
    spell(step).length > shownStepLengthMax
      ? `write both the key and the value in quotes; see ${syntaxPage}`
      : `if so, write: ${spell(step)} ; if not, write: ${spell(other)}`,
  );
}

function quote(text: string): string {
  return /["\\]/.test(text) && !/['\p{Cc}]/u.test(text) ? `'${text}'` : JSON.stringify(text);
}

function notAStep(line: string, where: string): DsysError {
  return usageError(
    `${where} is not a step of a transaction: ${JSON.stringify(line)}`,
    'use get KEY, put KEY VALUE, del KEY, incr KEY [N] or check KEY VALUE; quote a key with spaces',
  );
}

function badQuotes(where: string): DsysError {
  return usageError(
    `${where} has a double quote that does not enclose a whole key or value`,
    `close it at the end of the key or value; see ${syntaxPage}`,
  );
}

/** Unicode spaces never get here: they separate words, and are data inside a value. */
function refuseStray(stray: StrayCharacter | null, where: string): void {
  if (stray === null) return;
  throw usageError(
    `${where} contains ${stray.name}`,
    `${strayHint}; to keep it, write the key and the value in quotes`,
  );
}

/** Runs all steps as one transaction. Rejects with `condition-failed` if a check fails. */
export async function runScript(
  db: Db,
  steps: readonly TxnStep[],
  options: TransactionOptions,
): Promise<ScriptResult> {
  let last: Transaction | null = null;
  const reads = await db.transaction(async (tx) => {
    last = tx;
    const found: ScriptRead[] = [];
    for (const step of steps) {
      const read = await runStep(tx, step);
      if (read !== null) found.push(read);
    }
    return found;
  }, options);
  return { reads, txnId: (last as Transaction | null)?.id ?? null };
}

/** Returns what the step has read, if it reads. */
export async function runStep(
  tx: Transaction,
  { kind, key, value }: TxnStep,
): Promise<ScriptRead | null> {
  switch (kind) {
    case 'put':
      tx.put(key, value);
      return null;
    case 'del':
      if (looksLikePattern(key) && !(await tx.get(key)).found) throw notAPattern(key, 'name');
      tx.del(key);
      return null;
    case 'incr':
      await tx.incr(key, value === '' ? 1 : parseDelta(value));
      return null;
    case 'get':
      return { key, ...(await tx.get(key)) };
    case 'check': {
      const read = { key, ...(await tx.get(key)) };
      if (read.siblings || (read.found ? read.text : '') !== value) throw checkFailed(read, value);
      return read;
    }
  }
}

function checkFailed({ key, text, found, siblings }: ScriptRead, expected: string): DsysError {
  const single = text === null ? 'a binary value' : JSON.stringify(text);
  const stored = siblings ? `${siblings.length} concurrent values` : single;
  const value = found ? stored : 'no value';
  return new DsysError({
    code: 'condition-failed',
    message: `txn: ${key} has ${value}, not ${expected === '' ? 'no value' : JSON.stringify(expected)}`,
    hint: 'nothing was changed: read the key again and decide with its present value',
    details: { key },
  });
}
