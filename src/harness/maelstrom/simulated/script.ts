// Finds the JavaScript or TypeScript file in a command such as `node raft.js`, because the simulator loads it
// itself.

import { realpathSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { readGivenBytes } from '../../../foundation/atomic-files.ts';
import { argumentError, DsysError } from '../../../foundation/errors.ts';

const launchers = /^(node(js)?|npx|tsx|ts-node)$/;
/** Flags that can be ignored, because they do not affect the program or only enable TypeScript. */
const harmless = [
  /^(-y|--yes|--no-warnings|--enable-source-maps)$/,
  /^--(experimental-(strip|transform)-types|import=tsx)$/,
  /^--(disable-warning|max-old-space-size)=/,
];

/** Returns the real path of the script, followed by its arguments. */
export function scriptIn(command: readonly string[]): readonly string[] {
  const words = command.join('\0').replace('--import\0tsx', '--import=tsx').split('\0');
  const at = words.findIndex(
    (word) => !launchers.test(basename(word)) && !harmless.some((flag) => flag.test(word)),
  );
  const [word = '', ...args] = at === -1 ? [] : words.slice(at);
  if (word.startsWith('-'))
    throw unsupported(`the simulator does not know the flag ${word} of Node.js`);
  const file = [word, `${word}.js`].find((path) =>
    statSync(path, { throwIfNoEntry: false })?.isFile(),
  );
  const isScript = at > 0 || /\.[cm]?[jt]s$/.test(word) || (file !== undefined && namesNode(file));
  if (!isScript)
    throw unsupported(
      `only JavaScript and TypeScript files can be simulated, not ${command.join(' ')}`,
    );
  if (file !== undefined) return [realpathSync(file), ...args];
  throw argumentError(`there is no file ${word}`, 'check the command after --');
}

function namesNode(file: string): boolean {
  return /^#!.*\b(node|tsx)\b/.test(readGivenBytes(file, 'a program').toString('utf8', 0, 200));
}

function unsupported(message: string): DsysError {
  return new DsysError({
    code: 'unsupported',
    message,
    hint: 'use -- node FILE, or leave out --simulate',
  });
}
