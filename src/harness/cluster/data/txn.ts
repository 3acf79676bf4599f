// The language of `dsys txn`: one step on each line, in a file, on stdin, or typed by a person.
//
//   check stock 5      stop here if the key has another value; an empty value means: no value
//   get user:1001
//   put user:1001 Alice
//   del cart:17
//   incr orders 1

import type {
  Db,
  Transaction,
  TransactionOptions,
  TransactionValue,
} from '../../../database/client/api.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { parseDelta } from '../../../foundation/home/settings.ts';
import { findInvisible, findStrayInWord, strayHint } from '../../../foundation/input/characters.ts';

const kinds = ['check', 'get', 'put', 'del', 'incr'] as const;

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

/** Empty lines and lines that begin with # are ignored. */
export function parseScript(text: string): readonly TxnStep[] {
  return text.split('\n').flatMap((line, at) => {
    const trimmed = line.trim();
    return trimmed === '' || trimmed.startsWith('#') ? [] : [parseStep(trimmed, `line ${at + 1}`)];
  });
}

export function parseStep(line: string, where = 'this step'): TxnStep {
  const [, word = '', key = '', value = ''] = /^(\S+)(?:\s+(\S+))?(?:\s(.*))?$/s.exec(line) ?? [];
  refuseStray(line, where);
  const kind = kinds.find((each) => each === word);
  const hasExtraWords = (kind === 'get' || kind === 'del') && !/^\s*(#|$)/.test(value);
  if (kind !== undefined && key !== '' && !hasExtraWords) return { kind, key, value };
  throw new DsysError({
    code: 'usage',
    message: `${where} is not a step of a transaction: ${JSON.stringify(line)}`,
    hint: 'use get KEY, put KEY VALUE, del KEY, incr KEY [N] or check KEY VALUE',
  });
}

/**
 * Rejects invisible characters. Unicode spaces are allowed: they separate words, and are data inside a
 * value.
 */
function refuseStray(line: string, where: string): void {
  const [word = '', key = '', ...values] = line.split(/[\t\p{Zs}]+/u);
  const stray = findStrayInWord(word) ?? findStrayInWord(key) ?? findInvisible(values.join(' '));
  if (stray === null) return;
  throw new DsysError({
    code: 'usage',
    message: `${where} contains ${stray.name}`,
    hint: `${strayHint}; to keep it, use flags such as --put KEY=VALUE`,
  });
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
      tx.del(key);
      return null;
    case 'incr':
      await tx.incr(key, value === '' ? 1 : parseDelta(value));
      return null;
    case 'get':
      return { key, ...(await tx.get(key)) };
    case 'check': {
      const read = { key, ...(await tx.get(key)) };
      if ((read.text ?? '') !== value) throw checkFailed(read, value);
      return read;
    }
  }
}

function checkFailed({ key, text, found }: ScriptRead, expected: string): DsysError {
  const value = found ? JSON.stringify(text) : 'no value';
  return new DsysError({
    code: 'condition-failed',
    message: `txn: ${key} has ${value}, not ${expected === '' ? 'no value' : JSON.stringify(expected)}`,
    hint: 'nothing was changed: read the key again and decide with its present value',
    details: { key },
  });
}
