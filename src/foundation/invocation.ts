// Formats hints so that the user can type their commands as printed. Commands begin with `npx dsys` if dsys
// is not on the PATH, or with its path if it was started that way. If the current command has --name, the
// suggested commands name the same cluster.

import { basename, delimiter, dirname, isAbsolute, join, relative, sep } from 'node:path';
import { type Advice, adviceText, type Command, piecesOf, quoted } from './errors.ts';
import { isProgram } from './search-path.ts';

/** The folders that npx and npm add to the PATH of what they start. */
const isOfNpm = (folder: string) => folder.endsWith(join(sep, 'node_modules', '.bin'));

let known: string | null = null;

/** What the user must type to start dsys: `dsys`, `npx dsys` or a path. */
function invocation(): string {
  known ??= isOnPath() ? 'dsys' : (ownPath() ?? 'npx dsys');
  return known;
}

/** For example `./dsys` in an unpacked archive, where npx would not find it. */
function ownPath(): string | null {
  const [, program = ''] = process.argv;
  if (!isAbsolute(program) || basename(program) !== 'dsys' || isOfNpm(dirname(program)))
    return null;
  const path = relative('.', program);
  return quoted(path.startsWith('..') ? program : `./${path}`);
}

function isOnPath(): boolean {
  const { PATH = '', npm_execpath: npm } = process.env;
  const folders = PATH.split(delimiter).filter((folder) => folder !== '');
  const own = npm === undefined ? folders : folders.filter((folder) => !isOfNpm(folder));
  return own.some((folder) => isProgram(join(folder, 'dsys')));
}

/** Commands that have no --name. */
const withoutName = [
  '--help',
  'check',
  'copy',
  'demo',
  'doctor',
  'init',
  'learn',
  'ls',
  'replay',
  'rm',
  'sim',
  'test',
  'use',
];

function withCluster({ dsys: words }: Command, name = givenName(process.argv)): readonly string[] {
  const [verb = '', ...others] = words;
  if (name === null || withoutName.includes(verb)) return words;
  if (words.includes('--name') || words.includes('--help')) return words;
  return verb === 'snapshot'
    ? [verb, ...others.slice(0, 1), '--name', name, ...others.slice(1)]
    : [verb, '--name', name, ...others];
}

/** Makes the commands of a hint act on this cluster instead of the default one. */
export function adviceForCluster(advice: Advice, name: string): Advice {
  return piecesOf(advice).map((piece) =>
    typeof piece === 'string' ? piece : { dsys: withCluster(piece, name) },
  );
}

/** The value of --name among the arguments of a command. */
function givenName(argv: readonly string[]): string | null {
  const end = argv.indexOf('--');
  const words = end === -1 ? argv : argv.slice(0, end);
  const at = words.findIndex((word) => /^--name(=|$)/.test(word));
  return words[at]?.split('=')[1] ?? (at === -1 ? null : (words[at + 1] ?? null));
}

export function formatAdvice(advice: Advice): string {
  return adviceText(advice, (command) => [invocation(), ...withCluster(command)].join(' '));
}

/** Formats a hint for a program rather than a person. Commands always begin with plain `dsys`. */
export function formatAdviceForProgram(advice: Advice): string {
  return adviceText(advice, (command) => ['dsys', ...withCluster(command)].join(' '));
}

/**
 * Splits the text of `formatAdvice` for line wrapping. A command counts as one word, so it is never broken.
 */
export function commandWords(advice: Advice): readonly string[] {
  const unbroken = '\u00A0';
  const text = adviceText(advice, (command) => formatAdvice(command).replaceAll(' ', unbroken));
  return text.split(' ').map((word) => word.replaceAll(unbroken, ' '));
}
