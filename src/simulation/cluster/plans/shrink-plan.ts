// The reducers for a failing plan of `dsys sim`. The loop that applies them is in search/shrink.ts.

import type { NodeId } from '../../../core/model/ids.ts';
import type { Bounds } from '../../../core/model/limits.ts';
import type { Fault } from '../../../foundation/faults/fault.ts';
import {
  fewerFaults,
  minimize,
  type Shrinker,
  type ShrinkOptions,
  type Shrunk,
  shrink,
} from '../../search/shrink.ts';
import { memberNames, namesOf } from '../machines/initial-cluster.ts';
import type { Failure } from '../outcome.ts';
import { withinFrame } from './generate-bounds.ts';
import type { Plan, PlannedOperation, ScheduledFault } from './plan.ts';

export interface PlanSize {
  readonly nodes: number;
  readonly ticks: number;
  readonly faults: number;
  readonly operations: number;
}

/** Smaller clusters have no majority after the loss of a node. */
const nodesMin = 3;

/** Returns the smallest plan that was found to fail. */
export async function shrinkPlan(plan: Plan, options: ShrinkOptions<Plan>): Promise<Shrunk<Plan>> {
  const reducers = [
    simplerLasting,
    lessTime,
    fewerNodes,
    fewerFaults<Plan>,
    fewerOperations,
    simplerEnvironment,
  ];
  const shrunk = await shrink(plan, reducers, options);
  return shrunk.plan === plan ? shrunk : { ...shrunk, plan: withMixOfFaults(shrunk.plan) };
}

/** Did both runs fail in the same way: the same invariant, or the same assertion? */
export function isAlike(
  a: Pick<Failure, 'kind' | 'invariant' | 'message'>,
  b: Failure | null,
): boolean {
  if (b === null || a.kind !== b.kind || a.invariant !== b.invariant) return false;
  return a.kind !== 'crash' || assertionOf(a.message) === assertionOf(b.message);
}

/** The text of the assertion without numbers, which differ from run to run. */
function assertionOf(message: string): string {
  return (message.split('\n')[0] ?? '').replace(/\d+/g, '#');
}

export function sizeOf({ nodes, ticks, faults, operations }: Plan): PlanSize {
  return { nodes, ticks, faults: faults.length, operations: operations.length };
}

/** Removes half of the time, then a quarter of the rest, and so on down to a twentieth. */
async function lessTime(shrinker: Shrinker<Plan>): Promise<void> {
  for (let part = 2; part <= 20;) {
    const { ticks } = shrinker.plan;
    const shorter = Math.floor(ticks - ticks / part);
    if (shorter < 1 || shorter === ticks) return;
    if (!(await shrinker.try(withTicks(shrinker.plan, shorter)))) part *= 2;
  }
}

async function simplerLasting(shrinker: Shrinker<Plan>): Promise<void> {
  const { lasting, ...without } = shrinker.plan;
  if (lasting === undefined || (await shrinker.try(without))) return;
  const tryWith = (change: object) =>
    shrinker.try({ ...without, lasting: { ...lasting, ...shrinker.plan.lasting, ...change } });
  const plain = {
    keepsFaults: false,
    delayMs: 0,
    diskMs: 0,
    changeBefore: 'none',
    changeAfter: 'none',
  };
  for (const name of Object.keys(plain) as (keyof typeof plain)[]) {
    if (lasting[name] !== plain[name]) await tryWith({ [name]: plain[name] });
  }
  await minimize(lasting.faults, (faults) => tryWith({ faults }));
}

async function fewerNodes(shrinker: Shrinker<Plan>): Promise<void> {
  for (let nodes = nodesMin; nodes < shrinker.plan.nodes; nodes++) {
    if (await shrinker.try(withNodes(shrinker.plan, nodes))) return;
  }
}

function fewerOperations(shrinker: Shrinker<Plan>): Promise<unknown> {
  return minimize(shrinker.plan.operations, (operations) =>
    shrinker.try({ ...shrinker.plan, operations }),
  );
}

