// The workloads of `dsys test`: what their clients ask a program, and which model checks the history.

import { pick, type Random } from '../../core/model/random.ts';
import {
  canonical,
  isList,
  isMap,
  type Json,
  type JsonMap,
} from '../../verification/checkers/history/json.ts';
import {
  exactOffset,
  isOffset,
  isPolled,
  larger,
  type Offset,
  type Polled,
} from '../../verification/checkers/message-logs.ts';
import type { Workload } from '../../verification/workloads/workloads.ts';
import type { Field, ProgramClient } from './program-client.ts';
import { unwrapIntegers, wrapInteger } from './protocol.ts';

export interface MaelstromWorkload extends Omit<Workload<ProgramClient>, 'setUp'> {
  /** The requests that every node gets after `init`. */
  readonly greetings?: readonly JsonMap[];
  /**
   * Returns the latencies in milliseconds, for workloads that define latency differently from request time.
   */
  readonly latencies?: () => readonly number[];
}

export const topologies = ['grid', 'line', 'tree', 'tree2', 'tree3', 'tree4', 'total'] as const;

export interface WorkloadContext {
  readonly nodes: readonly string[];
  readonly topology: (typeof topologies)[number];
  readonly nowMs: () => number;
  /** The settings of workloads that use keys. Each workload has its own defaults. */
  readonly shape?: Readonly<Record<'keys' | 'stepsMax' | 'writesPerKey', number | undefined>>;
}

export const maelstromWorkloads = {
  echo,
  'unique-ids': uniqueIds,
  broadcast,
  'g-set': (setting) => growingSet(setting, { type: 'add', field: 'element', read: 'value' }),
  'g-counter': () => counter(0),
  'pn-counter': () => counter(-5),
  kafka,
  'lin-kv': linKv,
  'txn-rw-register': (setting) => transactions('w', setting),
  'txn-list-append': (setting) => transactions('append', setting),
} as const satisfies Record<string, (setting: WorkloadContext) => MaelstromWorkload>;

export type MaelstromWorkloadName = keyof typeof maelstromWorkloads;

const anything = (name: string): Field => ({ name, shape: 'any value', fits: () => true });
const total: Field = {
  name: 'value',
  shape: 'a whole number within ±(2^53 - 1)',
  fits: Number.isSafeInteger,
};

function echo(): MaelstromWorkload {
  const step: MaelstromWorkload['step'] = (client, number) => {
    const input = `hello ${number}`;
    return client.execute({ f: 'echo', input }, () =>
      client.ask({ type: 'echo', echo: input }, anything('echo')),
    );
  };
  return { format: 'events', model: 'echo', step };
}

const burst = 10;

function uniqueIds(): MaelstromWorkload {
  const generate = (client: ProgramClient) =>
    client.execute({ f: 'generate', input: null }, () =>
      client.ask({ type: 'generate' }, anything('id')),
    );
  // Half of the requests come in bursts, so that some share a millisecond.
  const step: MaelstromWorkload['step'] = async (client, number) => {
    const turn = number % (2 * burst);
    const requests = turn < burst ? 1 : turn === burst ? burst : 0;
    for (let sent = 0; sent < requests; sent++) if ((await generate(client)) === null) return;
  };
  return { format: 'events', model: 'unique-ids', step };
}

function broadcast(setting: WorkloadContext): MaelstromWorkload {
  const set = growingSet(setting, { type: 'broadcast', field: 'message', read: 'messages' });
  return { ...set, greetings: [{ type: 'topology', topology: neighborsOf(setting) }] };
}

