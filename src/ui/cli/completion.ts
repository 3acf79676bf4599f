// Finds what can follow in a command line: commands, flags and values from the manifest, and names from
// the files in DSYS_HOME. It asks no node, so it is quick even if the cluster is down.

import { openCluster } from '../../cluster/cluster.ts';
import { activeFaults } from '../../cluster/faults/faults.ts';
import { targetWords } from '../../cluster/faults/target.ts';
import { knownBugs } from '../../cluster/processes/known-bugs.ts';
import { DsysError } from '../../foundation/errors.ts';
import { clusterNames, snapshotNames } from '../../foundation/home/home.ts';
import { recipeNames, templateNames } from '../../foundation/package.ts';
import {
  type CommandDescription,
  type Completions,
  type Field,
  readManifest,
  type ValueSource,
  visibleFlags,
} from '../terminal/manifest.ts';

export interface Candidate {
  /** Replaces the whole word at the cursor. */
  readonly word: string;
  readonly description?: string | undefined;
}

export interface Completion {
  readonly candidates: readonly Candidate[];
  /** True if the word may also be a path. */
  readonly files: boolean;
}

/** Completes a command line, given from the program's name up to the cursor. */
export async function complete(line: string): Promise<Completion> {
  const [, ...words] = wordsOf(line);
  const current = words.pop() ?? '';
  const { candidates, files } = await completionAfter(words, current);
  return { candidates: candidates.filter(({ word }) => word.startsWith(current)), files };
}

/** Splits like a shell, without expansions. The last word is empty if the line ends with a space. */
function wordsOf(line: string): string[] {
  const found = `${line}\0`.match(/(?:'[^']*'?|"[^"]*"?|\\.?|[^\s'"\\])+/gs) ?? [];
  return found.map((word) => word.replace(/['"\\\0]/g, ''));
}

const only = (candidates: readonly Candidate[]): Completion => ({ candidates, files: false });
const help: Candidate = { word: '--help', description: 'show the help' };

async function completionAfter(words: readonly string[], current: string): Promise<Completion> {
  const { commands } = readManifest();
  const [name, ...rest] = words[0] === '--json' ? words.slice(1) : words;
  if (name === undefined && current.startsWith('-'))
    return only([help, { word: '--version', description: 'show the version' }]);
  if (name === undefined || (name === 'help' && rest.length === 0)) {
    return only(commands.map(({ id, summary }) => ({ word: id, description: summary })));
  }
  const command = commands.find(({ id }) => id === name);
  if (command === undefined) return only([]);
  // Everything after -- is the user's own command, so offer files.
  if (rest.includes('--')) return { candidates: [], files: true };
  const typed = parse(command, rest);
  if (typed.openFlag !== undefined) return valuesOf(typed.openFlag, typed, current);
  const flag = flagNamed(command, current.split('=')[0] ?? '');
  if (flag !== undefined && current.includes('=')) return valuesOf(flag, typed, current);
  if (current.startsWith('-')) return only([...flagsOf(command), help]);
  const args = Object.values(command.args);
  const argument = args[typed.argumentCount] ?? args.find(({ multiple }) => multiple);
  if (argument !== undefined) return valuesOf(argument, typed, current);
  return only([...flagsOf(command), help]);
}

/** The parsed words before the cursor. */
interface Typed {
  readonly command: CommandDescription;
  readonly argumentCount: number;
  /** The value of --name. */
  readonly cluster: string | undefined;
  /** The last word, if it is a flag that needs a value. */
  readonly openFlag: Field | undefined;
}

function parse(command: CommandDescription, words: readonly string[]): Typed {
  let argumentCount = 0;
  let cluster: string | undefined;
  let openFlag: Field | undefined;
  for (const word of words) {
    const [name = '', value] = word.split('=');
    const flag = openFlag ?? flagNamed(command, name);
    if (flag?.name === 'name') cluster = openFlag === undefined ? value : word;
    if (flag === undefined && !word.startsWith('--')) argumentCount += 1;
    const needsValue = openFlag === undefined && flag?.type === 'option' && value === undefined;
    openFlag = needsValue ? flag : undefined;
  }
  return { command, argumentCount, cluster, openFlag };
}

function flagNamed({ flags }: CommandDescription, word: string): Field | undefined {
  return Object.values(flags).find(
    ({ name, char, aliases = [] }) =>
      [name, ...aliases].some((each) => word === `--${each}`) || word === `-${char}`,
  );
}

function flagsOf(command: CommandDescription): readonly Candidate[] {
  return visibleFlags(command).flatMap(({ name, allowNo, description }) => [
    { word: `--${name}`, description },
    ...(allowNo ? [{ word: `--no-${name}` }] : []),
  ]);
}

/**
 * Completions for arguments that mean the same in every command. A command's own `completions` take
 * precedence.
 */
const usualArguments: Completions = {
  target: 'targets',
  link: 'targets',
  node: 'targets',
  file: 'files',
};
const usualFlags: Completions = { name: 'clusters', via: 'nodes', bug: 'bugs' };
const withFiles: readonly ValueSource[] = [
  'files',
  'scenarios',
  'lessons',
  'snapshots',
  'sources',
  'destinations',
];
const pathValues = ['FILE', 'DIR'];

async function valuesOf(field: Field, typed: Typed, current: string): Promise<Completion> {
  const { name, type, options, helpValue = '' } = field;
  const source =
    options ??
    typed.command.completions?.[name] ??
    (type === undefined ? usualArguments : usualFlags)[name] ??
    (pathValues.includes(helpValue) ? 'files' : []);
  const values = typeof source === 'string' ? await lookUp(source, typed.cluster) : source;
  // Keeps `--flag=`, and the earlier items of a list such as `node1,node3`.
  const kept = /^.*[=,]/s.exec(current)?.[0] ?? '';
  const listed = kept.split(/[=,]/);
  return {
    candidates: values
      .filter((value) => !listed.includes(value))
      .map((value) => ({ word: kept + value })),
    files: withFiles.some((each) => each === source),
  };
}

type Lookup = (cluster: string | undefined) => readonly string[] | Promise<readonly string[]>;

const lookups: Readonly<Record<ValueSource, Lookup>> = {
  bugs: () => Object.keys(knownBugs()),
  clusters: () => clusterNames(),
  faults: async (cluster) => activeFaults(await openCluster(cluster)).map(({ id }) => id),
  files: () => [],
  lessons: () => templateNames('lesson'),
  nodes: async (cluster) => (await openCluster(cluster)).nodes,
  scenarios: () => templateNames('scenario'),
  recipes: recipeNames,
  snapshots: snapshotNames,
  sources: () => [...new Set([...clusterNames(), ...snapshotNames()])],
  destinations: () => clusterNames(),
  targets: async (cluster) => [...(await lookUp('nodes', cluster)), ...targetWords],
};

/** Looks up the candidates. If that fails, as it does without a cluster, nothing is offered. */
async function lookUp(
  source: ValueSource,
  cluster: string | undefined,
): Promise<readonly string[]> {
  try {
    return await lookups[source](cluster);
  } catch (cause) {
    if (cause instanceof DsysError) return [];
    throw cause;
  }
}
