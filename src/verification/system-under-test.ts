// What scenarios, workloads and the nemesis run against: a live cluster (harness/runs/live-system.ts), a
// simulated one (simulation/cluster/simulated-system.ts), or a user's program
// (harness/maelstrom/program-system.ts).

import { assert } from '../core/model/assert.ts';
import type { ConsensusName } from '../core/model/configuration.ts';
import type { GroupStatus } from '../core/model/status.ts';
import type { Db } from '../database/client/api.ts';
import { disagreement } from '../database/client/pbft/reply-quorum.ts';
import type { LiveEffect } from '../foundation/faults/kinds.ts';
import type { NodeSets } from '../foundation/home/labels.ts';
import { groupOfKey } from '../foundation/wire/key-hash.ts';
import type { Register } from './workloads/operations.ts';

/** An action on a process. With `power-cut`, everything that is not synced is lost. */
export type ProcessAction =
  'kill' | 'power-cut' | 'stop' | 'start' | 'restart' | 'pause' | 'resume';

/** The minimal interface for injecting faults: a set of nodes that can be broken, whatever they run. */
export interface SystemUnderTest {
  /** A client of the cluster. Absent if the nodes are not a dsys or etcd store. */
  readonly db?: Db;
  readonly nodes: readonly string[];
  /** The nodes of each label, such as `zone=eu`. */
  readonly labels?: NodeSets;
  readonly consensus: ConsensusName;
  /** The nodes that are ready, on a system under test without `db`. */
  ready?(): Promise<readonly string[]>;
  /** Set only for a user's servers that have a client adapter. */
  readonly adapter?: Adapted;
  nowMs(): number;
  sleep(ms: number): Promise<void>;
  /**
   * Applies the action, and resolves when it is in effect. The node `all` means every node to which it
   * applies. A live cluster also takes a list, such as `db1,db2`.
   */
  act(action: ProcessAction, node: string): Promise<void>;
  /**
   * Starts a fault, and returns a function that ends it. With `forMs`, it also ends by itself after that
   * time.
   */
  inject(effect: LiveEffect, forMs?: number): Promise<() => Promise<void>>;
  /**
   * Cuts the power of these nodes at once, and returns a function that starts them again. Set only for a
   * user's servers.
   */
  cutPower?(nodes: readonly string[]): Promise<() => Promise<void>>;
  /** Ends all faults. */
  heal(): Promise<void>;
  /** Has this fault, started by `inject`, affected any traffic so far? */
  hasHit?(effect: LiveEffect): boolean;
  /** Why the faults so far may have missed their target, in sentences. */
  warnings?(): readonly string[];
  /** False if the nodes have sent each other no message so far. Absent if that is not known. */
  readonly usesLinks?: boolean;
}

/** What an adapter lets dsys do with servers that it does not know. */
export interface Adapted {
  /** The nodes that say that they lead, the most likely one first. */
  leaders(): Promise<readonly string[]>;
  followers(): Promise<readonly string[]>;
  /**
   * Describes what is missing until all nodes have joined and the expected number of them lead. Null if
   * nothing is.
   */
  missing(): Promise<string | null>;
  /** How long it may take until another node leads. */
  readonly failoverMs: number;
  /** Creates a client for a register. Without `node`, it always uses the current leader. */
  register(node?: string): Register;
}

/**
 * Did the fault take effect? A fault on links cannot in a cluster of one node. Otherwise the system's
 * `hasHit` decides. Without `hasHit` the answer is yes, because the nodes of a store confirm each fault and
 * exchange messages all the time.
 */
export function tookEffect(system: SystemUnderTest, effect: LiveEffect): boolean {
  return (system.nodes.length > 1 || !needsLink(effect)) && (system.hasHit?.(effect) ?? true);
}

export function needsLink(effect: LiveEffect): boolean {
  return 'from' in effect || effect.kind === 'partition' || effect.kind === 'isolate';
}