async function simplerEnvironment(shrinker: Shrinker<Plan>): Promise<void> {
  if (shrinker.plan.partitions > 1) await shrinker.try({ ...shrinker.plan, partitions: 1 });
  const { latencies, ...nearby } = shrinker.plan;
  if (latencies !== undefined) await shrinker.try(nearby);
  const quiet = withoutNoise(shrinker.plan);
  if (JSON.stringify(quiet) !== JSON.stringify(shrinker.plan)) await shrinker.try(quiet);
  const names = Object.keys(shrinker.plan.limits);
  await minimize(names, (kept) => shrinker.try(withBounds(shrinker.plan, kept)));
}

/** Ends the run earlier, without the later faults and operations. */
function withTicks(plan: Plan, ticks: number): Plan {
  return {
    ...plan,
    ticks,
    faults: plan.faults.filter(({ fault }) => fault.at <= ticks),
    operations: plan.operations.filter(({ at }) => at <= ticks),
  };
}

/** Removes the last nodes, and all faults that need one of them. */
function withNodes(plan: Plan, nodes: number): Plan {
  const gone = memberNames(plan.nodes).slice(nodes);
  const members = namesOf(plan).filter((node) => !gone.includes(node));
  return {
    ...plan,
    nodes,
    replicationFactor: Math.min(plan.replicationFactor, nodes),
    faults: plan.faults.flatMap((planned) => faultAmong(planned, members)),
    operations: plan.operations.map((operation) => operationAmong(operation, members)),
  };
}

/** Removes random delays and packet loss, so that only the planned faults disturb the run. */
function withoutNoise(plan: Plan): Plan {
  return {
    ...plan,
    network: { delayMin: 0, delayMax: 0, loss: 0, dup: 0, reorder: 0 },
    disk: { delayMin: 0, delayMax: 0 },
    pace: { lazy: 0 },
  };
}

/** Keeps only the named limits of the plan, and resets the others to their defaults. */
function withBounds(plan: Plan, names: readonly string[]): Plan {
  // A small frame with messages of the usual size would fail without any bug.
  const needed = names.includes('nodeFrameBytesMax') ? [...names, ...withinFrame] : names;
  const kept = Object.entries(plan.limits).filter(([name]) => needed.includes(name));
  return { ...plan, limits: Object.fromEntries(kept) as Partial<Bounds> };
}

/** Removes kinds of faults that the plan no longer has from the mix. */
function withMixOfFaults(plan: Plan): Plan {
  const left = new Set<string>(plan.faults.map(({ fault }) => fault.kind));
  const kept = Object.entries(plan.mix).filter(([kind]) => left.has(kind));
  return { ...plan, mix: Object.fromEntries(kept) };
}

function faultAmong(
  planned: ScheduledFault,
  members: readonly NodeId[],
): readonly ScheduledFault[] {
  const { fault } = planned;
  if (fault.kind === 'partition') {
    const groups = fault.groups
      .map((group) => group.filter((node) => members.includes(node)))
      .filter((group) => group.length > 0);
    return groups.length === 0 ? [] : [{ ...planned, fault: { ...fault, groups } }];
  }
  return nodesOf(fault).every((node) => members.includes(node)) ? [planned] : [];
}

function nodesOf(fault: Exclude<Fault, { kind: 'partition' }>): readonly NodeId[] {
  if (fault.kind === 'configure') return [];
  if (fault.kind === 'join' || fault.kind === 'leave') return [fault.node, ...(fault.others ?? [])];
  return 'node' in fault ? [fault.node] : [fault.from, fault.to].flat();
}

function operationAmong(operation: PlannedOperation, members: readonly NodeId[]): PlannedOperation {
  const { via } = operation;
  return via === 'leader' || members.includes(via) ? operation : { ...operation, via: 'leader' };
}