export function neighborsOf({
  nodes,
  topology,
}: Omit<WorkloadContext, 'nowMs'>): Record<string, readonly string[]> {
  const side = Math.ceil(Math.sqrt(nodes.length));
  const tree = (children: number) => (a: number, b: number) => Math.floor((b - 1) / children) === a;
  /** For each topology: are the nodes at positions a < b neighbors? */
  const isLinked = {
    grid: (a: number, b: number) => b - a === side || (b - a === 1 && b % side !== 0),
    line: tree(1),
    tree: tree(2),
    tree2: tree(2),
    tree3: tree(3),
    tree4: tree(4),
    total: () => true,
  }[topology];
  const around = (a: number) =>
    nodes.filter((_, b) => a !== b && isLinked(Math.min(a, b), Math.max(a, b)));
  return Object.fromEntries(nodes.map((node, at) => [node, around(at)]));
}

/** The latency of an element is the time from its acknowledgment to the last read that missed it. */
function growingSet(
  { nowMs }: WorkloadContext,
  words: { readonly type: string; readonly field: string; readonly read: string },
): MaelstromWorkload {
  const list: Field = { name: words.read, shape: 'a list', fits: isList, empty: [] };
  const added: { readonly element: number; readonly at: number; missedMs: number }[] = [];
  const sent = new Set<Json>();
  let hasInvented = false;
  const read = async (client: ProgramClient): Promise<readonly Json[]> => {
    const began = nowMs();
    const found = new Set((await client.ask({ type: 'read' }, list)) as readonly Json[]);
    for (const each of added)
      if (!found.has(each.element)) each.missedMs = Math.max(each.missedMs, began - each.at);
    return [...found];
  };
  const add = async (client: ProgramClient, element: number): Promise<Json> => {
    sent.add(element);
    await client.ask({ type: words.type, [words.field]: element });
    added.push({ element, at: nowMs(), missedMs: 0 });
    return element;
  };
  // Record only the count, or the history would grow quadratically with the elements of every read.
  // The checker needs the elements only of the first read that has one which nobody has sent.
  const count = async (client: ProgramClient): Promise<Json> => {
    const found = await read(client);
    if (hasInvented || found.every((each) => sent.has(each))) return { elements: found.length };
    hasInvented = true;
    return found;
  };
  return {
    format: 'events',
    model: 'converging-set',
    step: (client, number) =>
      client.random.chance(0.5)
        ? client.execute({ f: words.type, input: number }, () => add(client, number))
        : client.execute({ f: 'read', input: null }, () => count(client)),
    finish: (client) =>
      client.execute({ f: 'read', input: null, isFinal: true }, () => read(client)),
    latencies: () => added.map(({ missedMs }) => missedMs),
  };
}

function counter(deltaMin: number): MaelstromWorkload {
  const read = (client: ProgramClient, isFinal: boolean) =>
    client.execute({ f: 'read', input: null, isFinal }, () => client.ask({ type: 'read' }, total));
  const step: MaelstromWorkload['step'] = (client) => {
    if (client.random.chance(0.4)) return read(client, false);
    const delta = client.random.between(deltaMin, 5);
    return client.execute({ f: 'add', input: delta }, async () => {
      await client.ask({ type: 'add', delta });
      return delta;
    });
  };
  return {
    format: 'events',
    model: 'converging-counter',
    step,
    finish: (client) => read(client, true),
  };
}

const keysDefault = 3;

/**
 * Returns a function that picks the key for a step. New keys gradually replace old ones, because checking a
 * key takes longer with every operation. On average, one in `stepsPerWrite` steps is a write.
 */
function keyChooser(
  { shape }: WorkloadContext,
  { stepsPerKey, stepsPerWrite }: Readonly<Record<'stepsPerKey' | 'stepsPerWrite', number>>,
): (number: number, random: Random) => number {
  const steps =
    shape?.writesPerKey === undefined ? stepsPerKey : shape.writesPerKey * stepsPerWrite;
  return (number, random) => Math.floor(number / steps) + random.below(shape?.keys ?? keysDefault);
}