/** A system under test whose nodes are a store. */
export interface StoreUnderTest extends SystemUnderTest {
  readonly db: Db;
  /** Another client, which has not seen what the others did. It is closed with the system under test. */
  connect(): Promise<Db>;
  /** Adds a node. Resolves when it has its replicas. */
  join(node: string): Promise<void>;
}

/** Narrows the system to a store. The caller must have checked that it is one. */
export function storeOf(system: SystemUnderTest): StoreUnderTest {
  assert(system.db !== undefined, 'this step needs a store');
  return system as StoreUnderTest;
}

const retryMs = 50;

/** Returns the first result that is good, or the last one when `ms` have passed. */
export async function repeatUntil<Result>(
  system: SystemUnderTest,
  ms: number,
  work: () => Promise<Result>,
  isGood: (result: Result) => boolean,
): Promise<Result> {
  const endMs = system.nowMs() + ms;
  for (;;) {
    const result = await work();
    if (isGood(result) || system.nowMs() >= endMs) return result;
    await system.sleep(retryMs);
  }
}

/** Returns the control group status of each node that responds. */
export async function controlStatuses({
  db,
}: SystemUnderTest): Promise<ReadonlyMap<string, GroupStatus>> {
  const statuses = ((await db?.nodes({ timeoutMs: 500 })) ?? []).flatMap((answer) => {
    const control = answer.ok ? answer.answer.groups.find(({ group }) => group === 0) : undefined;
    return control === undefined ? [] : [[answer.node, control] as const];
  });
  return new Map(statuses);
}

/** Returns the node that claims to lead the control group. If two do, returns the one with the later term. */
export async function leaderOf(system: SystemUnderTest): Promise<string | null> {
  if (system.adapter !== undefined) return (await system.adapter.leaders())[0] ?? null;
  const claims = [...(await controlStatuses(system))].filter(([, { role }]) => role === 'leader');
  return claims.sort(([, a], [, b]) => b.term - a.term)[0]?.[0] ?? null;
}

export async function respondingNodes(system: SystemUnderTest): Promise<readonly string[]> {
  if (system.db === undefined) return system.ready?.() ?? system.nodes;
  const answers = await system.db.nodes({ timeoutMs: 1000 });
  return answers.filter(({ ok }) => ok).map(({ node }) => node);
}

/** The replicas of all partitions, beginning with partition 1. */
export async function placementOf({ db }: StoreUnderTest): Promise<readonly (readonly string[])[]> {
  const { row } = await db.control({ timeoutMs: 5000 });
  return row.placement.slice(1);
}

export async function placeOf(
  system: StoreUnderTest,
  key: string,
): Promise<{ readonly partition: number; readonly replicas: readonly string[] }> {
  const placement = await placementOf(system);
  const partition = groupOfKey(key, placement.length);
  return { partition, replicas: [...(placement[partition - 1] ?? [])].sort() };
}

export const goals = ['leader', 'all-up', 'converged'] as const;
type Goal = (typeof goals)[number];

export function isGoal(word: string): word is Goal {
  return goals.some((goal) => goal === word);
}

/** Describes what is missing until the goal is reached. Empty once it is. */
export async function unmetCondition(system: SystemUnderTest, goal: Goal): Promise<string> {
  if (goal === 'leader') return (await leaderOf(system)) === null ? 'there is no leader' : '';
  if (goal === 'all-up')
    return (await respondingNodes(system)).length < system.nodes.length
      ? 'a node does not answer'
      : '';
  if (system.adapter !== undefined)
    return (await unmetCondition(system, 'all-up')) || ((await system.adapter.missing()) ?? '');
  const store = storeOf(system);
  // Wait until all writes at `one` are merged before comparing the hashes. In the opposite order, a write
  // could be merged between the two checks, and some replicas might not have it yet.
  if ((await pendingWrites(store)) > 0) return 'writes at `one` are not merged yet';
  return disagreement(await store.db.hashes({ timeoutMs: 1000 }));
}

async function pendingWrites({ db }: StoreUnderTest): Promise<number> {
  const answers = await db.nodes({ timeoutMs: 1000 });
  return answers.reduce((sum, each) => sum + (each.ok ? each.answer.pendingOneWrites : 0), 0);
}
