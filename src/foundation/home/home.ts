// File layout: DSYS_HOME (default ~/.dsys) has one directory per cluster, and each of these one
// directory per node. Also selects the cluster of a command: --name, DSYS_CLUSTER, ./dsys.yaml, the
// one selected by `dsys use`, or the only one.

import { existsSync, readdirSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import {
  hasCode,
  isMissing,
  readTextIfAny,
  readTextIfPossible,
  writeFileWhole,
} from '../atomic-files.ts';
import { didYouMean } from '../did-you-mean.ts';
import {
  type Advice,
  advice,
  argumentError,
  DsysError,
  dsys,
  errorMessage,
  ifFlag,
} from '../errors.ts';
import { ifPossible } from '../if-possible.ts';
import { readVariable } from '../input/arguments.ts';
import { type ClusterFile, parseClusterFile } from '../wire/cluster-file.ts';
import { finishSwap, parseScratch, type Scratch } from './scratch.ts';
import { readConfigFile } from './settings.ts';

export interface ClusterPaths {
  readonly name: string;
  readonly root: string;
  readonly clusterFile: string;
  readonly keys: string;
  readonly events: string;
  /** The file with the texts that a lesson has shown on this cluster. */
  readonly passages: string;
  readonly faults: string;
  /** Recorded runs of workloads. */
  readonly runs: string;
  /** Exists while `dsys record` is on. */
  readonly recording: string;
  /** The program of the nodes, if it is not the usual one (`dsys up --bug`). */
  readonly program: string;
  /** Exists if a command has created the cluster for its own work, such as a search. */
  readonly temporary: string;
}

export interface NodePaths {
  readonly root: string;
  readonly identity: string;
  readonly wal: string;
  readonly state: string;
  readonly log: string;
  readonly pid: string;
  readonly exit: string;
  /** Only for a user's server: the file with its exit status, as a shell reports it. */
  readonly exitStatus: string;
  readonly lastAction: string;
  readonly faultsSeen: string;
  readonly powerCut: string;
  /** The file that contains the port at which the node serves its metrics. */
  readonly metricsPort: string;
}

/** Holds the name of the default cluster. */
const usedFile = 'current';
const temporaryMark = 'temporary.mark';
const snapshots = 'snapshots';
/** No cluster can have these names. */
const reserved = [usedFile, snapshots];

/** The path of DSYS_HOME. The directory may not exist yet. */
export function homeDirectory(): string {
  return resolve(readVariable('DSYS_HOME') ?? join(homedir(), '.dsys'));
}

/** Holds what dsys has compiled. No cluster can have this name, because it contains a dot. */
export function cacheDirectory(): string {
  return join(homeDirectory(), 'native.cache');
}

export function clusterPaths(name: string, home = homeDirectory()): ClusterPaths {
  const root = join(home, assertClusterName(name));
  return {
    name,
    root,
    clusterFile: join(root, 'cluster.json'),
    keys: join(root, 'keys'),
    events: join(root, 'events.jsonl'),
    passages: join(root, 'passages.jsonl'),
    faults: join(root, 'faults.json'),
    runs: join(root, 'runs'),
    recording: join(root, 'recording'),
    program: join(root, 'node.cjs'),
    temporary: join(root, temporaryMark),
  };
}

export function snapshotDirectory(): string {
  return join(homeDirectory(), snapshots);
}

export const snapshotExtension = '.jsonl';

export function snapshotNames(): string[] {
  if (!existsSync(snapshotDirectory())) return [];
  const files = readdirSync(snapshotDirectory()).filter((file) => file.endsWith(snapshotExtension));
  return files.map((file) => file.slice(0, -snapshotExtension.length)).sort();
}

export function nodePaths(cluster: ClusterPaths, node: string): NodePaths {
  const root = join(cluster.root, node);
  const at = (file: string): string => join(root, file);
  return {
    root,
    identity: at('identity.json'),
    wal: at('wal'),
    state: at('state'),
    log: at('node.log'),
    pid: at('pid'),
    exit: at('exit.json'),
    exitStatus: at('exit-status'),
    lastAction: at('last-action.json'),
    faultsSeen: at('faults-seen.json'),
    powerCut: at('power-cut.json'),
    metricsPort: at('metrics-port'),
  };
}

/** Sorted names of all clusters, including one that a killed restore was just putting in place. */
export function clusterNames(home = homeDirectory()): string[] {
  for (const scratch of scratchDirectories(home)) finishSwap(scratch);
  return entriesOf(home)
    .filter((name) => parseScratch(name) === null && isThere(join(home, name, 'cluster.json')))
    .sort();
}

/** The names of all clusters, except the temporary ones of commands. */
export function permanentNames(home = homeDirectory()): string[] {
  return clusterNames(home).filter((name) => !existsSync(join(home, name, temporaryMark)));
}

/** The only cluster. A temporary one counts if there is no other, so that it can be inspected. */
function onlyCluster(home: string): string | undefined {
  return [permanentNames(home), clusterNames(home)].find((names) => names.length === 1)?.[0];
}

export function scratchDirectories(home = homeDirectory()): Scratch[] {
  return entriesOf(home).flatMap((name) => parseScratch(join(home, name)) ?? []);
}

/**
 * Finds the cluster that a command or program works on, and throws if it does not exist. If `home` is given,
 * ./dsys.yaml is ignored, because that file names a cluster in DSYS_HOME.
 */
export async function resolveCluster(
  name: string | undefined,
  home?: string,
): Promise<ClusterPaths> {
  const directory = home ?? homeDirectory();
  const choice = await choiceOf(name, home);
  const names = clusterNames(directory);
  const found = choice?.name ?? onlyCluster(directory);
  if (found !== undefined && names.includes(found)) return clusterPaths(found, directory);
  throw clusterNotFound(choice, { home: directory, names });
}

/** Like `resolveCluster`, but finds a temporary cluster only if the user has selected it. */
export async function clusterToStop(name: string | undefined): Promise<ClusterPaths> {
  const paths = await resolveCluster(name);
  if (!existsSync(paths.temporary) || (await choiceOf(name)) !== null) return paths;
  throw onlyTemporary(paths.name, advice`to stop it anyway: ${dsys`down --name ${paths.name}`}`);
}

function onlyTemporary(name: string, hint: Advice): DsysError {
  return new DsysError({
    code: 'cluster-not-found',
    message: `no cluster is selected, and ${name} is the temporary cluster of another command`,
    hint,
    details: { cluster: null, clusters: [name] },
  });
}

export const defaultName = 'lab';

/**
 * The cluster that `dsys up` creates or resumes: the one that other commands would use, unless that is
 * temporary. null if none is selected and none exists.
 */
export async function nameToStart(name: string | undefined): Promise<string | null> {
  const choice = await choiceOf(name);
  if (choice !== null) return choice.name;
  const names = permanentNames();
  if (names.length === 0 && clusterNames().includes(defaultName))
    throw onlyTemporary(defaultName, advice`create another: ${dsys`up --name NAME`}`);
  if (names.length < 2) return names[0] ?? null;
  throw new DsysError({
    code: 'cluster-not-found',
    message: `several clusters exist, and none is selected: ${names.join(', ')}`,
    hint: [
      advice`start one: ${dsys`up --name ${names.slice(0, 1)}`}; `,
      advice`or create another: ${dsys`up --name NAME`}`,
    ],
    details: { cluster: null, clusters: names },
  });
}

interface Choice {
  readonly name: string;
  /** What selected the cluster, if the user may not be aware of it. */
  readonly by: 'DSYS_CLUSTER' | './dsys.yaml' | null;
  /** The file describes a cluster for `dsys run`. */
  readonly hasServices?: boolean;
}

async function choiceOf(name: string | undefined, home?: string): Promise<Choice | null> {
  if (name !== undefined) return { name, by: null };
  const variable = readVariable('DSYS_CLUSTER');
  if (variable !== undefined) return { name: variable, by: 'DSYS_CLUSTER' };
  const config = home === undefined ? await readConfigFile() : null;
  if (config?.name !== undefined)
    return { name: config.name, by: './dsys.yaml', hasServices: config.hasServices === true };
  const used = usedCluster(home);
  return used === null ? null : { name: used, by: null };
}

/**
 * Set for commands that the HTTP gateway runs. They do not change the default cluster, because their caller
 * is not the user at the terminal.
 */
export const keepDefaultVariable = 'DSYS_KEEP_DEFAULT';

/** Makes this the default cluster. Returns the previous default, or null if there was no other. */
export function useCluster(name: string): string | null {
  const before = defaultBefore(name) ?? name;
  writeFileWhole(join(homeDirectory(), usedFile), `${name}\n`);
  return before === name ? null : before;
}

/**
 * Returns the cluster that commands used before `name` was created: the one that the user has selected, or
 * else the only other cluster. Returns null if there is neither.
 */
export function defaultBefore(name: string): string | null {
  const [only = null, ...more] = permanentNames().filter((other) => other !== name);
  return usedCluster() ?? (more.length === 0 ? only : null);
}

/** The name of the cluster that commands use here without --name. */
export async function selectedCluster(): Promise<string | null> {
  return (await choiceOf(undefined))?.name ?? null;
}

/** True if commands find a cluster here without --name. */
export async function hasCluster(): Promise<boolean> {
  const selected = await selectedCluster();
  return selected === null
    ? onlyCluster(homeDirectory()) !== undefined
    : clusterNames().includes(selected);
}

/** If later commands would use a different cluster than `name`, describes which and why. Otherwise null. */
export async function selectedInstead(name: string): Promise<string | null> {
  const choice = await choiceOf(undefined);
  return choice === null || choice.name === name ? null : `${choice.name} (${choice.by})`;
}

/** The default cluster, if it still exists. */
export function usedCluster(home = homeDirectory()): string | null {
  const name = readTextIfPossible(join(home, usedFile))?.trim();
  return name && ifPossible(() => clusterNames(home))?.includes(name) ? name : null;
}

function clusterNotFound(
  choice: Choice | null,
  { home, names }: { readonly home: string; readonly names: readonly string[] },
): DsysError {
  const there = names.length === 0 ? '' : `; existing clusters: ${names.join(', ')}`;
  const by = choice?.by ? `, selected by ${choice.by},` : '';
  const none =
    there === '' ? `no cluster exists in ${home}` : `several clusters exist: ${names.join(', ')}`;
  return new DsysError({
    code: 'cluster-not-found',
    message:
      choice === null ? none : `cluster "${choice.name}"${by} does not exist in ${home}${there}`,
    hint: notFoundHint(choice, names),
    details: { cluster: choice?.name ?? null, clusters: names },
  });
}

function notFoundHint(choice: Choice | null, names: readonly string[]): Advice {
  const similar = choice === null ? null : didYouMean(choice.name, names);
  const create = choice?.hasServices ? dsys`run` : dsys`up`;
  if (choice?.by)
    return advice`create it: ${create}${ifFlag('name', '; or use another one: --name NAME')}`;
  if (similar !== null) return advice`did you mean ${similar}? ${dsys`use ${similar}`}`;
  return names.length === 0
    ? advice`create one: ${dsys`up --nodes 3`}`
    : advice`select one: ${dsys`use NAME`}`;
}

export function assertClusterName(name: string): string {
  if (/^[a-z0-9][a-z0-9_-]{0,31}$/i.test(name) && !reserved.includes(name)) return name;
  throw argumentError(
    `${JSON.stringify(name)} is not a valid cluster name: use 1 to 32 letters, digits, "-" or "_"`,
    advice`choose another name: ${dsys`up --name lab`}`,
  );
}

/** Lists a directory. Returns an empty list if it does not exist, and throws for other errors. */
function entriesOf(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch (cause) {
    if (isMissing(cause)) return [];
    throw new DsysError({
      code: 'home-unusable',
      message: `cannot read ${directory}: ${errorMessage(cause)}`,
      hint: 'set DSYS_HOME to a readable directory',
      cause,
    });
  }
}

/** True if the file exists, even if this user cannot access it. */
function isThere(path: string): boolean {
  try {
    statSync(path);
    return true;
  } catch (cause) {
    return !isMissing(cause) && !hasCode(cause, 'ENOTDIR');
  }
}

/** Reads cluster.json, for commands and for the client library. */
export function readClusterFile(paths: ClusterPaths): ClusterFile {
  const { name, clusterFile } = paths;
  const text = readText(clusterFile);
  if (text !== null) return parseClusterFile(text, clusterFile);
  throw new DsysError({
    code: 'cluster-not-found',
    message: `cluster "${name}" does not exist (no ${clusterFile})`,
    hint: advice`create it: ${dsys`up --name ${name}`}`,
  });
}

function readText(path: string): string | null {
  try {
    return readTextIfAny(path);
  } catch (cause) {
    throw new DsysError({
      code: 'home-unusable',
      message: `cannot read ${path}: ${errorMessage(cause)}`,
      hint: advice`check the permissions of the file; ${dsys`doctor`} checks this machine`,
      cause,
    });
  }
}
