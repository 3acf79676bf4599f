// Tests when ZeroMQ's thread may get another scheduling policy.

import { expect, it } from 'vitest';
import { hasUsualPolicy } from '../../../src/database/transport/zeromq.ts';

/** Fields 3 to 40 of /proc/self/stat, and the policy. */
const stat = (policy: number) => `17 (a) b) S ${Array(37).fill('0').join(' ')} ${policy} 0 0`;

it('changes only the usual one, because Linux refuses to change that of `chrt --idle`', () => {
  expect(hasUsualPolicy(stat(0))).toBe(true);
  expect(hasUsualPolicy(stat(5))).toBe(false);
});
