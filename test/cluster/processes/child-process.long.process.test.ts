// Programs of the user get the variables of the dynamic linker. macOS removes those when it starts /bin/sh,
// and this test does the same on any system.

import { type SpawnOptions, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { gated, runBriefly, spawnMonitored } from '../../../src/cluster/processes/child-process.ts';
import { eventually } from '../../commands/lab.ts';

vi.mock('node:child_process', async (original) => {
  const real = await original<typeof import('node:child_process')>();
  const spawn = (file: string, args: string[], options: SpawnOptions) => {
    const kept = Object.entries(options.env ?? {}).filter(([name]) => !name.startsWith('DYLD_'));
    return real.spawn(file, args, { ...options, env: Object.fromEntries(kept) });
  };
  return { ...real, spawn };
});

const value = `/it's "a" $lib`;
const launch = { command: ['/usr/bin/env'], cwd: '/', env: { DYLD_LIBRARY_PATH: value } };
const expected = [`DYLD_LIBRARY_PATH=${value}`];
const variablesIn = (output: string) => output.match(/.*DYLD.*/g);

test('a ready command', async () => {
  expect(variablesIn((await runBriefly(launch, 200_000)).output)).toEqual(expected);
});

test('a node of dsys test', async () => {
  const { command, env } = gated(launch);
  const child = spawn(command[0] ?? '', command.slice(1), { env });
  child.stdin.end('\n');
  expect(variablesIn(await text(child.stdout))).toEqual(expected);
});

test('a server', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'dsys-linker-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = { log: join(directory, 'log'), exitStatus: join(directory, 'status') };
  (await spawnMonitored(launch, files))?.open(true);
  await eventually(() => readFileSync(files.exitStatus, 'utf8') !== '');
  expect(variablesIn(readFileSync(files.log, 'utf8'))).toEqual(expected);
});
