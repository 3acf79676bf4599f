// What the operating system keeps for each process: the current directory, the umask, the arguments and the
// environment. Node.js reads them from the real process, so the functions that use them are replaced.

import fs from 'node:fs';
import os from 'node:os';
import util from 'node:util';
import { runInThisContext } from 'node:vm';
import { mountOf } from '../../files/disk.ts';
import { modeOf, pathOf, wrongType } from '../../files/node/arguments.ts';
import { currentGuest, type Guest } from '../../guest/guest.ts';
import { type Call, replace } from '../../guest/replacement.ts';
import { withoutEnvironmentProxy } from './environment.ts';

/** The globals of which a simulated program can have its own version, while dsys sees the real ones. */
export interface OwnObjects {
  readonly process: NodeJS.Process;
  readonly console?: object;
}

const ownObjects = new WeakMap<Guest, OwnObjects>();
/** The current directory of each guest that has changed it. */
const directories = new WeakMap<Guest, string>();

export function setOwnObjects(guest: Guest, objects: OwnObjects): void {
  ownObjects.set(guest, objects);
}

/**
 * Returns the object that holds the guest's own version of this global, or undefined if the caller gets the
 * real one.
 */
export function ownerOfGlobal(name: keyof OwnObjects): object | undefined {
  const guest = currentGuest();
  const objects = guest && ownObjects.get(guest);
  return objects?.[name] && objects;
}

/**
 * Returns the guest's own `process`. Undefined for a function, which shares the process and modules of the
 * test.
 */
export function scriptProcessOf(guest: Guest): NodeJS.Process | undefined {
  const objects = ownObjects.get(guest);
  return objects?.console && objects.process;
}

export function replaceProcessState(): void {
  // Jest gives tests a copy of `process`, but `path.resolve` reads the original.
  for (const each of [process, runInThisContext('process')])
    replace(each, {
      cwd: ({ guest, real }) => directories.get(guest) ?? real(),
      chdir,
      umask,
      loadEnvFile,
    });
  replace(util, { parseArgs });
  replace(os, { tmpdir, homedir: (call) => scriptProcessOf(call.guest)?.env.HOME ?? call.real() });
  replace(globalThis, {
    structuredClone: ({ real }, ...given: unknown[]) => real(...given.map(withoutEnvironmentProxy)),
  });
}

function chdir({ guest }: Call, directory: unknown): void {
  if (typeof directory !== 'string') throw wrongType('directory', 'of type string', directory);
  const mount = mountOf(guest);
  if (mount === undefined) throw guest.refuse('process.chdir', 'use absolute paths');
  directories.set(guest, mount.runSync(mount.calls.chdir(directory)));
}

function umask({ guest }: Call, mask: unknown): number {
  const calls = mountOf(guest)?.calls;
  if (calls === undefined) throw guest.refuse('process.umask', 'pass the mode of each new file');
  const before = calls.umask;
  if (mask !== undefined) calls.umask = modeOf(mask, undefined, 'mask') & 0o777;
  return before;
}

function loadEnvFile(_: Call, path: unknown): void {
  const variables = util.parseEnv(fs.readFileSync(pathOf(path ?? '.env'), 'utf8'));
  for (const [name, value] of Object.entries(variables)) process.env[name] ??= value;
}

function parseArgs({ guest, real }: Call, config: util.ParseArgsConfig | null = {}): unknown {
  const args = scriptProcessOf(guest)?.argv.slice(2);
  return real(args === undefined || config === null || config.args ? config : { ...config, args });
}

function tmpdir({ guest, real }: Call): unknown {
  const env = scriptProcessOf(guest)?.env;
  if (env === undefined) return real();
  return (env.TMPDIR || env.TMP || env.TEMP || '/tmp').replace(/(?<=.)\/$/, '');
}
