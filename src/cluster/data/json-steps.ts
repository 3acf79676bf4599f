// A transaction as JSON, for `dsys txn` and HTTP: the operations of `db.batch`, alone or as `{"steps":
// [...]}`. JSON has no bytes, so a value may have `"encoding": "base64"`, as in the results.

import type { BatchOperation, Db, TransactionOptions } from '../../database/client/api.ts';
import { dbSignatures } from '../../database/client/validation/checked-client.ts';
import { argumentError, type DsysError, errorMessage } from '../../foundation/errors.ts';
import { isObject } from '../../foundation/input/arguments.ts';
import { parseKeepingDigits, refuseRepeatedFields } from '../../foundation/input/exact-json.ts';
import { refuseStrayInJson } from '../../foundation/input/text-file.ts';
import { decodeBase64 } from './entry-lines.ts';
import { looksLikePattern, notAPattern } from './wildcards.ts';

export function isJsonSteps(text: string): boolean {
  return /^\s*[[{]/.test(text);
}

export function parseJsonSteps(text: string): readonly BatchOperation[] {
  const given = parse(text);
  refuseRepeatedFields(text);
  const steps = isObject(given) && Object.keys(given).join() === 'steps' ? given.steps : given;
  if (!Array.isArray(steps) || steps.length === 0)
    throw wrongSteps('the transaction must be a list of steps, or an object with only "steps"');
  const operations = steps.map(decodeValue);
  for (const [at, each] of operations.entries())
    dbSignatures.batch.operations?.([each], 'steps', `step ${at + 1}`);
  return operations as BatchOperation[];
}

/** As in the other forms of a transaction, `*` is no wildcard. */
export async function refusePatterns(
  db: Db,
  steps: readonly BatchOperation[],
  options: TransactionOptions,
): Promise<void> {
  for (const step of steps) {
    const isSuspect = 'del' in step && step.ifVersion === undefined && looksLikePattern(step.del);
    if (isSuspect && !(await db.get(step.del, options)).found) throw notAPattern(step.del, 'name');
  }
}

function parse(text: string): unknown {
  try {
    return parseKeepingDigits(text);
  } catch (cause) {
    refuseStrayInJson(text, 'the transaction');
    throw wrongSteps(`the transaction is not JSON: ${errorMessage(cause)}`);
  }
}

/** A value that is not a string is stored as its JSON. */
function decodeValue(step: unknown, at: number): unknown {
  if (!isObject(step) || !('put' in step)) return step;
  const { value = null, encoding, ...others } = step;
  if (value === null) throw wrongSteps(`step ${at + 1} has no value`);
  if (encoding === undefined)
    return { ...others, value: typeof value === 'string' ? value : JSON.stringify(value) };
  const bytes = encoding === 'base64' && typeof value === 'string' ? decodeBase64(value) : null;
  if (bytes === null) throw wrongSteps(`step ${at + 1} has an encoding, but no value in "base64"`);
  return { ...others, value: bytes };
}

function wrongSteps(message: string): DsysError {
  return argumentError(message, 'nothing was changed: see docs/reference/transaction-files.md');
}
