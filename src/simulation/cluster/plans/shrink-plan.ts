// Makes a failing plan smaller as long as it fails in the same way, so that what remains is
// relevant. Repeats all reductions until none of them succeeds, or until the maximum number of runs
// is reached.
//
//   less time ─► fewer nodes ─► fewer faults ─► fewer operations ─► less noise ─┐
//      ▲──────────────────── while anything became smaller ────────────────────────┘

import type { NodeId } from '../../../core/model/ids.ts';
import type { Bounds } from '../../../core/model/limits.ts';
import type { Fault } from '../../../database/faults/fault.ts';
import { memberNames, namesOf } from '../machines/initial-cluster.ts';
import type { Failure } from '../outcome.ts';
import type { Plan, PlannedOperation, ScheduledFault } from './plan.ts';

export interface PlanSize {
  readonly nodes: number;
  readonly ticks: number;
  readonly faults: number;
  readonly operations: number;
}

interface ShrinkOptions {
  /** Does the plan fail in the same way? */
  readonly fails: (plan: Plan) => Promise<boolean>;
  /** Maximum number of runs. */
  readonly runsMax: number;
  /** Called for every smaller plan that still fails. */
  readonly onSmaller?: (plan: Plan, runs: number) => void;
}

export interface Shrunk {
  readonly plan: Plan;
  readonly runs: number;
  /** False if the maximum number of runs was reached. */
  readonly isMinimal: boolean;
}

/** Smaller clusters have no majority after the loss of a node. */
const nodesMin = 3;

/** Returns the smallest plan that was found to fail. */
export async function shrink(plan: Plan, options: ShrinkOptions): Promise<Shrunk> {
  const shrinking = new Shrinking(plan, options);
  await shrinking.run();
  const { runs, isMinimal } = shrinking;
  const isSmaller = shrinking.plan !== plan;
  return { plan: isSmaller ? withMixOfFaults(shrinking.plan) : plan, runs, isMinimal };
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

class Shrinking {
  readonly #options: ShrinkOptions;
  plan: Plan;
  runs = 0;
  isMinimal = true;

  constructor(plan: Plan, options: ShrinkOptions) {
    this.plan = plan;
    this.#options = options;
  }

  async run(): Promise<void> {
    for (let before: Plan | null = null; before !== this.plan; ) {
      before = this.plan;
      await this.#lessTime();
      await this.#fewerNodes();
      await this.#fewerFaults();
      await this.#fewerOperations();
      await this.#simplerEnvironment();
    }
  }

  /** Keeps the plan if it still fails. */
  async #try(plan: Plan): Promise<boolean> {
    const { fails, runsMax, onSmaller } = this.#options;
    if (this.runs >= runsMax) {
      this.isMinimal = false;
      return false;
    }
    this.runs += 1;
    if (!(await fails(plan))) return false;
    this.plan = plan;
    onSmaller?.(plan, this.runs);
    return true;
  }

  /** Removes half of the time, then a quarter of the rest, and so on down to a twentieth. */
  async #lessTime(): Promise<void> {
    for (let part = 2; part <= 20; ) {
      const { ticks } = this.plan;
      const shorter = Math.floor(ticks - ticks / part);
      if (shorter < 1 || shorter === ticks) return;
      if (!(await this.#try(withTicks(this.plan, shorter)))) part *= 2;
    }
  }

  async #fewerNodes(): Promise<void> {
    for (let nodes = nodesMin; nodes < this.plan.nodes; nodes++) {
      if (await this.#try(withNodes(this.plan, nodes))) return;
    }
  }

  async #fewerFaults(): Promise<void> {
    await smallest(this.plan.faults, (faults) => this.#try({ ...this.plan, faults }));
  }

  async #fewerOperations(): Promise<void> {
    await smallest(this.plan.operations, (operations) => this.#try({ ...this.plan, operations }));
  }

  async #simplerEnvironment(): Promise<void> {
    if (this.plan.partitions > 1) await this.#try(withPartitions(this.plan, 1));
    const quiet = withoutNoise(this.plan);
    if (JSON.stringify(quiet) !== JSON.stringify(this.plan)) await this.#try(quiet);
    const names = Object.keys(this.plan.limits);
    await smallest(names, (kept) => this.#try(withBounds(this.plan, kept)));
  }
}

/**
 * Finds a small part of the list that still fails (delta debugging: Zeller and Hildebrandt 2002).
 * Without any single item of the result, the plan passes, unless the maximum number of runs was
 * reached.
 *
 * `fails` must be true for the whole list. It is called with shorter lists in the same order.
 */
export async function smallest<Item>(
  items: readonly Item[],
  fails: (items: readonly Item[]) => Promise<boolean>,
): Promise<readonly Item[]> {
  if (items.length === 0 || (await fails([]))) return [];
  let left = items;
  for (let size = Math.ceil(left.length / 2); size >= 1; ) {
    const before = left.length;
    left = await withoutPieces(left, size, fails);
    if (size === 1 && left.length === before) break;
    size = size === 1 ? 1 : Math.min(Math.ceil(size / 2), left.length);
  }
  return left;
}

/** Starts at the end, because late items are rarely needed. */
async function withoutPieces<Item>(
  items: readonly Item[],
  size: number,
  fails: (items: readonly Item[]) => Promise<boolean>,
): Promise<readonly Item[]> {
  let left = items;
  for (let end = left.length; end > 0 && left.length > 1; end -= size) {
    const start = Math.max(0, end - size);
    const rest = [...left.slice(0, start), ...left.slice(end)];
    if (rest.length > 0 && (await fails(rest))) left = rest;
  }
  return left;
}

// Ways to make a plan smaller: less time, fewer nodes and partitions, no noise, usual
// limits. The caller checks whether the result still fails.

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

function withPartitions(plan: Plan, partitions: number): Plan {
  return { ...plan, partitions };
}

/** Only faults affect the network, the disks and the processes. */
function withoutNoise(plan: Plan): Plan {
  return {
    ...plan,
    network: { delayMin: 0, delayMax: 0, loss: 0, dup: 0, reorder: 0 },
    disk: { delayMin: 0, delayMax: 0 },
    pace: { lazy: 0 },
  };
}

/** Only these limits differ from the usual ones. */
function withBounds(plan: Plan, names: readonly string[]): Plan {
  const kept = Object.entries(plan.limits).filter(([name]) => names.includes(name));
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
  return 'node' in fault ? [fault.node] : [fault.from, fault.to].flat();
}

function operationAmong(operation: PlannedOperation, members: readonly NodeId[]): PlannedOperation {
  const { via } = operation;
  return via === 'leader' || members.includes(via) ? operation : { ...operation, via: 'leader' };
}
