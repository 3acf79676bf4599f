// Tests Tab completion: the candidates for a line, and the script in an interactive bash. The tests for zsh
// and fish are with the peers.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { complete } from '../../src/ui/cli/completion.ts';
import { readManifest } from '../../src/ui/terminal/manifest.ts';
import { completedLines, typedLines } from './completed-lines.ts';
import { Lab } from './lab.ts';

const lab = await Lab.open();

beforeAll(async () => {
  vi.stubEnv('DSYS_HOME', lab.home);
  vi.stubEnv('DSYS_CLUSTER', undefined);
  expect((await lab.up('--nodes', '2', '--partitions', '1')).code).toBe(0);
  await lab.run(['slow', 'node1', '1ms']);
  await lab.run(['down']);
  mkdirSync(join(lab.home, 'broken'));
  writeFileSync(join(lab.home, 'broken/cluster.json'), '{');
});

afterAll(async () => {
  vi.unstubAllEnvs();
  await lab.close();
});

describe('the candidates', () => {
  it.each([
    ['dsys sp', 'split'],
    ['dsys par', ''],
    ['dsys help wo', 'workload'],
    ['dsys --json sta', 'start status'],
    ['dsys --v', '--version'],
    ['dsys nothing ', ''],
    ['dsys sim --t', '--trace'],
    ['dsys check --no-k', '--no-keyed'],
    ['dsys faults ', '--json --name --quiet --help'],
    ['dsys get --consistency ', 'one quorum all'],
    ["dsys put 'a b' --consistency=q", '--consistency=quorum'],
    ['dsys disk --duration 10s ', 'slow full'],
    ['dsys disk --json full no', 'node1 node2'],
    ['dsys kill node1,no', 'node1,node2'],
    ['dsys split node1 le', 'leader'],
    ['dsys logs ', 'node1 node2'],
    ['dsys logs --name=broken ', ''],
    ['dsys kill --name none m', 'minority majority'],
    ['dsys get k --via ', 'node1 node2'],
    ['dsys use ', 'broken lab'],
    ['dsys heal ', 'f1'],
    ['dsys lock ', ''],
    ['dsys workload bank --faults kill,sp', 'kill,split'],
    ['dsys test -w li', 'lin-kv'],
    ['dsys up --bug stale-r', 'stale-read'],
  ])('for "%s" are: %s', async (line, expected) => {
    const { candidates, files } = await complete(line);
    expect([candidates.map(({ word }) => word).join(' '), files]).toEqual([expected, false]);
  });

  it.each([
    ['dsys snapshot restore ', 'prepared'],
    ['dsys copy ', 'broken lab prepared'],
  ])('for "%s" are files and: %s', async (line, expected) => {
    mkdirSync(join(lab.home, 'snapshots'), { recursive: true });
    writeFileSync(join(lab.home, 'snapshots/prepared.jsonl'), '');
    const { candidates, files } = await complete(line);
    expect([candidates.map(({ word }) => word).join(' '), files]).toEqual([expected, true]);
  });

  it.each(['dsys check ', 'dsys sim --out ', 'dsys test echo -- no', 'dsys play lost'])(
    'for "%s" include files',
    async (line) => expect((await complete(line)).files).toBe(true),
  );

  it('are declared only for arguments and flags that exist', () => {
    for (const { id, completions = {}, args, flags } of readManifest().commands)
      expect(Object.keys({ ...args, ...flags }), id).toEqual(
        expect.arrayContaining(Object.keys(completions)),
      );
  });
});

it('Tab completes a line in bash', async () => {
  expect(await completedLines('bash', lab.home)).toEqual(Object.values(typedLines));
});
