// Runs the same code on the real file system and on a simulated disk, and turns what it sees into plain data.

import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { Machine } from './machine.ts';

export type Form = 'sync' | 'callback' | 'promise';

/** Removed after the test. */
export function realDirectory(): string {
  const directory = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'dsys-files-')));
  onTestFinished(() => fs.rmSync(directory, { recursive: true }));
  return directory;
}

/** Both runs begin with an empty directory of the same name, and must also leave the same files. */
export async function expectSameAsReal(scenario: (directory: string) => unknown): Promise<void> {
  const directory = realDirectory();
  const run = async () => ({ result: plain(await scenario(directory)), files: treeOf(directory) });
  const simulated = await new Machine({ directory }).run(run);
  expect(fs.readdirSync(directory)).toEqual([]);
  expect(simulated).toEqual(await run());
}

/** Calls a function of `node:fs` by the name of its callback form, and says how it has ended. */
export async function outcomeOf(form: Form, name: string, given: readonly unknown[]) {
  const call = (owner: object, key: string, ...more: unknown[]): unknown =>
    Reflect.get(owner, key)(...given, ...more);
  try {
    if (form === 'sync') return { returned: call(fs, `${name}Sync`) };
    if (form === 'promise') return await settled(call(fs.promises, name) as Promise<unknown>);
    return await new Promise((resolve) =>
      call(fs, name, (error: unknown, ...values: unknown[]) =>
        resolve(error ? { error } : { values: values.filter((value) => value !== undefined) }),
      ),
    );
  } catch (thrown) {
    return { thrown };
  }
}

export function settled(promise: Promise<unknown>): Promise<unknown> {
  return promise.then(
    (resolved) => ({ resolved }),
    (rejected: unknown) => ({ rejected }),
  );
}

export function treeOf(path: string): unknown {
  const stats = fs.lstatSync(path);
  if (stats.isSymbolicLink()) return { target: fs.readlinkSync(path) };
  const { mode, nlink } = stats;
  if (stats.isFile()) return { mode, nlink, text: fs.readFileSync(path, 'latin1') };
  return fs.readdirSync(path).map((name) => [name, treeOf(join(path, name))]);
}

/** Leaves out what differs between two real runs or file systems, such as times and inode numbers. */
export function plain(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(plain);
  if (Buffer.isBuffer(value)) return `Buffer ${value.toString('latin1')}`;
  if (value instanceof Error) return plainError(value);
  if (value instanceof fs.Dirent)
    return [plain(value.name), value.parentPath, value.isFile(), value.isDirectory()];
  if ('isDirectory' in value) {
    const stats = value as fs.Stats;
    const size = stats.isDirectory() ? null : [stats.size, stats.nlink];
    return [stats.constructor.name, Object.keys(stats).includes('mtimeMs'), stats.mode, size];
  }
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, plain(each)]));
}

/** The wording of the errors that Node.js raises itself changes between its versions. */
function plainError(error: NodeJS.ErrnoException & { dest?: string }): unknown {
  const { code, errno, syscall, path, dest, message } = error;
  return /^E(?!RR_)/.test(code ?? '') ? { code, errno, syscall, path, dest, message } : { code };
}
