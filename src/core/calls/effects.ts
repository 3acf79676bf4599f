// What a refusal says about the effect of a request.

import { isOf, type Refusal, type Request, type Result } from '../model/operation.ts';

/** True for writes and for changes of the cluster: the caller must learn whether they took effect. */
export function isChange({ operation, session }: Request): boolean {
  return session !== null || isOf(operation, 'administration');
}

/**
 * Changes a refusal's effect from "none" to "unknown" if an earlier, forwarded attempt may still take effect
 * on another node. A refusal that the log decided, such as `condition-failed`, stays unchanged, because every
 * attempt gets that same result.
 */
export function withUnresolvedAttempts(
  { request, unresolved }: { readonly request: Request; readonly unresolved: number },
  result: Result,
): Result {
  if (result.kind !== 'refused' || !isChange(request) || unresolved === 0) return result;
  const { refusal } = result;
  const { effect, reason } = refusal;
  if (effect !== 'none' || isDecidedByLog(reason)) return result;
  return { kind: 'refused', refusal: { ...refusal, effect: 'unknown' } };
}

/** True when every attempt of the write has the same result. */
export function isDecidedByLog(reason: Refusal['reason']): boolean {
  return reason === 'condition-failed' || reason === 'not-a-number' || reason === 'fenced';
}
