// The file of a snapshot: JSON lines, of which the first describes the cluster and each other one is a key
// (entry-lines.ts). The file may come from somebody else, or from an editor, so every line is validated.

import { invalid } from '../../database/client/dispatch/requests.ts';
import { jsonObjectIn } from '../../foundation/atomic-files.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { assertClusterName } from '../../foundation/home/home.ts';
import {
  type ClusterConfig,
  parseSetting,
  parseWhole,
  ranges,
  settingNames,
} from '../../foundation/home/settings.ts';
import { isObject } from '../../foundation/input/arguments.ts';
import type { Pages } from '../../foundation/pages.ts';
import { checkEntry, findSiblingLoss, type MovedEntry, rulesOfSettings } from './entry.ts';
import {
  badLine,
  expectFields,
  type Fields,
  inPages,
  parseLine,
  parseSavedEntry,
  parseText,
  parseTime,
  readLines,
} from './entry-lines.ts';
import type { DataWarning } from './remarks.ts';
import { expectUnique } from './repeated-keys.ts';
import { CollectionCheck, isUserKey } from './user-entries.ts';

/** The version of the file format. Increase it when the meaning of the lines changes. */
const format = 1;

export interface Header {
  readonly cluster: string;
  /** The number of keys, not counting the internal keys of large Redis collections. */
  readonly keys: number;
  /** ISO 8601, UTC. */
  readonly savedAt: string;
  readonly settings: ClusterConfig;
  /** The ports of the cluster. Absent in snapshots of earlier versions. */
  readonly basePort?: number;
  /** True if the keys are those of one instant. Absent in snapshots of earlier versions. */
  readonly consistent?: boolean;
  /** True if the saved etcd cluster had users. */
  readonly hasUsers?: boolean;
  /** The `RescueReport` of a rescued snapshot. It is not validated, because it is only used for a warning. */
  readonly rescue?: object | undefined;
}

export function formatHeader(header: Header): string {
  return JSON.stringify({ format, ...header });
}

/** True if the text is meant as the first line of a snapshot, even if it is not valid. */
export function isHeaderLine(text: string): boolean {
  const fields = jsonObjectIn(text);
  return typeof fields?.format === 'number' && !('key' in fields);
}

/** For a restore. Throws the first error with its line, at the latest after the last page. */
export function readRestorable(path: string, header: Header): Pages<MovedEntry> {
  const rules = rulesOfSettings(header.settings);
  return readValidEntries(path, header, (entry) => {
    checkEntry(entry, rules);
    if (findSiblingLoss(entry, rules) === 'siblings')
      throw badLine(entry.line ?? 0, 'has siblings, but the settings give its key another policy');
  });
}

/** Throws if the file is damaged, at the latest after the last page. */
export async function* readValidEntries(
  path: string,
  header: Header,
  check?: (entry: MovedEntry) => void,
): Pages<MovedEntry> {
  let count = 0;
  const collections = new CollectionCheck();
  try {
    for await (const page of expectUnique(readEntries(path), () => readEntries(path))) {
      for (const entry of page) {
        if (isUserKey(entry.key)) count += 1;
        collections.add(entry);
        check?.(entry);
      }
      yield page;
    }
  } catch (cause) {
    throw asDamage(path, cause);
  }
  if (count !== header.keys)
    throw damaged(path, `it has ${count} of ${header.keys} keys that its first line announces`);
  const incomplete = collections.findIncomplete();
  if (incomplete !== undefined)
    throw damaged(path, `it lacks parts of the Redis collection ${JSON.stringify(incomplete)}`);
}

export async function readHeader(path: string): Promise<Header> {
  try {
    for (const line of readLines(path)) {
      if (!isHeaderLine(line.text)) throw notASnapshot(path, line.line);
      const found = parseLine(line, (fields) => fields.format);
      if (found === format) return parseLine(line, parseHeader);
      throw new DsysError({
        code: 'storage-format',
        message: `${path} has format ${found}; this version of dsys reads format ${format}`,
        hint: 'restore it with the version that saved it',
      });
    }
  } catch (cause) {
    throw asDamage(path, cause);
  }
  throw damaged(path, 'it is empty');
}

export function readEntries(path: string): AsyncGenerator<MovedEntry[]> {
  return inPages(readLines(path).drop(1).map(parseSavedEntry));
}

