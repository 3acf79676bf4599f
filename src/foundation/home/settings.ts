// The settings of a cluster, from the flags of commands and from dsys.yaml, which are parsed alike.

import { readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { consensusNames } from '../../core/model/configuration.ts';
import { type ConflictRules, conflictPolicies } from '../../core/model/control-row.ts';
import { hasCode, isMissing } from '../atomic-files.ts';
import { didYouMean } from '../did-you-mean.ts';
import {
  type Advice,
  advice,
  argumentError,
  DsysError,
  dsys,
  errorMessage,
  usageError,
} from '../errors.ts';
import { decodeText } from '../input/text-file.ts';
import { packageRoot } from '../package.ts';
import { parseDuration } from '../units.ts';
import { parseEtcdTable } from './etcd-settings.ts';
import { checkLabelLists, parseLabelValue } from './labels.ts';
import { isExtension, parseYaml } from './yaml.ts';

interface Range {
  readonly min: number;
  readonly max: number;
}

export const ranges = {
  nodes: { min: 1, max: 30 },
  replication: { min: 1, max: 9 },
  partitions: { min: 1, max: 1024 },
  basePort: { min: 1024, max: 65_000 },
  gatewayPort: { min: 1024, max: 65_535 },
} as const satisfies Record<string, Range>;

export function parseWhole(text: string, { min, max }: Range): number {
  const number = Number(text);
  if (/^-?\d+$/.test(text) && number >= min && number <= max) return number;
  throw usageError(
    `${JSON.stringify(text)} is not a whole number from ${min} to ${max}`,
    'use a number in this range',
  );
}

/** The amount of an increment in a file, which may also be written as `+5` or `1e3`. */
export function parseDelta(text: string): number {
  if (Number.isSafeInteger(Number(text))) return Number(text);
  throw argumentError(
    `the increment must be an integer within ±(2^53 - 1), not ${text}`,
    'store larger numbers as text, with put',
  );
}

export const leaderChoices = ['together', 'spread'] as const;

export const engineNames = ['dsys', 'etcd'] as const;
export type EngineName = (typeof engineNames)[number];

const parseChoice =
  <Choice extends string>(choices: readonly Choice[]) =>
  (text: string): Choice => {
    const choice = choices.find((each) => each === text);
    if (choice !== undefined) return choice;
    throw usageError(
      `${JSON.stringify(text)} is not a valid choice`,
      `use ${choices.join(' or ')}`,
    );
  };

const parseLeaders = parseChoice(leaderChoices);
const parseEngine = parseChoice(engineNames);
const parseConsensus = parseChoice(consensusNames);

/** `siblings` for all keys, or a policy for each prefix: `{"cart:": "siblings"}` */
export function parseConflicts(text: string): ConflictRules {
  const rules = text.startsWith('{') ? (JSON.parse(text) as Record<string, unknown>) : { '': text };
  for (const [prefix, policy] of Object.entries(rules)) {
    if (conflictPolicies.some((each) => each === policy)) continue;
    throw usageError(
      `${JSON.stringify(policy)} is not a conflict policy (keys "${prefix}…")`,
      `use ${conflictPolicies.join(', ')}`,
    );
  }
  return rules as ConflictRules;
}

/** Parses a comma-separated list such as `a,b,c`. */
export function parseZones(text: string): readonly string[] {
  return text.split(',').map((zone) => parseLabelValue(zone.trim(), 'zone'));
}

/** Every setting is parsed like the flag of the same name. */
const parsers = {
  name: (text: string) => text,
  nodes: (text: string) => parseWhole(text, ranges.nodes),
  replication: (text: string) => parseWhole(text, ranges.replication),
  partitions: (text: string) => parseWhole(text, ranges.partitions),
  basePort: (text: string) => parseWhole(text, ranges.basePort),
  redis: (text: string) => parseWhole(text, ranges.gatewayPort),
  http: (text: string) => parseWhole(text, ranges.gatewayPort),
  leaders: parseLeaders,
  engine: parseEngine,
  consensus: parseConsensus,
  zones: parseZones,
  /** Checked together with the zones (latencies.ts). */
  latency: (text: string) => text,
  labels: (text: string) => checkLabelLists(JSON.parse(text)),
  deadNodeTimeout: parseDuration,
  conflicts: parseConflicts,
  etcd: (text: string) => parseEtcdTable(JSON.parse(text)),
};

/** An example for each setting that is a table. */
const tables: Readonly<Record<string, string>> = {
  labels: 'role: worker',
  etcd: 'max-txn-ops: 256',
};

export const settingNames = Object.keys(parsers);

export type ClusterConfig = {
  readonly [Name in keyof typeof parsers]?: ReturnType<(typeof parsers)[Name]>;
} & {
  /** The file is for `dsys run`. Other commands take only the name from it. */
  readonly hasServices?: true;
};

/** The default name of the cluster of `dsys run`. */
export const serversName = 'servers';

/**
 * Reads the dsys.yaml at `path`, or ./dsys.yaml if it exists. The file holds the flags of `dsys up` for a
 * project. Throws if an explicit `path` does not exist.
 */
export async function readConfigFile(path?: string): Promise<ClusterConfig | null> {
  const file = resolve(path ?? 'dsys.yaml');
  const text = readText(file);
  if (text !== null) return parseConfig(text, file);
  if (path === undefined) return null;
  throw invalidFile(file, 'file not found', 'check the path, or omit --config');
}

function readText(file: string): string | null {
  try {
    return decodeText(readFileSync(file), file);
  } catch (cause) {
    if (isMissing(cause)) return null;
    if (cause instanceof DsysError) throw cause.with({ code: 'config-invalid' });
    throw invalidFile(
      file,
      `cannot read the file: ${errorMessage(cause)}`,
      'check its permissions, or delete it',
    );
  }
}

/** `file` is only used in error messages. */
export async function parseConfig(text: string, file: string): Promise<ClusterConfig> {
  const { value } = await parseYaml(text, file, { hint: 'use lines such as `nodes: 3`' });
  if (value === null || value === undefined) return {};
  if (typeof value !== 'object' || Array.isArray(value))
    throw invalidFile(
      file,
      'the file must contain settings such as `nodes: 3`',
      advice`see ${dsys`up --help`}`,
    );
  if ('services' in value || 'recipes' in value)
    return { name: 'name' in value ? String(value.name) : serversName, hasServices: true };
  return Object.fromEntries(
    Object.entries(value)
      .filter(([name]) => !isExtension(name))
      .map(([name, found]) => [name, parseSetting(file, name, found)]),
  );
}

/** `file` is only used in error messages. */
export function parseSetting(file: string, name: string, found: unknown): unknown {
  if (!settingNames.includes(name)) {
    const similar = didYouMean(name, settingNames);
    const hint =
      similar === null
        ? `available settings: ${settingNames.join(', ')}`
        : `did you mean ${similar}?`;
    throw invalidFile(file, `unknown setting ${JSON.stringify(name)}`, hint);
  }
  const isTable = (name === 'conflicts' || name in tables) && typeof found === 'object';
  if (name in tables && (!isTable || found === null || Array.isArray(found)))
    throw invalidFile(
      file,
      `${name} must be names with values`,
      `use \`${name}: { ${tables[name]} }\``,
    );
  if (
    ['zones', 'latency'].includes(name) &&
    Array.isArray(found) &&
    found.every((zone) => typeof zone !== 'object')
  )
    return parseSetting(file, name, found.join());
  if (!['string', 'number', 'boolean'].includes(typeof found) && !isTable)
    throw invalidFile(file, `${name} must be text or a number`, advice`see ${dsys`up --help`}`);
  try {
    return parsers[name as keyof typeof parsers](isTable ? JSON.stringify(found) : String(found));
  } catch (cause) {
    if (!(cause instanceof DsysError)) throw cause;
    throw invalidFile(file, `${name}: ${cause.message}`, cause.advice);
  }
}

/** Copies the template to ./dsys.yaml and returns its path. Never overwrites a file. */
export function createConfigFile(): string {
  const path = resolve('dsys.yaml');
  try {
    const template = readFileSync(join(packageRoot(), 'templates/dsys.yaml'), 'utf8');
    const text = template.replace(/^name: .*$/m, `name: ${nameOf(dirname(path))}`);
    writeFileSync(path, text, { flag: 'wx' });
    return path;
  } catch (cause) {
    const exists = hasCode(cause, 'EEXIST');
    if (!exists) throw cause;
    throw new DsysError({
      code: 'already-exists',
      message: `${path} already exists`,
      hint: 'edit it, or delete it first',
    });
  }
}

/** Derives a cluster name from the directory, so that two projects do not share a cluster by accident. */
function nameOf(directory: string): string {
  const name = basename(directory)
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .replace(/[^A-Za-z0-9_-]+/g, '-')
    .replace(/^-+/, '')
    .slice(0, 32)
    .replace(/-+$/, '');
  return name === '' ? 'lab' : name;
}

function invalidFile(file: string, message: string, hint: Advice): DsysError {
  return new DsysError({ code: 'config-invalid', message: `${file}: ${message}`, hint });
}
