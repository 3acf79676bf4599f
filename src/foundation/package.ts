// The dsys package itself: where it is, its scenarios and lessons, and the environment of the programs that
// it starts.

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { assert } from '../core/model/assert.ts';
import { readGivenFile } from './atomic-files.ts';
import { didYouMean } from './did-you-mean.ts';
import { argumentError } from './errors.ts';

export function packageRoot(): string {
  let directory = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(directory, 'package.json'))) {
    const parent = dirname(directory);
    assert(parent !== directory, 'dsys must be installed with its package.json');
    directory = parent;
  }
  return directory;
}

/** The entry point of a node process. */
export function nodeProgram(): string {
  return join(packageRoot(), 'bin', 'node.cjs');
}

type TemplateKind = 'scenario' | 'lesson';

/**
 * The paths of the bundled templates by name, in order. A number at the start of a file name only sets the
 * order.
 */
function templatesOf(kind: TemplateKind): ReadonlyMap<string, string> {
  const folder = join(packageRoot(), 'templates', `${kind}s`);
  const files = readdirSync(folder)
    .filter((file) => /^\w.*\.yaml$/.test(file))
    .sort();
  return new Map(files.map((file) => [file.replace(/^\d+-|\.yaml$/g, ''), join(folder, file)]));
}

export function templateNames(kind: TemplateKind): readonly string[] {
  return [...templatesOf(kind).keys()];
}

export function recipeNames(): readonly string[] {
  return readdirSync(join(packageRoot(), 'templates/recipes')).sort();
}

interface Template {
  /** A built-in name or an absolute path, so that the template can be found again from any directory. */
  readonly id: string;
  /** For error messages. */
  readonly file: string;
  readonly text: string;
}

/** Reads a scenario or lesson. `word` is a path, or the name of a template that comes with dsys. */
export function readTemplate(kind: TemplateKind, word: string): Template {
  const own = templatesOf(kind).get(word);
  const isFile = existsSync(word) && !statSync(word).isDirectory();
  if (isFile || /[./\\]/.test(word))
    return { id: resolve(word), file: word, text: readGivenFile(word, `a ${kind}`) };
  if (own !== undefined) return { id: word, file: basename(own), text: readFileSync(own, 'utf8') };
  const names = templateNames(kind);
  const similar = didYouMean(word, names);
  throw argumentError(
    `there is no ${kind} or file ${word}`,
    similar === null ? `${kind}s: ${names.join(', ')}` : `did you mean ${similar}?`,
  );
}

/**
 * The variables that `node --watch`, `node --test` and coverage tools set for the program that they start.
 */
const forCaller = ['WATCH_REPORT_DEPENDENCIES', 'NODE_TEST_CONTEXT', 'NODE_V8_COVERAGE'];
const heapSize = /--max[-_](?:old|semi)[-_]space[-_]size(?:[-_]percentage)?=\d+/g;
/**
 * Matches the Node.js options that load Yarn's Plug'n'Play. Child processes need them to find the packages of
 * dsys, because there is no node_modules.
 */
const yarnLoader =
  /--(?:require|experimental-loader) (?:"[^"]*\.pnp\.cjs"|\S*\.pnp\.(?:cjs|loader\.mjs))/g;

/**
 * The environment for the Node.js processes that dsys starts. Most of NODE_OPTIONS is removed, because it is
 * meant for the user's program: it may name relative paths, or wait for a debugger. Only the heap size and
 * Yarn's loaders are kept.
 */
export function ownEnvironment(from: NodeJS.ProcessEnv = process.env): NodeJS.ProcessEnv {
  const { NODE_OPTIONS: options = '', ...others } = from;
  const kept = [heapSize, yarnLoader].flatMap((flag) => options.match(flag) ?? []).join(' ');
  const env = Object.entries(others).filter(([name]) => !forCaller.includes(name));
  return { ...Object.fromEntries(env), ...(kept && { NODE_OPTIONS: kept }) };
}
