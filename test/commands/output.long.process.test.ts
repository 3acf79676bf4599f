// Tests commands whose standard streams are closed, full or empty.

import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '1', '--partitions', '1')).code).toBe(0);
  const value = 'x'.repeat(1 << 19);
  for (const key of ['a', 'b']) expect((await lab.run(['put', key], value)).code).toBe(0);
});

afterAll(() => lab.close());

describe('stdout', () => {
  it('can be closed by the reader without an error', async () => {
    const { code, stderr } = await lab.shell('set -o pipefail; dsys scan | head -c 1 >/dev/null');
    expect([code, stderr]).toEqual([0, '']);
  });

  it('on a full disk causes an error message, not a crash', async () => {
    for (const command of ['status', 'status --json', 'nope --json', '--help']) {
      const { code, stderr } = await lab.shell(`dsys ${command} >/dev/full`);
      expect(code).toBe(1);
      expect(stderr).toMatch(/^✖ the disk is full: .*\n {2}→ .*\n$/);
    }
  });

  it('that is closed during the demo leaves no process and no cluster', async () => {
    const before = lab.pids();
    await lab.shell('dsys demo | head -n 1 >/dev/null');
    expect(lab.pids()).toEqual(before);
    expect(readdirSync(lab.home).filter((name) => name.startsWith('demo'))).toEqual([]);
  });
});

it('commands to try begin with npx where dsys is not on the PATH', async () => {
  await lab.run(['down']);
  const up = `PATH="\${PATH#*:}" dsys up --base-port ${lab.basePort} --timeout 200s`;
  const { stdout } = await lab.shell(up);
  expect(stdout).toContain(
    '  break it  npx dsys kill leader\n  watch     npx dsys status --watch\n',
  );
  expect(stdout).toContain('  write     npx dsys put');
});

it('the hint of a usage error begins with npx too', async () => {
  const { stderr } = await lab.shell(`PATH="\${PATH#*:}" dsys stats`);
  expect(stderr).toContain('did you mean npx dsys status?');
});

it('commands to try fit 80 columns, also with --name', async () => {
  for (const flags of [[], ['--name', 'lab']]) {
    await lab.run(['down']);
    const { stdout } = await lab.up(...flags);
    expect(stdout).toContain('break it');
    expect(stdout.split('\n').filter((line) => line.length > 80)).toEqual([]);
  }
});

it('a TTL can be as long as a year', async () => {
  await lab.succeed(['put', 'session', 'ann', '--ttl', '365d', '--timeout', '1m']);
  expect(await lab.run(['put', 'session', 'ann', '--ttl', '366d'])).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('at most 365d'),
  });
});

describe('stdin', () => {
  it('without content is not used as an empty value: the missing VALUE is reported', async () => {
    const { code, stderr } = await lab.shell('dsys put forgotten </dev/null');
    expect(code).toBe(64);
    expect(stderr).toContain('missing value for forgotten');
    expect((await lab.run(['get', 'forgotten'])).code).toBe(4);
    for (const line of ['dsys put forgotten - </dev/null', 'printf "" | dsys put forgotten'])
      expect((await lab.shell(line)).code).toBe(64);
    expect((await lab.succeed(['put', 'meant', ''])).stderr).toBe('');
  });
});

describe('stderr', () => {
  it('may be closed without changing the exit code', async () => {
    expect((await lab.shell('dsys nope 2> >(exec 0<&-; sleep 0); exit $?')).code).toBe(64);
    expect((await lab.shell('dsys nope 2>/dev/full')).code).toBe(64);
  });
});
