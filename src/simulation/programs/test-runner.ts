// A function cannot be saved in a file, so `dsys replay` runs the user's test again. This module finds out
// which test calls `simulate`, and implements both sides of the request to replay one run in that test.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { assertNotInterrupted } from '../../cluster/wait-until.ts';
import { readJsonObjectIfAny } from '../../foundation/atomic-files.ts';
import {
  argumentError,
  DsysError,
  type DsysErrorOptions,
  quoted,
} from '../../foundation/errors.ts';
import { keepOutputTail } from '../../foundation/output-tail.ts';
import { TemporaryDirectory } from '../../foundation/temporary-directory.ts';
import type { RecordedResult, TestCall } from '../search/replay-file.ts';
import type { FaultPlan } from '../search/stored-plan.ts';
import { isAtPlace, type NotedPlace, notePlace } from './call-place.ts';

export interface ReplayRequest {
  readonly caller: TestCall;
  readonly plan: FaultPlan;
  /** The hashes of the steps, if the file has them. */
  readonly steps?: string | undefined;
  /** The port on which to wait for a debugger, or null for none. */
  readonly port: number | null;
}

type ReplayResponse = { readonly run: RecordedResult } | { readonly error: DsysErrorOptions };

/** What `expect.getState()` returns in vitest and jest. */
interface RunnerState {
  readonly testPath?: string;
  readonly currentTestName?: string;
}

export interface NotedCall extends Omit<TestCall, 'args'> {
  readonly place?: NotedPlace;
  /**
   * Returns the Node.js arguments that rerun only this test, or all tests of its file that run here. They are
   * computed lazily, because only a failure and workers need them.
   */
  readonly args: (scope: 'test' | 'file') => readonly string[];
  readonly onFailure: () => void;
}

const calls = new Map<string, { count: number; readonly failed: number[] }>();
const configurationFlags = ['-c', '--config', '--root', '--rootDir', '--dir'];
const filterFlags = ['-t', '--testNamePattern'];
const noTimeout = `--testTimeout=${2 ** 31 - 1}`;

/** Identifies the current call of `simulate` by its test and its number within that test. */
export function noteCall(): NotedCall {
  const vitest: RunnerState | undefined = Reflect.get(
    globalThis,
    Symbol.for('expect-global'),
  )?.getState();
  const jest: RunnerState | undefined = Reflect.get(
    globalThis,
    Symbol.for('$$jest-matchers-object'),
  )?.state;
  const { testPath, currentTestName: test = '' } = vitest ?? jest ?? {};
  const known = calls.get(`${testPath} ${test}`) ?? { count: 0, failed: [] };
  calls.set(`${testPath} ${test}`, known);
  const call = ++known.count;
  const args: NotedCall['args'] = (scope) => {
    const flags = process.execArgv.filter((flag) => !/^--(inspect|watch)/.test(flag));
    if (testPath === undefined) return [...flags, ...process.argv.slice(1)];
    const folderOf = (name: string) =>
      dirname(createRequire(testPath).resolve(`${name}/package.json`));
    // vitest puts > between the names of a suite and its test, but not when it looks for a pattern.
    const pattern = test.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&').replaceAll(' > ', ' (> )?');
    const filter = scope === 'test' ? [`--testNamePattern=${pattern}`] : runnerFlags(filterFlags);
    const only = [testPath, ...filter, noTimeout, ...runnerFlags(configurationFlags)];
    // The reports of the real test run must not be overwritten.
    const noReports = vitest
      ? ['--coverage.enabled=false', '--reporter=dot']
      : ['--coverage=false', '--reporters=default'];
    if (vitest !== undefined)
      return [join(folderOf('vitest'), 'vitest.mjs'), 'run', ...only, ...noReports];
    return [
      '--experimental-vm-modules',
      join(folderOf('jest'), 'bin/jest.js'),
      '--runTestsByPath',
      ...only,
      ...noReports,
    ];
  };
  const earlier = known.failed.length > 0 && { failedCalls: [...known.failed] };
  const place = test === '' && { place: notePlace() };
  return { test, call, ...earlier, ...place, args, onFailure: () => void known.failed.push(call) };
}

/**
 * Returns those of the flags that vitest or jest was started with, and their values. Neither tells its tests
 * about them, so they come from the command line of this process or its parent, where the system shows that.
 */
