// Shared by the commands that read and write data, and by the key routes of the HTTP API: connects, runs one
// operation, and formats the result.

import { fstatSync } from 'node:fs';
import { type Cluster, kindOf, openCluster } from '../../../cluster/cluster.ts';
import { withConnection } from '../../../cluster/connection.ts';
import { withMachineTime } from '../../../cluster/data/entry.ts';
import { jsonFields } from '../../../cluster/data/json-fields.ts';
import { looksLikePattern, notAPattern } from '../../../cluster/data/wildcards.ts';
import { viaOf } from '../../../cluster/faults/target.ts';
import { withExplainHint } from '../../../cluster/status/failed-operations.ts';
import type { VersionVector } from '../../../core/model/ids.ts';
import type { Db, Fence, Lease, ReadResult } from '../../../database/client/api.ts';
import { can } from '../../../database/client/capabilities.ts';
import { unmergedIndex, withUnmergedVersions } from '../../../database/client/unmerged-versions.ts';
import {
  advice,
  argumentError,
  DsysError,
  dsys,
  exitCodes,
  usageError,
} from '../../../foundation/errors.ts';
import { readJump } from '../../../foundation/home/clock-file.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import { asDsysError } from '../../terminal/error-text.ts';
import { printable } from '../../terminal/text.ts';
import { type CommandResult, noOutput, type Output } from '../output.ts';
import { hasOwnInput } from '../own-input.ts';
import { openForWriting } from './attached.ts';

export interface DataFlags {
  readonly name: string | undefined;
  readonly consistency: 'one' | 'quorum' | 'all';
  readonly via: string | undefined;
  readonly timeout: number | undefined;
  readonly fence?: Fence | undefined;
}

export interface WriteFlags extends DataFlags {
  readonly 'if-version'?: number | undefined;
  readonly ttl?: number | 'keep' | undefined;
  readonly lease?: Lease | number | undefined;
  readonly context?: VersionVector | undefined;
}

export interface Write {
  readonly key: string;
  readonly flags: WriteFlags;
  /** A server passes its open cluster. Otherwise, the one that the flags select is opened. */
  readonly cluster: Cluster | undefined;
  readonly output?: Output;
}

/** Client options that were given as flags. */
interface CallOptions {
  readonly consistency: 'one' | 'quorum' | 'all';
  readonly timeoutMs?: number;
  readonly via?: string;
  readonly fence?: Fence;
  readonly signal?: AbortSignal;
}

interface Measured<Result> {
  readonly result: Result;
  readonly durationMs: number;
  /** Number of replicas of each key. */
  readonly replicas: number;
}

export async function readKey(key: string, flags: DataFlags, cluster: Cluster) {
  const read = await runOperation(flags, (db, options) => db.get(key, options), cluster);
  const aheadMs = read.result.expiresAt ? readJump(cluster.paths.root).aheadMs : 0;
  return { ...read, result: withMachineTime(read.result, aheadMs) };
}

/** The JSON of a read, and the failure if the key has no value. */
export function presentRead(
  key: string,
  { consistency }: DataFlags,
  { result, durationMs }: Measured<ReadResult>,
  cluster: Cluster,
): CommandResult {
  const { found, version, via } = result;
  const context = version?.vector ?? {};
  const json = {
    found,
    key,
    ...jsonFields(result),
    context,
    version,
    consistency,
    via,
    durationMs,
  };
  return {
    ...noOutput,
    json,
    ...(result.value === null && { failure: keyNotFound(key, cluster) }),
  };
}

export function putKey(write: Write, value: Uint8Array): Promise<CommandResult> {
  const { key, flags } = write;
  const expiry = flags.ttl === undefined ? {} : { ttlMs: flags.ttl };
  const lease = flags.lease === undefined ? {} : { lease: flags.lease };
  const context = flags.context === undefined ? {} : { context: flags.context };
  return presentWrite(write, (db, options) =>
    db.put(key, value, { ...options, ...conditionOf(flags), ...expiry, ...lease, ...context }),
  );
}

