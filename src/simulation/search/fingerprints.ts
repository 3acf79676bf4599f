// What a replay file remembers of its run, so that a replay can tell whether it is the same run: a short
// hash of each step, and a hash of the code that was loaded. If the steps differ although the code does not,
// the replay proves nothing.

import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { isAbsolute, join, relative, resolve } from 'node:path';
import { tokenizer } from 'acorn';
import { listScripts } from '../guest/loaded-scripts.ts';
import { isOwnFile } from '../guest/source-locations.ts';
import { nodeModule } from '../runtime/modules/node-module.ts';
import { javaScriptOf } from '../runtime/modules/sources.ts';

/** One file of the user, or the loaded files of one package. */
export interface CodeFingerprint {
  /** Relative to the directory of the test. */
  readonly path: string;
  /**
   * For a package: its loaded files, relative to `path` and separated by line breaks. Empty for a data file,
   * which is also hashed byte by byte.
   */
  readonly files?: string;
  readonly hash: string;
}

const digitsPerStep = 6;
/** How many steps are hashed. Only a run that is stuck in a loop has more. */
const stepsMax = 10_000;

const dataFiles = new Set<string>();

/** Counts a file that Node.js does not load, such as a schema, as part of the code. */
export function addDataFile(path: string): void {
  dataFiles.add(path);
}

export function shortHash(text: string | Buffer, digits: number): string {
  return createHash('sha256').update(text).digest('hex').slice(0, digits);
}

export function hashSteps(trace: string): string {
  const lines = trace.split('\n', stepsMax);
  return lines.map((line) => shortHash(line, digitsPerStep)).join('');
}

/** Returns the number of the first step that differs from the stored hashes, from 1. Null if none differs. */
export function firstDifferentStep(stored: string, trace: string): number | null {
  const actual = hashSteps(trace);
  if (actual === stored) return null;
  let length = 0;
  while (actual[length] === stored[length]) length += 1;
  return Math.floor(length / digitsPerStep) + 1;
}

/** Hashes all code that this process has loaded, except dsys. Undefined if this Node.js has no inspector. */
export function fingerprintLoadedCode(): readonly CodeFingerprint[] | undefined {
  if (!process.features.inspector) return undefined;
  const packages = new Map<string, string[]>();
  const fingerprints: CodeFingerprint[] = [];
  for (const file of loadedFiles()) {
    const [folder] = /^.*\/node_modules\/(@[^/]+\/)?[^/]+\//.exec(file) ?? [];
    if (folder === undefined)
      fingerprints.push({ path: relative('.', file), hash: hashSource(file) });
    else packages.set(folder, [...(packages.get(folder) ?? []), file.slice(folder.length)]);
  }
  for (const [folder, names] of packages) {
    const files = names.join('\n');
    fingerprints.push({ path: relative('.', folder), files, hash: hashPackage(folder, files) });
  }
  for (const file of dataFiles)
    fingerprints.push({ path: relative('.', file), files: '', hash: hashPackage(file, '') });
  return fingerprints;
}

/** The paths of the files and packages that are different now. */
export function changedCode(
  code: readonly CodeFingerprint[],
  directory: string,
): readonly string[] {
  const hasChanged = ({ path, files, hash }: CodeFingerprint): boolean => {
    const here = resolve(directory, path);
    return hash !== (files === undefined ? hashSource(here) : hashPackage(here, files));
  };
  return code.filter(hasChanged).map(({ path }) => path);
}

function loadedFiles(): readonly string[] {
  // Start with the files in the `require` cache. The inspector does not list JSON files, and may omit a
  // script none of whose functions are still in use.
  const cached = Object.keys(nodeModule.createRequire(import.meta.url).cache);
  return [...new Set([...cached, ...listScripts().values()])]
    .filter((file) => isAbsolute(file) && !isOwnFile(file) && existsSync(file))
    .sort();
}

function hashPackage(folder: string, files: string): string {
  const hashes = files.split('\n').map((name) => shortHash(contentOf(join(folder, name)), 12));
  return shortHash(hashes.join(''), 12);
}

/** Hashes a source file, ignoring comments, indentation and the kind of line breaks. */
function hashSource(path: string): string {
  const saved = contentOf(path).toString();
  try {
    const text = javaScriptOf(saved.replaceAll('\r\n', '\n'), path);
    let previousEnd = 0;
    const words = Array.from(tokenizer(text, { ecmaVersion: 'latest' }), ({ start, end }) => {
      const startsLine = previousEnd === 0 || text.slice(previousEnd, start).includes('\n');
      previousEnd = end;
      return `${startsLine ? '\n' : ' '}${text.slice(start, end)}`;
    });
    return shortHash(words.join(''), 12);
  } catch {
    // Hash the plain text if it does not parse, because a test runner can load other languages too.
    return shortHash(saved, 12);
  }
}

function contentOf(path: string): Buffer {
  return existsSync(path) ? readFileSync(path) : Buffer.alloc(0);
}
