// What scenarios, workloads and the nemesis run against: a live cluster (harness/runs/live-system.ts), a
// simulated one (simulated-system.ts), or a user's program (harness/maelstrom/program-system.ts).

import { assert } from '../core/model/assert.ts';
import type { ConsensusName } from '../core/model/configuration.ts';
import type { GroupStatus } from '../core/model/status.ts';
import type { Db } from '../database/client/api.ts';
import { disagreement } from '../database/client/pbft/reply-quorum.ts';
import type { LiveEffect } from '../foundation/faults/kinds.ts';
import { groupOfKey } from '../foundation/wire/key-hash.ts';
import type { Register } from './workloads/operations.ts';

/** `power-cut`: everything that is not synced is lost. */
export type ProcessAction =
  | 'kill'
  | 'power-cut'
  | 'stop'
  | 'start'
  | 'restart'
  | 'pause'
  | 'resume';

/** What random faults need: nodes that can be broken, whatever they do. */
export interface SystemUnderTest {
  /** Absent: the nodes are not a store. */
  readonly db?: Db;
  readonly nodes: readonly string[];
  readonly consensus: ConsensusName;
  /** The nodes that are ready, on a system under test without `db`. */
  ready?(): Promise<readonly string[]>;
  /** Only servers of the user that have a client adapter. */
  readonly adapter?: Adapted;
  nowMs(): number;
  sleep(ms: number): Promise<void>;
  /** Resolves when the effect can be seen. `all`: every node to which the action applies. */
  act(action: ProcessAction, node: string): Promise<void>;
  /** Returns what ends the fault. With `forMs`, it ends by itself if nobody does. */
  inject(effect: LiveEffect, forMs?: number): Promise<() => Promise<void>>;
  /** Ends all faults. */
  heal(): Promise<void>;
  /** False if a fault that `inject` has started has met no traffic so far. */
  hasHit?(effect: LiveEffect): boolean;
  /** Why the faults so far may have missed their target, in sentences. */
  warnings?(): readonly string[];
}

/** What an adapter lets dsys do with servers that it does not know. */
export interface Adapted {
  /** The nodes that say that they lead, the most likely one first. */
  leaders(): Promise<readonly string[]>;
  followers(): Promise<readonly string[]>;
  /** What is missing until all nodes have joined and the expected number of them lead; null: nothing. */
  missing(): Promise<string | null>;
  /** How long it may take until another node leads. */
  readonly failoverMs: number;
  /** A new client. Without `node`, it turns to the leader of each moment. */
  register(node?: string): Register;
}

/**
 * The nodes of a store confirm each fault, and never stop sending to each other. So a fault takes effect
 * unless it needs a link and there is only one node, or the system under test has seen that it missed.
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

/** For steps that need a store. Whoever plays them has checked that there is one. */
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

/** What the nodes that answer say about their part in the control group. */
export async function controlStatuses({
  db,
}: SystemUnderTest): Promise<ReadonlyMap<string, GroupStatus>> {
  const statuses = ((await db?.status({ timeoutMs: 500 })) ?? []).flatMap((answer) => {
    const control = answer.ok ? answer.answer.groups.find(({ group }) => group === 0) : undefined;
    return control === undefined ? [] : [[answer.node, control] as const];
  });
  return new Map(statuses);
}

/** The leader of the control group, by its own account; the latest one if there are two. */
export async function leaderOf(system: SystemUnderTest): Promise<string | null> {
  if (system.adapter !== undefined) return (await system.adapter.leaders())[0] ?? null;
  const claims = [...(await controlStatuses(system))].filter(([, { role }]) => role === 'leader');
  return claims.sort(([, a], [, b]) => b.term - a.term)[0]?.[0] ?? null;
}

export async function respondingNodes(system: SystemUnderTest): Promise<readonly string[]> {
  if (system.db === undefined) return system.ready?.() ?? system.nodes;
  const answers = await system.db.status({ timeoutMs: 1000 });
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

/** What is missing until the goal is reached; empty when it is. */
export async function unmetCondition(system: SystemUnderTest, goal: Goal): Promise<string> {
  if (goal === 'leader') return (await leaderOf(system)) === null ? 'there is no leader' : '';
  if (goal === 'all-up')
    return (await respondingNodes(system)).length < system.nodes.length
      ? 'a node does not answer'
      : '';
  if (system.adapter !== undefined)
    return (await unmetCondition(system, 'all-up')) || ((await system.adapter.missing()) ?? '');
  const store = storeOf(system);
  // In this order: a write that is merged in between could be missing on a replica.
  if ((await pendingWrites(store)) > 0) return 'writes at `one` are not merged yet';
  return disagreement(await store.db.hashes({ timeoutMs: 1000 }));
}

async function pendingWrites({ db }: StoreUnderTest): Promise<number> {
  const answers = await db.status({ timeoutMs: 1000 });
  return answers.reduce((sum, each) => sum + (each.ok ? each.answer.pendingOneWrites : 0), 0);
}
