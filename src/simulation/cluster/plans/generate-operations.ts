// Generates the operations of the clients from the seed. Each seed has its own mix of kinds,
// consistency levels, keys and speed (swarm testing, Groce et al. 2012), because a run with
// everything has too little of each.

import type { ConflictRules } from '../../../core/model/control-row.ts';
import { type NodeId, tick } from '../../../core/model/ids.ts';
import type { Consistency } from '../../../core/model/operation.ts';
import { pick, type Random, shuffled } from '../../../core/model/random.ts';
import type { OperationKind, PlannedOperation } from './plan.ts';

interface WorkloadOptions {
  readonly random: Random;
  readonly members: readonly NodeId[];
  /** Operations start within this time. */
  readonly ticks: number;
}

/** Limits the time for checking the histories, which takes longer than the run. */
const operationsMax = 500;
/** Share of the runs that use locks and transaction-only keys. */
const coordinationShare = 0.6;

interface Mix {
  readonly clients: number;
  /** Ticks between two operations, on average. */
  readonly gap: number;
  readonly keys: Readonly<Record<KeyClass, number>>;
  readonly classes: Readonly<Record<KeyClass, number>>;
  /** Share of operations that go to the first key of their class. */
  readonly hot: number;
  readonly all: number;
  readonly one: number;
  readonly big: number;
  readonly named: number;
  readonly timeoutTicksMax: number;
}

export function generateOperations({
  random,
  members,
  ticks,
}: WorkloadOptions): PlannedOperation[] {
  const mix = generateMix(random.stream('mix'));
  const times = random.stream('times');
  const operations: PlannedOperation[] = [];
  let at = times.between(5, 40);
  for (let id = 1; at < ticks && id <= operationsMax; id++) {
    operations.push(
      generateOperation({ id, at, mix, members, random: random.stream(`draw/${id}`) }),
    );
    // Half of the operations come in bursts.
    at += times.chance(0.5) ? times.below(2) : times.between(1, 4 * mix.gap);
  }
  return operations;
}

function generateMix(random: Random): Mix {
  const some = (share: number, most: number) =>
    random.chance(share) ? random.between(1, most) : 0;
  // Some runs have no locks or transaction-only keys, so that the other operations conflict more often.
  const hasCoordination = random.chance(coordinationShare);
  const coordination = (share: number, most: number) => (hasCoordination ? some(share, most) : 0);
  return {
    clients: random.between(2, 8),
    gap: random.between(2, 8),
    keys: {
      register: random.between(1, 5),
      list: random.between(1, 2),
      counter: random.between(1, 2),
      mixed: random.between(1, 4),
      tally: random.between(1, 2),
      shared: random.between(1, 3),
      guarded: random.between(1, 2),
      append: random.between(2, 4),
      fields: random.between(2, 4),
      bank: random.between(2, 4),
      fork: 1,
    },
    classes: {
      register: random.between(1, 6),
      list: some(0.6, 3),
      counter: some(0.7, 5),
      mixed: some(0.8, 5),
      tally: some(0.5, 3),
      shared: some(0.5, 4),
      guarded: coordination(0.6, 4),
      append: coordination(0.6, 4),
      fields: coordination(0.6, 4),
      bank: coordination(0.5, 3),
      fork: coordination(0.4, 3),
    },
    hot: random.between(2, 9) / 10,
    all: random.chance(0.7) ? random.between(1, 4) / 10 : 0,
    one: random.between(2, 8) / 10,
    big: random.chance(0.4) ? random.between(1, 3) / 20 : 0,
    named: random.between(0, 10) / 10,
    timeoutTicksMax: random.between(40, 400),
  };
}

interface OperationContext {
  readonly id: number;
  readonly at: number;
  readonly mix: Mix;
  readonly members: readonly NodeId[];
  readonly random: Random;
}

function generateOperation({ id, at, mix, members, random }: OperationContext): PlannedOperation {
  const keyClass = generateWeighted(random, mix.classes);
  const kind = generateWeighted(random, kindsOf[keyClass]);
  const number = random.chance(mix.hot) ? 1 : random.between(1, mix.keys[keyClass]);
  return {
    id,
    at: tick(at),
    client: random.between(1, mix.clients),
    via: random.chance(mix.named) ? pick(random, members) : 'leader',
    kind,
    ...(kind === 'transaction'
      ? generateTransaction(random.stream('transaction'), {
          id,
          keyClass,
          keys: mix.keys[keyClass],
        })
      : {
          key: hasPrefix({ kind })
            ? pick(random, ['', '', keyOf(keyClass, 1).charAt(0)])
            : keyOf(keyClass, number),
          value: generateValue(random, { id, kind, mix }),
        }),
    consistency: generateLevel(random, { keyClass, kind, mix }),
    timeoutTicks: random.between(5, mix.timeoutTicksMax),
  };
}

