// The cache of bcrypt, with a stand-in for its addon. bench/correctness/packages tests the real one.

import { randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import { expect, test, vi } from 'vitest';
import { simulate } from '../../../../src/simulation/programs/simulate.ts';
import { replaceBcrypt } from '../../../../src/simulation/runtime/addons/addon-packages.ts';

test('each hash of a run has its own salt, and is computed once for all seeds', async () => {
  const compute = vi.fn((password: string, salt: string) => salt + password);
  const addon = {
    gen_salt_sync: (_minor: string, _rounds: number, bytes: Buffer) => bytes.toString('hex'),
    encrypt_sync: (password: string, salt: string) => compute(password, salt),
    encrypt: (password: string, salt: string, done: (error: null, hash: string) => void) =>
      done(null, compute(password, salt)),
  };
  replaceBcrypt(addon, 'bcrypt');
  const hash = () =>
    promisify(addon.encrypt)('secret', addon.gen_salt_sync('b', 10, randomBytes(16)));
  await simulate({ seeds: 5, faults: [] }, async ({ sleep }) => {
    expect(await hash()).not.toBe(await hash());
    await sleep(1);
  });
  expect(compute).toHaveBeenCalledTimes(2);
});
