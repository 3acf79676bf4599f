// Generates the commands of a random sequence. They depend only on the seed and on the current members.

import { pick, type Random, shuffled } from '../../../src/core/model/random.ts';

export const partitions = 3;

export interface Shape {
  readonly consensus: 'raft' | 'pbft';
  readonly nodes: number;
}

interface Choices {
  readonly random: Random;
  readonly consensus: Shape['consensus'];
  readonly members: readonly string[];
  /** A value that no other command writes. */
  readonly value: string;
}

type Generator = (choices: Choices) => string;

/** Operations that cannot succeed end after this time. */
const dataTimeout = '--timeout 700ms';
/** Usually enough for a change of the members. Otherwise the sequence continues with an unfinished one. */
const moveTimeout = '--timeout 4s';
/** Commands that must succeed get enough time for a busy machine. */
export const patient = '--timeout 60s';

export function generateShape(random: Random): Shape {
  if (random.chance(0.15)) return { consensus: 'pbft', nodes: 4 };
  return { consensus: 'raft', nodes: pick(random, [3, 3, 3, 4, 4, 5]) };
}

function node({ random, members }: Choices): string {
  return pick(random, members);
}

function target(choices: Choices, words: readonly string[]): string {
  return choices.random.chance(0.6) ? node(choices) : pick(choices.random, words);
}

function link(choices: Choices): string {
  const { random, members } = choices;
  const pair = shuffled(random, members).slice(0, 2).join(' ');
  return pick(random, ['all', node(choices), pair, `${pair} --one-way`]);
}

function key({ random }: Choices): string {
  return `k${random.below(4)}`;
}

const victims = ['leader', 'followers', 'minority', 'majority', 'all'];

const lifecycle: readonly Generator[] = [
  () => `up ${patient}`,
  () => 'down',
  (c) => `down ${node(c)}`,
  (c) => `kill ${target(c, victims)} --seed ${c.value}`,
  (c) => `kill ${node(c)} --lose-unsynced`,
  (c) => `stop ${target(c, victims)} --seed ${c.value}`,
  (c) => `start ${target(c, ['all'])} ${patient}`,
  () => `start all ${patient}`,
  (c) => `restart ${target(c, ['leader', 'all'])} ${patient}`,
  (c) => `pause ${target(c, victims)} --seed ${c.value}`,
  (c) => `resume ${target(c, ['all'])}`,
  () => `rolling-restart ${moveTimeout}`,
  (c) => `wait --for ${pick(c.random, ['leader', 'all-up', 'converged'])} ${dataTimeout}`,
  () => 'status',
];

const messageKinds = ['vote', 'request-vote', 'append', 'heartbeat', 'forward', 'ping', 'commit'];

const faults: readonly Generator[] = [
  (c) => `split ${target(c, ['leader', 'minority', 'bridge'])} --seed ${c.value}`,
  (c) => `split ${node(c)} ${pick(c.random, ['--one-way', '--reset'])}`,
  (c) => `isolate ${target(c, ['leader', 'all'])}`,
  (c) => `slow ${link(c)} ${pick(c.random, ['20ms', '300ms', '3s'])}`,
  (c) => `flaky ${link(c)} ${pick(c.random, ['10%', '50%', '100%'])}`,
  (c) => `${pick(c.random, ['dup', 'reorder'])} ${link(c)} 50%`,
  (c) => `drop --kind ${pick(c.random, messageKinds)} ${link(c)}`,
  (c) => `skew ${node(c)} ${pick(c.random, ['200ms', '1m', '1m --behind'])}`,
  (c) => `disk slow ${target(c, ['all'])} ${pick(c.random, ['20ms', '1s'])}`,
  (c) => `disk full ${target(c, ['all'])}`,
  (c) => `clients ${pick(c.random, ['refuse', 'reset', 'ignore', 'lose'])} ${target(c, ['all'])}`,
  (c) => `clients slow ${target(c, ['all'])} ${pick(c.random, ['20ms', '3s'])}`,
  (c) => `clients lose --key ${key(c)} --times 2`,
  corruption,
];

/** Raft may lose data if a node lies to the others. PBFT must not, as long as only one of four lies. */
function corruption(choices: Choices): string {
  const { random, consensus } = choices;
  const harmless = ['silent', 'bad-signature', 'wrong-value'];
  return consensus === 'raft'
    ? `corrupt ${node(choices)} --how ${pick(random, harmless)}`
    : `corrupt node1 --how ${pick(random, [...harmless, 'equivocate', 'replay'])}`;
}

const membership: readonly Generator[] = [
  () => `join ${moveTimeout}`,
  () => `join --wait none ${moveTimeout}`,
  (c) => `leave ${target(c, ['leader', 'one'])} --seed ${c.value} ${moveTimeout}`,
  (c) => `leave ${node(c)} --force ${moveTimeout}`,
  (c) => `replace ${target(c, ['one'])} --seed ${c.value} ${moveTimeout}`,
];

/** A transaction with keys of its own, so that they show how much of it has survived. */
export function transactionOf(value: string): string {
  return `txn ${['a', 'b', 'c'].map((part) => `--put txn-${value}-${part}=${value}`).join(' ')}`;
}

/** The nodes that lose their disks: at least one, and at most all but one. */
export function generateDiskLoss(random: Random, members: readonly string[]): readonly string[] {
  const survivors = random.chance(0.4) ? 1 : random.between(1, Math.max(1, members.length - 1));
  return shuffled(random, members).slice(survivors);
}

const data: readonly Generator[] = [
  (c) => `put ${key(c)} ${c.value}`,
  (c) => `put ${key(c)} ${c.value}`,
  (c) => `put ${key(c)} ${c.value} --via ${node(c)}`,
  (c) => `put ${key(c)} ${c.value} --consistency all`,
  // Concurrent writes at `one` are ordered by clocks, which the model does not know. So each has its own key.
  (c) => `put one-${c.value} ${c.value} --consistency one --via ${node(c)}`,
  (c) => `del ${key(c)}`,
  (c) => `get ${key(c)} -q`,
  (c) => `txn --put k0=${c.value} --put k1=${c.value}`,
  (c) => transactionOf(c.value),
  () => 'scan',
];

/**
 * One step of a sequence. Some steps have two commands, because the second is only interesting after the
 * first, and would rarely follow it by chance.
 */
export function generateStep(choices: Choices): readonly string[] {
  const { random, consensus } = choices;
  const from = (generators: readonly Generator[]): string => pick(random, generators)(choices);
  const share = random.below(100);
  if (share < 18) return [from(lifecycle)];
  if (share < 27) return ['down', `up ${patient}`];
  if (share < 47) return [`${from(faults)}${random.chance(0.1) ? ' --duration 2s' : ''}`];
  if (share < 51) return [pick(random, ['heal', 'heal', 'heal f1'])];
  if (share < 68 && consensus === 'raft') return [from(membership)];
  if (share < 72 && consensus === 'raft') {
    const lost = node(choices);
    return [`kill ${lost}`, `replace ${lost} ${moveTimeout}`];
  }
  return [`${from(data)} ${dataTimeout}`];
}
