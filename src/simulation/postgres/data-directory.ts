// Creates the data directory of a server. initdb takes longer than a short search, so a process runs it
// once, and later searches get a copy. tar makes the copy, because root must not open the server's files.

import { once } from 'node:events';
import { basename, join } from 'node:path';
import { DsysError } from '../../foundation/errors.ts';
import { account } from '../../verification/postgres/sessions.ts';
import type { Installation } from './installation.ts';
import type { PrivateDirectory } from './private-directory.ts';

const name = 'data';

/** The result of the last initdb, before any setup. Its size is about 30 MB. */
let template: { readonly origin: string; readonly archive: Buffer } | null = null;

/** Returns the path of the new data directory. */
export async function createDataDirectory(
  directory: PrivateDirectory,
  { initdb, version }: Installation,
): Promise<string> {
  // PATH is part of the key, because it decides whether tar is found to unpack the archive.
  const origin = `${initdb} ${version} ${process.env.PATH}`;
  if (template?.origin === origin) {
    await run(directory, 'tar', ['-xf', '-'], template.archive);
  } else {
    // A run restores the segment of the log that it has written to, so small segments are faster.
    const flags = ['--auth=trust', '--no-sync', '--wal-segsize=1', '--encoding=UTF8'];
    await run(directory, initdb, ['-D', name, '-U', account, '--locale=C.UTF-8', ...flags]);
    // Without tar, each search runs initdb.
    const archive = await run(directory, 'tar', ['-cf', '-', name]).catch(() => null);
    template = archive && { origin, archive };
  }
  return join(directory.path, name);
}

/** Returns the program's output. */
async function run(
  directory: PrivateDirectory,
  program: string,
  args: readonly string[],
  input?: Buffer,
): Promise<Buffer> {
  // initdb makes this the server's default time zone.
  const child = directory.spawn(program, args, { TZ: 'UTC' });
  const output: Buffer[] = [];
  let errors = '';
  // The exit code tells why a program did not read its input.
  child.stdin?.on('error', () => undefined).end(input);
  child.stdout?.on('data', (bytes) => output.push(bytes));
  child.stderr?.on('data', (text) => (errors += text));
  const [code] = await once(child, 'close').catch((error) => {
    errors = error.message;
    return [];
  });
  if (code === 0) return Buffer.concat(output);
  throw new DsysError({
    code: 'start-failed',
    message: `${basename(program)} failed: ${errors.trim().split('\n').slice(0, 3).join('\n  ')}`,
    hint: hintFor(errors),
  });
}

function hintFor(errors: string): string {
  if (errors.includes('effective user ID'))
    return 'PostgreSQL needs a user with a name; run as one that is in /etc/passwd, or as root';
  return /EACCES|Permission denied/.test(errors)
    ? 'as root, dsys runs PostgreSQL as the user nobody; install it where every user can read it'
    : 'check that TMPDIR has free space';
}
