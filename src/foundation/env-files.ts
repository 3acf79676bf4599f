// Reads `.env` files. `util.parseEnv` misses forms that dotenv and Docker Compose accept, such as a byte
// order mark or `NAME: value`.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { encodingOf } from './input/text-file.ts';

const assignment = /^\s*(?:export\s+)?(\w+)[ \t]*[=:][ \t]*(?:(["'`])([\s\S]*?)\2|(\S*))/gm;

/** Lists files such as `.env` and `.env.local`, but not the examples among them. */
export function envFilesIn(directory: string): string[] {
  return ifReadable(() => readdirSync(directory))
    .filter((name) => /^\.env\.|\.env$/.test(name) && !/example|sample|template/.test(name))
    .map((name) => join(directory, name));
}

/** Returns the variables in their order. A value without quotes ends at the first space. */
export function readEnvFile(path: string): (readonly [name: string, value: string])[] {
  return ifReadable(() => {
    if (!statSync(path).isFile()) return [];
    const bytes = readFileSync(path);
    // An invalid byte, such as one in a comment, must not hide the variables from our checks.
    return [...new TextDecoder(encodingOf(bytes)).decode(bytes).matchAll(assignment)];
  }).map(([, name = '', , quoted, plain = '']) => [name, quoted ?? plain]);
}

/** What this process cannot read, the user's programs cannot read either. */
function ifReadable<Item>(read: () => Item[]): Item[] {
  try {
    return read();
  } catch {
    return [];
  }
}