export async function deleteKey(write: Write): Promise<CommandResult> {
  const { key, flags, cluster } = write;
  // The response to a delete does not say whether the key existed. Only a key that looks like a pattern is
  // read first, because a read also appears in recordings, and uses up a fault that counts requests.
  const isSuspect = looksLikePattern(key) && flags['if-version'] === undefined;
  if (isSuspect && (await tryToRead(key, flags, cluster))?.found === false)
    throw notAPattern(key, 'name');
  return presentWrite(write, (db, options) => db.del(key, { ...options, ...conditionOf(flags) }));
}

function conditionOf({ 'if-version': ifVersion }: WriteFlags) {
  return ifVersion === undefined ? {} : { ifVersion };
}

/** Connects, runs one operation and measures its duration. */
export async function runOperation<Result>(
  flags: DataFlags,
  operation: (db: Db, options: CallOptions) => Promise<Result>,
  opened?: Cluster,
): Promise<Measured<Result>> {
  const cluster = opened ?? (await openCluster(flags.name));
  const via = viaOf(flags, cluster);
  const timeoutMs = flags.timeout === undefined ? {} : { timeoutMs: flags.timeout };
  const fence = flags.fence === undefined ? {} : { fence: flags.fence };
  const signal = cluster.signal && { signal: cluster.signal };
  const options = { consistency: flags.consistency, ...timeoutMs, ...via, ...fence, ...signal };
  const replicas = Math.min(cluster.file.settings.replicationFactor, cluster.nodes.length);
  const began = Date.now();
  try {
    return await withConnection(cluster, async (db) => {
      const startedAt = performance.now();
      const result = await operation(
        flags.consistency === 'one' ? withUnmergedVersions(db) : db,
        options,
      );
      const durationMs = Math.round((performance.now() - startedAt) * 10) / 10;
      return { result, durationMs, replicas };
    });
  } catch (cause) {
    if (!can(kindOf(cluster), 'memory')) throw cause;
    const { consistency: level } = flags;
    throw withExplainHint(cluster.paths, cause, { level, began, ended: Date.now() });
  }
}

/**
 * Reads a key only to explain the result of a write. Returns null if that fails, because the write may
 * succeed anyway, and reports its own errors.
 */
export function tryToRead(
  key: string,
  flags: DataFlags,
  opened?: Cluster,
): Promise<ReadResult | null> {
  const read = (db: Db, options: CallOptions) => db.get(key, options).catch(() => null);
  return runOperation(flags, read, opened).then(
    ({ result }) => result,
    () => null,
  );
}

interface Written {
  readonly version: { readonly index: number };
  readonly acks: readonly string[];
  readonly via: string;
}

/** Formats the result of a write: `ok`, `failed` or `unknown`. */
export async function presentWrite<Result extends Written>(
  { key, flags, cluster: opened, output }: Write,
  operation: (db: Db, options: CallOptions) => Promise<Result>,
): Promise<CommandResult> {
  const facts = { key, consistency: flags.consistency };
  try {
    const cluster = opened ?? (await openForWriting(flags.name, output));
    const measured = await runOperation(flags, operation, cluster);
    const { result, durationMs }: Measured<Written> = measured;
    return {
      json: { outcome: 'ok', ...facts, ...result, durationMs },
      text: () => [writtenLine(facts, measured)],
      names: [key],
    };
  } catch (cause) {
    const failure = asDsysError(cause);
    if (failure.code === 'internal' || failure.exitCode === exitCodes.notFound) throw failure;
    const { outcome } = failure;
    const json = { outcome, ...facts, ...knownOf(failure), via: null, durationMs: null };
    return { json, text: () => [], names: [], failure };
  }
}

/**
 * Returns the version and acknowledgments of a failed write. They are known only if it was committed without
 * reaching the requested consistency level.
 */
