// Builds the previous version of dsys from this one: the same program with the feature level before
// the newest one.

import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';

const root = new URL('../../..', import.meta.url).pathname;
const copied = ['bin', 'package.json', 'src', 'tsconfig.json', 'commands', 'templates', '.build'];

const newest = /featureLevelOfThisBuild: number = features\.\w+/;

/** Builds it below `directory` and returns the path of its command line. */
export async function buildPreviousVersion(directory: string): Promise<string> {
  for (const path of copied) cpSync(join(root, path), join(directory, path), { recursive: true });
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'));
  const path = join(directory, 'src/core/model/control-row.ts');
  const text = readFileSync(path, 'utf8');
  if (!newest.test(text)) throw new Error(`expected ${newest} in ${path}`);
  writeFileSync(path, text.replace(newest, '$& - 1'));
  await execa(process.execPath, ['.build/build.ts'], { cwd: directory });
  return join(directory, 'bin/dsys.js');
}
