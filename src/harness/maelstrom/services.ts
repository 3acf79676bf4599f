// The services that nodes can use as if they were other nodes: three key-value stores with different
// guarantees, and a source of growing numbers. The weaker stores really show the anomalies that their
// guarantees allow.

import type { Random } from '../../core/model/random.ts';
import {
  canonical,
  type Json,
  type JsonMap,
  show,
} from '../../verification/checkers/history/json.ts';
import { errors } from './protocol.ts';

/** Returns the body of the response. */
export type Service = (request: JsonMap, sender: string) => JsonMap;

export function createServices(
  random: Random,
  { isMaelstrom = false } = {},
): ReadonlyMap<string, Service> {
  return new Map([
    ['lin-kv', linearizable()],
    ['seq-kv', sequential(random.stream('seq-kv'))],
    ['lww-kv', lastWriteWins(random.stream('lww-kv'), isMaelstrom)],
    ['lin-tso', timestamps()],
  ]);
}

const error = (code: number, text: string): JsonMap => ({ type: 'error', code, text });
const keyOf = ({ key = null }: JsonMap): string => canonical(key);

interface Executed {
  readonly answer: JsonMap;
  /** The next value of the key; absent if nothing is written. */
  readonly written?: Json;
}

/** Executes a request on `value`, which is undefined if the key does not exist. */
function execute(request: JsonMap, value: Json | undefined): Executed {
  const { type = null, key, from = null, to = null } = request;
  if (type !== 'read' && type !== 'write' && type !== 'cas')
    return { answer: error(errors.unsupported, `${show(type)} is not read, write or cas`) };
  if (key === undefined) return { answer: error(errors.malformed, 'the request has no key') };
  const answer = { type: `${type}_ok` };
  if (type === 'write') return { answer, written: request.value ?? null };
  if (value === undefined) {
    if (type === 'cas' && request.create_if_not_exists === true) return { answer, written: to };
    return { answer: error(errors.missingKey, 'key does not exist') };
  }
  if (type === 'read') return { answer: { ...answer, value } };
  if (canonical(value) === canonical(from)) return { answer, written: to };
  return { answer: error(errors.otherValue, `the value is ${show(value)}, not ${show(from)}`) };
}

function linearizable(): Service {
  const values = new Map<string, Json>();
  return (request) => {
    const { answer, written } = execute(request, values.get(keyOf(request)));
    if (written !== undefined) values.set(keyOf(request), written);
    return answer;
  };
}

/** How many writes a reader can be behind. */
const behindMax = 32;

/**
 * Creates a sequentially consistent store. A request that changes nothing (a read, a failed cas, or a write
 * of the same value) may run on any state between the last one that its sender saw and the present.
 */
function sequential(random: Random): Service {
  const values = new Map<string, Json>();
  /** The previous values of the latest writes, from which older states are rebuilt. */
  const replaced: { readonly key: string; readonly value: Json | undefined }[] = [];
  const seen = new Map<string, number>();
  let writes = 0;
  return (request, sender) => {
    const key = keyOf(request);
    const unseen = Math.min(replaced.length, writes - (seen.get(sender) ?? 0));
    const drawn = random.between(0, unseen);
    const old = replaced.slice(replaced.length - drawn).find((each) => each.key === key);
    const value = values.get(key);
    const stale = old === undefined ? value : old.value;
    const early = execute(request, stale);
    const isPure =
      early.written === undefined ||
      (stale !== undefined && canonical(early.written) === canonical(stale));
    const { answer, written } = isPure ? { answer: early.answer } : execute(request, value);
    if (written !== undefined) {
      values.set(key, written);
      writes += 1;
      if (replaced.push({ key, value }) > behindMax) replaced.shift();
    }
    seen.set(sender, isPure ? writes - drawn : writes);
    return answer;
  };
}

const mergeShare = 0.3;

/**
 * Creates a last-write-wins store. Each request reaches one of two replicas, which sync a key now and then.
 */
function lastWriteWins(random: Random, isMaelstrom: boolean): Service {
  const replicas = [new Map<string, Json>(), new Map<string, Json>()] as const;
  const latest = new Map<string, Json>();
  return (request) => {
    const key = keyOf(request);
    const winner = latest.get(key);
    if (winner !== undefined && random.chance(mergeShare))
      for (const each of replicas) each.set(key, winner);
    const replica = replicas[random.chance(0.5) ? 0 : 1];
    // Maelstrom's lww-kv does not know this option.
    const known = isMaelstrom ? { ...request, create_if_not_exists: false } : request;
    const { answer, written } = execute(known, replica.get(key));
    if (written !== undefined) for (const each of [replica, latest]) each.set(key, written);
    return answer;
  };
}

function timestamps(): Service {
  let next = 0;
  return ({ type = null }) =>
    type === 'ts'
      ? { type: 'ts_ok', ts: next++ }
      : error(errors.unsupported, `${show(type)} is not ts`);
}