function runnerFlags(flags: readonly string[]): readonly string[] {
  const commandLineOf = (pid: number): readonly string[] => {
    const file = `/proc/${pid}/cmdline`;
    return existsSync(file) ? readFileSync(file, 'utf8').split('\0') : [];
  };
  const lines = [process.argv, commandLineOf(process.pid), commandLineOf(process.ppid)];
  const isRunner = (word: string): boolean => /\/(vitest|jest)(\.m?js)?$/.test(word);
  const line = lines.find((words) => words.some(isRunner)) ?? [];
  const words = line.slice(line.findIndex(isRunner));
  return words.flatMap((word, at) => {
    const [, flag = '', value] = /^([^=]*)(?:=(.*))?$/s.exec(word) ?? [];
    return flags.includes(flag) ? [flag, value ?? words[at + 1] ?? ''] : [];
  });
}

/** Recognizes Jest and Mocha, vitest, and `node:test`. */
export function hasTestRunner(): boolean {
  if ('afterEach' in globalThis || '__vitest_worker__' in globalThis) return true;
  return Reflect.get(process, 'moduleLoadList').includes('NativeModule test');
}

/** Decides whether this call is replayed, skipped or made to fail when `wanted` is being replayed. */
export function roleInReplay(
  { test, call, place }: Pick<NotedCall, 'test' | 'call' | 'place'>,
  wanted: TestCall,
): 'repeat' | 'skip' | 'fail' {
  if (test !== wanted.test) return 'skip';
  if ((place && wanted.place && isAtPlace(place, wanted.place)) ?? call === wanted.call)
    return 'repeat';
  // Make a call fail again if it failed in the original test. Otherwise the test could go on to make calls
  // that it did not make then, and the wanted call would get a different number.
  return wanted.failedCalls?.includes(call) ? 'fail' : 'skip';
}

/** Returns the request from `dsys replay`, or null if this process was not started by it. */
export function replayRequest():
  | (ReplayRequest & { readonly respond: (response: ReplayResponse) => void })
  | null {
  const { DSYS_REPLAY: text } = process.env;
  if (!text) return null;
  const { file, ...request } = JSON.parse(text) as ReplayRequest & { readonly file: string };
  const respond = (response: ReplayResponse) =>
    writeFileSync(file, JSON.stringify({ schema: 2, ...response }));
  return { ...request, respond };
}

const outputLines = 15;
const outputLengthMax = 10_000;

interface Launch {
  /** The command that runs the test. If empty, the test is run as it was originally, in `directory`. */
  readonly command: readonly string[];
  readonly directory: string;
  readonly signal: AbortSignal;
}

export async function replayInTest(
  request: ReplayRequest,
  { command, directory, signal }: Launch,
): Promise<RecordedResult> {
  const folder = new TemporaryDirectory(join(tmpdir(), 'dsys-replay-'));
  const file = join(folder.path, 'response.json');
  const words = command.length > 0 ? command : [process.execPath, ...request.caller.args];
  const { NODE_TEST_CONTEXT, ...env } = process.env;
  const child = spawn(words[0] ?? '', words.slice(1), {
    cwd: command.length === 0 && existsSync(directory) ? directory : '.',
    env: { ...env, DSYS_REPLAY: JSON.stringify({ ...request, file }) },
    // With a debugger, pass stderr through, because Node.js prints the debugger's address there.
    stdio: ['ignore', 'pipe', request.port === null ? 'pipe' : 'inherit'],
    signal,
  });
  const output = keepOutputTail(child, outputLengthMax);
  await once(child, 'close').catch(() => undefined);
  const response = readJsonObjectIfAny(file) as ReplayResponse | null;
  await folder.remove();
  assertNotInterrupted({ signal });
  // A release that knows only plans of schema 1 injects none of the faults, so its run would pass.
  if (response !== null && !('schema' in response))
    throw argumentError('the test imports an older dsys', 'install this version in its project');
  if (response !== null && 'run' in response) return response.run;
  throw new DsysError(response?.error ?? notReached(request.caller, words, output()));
}

function notReached(
  { test, call }: TestCall,
  command: readonly string[],
  output: string,
): DsysErrorOptions {
  const lines = [
    `$ ${command.map(quoted).join(' ')}`,
    ...output.trim().split('\n').slice(-outputLines),
  ];
  const who = test === '' ? 'the test' : `the test ${JSON.stringify(test)}`;
  return {
    code: 'program-failed',
    message: [`${who} did not reach call ${call} of simulate`, ...lines].join('\n  '),
    hint: 'add -- and the command that runs this test',
  };
}
