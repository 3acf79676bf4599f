// Saves scripts in a temporary folder, and runs them as guests and in the real Node.js.

import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { Disk } from '../../../src/simulation/files/disk.ts';
import { Scheduler } from '../../../src/simulation/guest/scheduler.ts';
import {
  type ScriptOptions,
  ScriptProcess,
} from '../../../src/simulation/runtime/process/script-process.ts';
import { inRuntime } from '../../../src/simulation/runtime/runtime.ts';

export type Files = Readonly<Record<string, string>>;

/** Returns the path of the first one. */
export function save(files: Files): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'dsys-script-')));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return join(folder, Object.keys(files)[0] ?? '');
}

export function start(main: string, scheduler: Scheduler, options: Partial<ScriptOptions> = {}) {
  const printed = { stdout: '', stderr: '' };
  return new Promise<{ status: number } & typeof printed>((resolve, reject) => {
    new ScriptProcess({
      scheduler,
      random: seededRandom(1),
      wallMs: () => scheduler.nowMs,
      argv: [main, 'first'],
      env: { COLOR: 'red' },
      disk: new Disk({ directory: '/data' }),
      onStdout: (text) => (printed.stdout += text),
      onStderr: (text) => (printed.stderr += text),
      onExit: (status) => resolve({ status, ...printed }),
      onRefusal: reject,
      ...options,
    });
  });
}

export function run(main: string, options: Partial<ScriptOptions> = {}) {
  const scheduler = new Scheduler();
  return inRuntime(() => scheduler.run(start(main, scheduler, options)));
}

/** The simulation comes first, because the real script may change its folder. */
export async function expectSameAsNode(files: Files): Promise<void> {
  const main = save(files);
  const simulated = await run(main);
  const options = { encoding: 'utf8', env: { COLOR: 'red' } } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [main, 'first'], options);
  expect(stderr).not.toMatch(/Error(?!.{2}expected)/);
  expect(simulated).toMatchObject({ status, stdout });
}
