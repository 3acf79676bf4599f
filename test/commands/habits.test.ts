// Tests spellings that people know from other tools: each works, or its hint is a command that does. The
// commands are only parsed, not executed.

import { afterEach, expect, it, vi } from 'vitest';
import { commands } from '../../commands/entry/commands.ts';
import { notReady } from '../../src/cluster/wait-until.ts';
import { noOutput } from '../../src/ui/cli/output.ts';
import { unknownCommand } from '../../src/ui/cli/usage-error.ts';
import { readManifest } from '../../src/ui/terminal/manifest.ts';
import { runCommand } from './run-command.ts';

afterEach(() => vi.restoreAllMocks());

async function parse(line: string, execute = async () => noOutput) {
  const [command = '', ...words] = line.split(' ');
  const { default: Class } = await import(`../../commands/${command}.ts`);
  const spy = vi.spyOn(Class.prototype, 'execute').mockClear().mockImplementation(execute);
  const { stderr } = await runCommand(command, words);
  const hint = /→ (.*)/.exec(stderr)?.[1]?.replaceAll('npx dsys', 'dsys');
  return { input: spy.mock.calls[0]?.[0], hint };
}

it.each([
  ['put ALL One --consistency QUORUM', { consistency: 'quorum' }, { key: 'ALL', value: 'One' }],
  ['get k -c all', { consistency: 'all' }, {}],
  ['scan --prefix -cache --json -call', { prefix: '-cache', consistency: 'all' }, {}],
  ['get k -cONE', { consistency: 'one' }, {}],
  ['up --consensus=PBFT --conflicts LWW', { consensus: 'pbft', conflicts: { '': 'lww' } }, {}],
  ['kill 1 --signal sigterm', { signal: 'SIGTERM' }, {}],
  ['snapshot LS', {}, { action: 'ls' }],
  ['rm lab --force', { yes: true }, { name: 'lab' }],
  ['locks --timeout 2s', { timeout: 2000 }, {}],
])('dsys %s works', async (line, flags, args) => {
  expect((await parse(line)).input).toMatchObject({ flags, args });
});

it('every --yes can be written as --force', () => {
  for (const { id, flags } of readManifest().commands)
    if (flags.yes) expect(flags.yes, id).toMatchObject({ aliases: ['force'] });
});

it.each([
  ['scan user:', ['scan --prefix user:']],
  ['scan -q user:* --limit 3', ['scan --prefix user: --quiet --limit 3']],
  ['up 5', ['up --nodes 5']],
  ['up --replication 5 5', ['up --nodes 5 --replication 5']],
  ['up lab', ['up --name lab']],
  ['up lab.yaml', ['up --config lab.yaml']],
  ['up node2', ['start node2']],
  ['del a b --name lab', ['del a --name lab', 'del b --name lab']],
  ['rm -f lab', ['rm --yes lab']],
  ['get a quorum', ['get a --consistency quorum']],
  ['serve 8080', ['serve --port 8080']],
  ['serve --http 8080', ['serve --port 8080']],
  ['up --port 8000', ['up --http 8000']],
  ['del a b', ['del a', 'del b']],
])('dsys %s suggests %j', async (line, suggested) => {
  expect((await parse(line)).hint).toContain(suggested.map((each) => `dsys ${each}`).join(' && '));
  for (const each of suggested) expect((await parse(each)).input).toBeDefined();
});

it.each([
  ['up --consistency all', 'export DSYS_CONSISTENCY=all'],
  ['up --consistency=one', 'export DSYS_CONSISTENCY=one'],
  ['up --consistency', 'export DSYS_CONSISTENCY=quorum'],
  ['up 5 --nodes 3', 'dsys up --help'],
  ['scan *', 'did you mean dsys scan?'],
  ['export compose --dri ./out', 'did you mean --dir?'],
  ['replace node 2', 'dsys replace --help'],
])('dsys %s points to %s', async (line, text) => {
  expect((await parse(line)).hint).toContain(text);
});

it('dsys shell does not suggest heal', () => {
  expect(unknownCommand(['shell'], Object.keys(commands)).hint).toContain('no interactive shell');
});

it.each([
  ['up', 'allow more time (--timeout 60s); dsys doctor checks this machine'],
  ['reset', 'dsys doctor checks this machine'],
])('a hint of %s names only flags that it has', async (line, hint) => {
  const failure = notReady({ timeoutMs: 1000 }, ['node1']);
  expect((await parse(line, () => Promise.reject(failure))).hint).toBe(hint);
  expect((await parse(line, async () => ({ ...noOutput, failure }))).hint).toBe(hint);
});
