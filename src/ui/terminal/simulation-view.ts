// Text output of `dsys sim` and `dsys replay`: the plan, the result, the events before a failure,
// and the coverage.

import type { Command } from '../../foundation/errors.ts';
import { faultName } from '../../foundation/faults/kinds.ts';
import { formatAdvice } from '../../foundation/invocation.ts';
import { count, percentOf } from '../../foundation/phrases.ts';
import { formatDuration } from '../../foundation/units.ts';
import { wrapWords } from '../../foundation/wrapping.ts';
import type { PlanSummary } from '../../simulation/cluster/run-totals.ts';
import type { Palette } from './text.ts';

export interface TimeFacts {
  readonly ticks: number;
  readonly simulatedMs: number;
  readonly elapsedMs: number;
}

export interface FailureFacts {
  readonly seed: string;
  readonly kind: string;
  readonly invariant: string;
  readonly message: string;
  readonly tick: number;
  readonly story: readonly string[];
  /** How much the plan was reduced; null if that was not attempted. */
  readonly shrunk: string | null;
  /** Commands that reproduce the failure. */
  readonly commands: readonly Command[];
}

/** Settings and faults, printed before a run. */
export function planLines(plan: PlanSummary, { bold }: Palette): string[] {
  const { nodes, partitions, replicationFactor, ticks, operations, clients, network } = plan;
  const shares = [
    `loss ${percentOf(network.loss)}`,
    `duplicated ${percentOf(network.dup)}`,
    `reordered ${percentOf(network.reorder)}`,
  ];
  const facts = [
    count(nodes, 'node'),
    count(partitions, 'partition'),
    `RF ${replicationFactor}`,
    count(ticks, 'tick'),
    `${count(operations, 'operation')} of ${count(clients, 'client')}`,
  ];
  return [
    `${bold('SEED')} ${plan.seed}  ${facts.join('  ')}`,
    `${bold('NETWORK')} ${rangeOf(network)}  ${shares.join('  ')}`,
    `${bold('DISK')} ${rangeOf(plan.disk)}  ${bold('PACE')} lazy ${percentOf(plan.pace.lazy)}`,
    ...wrapped(bold('FAULTS'), namedCounts(plan.faults)),
    ...wrapped(bold('BOUNDS'), namedCounts(plan.limits)),
  ];
}

/** For example `3,080 ticks: 30.8 s of simulated time in 600 ms (51 × real time)`. */
export function timeLine({ ticks, simulatedMs, elapsedMs }: TimeFacts): string {
  const factor = Math.round(simulatedMs / Math.max(1, elapsedMs));
  const simulated = formatDuration(simulatedMs);
  const real = formatDuration(elapsedMs);
  return `${formatCount(ticks)} ticks: ${simulated} of simulated time in ${real} (${factor} × real time)`;
}

const messageLinesMax = 12;

export function failureLines(failure: FailureFacts, { bold, red }: Palette): string[] {
  const { seed, kind, invariant, message, tick, story, shrunk, commands } = failure;
  const heading = shrunk === null ? '(tick and event)' : '(of the reduced plan: tick and event)';
  return [
    `${red('✖')} seed ${bold(seed)}: ${red(kind)}, ${invariant}, at tick ${tick}`,
    ...message
      .split('\n')
      .slice(0, messageLinesMax)
      .map((line) => `    ${line}`),
    ...(shrunk === null ? [] : [`  reduced  ${shrunk}`]),
    // Omit the events if there is only one, because it would just repeat the failure above.
    ...(story.length <= 1 ? [] : [`  events   ${heading}`, ...story.map(indented)]),
    ...commands.map(
      (command, at) => `  ${at === 0 ? 'replay ' : '       '}  ${formatAdvice(command)}`,
    ),
  ];
}

export interface CoverageFacts {
  readonly coverage: Readonly<Record<string, number>>;
  /** Expected events that never happened. */
  readonly uncovered: readonly string[];
}

/**
 * Groups the counts by the first word of their names, and marks expected events that never
 * happened.
 */
export function coverageLines(
  { coverage, uncovered }: CoverageFacts,
  { bold, yellow }: Palette,
): string[] {
  const families = new Map<string, string[]>();
  for (const [name, times] of Object.entries(coverage)) {
    const [family = '', ...rest] = name.split(' ');
    const cell = `${rest.join(' ')} ${formatCount(times)}`;
    const cells = families.get(family) ?? [];
    families.set(family, cells);
    cells.push(uncovered.includes(name) ? yellow(`${cell} !`) : cell);
  }
  return [...families].flatMap(([family, cells]) => wrapped(bold(family.toUpperCase()), cells));
}

const width = 100;
const indent = '  ';

/** A heading, followed by its items in wrapped lines. */
function wrapped(heading: string, items: readonly string[]): string[] {
  const [first = 'none', ...others] = items;
  const text = wrapWords([indent + first, ...others], { width, indent, between: ' · ' });
  return [heading, ...text.split('\n')];
}

function namedCounts(counts: Readonly<Record<string, number>>): string[] {
  return Object.entries(counts).map(([name, count]) => `${faultName(name)} ${formatCount(count)}`);
}

/** Adds thousands separators, independent of the locale. */
export function formatCount(number: number): string {
  return String(number).replace(/\B(?=(\d{3})+$)/g, ',');
}

function rangeOf({ delayMin, delayMax }: { delayMin: number; delayMax: number }): string {
  return delayMin === delayMax ? `${delayMin} ticks` : `${delayMin}–${delayMax} ticks`;
}

function indented(line: string): string {
  return `  ${line}`;
}
