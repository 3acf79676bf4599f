// Under root, a server that refuses root runs as the user `nobody`. Other programs may run as that user too,
// so it gets none of root's variables, and root opens no file in a directory that it has handed over.

import { lchownSync, readdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';

export const nobody = { uid: 65_534, gid: 65_534 } as const;

export function isRoot(): boolean {
  return process.getuid?.() === 0;
}

/** Returns only the variables with which a program and its libraries are found. */
export function searchVariables({ PATH, LD_LIBRARY_PATH }: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return { PATH, ...(LD_LIBRARY_PATH !== undefined && { LD_LIBRARY_PATH }) };
}

/**
 * Gives the directory and these files in it to `nobody`. This process must not open files in it afterwards,
 * because any process of that user can replace them with links.
 */
export function handOver(directory: string, names = readdirSync(directory)): void {
  for (const name of [...names, '.']) lchownSync(join(directory, name), nobody.uid, nobody.gid);
}

/** Can every user enter this directory, or execute this file, and enter all directories above it? */
export function isOpenToOthers(path: string): boolean {
  const isOpen = (statSync(path).mode & 0o001) !== 0;
  return isOpen && (path === dirname(path) || isOpenToOthers(dirname(path)));
}
