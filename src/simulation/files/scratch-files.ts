// Real temporary files, for native code that cannot use a simulated disk. They are all in one private
// directory, which is removed however this process ends.

import { spawn } from 'node:child_process';
import fs from 'node:fs';
import type { Socket } from 'node:net';
import os from 'node:os';
import { join } from 'node:path';
import { outside } from '../runtime/guest.ts';

/** Read now, because a simulated program may change the variable TMPDIR. */
const parent = os.tmpdir();
let directory: string | undefined;
let count = 0;

/** Returns an unused path. The caller should remove its file as soon as it can. */
export function createScratchPath(): string {
  directory ??= outside(createDirectory);
  count += 1;
  return join(directory, `${count}.db`);
}

/**
 * No handler runs after SIGKILL, so a shell removes the directory. It waits for the end of its input, which
 * comes when this process is gone. It has its own process group, so that Ctrl-C does not reach it.
 */
function createDirectory(): string {
  const path = fs.realpathSync(fs.mkdtempSync(join(parent, 'dsys-scratch-')));
  const cleaner = spawn('/bin/sh', ['-c', 'read -r line; rm -rf -- "$0"', path], {
    detached: true,
    env: { PATH: '/usr/bin:/bin:/run/current-system/sw/bin' },
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  cleaner.on('error', () => process.once('exit', () => fs.rmSync(path, { recursive: true })));
  cleaner.unref();
  (cleaner.stdin as Socket).unref();
  return path;
}
