// The models that a history can be checked against, and how to detect the model of a history.

import type { Operation } from './history/history.ts';
import { isList, isMap, type Json } from './history/json.ts';
import { isolations } from './transactions/anomalies.ts';

const workloads = [
  'register',
  'multi-register',
  'mutex',
  'list-append',
  'rw-register',
  'bank',
  'counter',
  'converging-counter',
  'set',
  'set-full',
  'converging-set',
  'long-fork',
  'comments',
  'convergence',
  'etcd',
  'echo',
  'unique-ids',
  'kafka',
] as const;

export type Workload = (typeof workloads)[number];

/** The operations of each workload. */
export const functionsOf: Readonly<Record<Workload, readonly string[]>> = {
  register: ['read', 'write', 'cas', 'append', 'delete'],
  'multi-register': ['txn', 'read', 'write'],
  mutex: ['acquire', 'release'],
  'list-append': ['txn'],
  'rw-register': ['txn'],
  bank: ['read', 'transfer'],
  counter: ['add', 'read'],
  'converging-counter': ['add', 'read'],
  set: ['add', 'read'],
  'set-full': ['add', 'read'],
  'converging-set': ['add', 'read'],
  'long-fork': ['read', 'write'],
  comments: ['read', 'write'],
  convergence: [],
  etcd: ['range', 'txn', 'leaseGrant', 'leaseRevoke', 'defragment', 'compact'],
  echo: ['echo'],
  'unique-ids': ['generate'],
  kafka: ['send', 'poll', 'commit_offsets', 'list_committed_offsets'],
};

/** The guarantee that a valid history of each workload shows, as a sentence for users. */
export const guarantees: Readonly<Record<Workload, string>> = {
  register: 'every key is a linearizable register',
  'multi-register': 'registers that are read and written together are linearizable',
  mutex: 'only one client at a time holds the lock',
  'list-append': 'transactions on lists',
  'rw-register': 'transactions on registers',
  bank: 'transfers never change the total',
  counter: 'every read returns a sum that the additions allow at that time',
  'converging-counter': 'the final reads return the sum of the additions; earlier reads may be old',
  set: 'the last read returns every acknowledged element',
  'set-full': 'no element disappears after it was acknowledged or read',
  'converging-set': 'the final reads return every acknowledged element; earlier reads may be old',
  'long-fork': 'all reads see the writes in the same order',
  comments: 'a read that returns a write also returns all writes acknowledged before it',
  convergence: 'replicas that have applied the same log have the same data',
  etcd: 'all requests but watches are linearizable, with the revisions of etcd',
  echo: 'every response repeats its request',
  'unique-ids': 'no id is given out twice',
  kafka: 'every message has one offset of its own, and no poll loses or skips one',
};

const synonyms: Readonly<Record<string, Workload>> = {
  linearizable: 'register',
  'cas-register': 'register',
};

/** All values of `--model`. */
export const modelNames: readonly string[] = [
  ...workloads,
  ...Object.keys(synonyms),
  ...isolations.map(({ name }) => name),
];

/** A name stands for a workload or an isolation level. Returns null for an unknown name. */
export function modelNamed(
  name: string,
): { readonly workload: Workload | null; readonly isolation: string | null } | null {
  const workload = synonyms[name] ?? workloads.find((each) => each === name);
  if (workload !== undefined) return { workload, isolation: null };
  if (isolations.some((each) => each.name === name)) return { workload: null, isolation: name };
  return null;
}

/**
 * Detects the workload from the names and values of the operations. Returns null if there is none
 * that fits.
 */
export function workloadOf(operations: readonly Operation[]): Workload | null {
  const names = new Set<string>();
  for (const { f } of operations) names.add(f);
  const only = (...those: string[]): boolean => [...names].every((name) => those.includes(name));
  if (operations.some(({ input }) => isMap(input) && 'Type' in input)) return 'etcd';
  if (only('txn')) return transactional(operations);
  const plain = (['echo', 'unique-ids', 'kafka'] as const).find((name) =>
    only(...functionsOf[name]),
  );
  if (plain !== undefined) return plain;
  if (only('acquire', 'release')) return 'mutex';
  if (names.has('transfer') && only('read', 'transfer')) return 'bank';
  if (names.has('add') && only('add', 'read')) return additive(operations);
  if (only('read', 'write') && operations.some(({ input }) => isSteps(input))) return 'long-fork';
  if (only('read', 'write') && readsLists(operations)) return 'comments';
  if (only('read') && operations.some(({ output }) => isMap(output))) return 'bank';
  return only('read', 'write', 'cas', 'append', 'delete') ? 'register' : null;
}

const isSteps = (value: Json): boolean => isList(value) && value.length > 0 && value.every(isList);

function readsLists(operations: readonly Operation[]): boolean {
  return operations.some(({ f, output }) => f === 'read' && isList(output));
}

/**
 * Decides between the set and counter models. If a tool other than dsys has marked some reads as final, it
 * chooses the converging variant, in which only those reads must be up to date.
 */
function additive(operations: readonly Operation[]): Workload {
  const isConverging = operations.some(
    ({ f, isFinal, incarnation }) => f === 'read' && isFinal === true && incarnation === undefined,
  );
  if (readsLists(operations)) return isConverging ? 'converging-set' : 'set';
  return isConverging ? 'converging-counter' : 'counter';
}

function transactional(operations: readonly Operation[]): Workload {
  const words = new Set(
    operations.flatMap(({ input }) =>
      isList(input) ? input.map((step) => (isList(step) ? step[0] : null)) : [],
    ),
  );
  if (words.has('append') || operations.some(({ output }) => readsList(output)))
    return 'list-append';
  return words.has('w') || words.has('r') ? 'rw-register' : 'multi-register';
}

/** Returns true if a step read a list. */
function readsList(output: Json): boolean {
  return isList(output) && output.some((step) => isList(step) && isList(step[2]));
}
