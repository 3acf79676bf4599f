// A process under the launcher that makes the system calls that a test asks for (calls.c).

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { afterAll, beforeAll, expect, onTestFinished } from 'vitest';
import type { Loss } from '../../../src/cluster/nodes/node-manager.ts';
import { buildLauncher } from '../../../src/harness/servers/launcher/installation.ts';
import {
  applyUndoLogs,
  readProblem,
  startUndoLogs,
  type UndoPlace,
} from '../../../src/harness/servers/launcher/undo-log.ts';

export interface Programs {
  readonly launcher: string;
  readonly calls: string;
}

export const currentDirectory = -100;

/** Compiles both programs before the tests of a file. Only the launcher is compiled with the variable CC. */
export function compilePrograms(): Programs {
  const directory = mkdtempSync(join(tmpdir(), 'dsys-launcher-'));
  const programs = { launcher: join(directory, 'launcher'), calls: join(directory, 'calls') };
  beforeAll(async () => {
    process.env.DSYS_HOME = directory;
    await buildLauncher(programs.launcher, { redirects: true });
    const source = new URL('calls.c', import.meta.url).pathname;
    execFileSync('cc', ['-pthread', '-o', programs.calls, source]);
  });
  afterAll(() => rmSync(directory, { recursive: true }));
  return programs;
}

/** A node's directory, in which the process runs. `root` is the directory above it. */
export class Machine {
  readonly root = realpathSync(mkdtempSync(join(tmpdir(), 'dsys-disk-')));
  readonly place: UndoPlace = {
    data: join(this.root, 'data'),
    logs: join(this.root, 'undo'),
    problem: join(this.root, 'problem'),
  };
  stderr = '';
  readonly #programs: Programs;
  #process: { readonly child: ChildProcess; readonly lines: AsyncIterator<string> } | null = null;

  constructor(programs: Programs) {
    this.#programs = programs;
    mkdirSync(this.place.data);
    onTestFinished(async () => {
      await this.kill();
      rmSync(this.root, { recursive: true });
    });
  }

  start(): this {
    const { launcher, calls } = this.#programs;
    const child = spawn(launcher, [...startUndoLogs(this.place), '--', calls], {
      cwd: this.place.data,
    });
    child.stderr.on('data', (text) => {
      this.stderr += text;
    });
    const lines = createInterface({ input: child.stdout as Readable })[Symbol.asyncIterator]();
    this.#process = { child, lines };
    return this;
  }

  /** Returns the result of the call, or its negative error number. */
  attempt(...words: readonly (string | number)[]): Promise<number> {
    this.#process?.child.stdin?.write(`${words.join(' ')}\n`);
    return this.nextResult();
  }

  async call(...words: readonly (string | number)[]): Promise<number> {
    const result = await this.attempt(...words);
    expect(result, `${words.join(' ')} ${this.stderr}`).toBeGreaterThanOrEqual(0);
    return result;
  }

  open(name: string, flags: number): Promise<number> {
    return this.call('openat', currentDirectory, `s:${name}`, flags, 0o600);
  }

  async nextResult(): Promise<number> {
    return Number((await this.#process?.lines.next())?.value);
  }

  /** Kills only the launcher. Its output is closed when all processes have ended. */
  async kill(): Promise<void> {
    const child = this.#process?.child;
    this.#process = null;
    if (child?.kill('SIGKILL')) await once(child, 'close');
  }

  async cutPower(): Promise<Loss> {
    await this.kill();
    expect(readProblem(this.place)).toBeNull();
    return applyUndoLogs(this.place);
  }
}
