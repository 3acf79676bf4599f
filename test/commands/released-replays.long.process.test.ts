// Replay files that earlier releases wrote for the sample bugs still open, and repeat their failure.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, expect, test } from 'vitest';
import { formatCheckedFile } from '../../src/foundation/wire/json-file.ts';
import { Lab } from './lab.ts';

const inProject = (path: string) => new URL(`../../${path}`, import.meta.url).pathname;

const lab = await Lab.open();
afterAll(() => lab.close());
await execa('tar', ['-xzf', inProject('test/released/replays.tar.gz'), '-C', lab.home]);

const usersTest = join(lab.home, 'test.mjs');
writeFileSync(
  usersTest,
  `import { simulate } from '${inProject('dist/lib/simulation/programs/simulate.js')}';
  import * as samples from '${inProject('templates/samples/mistakes.mjs')}';
  await simulate(...samples[process.argv[2]](false));`,
);

const files = readdirSync(lab.home).filter((name) => /^\w{7}-.*\.json$/.test(name));

/** `name` is the release, a hyphen, and the sample's bug. */
async function replay(path: string, name: string) {
  const { caller } = JSON.parse(readFileSync(path, 'utf8'));
  const program = caller ? usersTest : inProject('templates/samples/textbook-raft.cjs');
  const bug = name.slice(8, -5);
  const { code, stdout } = await lab.run(['replay', path, '--json', '--', 'node', program, bug]);
  expect(code).toBe(1);
  return JSON.parse(stdout);
}

test('all files were unpacked', () => expect(files).toHaveLength(10));

test.each(files)('%s', async (name) => {
  const path = join(lab.home, name);
  const stored = JSON.parse(readFileSync(path, 'utf8'));
  const { verdict, traceHash } = await replay(path, name);
  expect(verdict).toBe('fails-as-before');
  // The client and the workloads have changed since the oldest release, and with them the traces.
  // The node with await-vote waits for its disk, which now takes other times. In the runs with
  // the cache, the lock, the queue and the payment, the cluster and its client now send other messages.
  if (!/^d06040a|await-vote|cache|lock|queue|payment/.test(name))
    expect(traceHash).toBe(stored.traceHash);
});

test.each(['35a7222-payment.json', 'd06040a-forget-vote.json'])(
  '%s fails differently if it records another failure',
  async (name) => {
    const { checksum: _, ...stored } = JSON.parse(readFileSync(join(lab.home, name), 'utf8'));
    const path = join(lab.home, `other-${name}`);
    writeFileSync(path, formatCheckedFile({ ...stored, why: 'an acknowledged write was lost' }));
    expect((await replay(path, name)).verdict).toBe('fails-otherwise');
  },
);

test('a test that imports an older dsys does not pass a replay', async () => {
  const older = `const { file } = JSON.parse(process.env.DSYS_REPLAY);
    fs.writeFileSync(file, JSON.stringify({ run: { verdict: 'valid' } }));`;
  const path = join(lab.home, '528c38f-payment.json');
  const { code, stderr } = await lab.run(['replay', path, '--', 'node', '-e', older]);
  expect([code, stderr]).toEqual([64, expect.stringContaining('imports an older dsys')]);
});

test.each(['payment', 'log-and'])(
  'a masked argument is not passed to the program: %s',
  async (bug) => {
    const text = readFileSync(join(lab.home, `528c38f-${bug}.json`), 'utf8');
    const { checksum: _, ...stored } = JSON.parse(text.replace(`"${bug}"`, '"REDACTED"'));
    const path = join(lab.home, `masked-${bug}.json`);
    writeFileSync(path, formatCheckedFile(stored));
    const { code, stderr } = await lab.run(['replay', path]);
    expect([code, stderr]).toEqual([64, expect.stringContaining('pass the command again')]);
    expect((await replay(path, `528c38f-${bug}.json`)).verdict).toBe('fails-as-before');
  },
);
