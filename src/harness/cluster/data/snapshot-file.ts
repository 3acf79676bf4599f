// The file of a snapshot: JSON lines, of which the first describes the cluster and each other one is a key.
// The file may come from somebody else, or from an editor, so every line is validated when it is read.

import { readFileSync } from 'node:fs';
import { policyOf } from '../../../core/model/control-row.ts';
import { limits } from '../../../core/model/limits.ts';
import type { Entry } from '../../../database/client/api.ts';
import { expectCapability } from '../../../database/client/capabilities.ts';
import { checkKey, checkValue, invalid } from '../../../database/client/dispatch/requests.ts';
import { jsonObjectIn } from '../../../foundation/atomic-files.ts';
import { didYouMean } from '../../../foundation/did-you-mean.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { assertClusterName } from '../../../foundation/home/home.ts';
import {
  type ClusterConfig,
  parseSetting,
  parseWhole,
  ranges,
  settingNames,
} from '../../../foundation/home/settings.ts';
import { findStrayInSyntax } from '../../../foundation/input/characters.ts';
import { decodeText, jsonLinePieces } from '../../../foundation/input/text-file.ts';
import { wallMs } from '../../../foundation/real-time.ts';
import { isInternal } from '../../../redis/storage/effect-log.ts';
import { yieldToEventLoop } from '../wait-until.ts';
import type { CopiedEntry } from './write-entries.ts';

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
}

type Fields = Readonly<Record<string, unknown>>;

/** `rescue` records what a rescued snapshot may lack. It is only there for people to read. */
export function formatHeader(header: Header, rescue?: object): string {
  return JSON.stringify({ format, ...header, rescue });
}

export function formatEntry({
  key,
  expiresAt,
  siblings,
  ...value
}: Omit<Entry, 'version'>): string {
  return JSON.stringify({ key, ...encoded(value), expiresAt, siblings: siblings?.map(encoded) });
}

/** Encodes a value as text if possible, and otherwise as Base64. */
function encoded({ text, value }: Pick<Entry, 'text'> & { value: Uint8Array | null }): Fields {
  return text === null ? { bytes: Buffer.from(value ?? []).toString('base64') } : { text };
}

/** Reads the whole file. Rejects with the first error and its line. */
export async function validateSnapshot(path: string): Promise<Header> {
  const header = await readHeader(path);
  const lines = new Map<string, number>();
  for await (const { key, line } of readEntries(path, header)) {
    const first = lines.get(key);
    if (first !== undefined) throw damaged(path, `line ${line} repeats the key of line ${first}`);
    lines.set(key, line);
  }
  const count = [...lines.keys()].filter((key) => !isInternal(key)).length;
  if (count === header.keys) return header;
  throw damaged(path, `it has ${count} of ${header.keys} keys that its first line announces`);
}

export async function readHeader(path: string): Promise<Header> {
  for await (const { line, fields } of objectsIn(path)) {
    if (fields.format === format) return inLine(path, line, () => parseHeader(fields));
    if (typeof fields.format !== 'number')
      throw damaged(path, `line ${line} is not the header of a snapshot`);
    throw new DsysError({
      code: 'storage-format',
      message: `${path} has format ${fields.format}; this version of dsys reads format ${format}`,
      hint: 'restore it with the version that saved it',
    });
  }
  throw damaged(path, 'it is empty');
}

export async function* readEntries(
  path: string,
  { settings }: Header,
): AsyncGenerator<CopiedEntry & { readonly line: number }> {
  const objects = objectsIn(path);
  await objects.next();
  for await (const { line, fields } of objects)
    yield { line, ...inLine(path, line, () => parseEntry(fields, settings)) };
}

async function* objectsIn(path: string): AsyncGenerator<{ line: number; fields: Fields }> {
  let line = 0;
  for (const piece of piecesOf(path)) {
    for (const text of piece.replace(/\n$/, '').split('\n')) {
      line += 1;
      if (text.trim() === '') continue;
      const fields = jsonObjectIn(text.trim());
      if (!isObject(fields)) throw damaged(path, `line ${line} ${whyNoObject(text)}`);
      yield { line, fields };
    }
    await yieldToEventLoop();
  }
}

