// `dsys test --new LANGUAGE`: copies a first program from templates/programs into the current directory,
// or the solutions of the Raft course, or all the samples.

import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, parse } from 'node:path';
import { writeGivenFile } from '../../foundation/atomic-files.ts';
import { DsysError } from '../../foundation/errors.ts';
import { packageRoot } from '../../foundation/package.ts';

interface Starter {
  readonly files: readonly string[];
  /** A line for a shell; null: there is nothing to build. */
  readonly build: string | null;
  readonly command: readonly string[];
  /** Set for a complete solution, to the workload that it solves. Other starters only implement `echo`. */
  readonly sampleOf?: string;
}

function courseFiles(language: string, extension: string): readonly string[] {
  const stages = [1, 2, 3, 4, 5, 6].map((number) => `stage${number}`);
  return ['node', ...stages, 'bugs', 'main'].map(
    (name) => `raft-course/${language}/${name}.${extension}`,
  );
}

const starters = {
  js: { files: ['node.mjs'], build: null, command: ['node', 'node.mjs'] },
  ts: { files: ['node.mts'], build: null, command: ['node', 'node.mts'] },
  python: { files: ['node.py'], build: null, command: ['python3', 'node.py'] },
  go: { files: ['node.go'], build: 'go build node.go', command: ['./node'] },
  rust: {
    files: ['node.rs', 'json.rs'],
    build: 'rustc --edition 2021 node.rs',
    command: ['./node'],
  },
  java: {
    files: ['Node.java', 'Json.java'],
    build: 'javac Node.java Json.java',
    command: ['java', 'Node'],
  },
  raft: {
    files: ['raft.mjs', 'state-machine.mjs'],
    build: null,
    command: ['node', 'raft.mjs'],
    sampleOf: 'lin-kv',
  },
  'raft-course': {
    files: [...courseFiles('js', 'mjs'), ...courseFiles('python', 'py')],
    build: null,
    command: ['node', 'raft-course/js/main.mjs', '6'],
    sampleOf: 'lin-kv',
  },
} as const satisfies Record<string, Starter>;

type Language = keyof typeof starters;
export const languages = Object.keys(starters) as readonly Language[];

/** Copies the starter's files into the current directory. Never overwrites a file. */
export function writeStarter(language: Language): Starter {
  const starter: Starter = starters[language];
  copyFiles(starter.files, (file) => templateOf(language, file));
  return starter;
}

/**
 * Returns the template for a file. The course's solutions import the basic starter, so they get their own
 * copy of it.
 */
function templateOf(language: Language, file: string): string {
  if (language === 'raft') return `templates/samples/${file}`;
  if (language === 'raft-course' && parse(file).name !== 'node') return `templates/${file}`;
  return `templates/programs/${basename(file)}`;
}

/** Keeps the paths that the samples have in the repository, so the commands in the manual work as printed. */
export function writeSamples(): Starter {
  const folder = 'templates/samples';
  const samples = readdirSync(join(packageRoot(), folder), { recursive: true, encoding: 'utf8' })
    .map((name) => `${folder}/${name}`)
    .filter((file) => statSync(join(packageRoot(), file)).isFile());
  // The sample in Rust includes this file.
  const files = [...samples.sort(), 'templates/programs/json.rs'];
  copyFiles(files, (file) => file);
  return { files, build: null, command: ['node', `${folder}/raft.mjs`], sampleOf: 'lin-kv' };
}

function copyFiles(files: readonly string[], sourceOf: (file: string) => string): void {
  const taken = files.find(existsSync);
  if (taken !== undefined)
    throw new DsysError({
      code: 'already-exists',
      message: `${taken} exists already, and was not changed`,
      hint: 'use an empty directory',
    });
  for (const file of files) {
    createDirectory(dirname(file));
    writeGivenFile(file, readFileSync(join(packageRoot(), sourceOf(file)), 'utf8'));
  }
}

function createDirectory(path: string): void {
  try {
    mkdirSync(path, { recursive: true });
  } catch (cause) {
    const message = `cannot create the directory ${path}`;
    throw new DsysError({
      code: 'invalid-argument',
      message,
      hint: 'use an empty directory',
      cause,
    });
  }
}