/** etcd does not give out the hashes of passwords. */
export const usersWarning: DataWarning = {
  kind: 'users',
  message:
    "a snapshot cannot hold etcd's users and roles, so a restored cluster asks for no password",
  hint: 'after a restore, add them again and run etcdctl auth enable',
};

/** Repeats what the snapshot is known to lack, because it may be used much later, or by somebody else. */
export function savedWarnings({ rescue, consistent, hasUsers }: Header): DataWarning[] {
  if (hasUsers) return [usersWarning];
  const hint =
    'this was reported when the snapshot was saved; check the data before you rely on it';
  const torn = 'the keys were not read at one point in time, so transactions may be incomplete';
  if (!isObject(rescue))
    return consistent === false ? [{ kind: 'inconsistent', message: torn, hint }] : [];
  const listed = (name: string): unknown[] => (Array.isArray(rescue[name]) ? rescue[name] : []);
  const counted = (name: string, what: string) =>
    listed(name).length === 0 ? [] : [`${what}: ${listed(name).length}`];
  const times = listed('survivors').flatMap((each) =>
    isObject(each) && typeof each.lastWriteAt === 'string' ? [each.lastWriteAt] : [],
  );
  const newest = times.sort().at(-1);
  const losses = [
    newest === undefined ? 'recent writes may be missing' : `it has no write after ${newest}`,
    ...counted('lostPartitions', 'lost partitions'),
    ...counted('incompletePartitions', 'incomplete partitions'),
    ...counted('partialTransactions', 'partial transactions'),
    ...counted('undecidedTransactions', 'undecided transactions'),
    ...counted('lostCollections', 'lost Redis collections'),
    ...counted('damage', 'unreadable files'),
    ...counted('unread', 'disks that were not read'),
  ];
  const message = `this snapshot was rescued from ${listed('from').join(', ')}; ${losses.join('; ')}`;
  return [{ kind: 'rescued', message, hint: 'the first line of its file has the details' }];
}

function parseHeader(fields: Fields): Header {
  const { cluster, keys, savedAt, settings, basePort, consistent, hasUsers, rescue } = fields;
  if (typeof keys !== 'number') throw invalid('"keys" must be the number of keys');
  return {
    cluster: assertClusterName(parseText(cluster, 'cluster')),
    keys,
    savedAt: parseTime(savedAt, 'savedAt').toISOString(),
    settings: parseSettings(settings),
    ...(basePort !== undefined && {
      basePort: parseWhole(JSON.stringify(basePort), ranges.basePort),
    }),
    ...(consistent !== undefined && { consistent: consistent === true }),
    ...(hasUsers === true && { hasUsers }),
    ...(isObject(rescue) && { rescue }),
  };
}

/**
 * The settings that a snapshot keeps: all except the cluster's name and ports. Restoring a file therefore
 * never opens a port for Redis clients.
 */
const savedSettings = settingNames.filter((name) => !['name', 'basePort', 'redis'].includes(name));

function parseSettings(settings: unknown): ClusterConfig {
  if (!isObject(settings)) throw invalid('"settings" must be an object');
  expectFields(settings, savedSettings);
  const { zones, deadNodeTimeout, conflicts = {} } = settings;
  if (!isObject(conflicts)) throw invalid('"conflicts" must be an object');
  const asInYaml = {
    ...settings,
    ...(Array.isArray(zones) && { zones: zones.map((zone) => parseText(zone, 'zones')).join() }),
    ...(typeof deadNodeTimeout === 'number' && { deadNodeTimeout: `${deadNodeTimeout}ms` }),
  };
  return Object.fromEntries(
    Object.entries(asInYaml).map(([name, value]) => [name, parseSetting('settings', name, value)]),
  );
}

function notASnapshot(path: string, line: number): DsysError {
  return new DsysError({
    code: 'storage-corrupt',
    message: `${path} is not a snapshot: line ${line} is not the header of one`,
    hint: advice`to load CSV or JSON lines into a running cluster: ${dsys`copy ${path} CLUSTER`}`,
  });
}

function asDamage(path: string, cause: unknown): unknown {
  if (!(cause instanceof DsysError) || cause.code.startsWith('storage-')) return cause;
  if ('file' in cause.details) return cause.with({ code: 'storage-corrupt' });
  return damaged(path, cause.message).with({ details: cause.details });
}

function damaged(path: string, why: string): DsysError {
  return new DsysError({
    code: 'storage-corrupt',
    message: `${path} is damaged: ${why}`,
    hint: 'correct the file, or save the snapshot again; no cluster was changed',
  });
}
