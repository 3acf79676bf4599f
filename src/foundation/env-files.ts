// Reads `.env` files. `util.parseEnv` misses forms that dotenv and Docker Compose accept, such as a byte
// order mark or `NAME: value`.

import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { listDirectory } from './atomic-files.ts';
import { ifPossible } from './if-possible.ts';
import { encodingOf } from './input/text-file.ts';

const assignment = /^\s*(?:export\s+)?(\w+)[ \t]*[=:][ \t]*(?:(["'`])([\s\S]*?)\2|(\S*))/gm;

/** Lists files such as `.env` and `.env.local`, but not the examples among them. */
export function envFilesIn(directory: string): string[] {
  return listDirectory(directory)
    .filter((name) => /^\.env\.|\.env$/.test(name) && !/example|sample|template/.test(name))
    .map((name) => join(directory, name));
}

/** Returns the variables in their order. A value without quotes ends at the first space. */
export function readEnvFile(path: string): (readonly [name: string, value: string])[] {
  // What this process cannot read, the user's programs cannot read either.
  const bytes = ifPossible(() => (statSync(path).isFile() ? readFileSync(path) : null));
  if (bytes === null) return [];
  // An invalid byte, such as one in a comment, must not hide the variables from our checks.
  const found = [...new TextDecoder(encodingOf(bytes)).decode(bytes).matchAll(assignment)];
  return found.map(([, name = '', , quoted, plain = '']) => [name, quoted ?? plain]);
}
