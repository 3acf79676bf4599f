// Builds the previous version of dsys from this one: the same program with the feature level before
// the newest one, whose protocol does not know the latest messages. A message that it does not
// understand is therefore counted as malformed.

import { cpSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';

const root = new URL('../../..', import.meta.url).pathname;
const copied = ['bin', 'package.json', 'src', 'tsconfig.json', 'commands', 'templates', '.build'];

/** The differences of an old build: the file below src, the old text, and the current text. */
const older: readonly (readonly [string, string, string])[] = [
  ['core/model/control-row.ts', ': features.mergedExpiry;', ': features.elasticity;'],
  ['foundation/wire/peer-message.ts', 'transaction: [15,', 'transaction: [1015,'],
  ['foundation/wire/client-message.ts', 'transact: [15,', 'transact: [1015,'],
  ['foundation/wire/client-message.ts', "'lease-begin': [17,", "'lease-begin': [1017,"],
  ['foundation/wire/client-message.ts', 'records: [22,', 'records: [1022,'],
  ['foundation/wire/client-message.ts', 'pin: [\n    24,', 'pin: [1024,'],
  ['foundation/wire/client-message.ts', 'pins: optional(count),', ''],
];

/** Builds it below `directory` and returns the path of its command line. */
export async function buildPreviousVersion(directory: string): Promise<string> {
  for (const path of copied) cpSync(join(root, path), join(directory, path), { recursive: true });
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'));
  for (const [file, now, before] of older) {
    const path = join(directory, 'src', file);
    const text = readFileSync(path, 'utf8');
    if (!text.includes(now))
      throw new Error(`expected ${now} in ${path}; adapt the list to the current source`);
    writeFileSync(path, text.replace(now, before));
  }
  await execa(process.execPath, ['.build/run.js', '.build/build.ts'], { cwd: directory });
  return join(directory, 'bin/dsys.js');
}