function linKv(setting: WorkloadContext): MaelstromWorkload {
  const keyAt = keyChooser(setting, { stepsPerKey: 100, stepsPerWrite: 2 });
  /** The last value written to each key. A cas expects it, so that many of them succeed. */
  const written = new Map<number, number>();
  const step: MaelstromWorkload['step'] = async (client, value) => {
    const key = keyAt(value, client.random);
    const from = written.get(key) ?? 0;
    const execute = (f: string, input: Json, fields: JsonMap, field?: Field) =>
      client.execute({ f, key: String(key), input }, () =>
        client.ask({ type: f, key, ...fields }, field),
      );
    const f = pick(client.random, ['read', 'read', 'write', 'cas']);
    if (f === 'read') return execute(f, null, {}, anything('value'));
    const done = await (f === 'write'
      ? execute(f, value, { value })
      : execute(f, [from, value], { from, to: value }));
    return done && written.set(key, value);
  };
  return { format: 'intervals', model: 'register', step };
}

function transactions(write: 'w' | 'append', setting: WorkloadContext): MaelstromWorkload {
  const stepsMax = setting.shape?.stepsMax ?? 4;
  const keyAt = keyChooser(setting, { stepsPerKey: 16, stepsPerWrite: 4 / (stepsMax + 1) });
  const isValue = (value: Json) => write === 'w' || value === null || isList(value);
  const asAsked = (step: Json): Json =>
    isList(step) && step[0] === 'r' && isValue(step[2] ?? null)
      ? ['r', step[1] ?? null, null]
      : step;
  const step: MaelstromWorkload['step'] = (client, number) => {
    const { random } = client;
    const txn = Array.from({ length: random.between(1, stepsMax) }, (_, at) => {
      const key = keyAt(number, random);
      return random.chance(0.5) ? ['r', key, null] : [write, key, number * stepsMax + at + 1];
    });
    const fits = (value: Json) => isList(value) && canonical(value.map(asAsked)) === canonical(txn);
    const field = { name: 'txn', shape: `${canonical(txn)}, with the reads filled in`, fits };
    return client.execute({ f: 'txn', input: txn }, () => client.ask({ type: 'txn', txn }, field));
  };
  return { format: 'events', model: write === 'w' ? 'rw-register' : 'list-append', step };
}

type Offsets = Record<string, Offset>;

const assigned: Field = {
  name: 'offset',
  shape: 'a whole number',
  fits: (value) => isOffset(unwrapIntegers(value)),
};
const polled: Field = {
  name: 'msgs',
  shape: '{KEY: [[OFFSET, MESSAGE], …], …}',
  fits: (value) => isPolled(unwrapIntegers(value)),
  empty: {},
};
const committed: Field = {
  name: 'offsets',
  shape: '{KEY: OFFSET, …}',
  fits: (value) => isMap(value) && Object.values(value).every(assigned.fits),
  empty: {},
};

/** Every client sends messages, and is a consumer that polls, commits, and sometimes starts over. */
function kafka(setting: WorkloadContext): MaelstromWorkload {
  const keyAt = keyChooser(setting, { stepsPerKey: 200, stepsPerWrite: 2 });
  const keys = setting.shape?.keys ?? keysDefault;
  /** The highest acknowledged offset of each key that was used; -1: none. */
  const highest = new Map<string, bigint>();
  /** For each client, where it polls next. */
  const positions = new Map<ProgramClient, Offsets>();
  let sent = 0;
  const step: MaelstromWorkload['step'] = async (client, msg) => {
    const key = String(keyAt(msg, client.random));
    const offsets = positions.get(client) ?? {};
    if (client.random.chance(0.5)) {
      highest.set(key, highest.get(key) ?? -1n);
      sent += 1;
      const done = await client.execute({ f: 'send', input: { key, msg } }, () =>
        client.ask({ type: 'send', key, msg }, assigned).then(unwrapIntegers),
      );
      const offset = exactOffset((done?.output ?? -1) as Offset);
      highest.set(key, larger(highest.get(key) ?? -1n, offset));
    } else if (key in offsets)
      positions.set(client, { ...offsets, ...(await consume(client, offsets)) });
    else positions.set(client, await resume(client, [...Object.keys(offsets), key].slice(-keys)));
  };
  const finish = async (client: ProgramClient) => {
    // In a short run, the steps may never list a key after its first commit.
    await resume(client, [...highest.keys()]);
    const input = Object.fromEntries([...highest.keys()].map((key) => [key, 0]));
    return client.execute({ f: 'poll', input, isFinal: true }, () =>
      pollToEnd(client, highest, sent),
    );
  };
  return { format: 'events', model: 'kafka', step, finish };
}

