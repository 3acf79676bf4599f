// Parses the flags of `dsys sim`.

import { availableParallelism } from 'node:os';
import { freshSeed } from '../../../cluster/faults/target.ts';
import { isPbftSize } from '../../../core/model/configuration.ts';
import { limits } from '../../../core/model/limits.ts';
import { type DsysError, usageError } from '../../../foundation/errors.ts';
import { parseDurationUpTo } from '../../../foundation/units.ts';
import type {
  GeneratorOptions,
  MemberMode,
} from '../../../simulation/cluster/plans/generate-plan.ts';
import { isSeed, ticksRange } from '../../../simulation/cluster/plans/plan-file.ts';
import { consecutiveSeeds } from '../../../simulation/search/run-seeds.ts';

export interface SimFlags {
  readonly seed?: string | undefined;
  readonly seeds?: number | undefined;
  readonly nodes?: number | undefined;
  /** In milliseconds. */
  readonly duration?: number | undefined;
  readonly members?: MemberMode | undefined;
  readonly consensus?: 'raft' | 'pbft' | undefined;
  readonly trace?: string | undefined;
  readonly workers?: number | undefined;
  readonly shrink: number;
  readonly out: string;
}

export interface SimRequest {
  /** The seeds to run. There is at least one. */
  readonly seeds: readonly string[];
  /** True if the first seed was chosen at random. */
  readonly isFresh: boolean;
  readonly generator: GeneratorOptions;
  readonly workers: number;
  /** File for the transcript of a single run. */
  readonly trace: string | null;
  readonly shrinkRuns: number;
  /** Directory for the plans of failed seeds. */
  readonly out: string;
}

/** Throws if flags cannot be combined. */
export function requestOf(flags: SimFlags): SimRequest {
  const { seed, seeds = 1, trace, workers = availableParallelism(), shrink, out } = flags;
  if (trace !== undefined && seeds > 1) throw oneTraceOnly(seeds);
  return {
    seeds: seedsFrom(seed ?? String(freshSeed()), seeds),
    isFresh: seed === undefined,
    generator: generatorOf(flags),
    workers: Math.min(workers, seeds),
    trace: trace ?? null,
    shrinkRuns: shrink,
    out,
  };
}

/** Parses a simulated duration to milliseconds. It may exceed the 24 hours that other flags allow. */
export function parseSimulatedTime(text: string): number {
  return parseDurationUpTo(text, ticksRange.max * limits.tickMs);
}

export function generatorOf({
  nodes,
  duration,
  members,
  consensus,
}: Pick<SimFlags, 'nodes' | 'duration' | 'members' | 'consensus'>): GeneratorOptions {
  if (consensus === 'pbft' && nodes !== undefined && !isPbftSize(nodes)) throw wrongSize(nodes);
  return {
    ...(consensus === 'pbft' ? { consensus } : {}),
    ...(nodes === undefined ? {} : { nodes }),
    ...(duration === undefined ? {} : { ticks: Math.ceil(duration / limits.tickMs) }),
    ...(members === undefined || members === 'drawn' ? {} : { members }),
  };
}

/** Flags that make a worker process generate the same plans. */
export function generatorFlags({
  nodes,
  ticks,
  members,
  consensus,
}: GeneratorOptions): readonly string[] {
  return [
    ...(consensus === undefined ? [] : ['--consensus', consensus]),
    ...(nodes === undefined ? [] : ['--nodes', String(nodes)]),
    ...(ticks === undefined ? [] : ['--duration', `${(ticks * limits.tickMs) / 1000}s`]),
    ...(members === undefined ? [] : ['--members', members]),
  ];
}

export function seedsFrom(first: string, count: number): readonly string[] {
  if (!isSeed(first)) throw wrongSeed('1 to 200 characters', first);
  if (count === 1) return [first];
  const start = Number(first);
  if (!/^\d+$/.test(first) || !Number.isSafeInteger(start + count)) {
    throw wrongSeed(`a whole number with --seeds ${count}`, first);
  }
  return [...consecutiveSeeds(start, count)];
}

function wrongSize(nodes: number): DsysError {
  return usageError(`a PBFT cluster has 4 or 7 nodes, not ${nodes}`, 'use --nodes 4');
}

function wrongSeed(expected: string, found: string): DsysError {
  return usageError(
    `--seed must be ${expected}, not ${JSON.stringify(found.slice(0, 80))}`,
    'use --seed 1, or omit it for a random seed',
  );
}

function oneTraceOnly(seeds: number): DsysError {
  return usageError(
    `--trace works with one seed, not with --seeds ${seeds}`,
    'trace a single seed: --seed S --trace FILE',
  );
}
