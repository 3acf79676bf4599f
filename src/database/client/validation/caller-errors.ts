// Makes the errors of the library useful to the program that called it: they name the key, the options of
// the library and the faults behind them, and their stack has the caller's line. Most errors begin in a timer
// or a socket handler, so they are created again after an `await`, where V8 adds the functions that are
// waiting. Successful calls capture no stack.

import { DsysError } from '../../../foundation/errors.ts';
import { shortened } from '../../../foundation/phrases.ts';
import type { ClusterFacts } from '../../faults/blame.ts';
import { diagnose } from '../../faults/diagnosis.ts';
import type { Db, Transaction } from '../api.ts';
import type { OpenTransaction } from '../operations/transaction-attempt.ts';
import { sourceOf } from '../scan-pages.ts';
import { type DbMethod, iteratorMethods, type Method, wrapMethods } from './checked-client.ts';
import { runToItsEnd, unwatched } from './unawaited-functions.ts';

const keyMethods: readonly DbMethod[] = ['put', 'get', 'del', 'incr'];
const shownKeyLengthMax = 100;

type ReadFacts = (() => ClusterFacts) | undefined;

export function withCallerErrors(db: Db, readFacts?: ReadFacts): Db {
  return wrapMethods(db, (method, name) => {
    if (name === 'transaction') return transactionOf(db, readFacts) as Method;
    if (iteratorMethods.includes(name))
      return (...args) =>
        iteratorOf(
          unwatched(() => method(...args)),
          readFacts,
        );
    const hasKey = keyMethods.includes(name);
    return (...args) =>
      forCaller(
        unwatched(() => method(...args)),
        hasKey ? args[0] : undefined,
        readFacts,
      );
  });
}

/** The result of the work, or its error as the caller of the library should see it. */
export async function forCaller<Result>(
  work: Result,
  key?: unknown,
  readFacts?: ReadFacts,
): Promise<Awaited<Result>> {
  try {
    return await work;
  } catch (error) {
    throw callerError(error, key, readFacts);
  }
}

function callerError(cause: unknown, key: unknown, readFacts: ReadFacts): unknown {
  const error = readFacts === undefined ? cause : diagnose(cause, readFacts);
  if (!(error instanceof DsysError)) return error;
  const { message = error.message, hint = error.advice } = error.libraryWording;
  const own = { message, hint, cause: error.cause };
  if (typeof key !== 'string' || key === '') return error.with(own);
  const shown = shortened(key, shownKeyLengthMax);
  const details = { ...error.details, key };
  return error.with({ ...own, message: `${message} (key ${JSON.stringify(shown)})`, details });
}

/**
 * Makes an iterator reject with errors as `forCaller` builds them. Replacing `next` is enough, because each
 * iterable of the library is its own iterator, or gets its items in pages from one.
 */
function iteratorOf(items: unknown, readFacts: ReadFacts): unknown {
  const iterator = sourceOf(items as object) ?? (items as AsyncIterator<unknown>);
  const next = iterator.next.bind(iterator);
  iterator.next = () => forCaller(unwatched(next), undefined, readFacts);
  return items;
}

/** Wraps the errors of a transaction. Errors that the callback throws are passed on unchanged. */
function transactionOf(db: Db, readFacts: ReadFacts): Db['transaction'] {
  return async (callback, options) => {
    let thrown: unknown;
    const own = async (tx: Transaction) => {
      try {
        const finish = () =>
          (tx as OpenTransaction).finish().catch((error: unknown) => {
            throw transactionError(error, readFacts);
          });
        return await runToItsEnd(() => callback(attemptOf(tx, readFacts)), finish);
      } catch (error) {
        thrown = error;
        throw error;
      }
    };
    try {
      return await db.transaction(typeof callback === 'function' ? own : callback, options);
    } catch (error) {
      if (error === thrown) throw error;
      throw transactionError(error, readFacts);
    }
  };
}

function transactionError(error: unknown, readFacts: ReadFacts): unknown {
  return callerError(error, error instanceof DsysError ? error.details.key : undefined, readFacts);
}

/** Passes on all arguments, so that the transaction can refuse options that it does not apply. */
function attemptOf(tx: Transaction, readFacts: ReadFacts): Transaction {
  return {
    get id() {
      return tx.id;
    },
    get: (...args) => unwatched(() => forCaller(tx.get(...args), args[0], readFacts)),
    put: (...args) => unwatched(() => tx.put(...args)),
    del: (...args) => unwatched(() => tx.del(...args)),
    incr: (...args) => unwatched(() => forCaller(tx.incr(...args), args[0], readFacts)),
  };
}
