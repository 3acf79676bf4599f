// A jump of time on a live or a simulated cluster: how far it may go, and when its work is done.

import type { NodeStatus } from '../../core/model/status.ts';
import type { NodeAnswer } from '../../database/client/api.ts';
import { argumentError } from '../../foundation/errors.ts';
import { millisecondsIn } from '../../foundation/units.ts';

/** The limit for the sum of all jumps of a cluster: a hundred years. */
const aheadMsMax = 36_500 * 86_400_000;

/**
 * Validates a jump, given as milliseconds or a string such as `1h`. `aheadMs` is the sum of earlier jumps.
 */
export function jumpOf(time: string | number, aheadMs: number): number {
  const ms = typeof time === 'string' ? millisecondsIn(time) : time;
  if (Number.isInteger(ms) && ms > 0 && aheadMs + ms <= aheadMsMax) return ms;
  throw argumentError(
    `the time cannot jump by ${String(time)}`,
    'it only goes forward, for example by 90s, 1h or 30d, and by at most 36500d in all',
  );
}

/** The number of groups in which something that the jump has made due may not have expired yet. */
export function unsettledGroups(
  answers: readonly NodeAnswer<NodeStatus>[],
  aheadMs: number,
  partitions: number,
): number {
  const settled = answers
    .flatMap((each) => (each.ok && each.answer.advance) || [])
    .flatMap((advance) => (advance.aheadMs >= aheadMs ? advance.settled : []));
  return partitions + 1 - new Set(settled).size;
}