function* piecesOf(path: string): Generator<string> {
  try {
    yield* jsonLinePieces(path) ?? [decodeText(readFileSync(path), path)];
  } catch (cause) {
    throw cause instanceof DsysError ? cause.with({ code: 'storage-corrupt' }) : cause;
  }
}

function whyNoObject(text: string): string {
  const stray = findStrayInSyntax(text);
  return `is not a JSON object${stray === null ? '' : `: it contains ${stray.name}`}`;
}

function inLine<Parsed>(path: string, line: number, parse: () => Parsed): Parsed {
  try {
    return parse();
  } catch (cause) {
    throw cause instanceof DsysError ? damaged(path, `line ${line}: ${cause.message}`) : cause;
  }
}

function parseHeader({ cluster, keys, savedAt, settings, basePort }: Fields): Header {
  if (typeof keys !== 'number') throw invalid('"keys" must be the number of keys');
  return {
    cluster: assertClusterName(parseText(cluster, 'cluster')),
    keys,
    savedAt: parseTime(savedAt, 'savedAt').toISOString(),
    settings: parseSettings(settings),
    ...(basePort !== undefined && {
      basePort: parseWhole(JSON.stringify(basePort), ranges.basePort),
    }),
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

function parseEntry(fields: Fields, settings: ClusterConfig): CopiedEntry {
  expectFields(fields, ['key', 'text', 'bytes', 'expiresAt', 'siblings']);
  const key = parseText(fields.key, 'key');
  checkKey(key);
  const { expiresAt, siblings } = fields;
  if (siblings !== undefined && policyOf(settings.conflicts ?? {}, key) !== 'siblings')
    throw invalid('the key has siblings, but the settings give it another conflict policy');
  if (expiresAt !== undefined) expectCapability(settings.consensus ?? 'raft', 'expiry');
  return {
    key,
    value: parseValue(fields),
    ...(expiresAt !== undefined && { expiresAt: parseExpiry(expiresAt) }),
    ...(siblings !== undefined && { siblings: parseSiblings(siblings) }),
  };
}

function parseValue({ text, bytes }: Fields): Uint8Array {
  if ((text === undefined) === (bytes === undefined))
    throw invalid('a value needs either "text" or "bytes"');
  if (text !== undefined) return checkValue(parseText(text, 'text'));
  const value = Buffer.from(parseText(bytes, 'bytes'), 'base64');
  if (value.toString('base64') !== bytes) throw invalid('"bytes" must be Base64');
  return checkValue(value);
}

function parseSiblings(siblings: unknown): NonNullable<Entry['siblings']> {
  if (!Array.isArray(siblings) || !siblings.every(isObject) || siblings.length > limits.siblingsMax)
    throw invalid(`"siblings" must be a list of up to ${limits.siblingsMax} values`);
  return siblings.map((each) => ({ value: parseValue(each), text: null }));
}

function parseExpiry(value: unknown): Date {
  const time = parseTime(value, 'expiresAt');
  if (time.getTime() - wallMs() <= limits.ttlMsMax) return time;
  throw invalid('"expiresAt" must be at most a year from now');
}

/** Times must include their zone, or they would mean something different on each machine. */
const timeWithZone = /^\d{4}-\d\d-\d\d[T ][\d:.]+(Z|[+-]\d\d:?\d\d)$/;

function parseTime(value: unknown, name: string): Date {
  const text = parseText(value, name);
  if (timeWithZone.test(text) && !Number.isNaN(Date.parse(text))) return new Date(text);
  throw invalid(`"${name}" must be a time such as 2030-01-31T12:00:00Z`);
}

function parseText(value: unknown, name: string): string {
  if (typeof value === 'string') return value;
  throw invalid(`"${name}" ${value === undefined ? 'is missing' : 'must be text in quotes'}`);
}

function expectFields(fields: Fields, known: readonly string[]): void {
  const unknown = Object.keys(fields).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const similar = didYouMean(unknown, known);
  const instead = similar === null ? `use ${known.join(', ')}` : `did you mean ${similar}?`;
  throw invalid(`unknown field ${JSON.stringify(unknown)}; ${instead}`);
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function damaged(path: string, why: string): DsysError {
  return new DsysError({
    code: 'storage-corrupt',
    message: `${path} is damaged: ${why}`,
    hint: 'correct the file, or save the snapshot again; no cluster was changed',
  });
}