function knownOf({ details }: DsysError): { readonly version: unknown; readonly acks: unknown } {
  const { committed, version, acks } = details;
  return committed === true ? { version, acks: acks ?? [] } : { version: null, acks: [] };
}

/** For example `version 118`. */
export function versionText({ index }: Written['version']): string {
  return `version ${index === unmergedIndex ? 'unmerged' : index}`;
}

/** For example `3 ms via node2`. */
export function evidence(durationMs: number, via: string): string {
  return `${Math.max(1, Math.round(durationMs))} ms via ${via}`;
}

/**
 * For example `OK user:1001 version 118 quorum acks 2/3 (node1,node2) 3 ms via node2`. etcd does not say who
 * has acknowledged a write.
 */
function writtenLine(
  { key, consistency }: { readonly key: string; readonly consistency: string },
  { result, durationMs, replicas }: Measured<Written>,
): string {
  const { version, acks, via } = result;
  const acked = acks.length === 0 ? '' : ` acks ${acks.length}/${replicas} (${acks.join(',')})`;
  const line = `OK ${printable(key)} ${versionText(version)} ${consistency}${acked}`;
  return `${line} ${evidence(durationMs, via)}`;
}

function keyNotFound(key: string, { paths }: Cluster): DsysError {
  return new DsysError({
    code: 'key-not-found',
    message: `key ${JSON.stringify(key)} does not exist in cluster ${paths.name}`,
    hint: advice`write it: ${dsys`put ${key} VALUE`}`,
    details: { key },
  });
}

/**
 * Reads VALUE from the argument, from stdin (`-`, or a pipe or file), or interactively. Without any of
 * these the command fails instead of writing an empty value.
 */
export async function readValue(argument: string | undefined, key: string): Promise<Uint8Array> {
  if (argument !== undefined && argument !== '-') {
    // In `cat file | dsys put my key`, the quotes around the key are missing.
    if (hasOwnInput()) throw twoValues(key);
    return new TextEncoder().encode(argument);
  }
  if (argument === '-' || hasPipedInput()) {
    const value = await readStandardInput();
    // A command that fails before the pipe prints nothing, and must not empty the value.
    if (value.length === 0) throw missingValue(key);
    return value;
  }
  const { askText, canAsk } = await import('../../terminal/prompts.ts');
  if (!canAsk()) throw missingValue(key);
  const again = formatAdvice(advice`type a value; for an empty one, use ${dsys`put ${key} ${''}`}`);
  const problemOf = (text: string) => (text === '' ? again : null);
  return new TextEncoder().encode(await askText(`value of ${key}`, undefined, problemOf));
}

/** True if stdin is a pipe, file or socket, not a terminal or /dev/null. */
export function hasPipedInput(): boolean {
  const stdin = fstatSync(0);
  return stdin.isFIFO() || stdin.isFile() || stdin.isSocket();
}

export async function readStandardInput(): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of process.stdin) {
    chunks.push(chunk as Buffer);
    bytes += (chunk as Buffer).length;
    if (bytes > inputBytesMax) throw tooMuchInput();
  }
  return Buffer.concat(chunks);
}

/** Stops reading endless input at this size. The client checks the actual limit of a value. */
const inputBytesMax = 16 << 20;

function tooMuchInput(): DsysError {
  return argumentError(
    'the value on stdin is larger than 1 MiB',
    'store large objects elsewhere, and a reference to them here',
  );
}

function twoValues(key: string): DsysError {
  return usageError(`${key} has two values: an argument and stdin`, [
    advice`to store stdin, use ${dsys`put ${key}`}; `,
    advice`to store the argument, add < /dev/null`,
  ]);
}

function missingValue(key: string): DsysError {
  return usageError(`missing value for ${key}: stdin is empty`, [
    advice`use ${dsys`put ${key} VALUE`}, or ${dsys`put ${key}`} < FILE; `,
    advice`for an empty value: ${dsys`put ${key} ${''}`}`,
  ]);
}
