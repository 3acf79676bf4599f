// Recognizes the errors that faults cause. A correct program cannot prevent these, so one that nothing
// catches is no failure.

import { DsysError, type ErrorCode } from '../../../foundation/errors.ts';
import { isInjectedFileError } from '../../files/errors.ts';

/** Besides those that can be retried, or whose outcome is unknown. */
const dsysCodes: readonly ErrorCode[] = ['lock-lost', 'fenced', 'not-at-all'];

/** Of Node.js, of `fetch`, and the timeout of axios. */
const codes = /^(ECONN(RESET|REFUSED|ABORTED)|EPIPE|ETIMEDOUT|UND_ERR_(SOCKET|\w+_TIMEOUT))$/;
/** Of `AbortSignal.timeout`, of `AbortController`, and of the clients for Redis. */
const classes = /Timeout(Error)?$|^(Abort|MaxRetriesPerRequest|SocketClosedUnexpectedly)Error$/;
/** ioredis has no other mark for these, and neither have the replies of the gateway. */
const redisTexts = /^(Connection is closed\.|Command timed out|CLUSTERDOWN |UNKNOWN )/;

/**
 * Programs wrap errors in their own, and `Promise.any` collects them. Without a network, a timeout or an
 * abort is the program's own.
 */
export function comesFromFaults(
  error: unknown,
  hasNetwork: boolean,
  seen = new Set<unknown>(),
): boolean {
  if (typeof error !== 'object' || error === null || seen.has(error)) return false;
  if (error instanceof DsysError)
    return error.retryable || error.outcome === 'unknown' || dsysCodes.includes(error.code);
  if (isInjectedFileError(error) || (hasNetwork && isNetworkError(error))) return true;
  const path = new Set([...seen, error]);
  const { cause, errors } = error as Partial<AggregateError>;
  const inner = Array.isArray(errors) && errors.length > 0 ? errors : [cause];
  return inner.every((each) => comesFromFaults(each, hasNetwork, path));
}

function isNetworkError(error: Partial<NodeJS.ErrnoException>): boolean {
  const { code, name, message: text } = error;
  return (
    codes.test(String(code)) ||
    [name, error.constructor?.name].some((each) => classes.test(String(each))) ||
    redisTexts.test(String(text))
  );
}