async function resume(client: ProgramClient, keys: readonly string[]): Promise<Offsets> {
  const type = 'list_committed_offsets';
  const found = await client.execute({ f: type, input: keys }, () =>
    client.ask({ type, keys }, committed).then(unwrapIntegers),
  );
  const offsets = (found?.output ?? {}) as Offsets;
  const start = (key: string) => toOffset(larger(0n, exactOffset(offsets[key] ?? 0)));
  return Object.fromEntries(keys.map((key) => [key, start(key)]));
}

/** Returns where to poll next, for the keys that had messages. */
async function consume(client: ProgramClient, from: Offsets): Promise<Offsets> {
  const found = await client.execute({ f: 'poll', input: from }, () => poll(client, from));
  const offsets = lastOffsets(found?.output ?? {}, 0n);
  const type = 'commit_offsets';
  if (Object.keys(offsets).length > 0 && client.random.chance(0.3))
    await client.execute({ f: type, input: offsets }, () =>
      client.ask({ type, offsets: wrapOffsets(offsets) }),
    );
  return lastOffsets(found?.output ?? {}, 1n);
}

const emptyPollsMax = 20;

/**
 * Polls all messages of each key, up to its `highest` offset. A node may return only a few messages at a
 * time, or even none, so this polls repeatedly. It stops early if the node returns more than `sent` messages.
 */
async function pollToEnd(
  client: ProgramClient,
  highest: ReadonlyMap<string, bigint>,
  sent: number,
): Promise<Polled> {
  const all = new Map<string, NonNullable<Polled[string]>>();
  const open = new Map([...highest.keys()].map((key) => [key, { from: 0n, emptyPolls: 0 }]));
  for (let left = sent; open.size > 0 && left >= 0;) {
    const found = await poll(
      client,
      Object.fromEntries([...open].map(([key, { from }]) => [key, toOffset(from)])),
    );
    for (const [key, { from, emptyPolls }] of open) {
      const pairs = found[key] ?? [];
      const [last] = pairs.at(-1) ?? [];
      if (last !== undefined) all.set(key, [...(all.get(key) ?? []), ...pairs]);
      left -= pairs.length;
      const isBehind = from <= (highest.get(key) ?? -1n) && emptyPolls < emptyPollsMax;
      if (last !== undefined) open.set(key, { from: exactOffset(last) + 1n, emptyPolls: 0 });
      else if (isBehind) open.set(key, { from, emptyPolls: emptyPolls + 1 });
      else open.delete(key);
    }
  }
  return Object.fromEntries(all);
}

async function poll(client: ProgramClient, offsets: Offsets): Promise<Polled> {
  const found = await client.ask({ type: 'poll', offsets: wrapOffsets(offsets) }, polled);
  return unwrapIntegers(found) as Polled;
}

function toOffset(offset: bigint): Offset {
  return Number.isSafeInteger(Number(offset)) ? Number(offset) : String(offset);
}

function wrapOffsets(offsets: Offsets): JsonMap {
  const entries = Object.entries(offsets).map(([key, offset]) => [key, wrapInteger(offset)]);
  return Object.fromEntries(entries);
}

function lastOffsets(found: Polled, plus: bigint): Offsets {
  const last = Object.entries(found).flatMap(([key, pairs]) =>
    (pairs ?? []).slice(-1).map(([offset]) => [key, toOffset(exactOffset(offset) + plus)]),
  );
  return Object.fromEntries(last);
}