/** The operations that a key may have, with their weights. */
export const kindsOf: Readonly<Record<KeyClass, Partial<Record<OperationKind, number>>>> = {
  register: { read: 30, write: 30, cas: 20, delete: 8, scan: 6, transaction: 15, watch: 3 },
  list: { append: 60, read: 35, scan: 5 },
  counter: { increment: 65, read: 33, scan: 2 },
  mixed: { read: 35, write: 45, cas: 10, delete: 12, scan: 4, transaction: 12, watch: 2 },
  tally: { increment: 70, read: 30 },
  shared: { read: 30, write: 55, delete: 15 },
  guarded: { guarded: 1 },
  append: { transaction: 1 },
  fields: { transaction: 1 },
  bank: { transaction: 1 },
  fork: { transaction: 1 },
};

export const operationKinds = [
  ...new Set(Object.values(kindsOf).flatMap((weights) => Object.keys(weights))),
  'delete-range',
] as OperationKind[];

/** True if the operation's `key` is a prefix. */
export function hasPrefix({ kind }: Pick<PlannedOperation, 'kind'>): boolean {
  return kind === 'scan' || kind === 'watch' || kind === 'delete-range';
}

/** True if the checks of the keys with this prefix allow that they are deleted at any time. */
export function allowsRangeDelete(prefix: string): boolean {
  return prefix !== '' && ['register', 'mixed'].includes(classOf(prefix));
}

/** In some runs, half of the deletes take a range. Most runs have none, so that keys live longer. */
export function withRangeDeletes(
  random: Random,
  operations: PlannedOperation[],
): PlannedOperation[] {
  if (!random.chance(0.2)) return operations;
  return operations.map((each) =>
    each.kind === 'delete' && allowsRangeDelete(each.key) && random.chance(0.5)
      ? { ...each, kind: 'delete-range', key: each.key.charAt(0) }
      : each,
  );
}

/** Keys and steps in the notation of operation-run.ts. */
function generateTransaction(
  random: Random,
  { id, keyClass, keys }: { id: number; keyClass: KeyClass; keys: number },
): Pick<PlannedOperation, 'key' | 'value'> {
  const all = Array.from({ length: keys }, (_, at) => keyOf(keyClass, at + 1));
  const steps = (names: readonly string[], letters: readonly string[]) => ({
    key: names.join(' '),
    value: names.map(() => pick(random, letters)).join(''),
  });
  const some = () => shuffled(random, all).slice(0, random.between(1, Math.min(3, keys)));
  switch (keyClass) {
    case 'bank':
      if (random.chance(0.3)) return steps(all, ['r']);
      return steps(shuffled(random, all).slice(0, 2), ['t']);
    case 'fork': {
      if (random.chance(0.4)) return steps([keyOf(keyClass, id)], ['w']);
      // Read keys that other operations write at about the same time.
      const near = Array.from({ length: 12 }, (_, at) => keyOf(keyClass, Math.max(1, id - 8 + at)));
      return steps(shuffled(random, [...new Set(near)]).slice(0, 4), ['r']);
    }
    case 'append':
      return steps(some(), ['a', 'a', 'r']);
    default:
      return steps(some(), ['w', 'r']);
  }
}

function generateLevel(
  random: Random,
  { keyClass, kind, mix }: { keyClass: KeyClass; kind: OperationKind; mix: Mix },
): Consistency {
  const mayBeOne = kind === 'read' || kind === 'write' || kind === 'delete';
  const isWeak = keyClass === 'mixed' || keyClass === 'shared' ? mayBeOne : keyClass === 'tally';
  if (isWeak && random.chance(mix.one)) return 'one';
  // Sometimes read any key at `one`. The only check of such a read is that its value was really written.
  if (kind === 'read' && random.chance(0.05)) return 'one';
  return random.chance(mix.all) ? 'all' : 'quorum';
}

function generateValue(
  random: Random,
  { id, kind, mix }: { id: number; kind: OperationKind; mix: Mix },
): string | null {
  if (kind === 'append') return `${id},`;
  if (kind === 'increment') return String(random.chance(0.8) ? 1 : random.between(2, 9));
  if (kind !== 'write' && kind !== 'cas') return null;
  if (!random.chance(mix.big)) return `v${id}`;
  return `v${id}~${random.chance(0.8) ? random.between(100, 1500) : random.between(2000, 20_000)}`;
}

