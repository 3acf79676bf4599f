// Real temporary files, for native code that cannot use a simulated disk. They are all in one private
// directory, which is removed however this process ends.

import fs from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { TemporaryDirectory } from '../../foundation/temporary-directory.ts';
import { outside } from '../guest/guest.ts';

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

function createDirectory(): string {
  return fs.realpathSync(new TemporaryDirectory(join(parent, 'dsys-scratch-')).path);
}