function generateWeighted<Name extends string>(
  random: Random,
  weights: Partial<Readonly<Record<Name, number>>>,
): Name {
  const names = Object.keys(weights) as Name[];
  const sum = names.reduce((total, name) => total + (weights[name] ?? 0), 0);
  let left = random.below(sum);
  for (const name of names) {
    left -= weights[name] ?? 0;
    if (left < 0) return name;
  }
  return pick(random, names);
}

// Keys and values of the workload. There are few keys, so that clients conflict. The class of a key
// determines its operations, and so how its history can be checked.
//
//   register  r1 …  read, write, cas, delete at quorum and all       linearizable register
//   list      l1 …  appends (read, then a conditional write), reads  linearizable register
//   counter   c1 …  increments and reads                             linearizable counter, exact sum
//   mixed     m1 …  like a register, also written at `one`           register; `one` acts later or never
//   tally     t1 …  increments, some at `one`; policy `counter`   exact sum at the end
//   shared    s1 …  writes, mostly at `one`; policy `siblings`    no concurrent value is lost (isCart)
//   guarded   g1 …  counted by the holders of a lock                 like a counter
//   append    a1 …  only transactions, as are the next three         see operation-run.ts
//   fields    w1 …
//   bank      b1 …
//   fork      f1 …
//
// Every value of a run is unique, so a read identifies its write. Large values have a short
// notation: `v12~4000` means `v12~4000` followed by 4,000 dots.

export type KeyClass =
  | 'register'
  | 'list'
  | 'counter'
  | 'mixed'
  | 'tally'
  | 'shared'
  | 'guarded'
  | 'append'
  | 'fields'
  | 'bank'
  | 'fork';

const letters: Readonly<Record<KeyClass, string>> = {
  register: 'r',
  list: 'l',
  counter: 'c',
  mixed: 'm',
  tally: 't',
  shared: 's',
  guarded: 'g',
  append: 'a',
  fields: 'w',
  bank: 'b',
  fork: 'f',
};
/** The conflict policies of the simulated cluster, by prefix. */
export const conflictRules: ConflictRules = { t: 'counter', s: 'siblings' };

const classes = new Map(
  Object.entries(letters).map(([name, letter]) => [letter, name as KeyClass]),
);

function keyOf(keyClass: KeyClass, number: number): string {
  return `${letters[keyClass]}${number}`;
}

/** Determined by the first letter; a register if the letter is unknown. */
export function classOf(key: string): KeyClass {
  return classes.get(key.charAt(0)) ?? 'register';
}

/**
 * Is the history of this key checked on its own? Transaction-only keys are checked together, and the keys
 * of library-calls.ts are not checked.
 */
export function isObject(key: string): boolean {
  return !key.startsWith('x') && !['append', 'fields', 'bank', 'fork'].includes(classOf(key));
}

/**
 * Is the key a shopping cart (DeCandia et al. 2007)? All its writes are at `one` and name the values that
 * they replace, so every other value must survive.
 */
export function isCart(key: string): boolean {
  return classOf(key) === 'shared' && Number(key.slice(1)) % 2 === 1;
}

/**
 * Must the key's history be linearizable? Not for the classes `tally` and `shared`, because they rely on
 * writes at level `one`, which give no such guarantee.
 */
export function isLinearizable(key: string): boolean {
  return !['tally', 'shared'].includes(classOf(key));
}

const mark = '~';
const dot = 0x2e;

/** The bytes of a value in the notation of the plan. */
export function bytesOf(value: string): Uint8Array {
  const padding = paddingOf(value);
  const bytes = new Uint8Array(value.length + padding);
  for (let at = 0; at < value.length; at++) bytes[at] = value.charCodeAt(at);
  return bytes.fill(dot, value.length);
}

/**
 * Converts bytes back to the notation of the plan. Unexpected bytes become a string that matches no write.
 */
export function textOf(bytes: Uint8Array | null): string | null {
  if (bytes === null) return null;
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === dot) end--;
  const short = asText(bytes, end);
  return paddingOf(short) === bytes.length - end ? short : asText(bytes, bytes.length);
}

function paddingOf(value: string): number {
  const at = value.lastIndexOf(mark);
  const count = at < 0 ? 0 : Number(value.slice(at + 1));
  return Number.isSafeInteger(count) ? count : 0;
}

function asText(bytes: Uint8Array, end: number): string {
  let text = '';
  for (let at = 0; at < end; at++) text += String.fromCharCode(bytes[at] ?? 0);
  return text;
}
