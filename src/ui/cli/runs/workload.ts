// What `dsys workload` and `dsys run --workload` have in common: their flags, and part of their output.

import { freshSeed } from '../../../cluster/faults/target.ts';
import { advice, dsys, usageError } from '../../../foundation/errors.ts';
import { containingCharsMax } from '../../../foundation/faults/fault.ts';
import { faultName } from '../../../foundation/faults/kinds.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import { count } from '../../../foundation/phrases.ts';
import { terminalWidth } from '../../../foundation/wrapping.ts';
import { type FaultTargetFacts, resolveFaultTargets } from '../../../harness/runs/fault-targets.ts';
import type { FoundHistory } from '../../../harness/runs/stored/history-file.ts';
import { invalidHistory } from '../../../harness/runs/stored/run-timeline.ts';
import { saveLastVerdict } from '../../../harness/runs/stored/runs.ts';
import { withWitnessTimes } from '../../../harness/runs/stored/witness-times.ts';
import type { NamedPlan, WorkloadResult } from '../../../harness/runs/workloads/workload.ts';
import { checkText } from '../../../verification/checkers/check.ts';
import { countsText, type Detail } from '../../../verification/checkers/evidence.ts';
import { resultLines } from '../../../verification/checkers/report.ts';
import { type HistoryResult, withFindings } from '../../../verification/checkers/result.ts';
import {
  isLinkKind,
  parseFaultKinds,
  randomFaultKinds,
} from '../../../verification/faults/random-faults.ts';
import { settleMsDefault, workloadNames } from '../../../verification/workloads/workloads.ts';
import { wrapResult } from '../../terminal/columns.ts';
import { oneLine, verdictText } from '../../terminal/text.ts';
import { Flags } from '../command.ts';
import { numberFlag, timeFlag } from '../flags.ts';
import { checkLimits } from './checking.ts';

const defaults = { rate: 200, clients: 8, timeMs: 10_000 };

export function faultChoices(kinds: readonly string[] = randomFaultKinds): readonly string[] {
  return ['all', ...kinds.map(faultName)];
}

/** `extra` is a fault that `all` does not include. */
export function faultsFlag(kinds: readonly string[], extra?: string) {
  const named = extra === undefined ? '' : `; and only by name, ${extra}`;
  const description = `random faults: all, or some of ${kinds.map(faultName).join(', ')}${named}`;
  return Flags.string({ description, helpValue: 'KINDS' });
}

export function rateFlag(otherDefault = '') {
  const description = `operations per second (default ${defaults.rate}${otherDefault})`;
  return numberFlag({ description, min: 1, max: 100_000 })();
}

export const workloadFlags = {
  rate: rateFlag(),
  clients: numberFlag({
    description: `number of clients (default ${defaults.clients})`,
    min: 1,
    max: 1000,
  })(),
  duration: timeFlag({ description: 'how long it runs (default 10s)' }),
  faults: faultsFlag(randomFaultKinds),
  target: Flags.string({
    description:
      'random faults hit only these services, nodes or the leader (default: all but the application)',
    helpValue: 'NAMES',
  }),
  lose: Flags.string({
    description: 'now and then, lose the response to a request with this text, such as COMMIT',
    helpValue: 'TEXT',
    parse: async (text) => parseLostText(text),
  }),
  settle: timeFlag({
    description: 'how long the nodes may take to recover, and then to converge (default 30s)',
  }),
  seed: Flags.string({ description: 'seed for operations and faults' }),
};

function parseLostText(text: string): string {
  if (text !== '' && text.length <= containingCharsMax) return text;
  const message = `--lose needs a text of 1 to ${containingCharsMax} characters`;
  throw usageError(message, 'for example: --lose COMMIT');
}

interface WorkloadFlags {
  readonly rate: number | undefined;
  readonly clients: number | undefined;
  readonly duration: number | undefined;
  readonly faults: string | undefined;
  readonly target: string | undefined;
  readonly lose: string | undefined;
  readonly settle: number | undefined;
  readonly seed: string | undefined;
}

export function planOf(workload: string, flags: WorkloadFlags): NamedPlan {
  if (flags.target !== undefined && flags.faults === undefined)
    throw usageError(
      '--target needs --faults',
      `for example: --faults kill --target ${flags.target}`,
    );
  return {
    workload: workloadNames.find((name) => name === workload) ?? 'register',
    rate: flags.rate ?? defaults.rate,
    clients: flags.clients ?? defaults.clients,
    timeMs: flags.duration ?? defaults.timeMs,
    consistency: 'quorum',
    faults: parseFaultKinds(flags.faults),
    lose: flags.lose,
    settleMs: flags.settle ?? settleMsDefault,
    seed: flags.seed ?? String(freshSeed()),
  };
}

/**
 * Adapts a plan to the nodes. `all` means the faults that are possible there, and on a user's servers, every
 * node gets a client.
 */
export async function fitted(
  plan: NamedPlan,
  cluster: FaultTargetFacts,
  flags: WorkloadFlags,
): Promise<NamedPlan> {
  const targets = await resolveFaultTargets(flags.target, cluster);
  const { nodes, servers } = cluster;
  const { possibleFaults } = await import('../../../harness/runs/workloads/workload.ts');
  const all = servers === undefined ? plan.faults : possibleFaults('servers');
  const possible = all.filter((kind) => nodes.length > 1 || !isLinkKind(kind));
  const faults = flags.faults === 'all' ? possible : plan.faults;
  const clients = flags.clients ?? Math.max(plan.clients, servers ? nodes.length : 0);
  return { ...plan, targets, faults, clients };
}

export function workloadLines(plan: NamedPlan, result: WorkloadResult): string[] {
  const { operations, faults, failovers, settled, errors = [] } = result;
  const { ok, fail, unknown } = operations;
  const level = settled === null ? '' : ` at ${plan.consistency}`;
  const errorLines = errors.map(({ message, outcome, count: times }, at) => {
    const line = `${at === 0 ? 'ERRORS' : '      '}    ${times} ${outcome}: ${oneLine(message)}`;
    return line.length > terminalWidth() ? `${line.slice(0, terminalWidth() - 1)}…` : line;
  });
  return [
    `WORKLOAD  ${plan.workload}${level}, ${count(plan.clients, 'client')}, seed ${plan.seed}`,
    `RESULTS   ${ok} ok, ${fail} failed, ${unknown} unknown`,
    ...errorLines,
    ...(plan.faults.length === 0 && plan.lose === undefined
      ? []
      : [`FAULTS    ${countsText(faults) || 'none'}`]),
    ...(failovers === undefined ? [] : [`FAILOVERS ${failovers}`]),
  ];
}

/** Checks a run that has just been recorded, as `dsys check` does without flags. */
export function checkRun(history: FoundHistory): HistoryResult {
  const { text, name, model, isolation, directory } = history;
  const endsAt = performance.now() + checkLimits.timeoutMs;
  const budget = {
    memoryBytesMax: checkLimits.memoryBytes,
    isOver: () => performance.now() > endsAt,
  };
  const found = checkText(text, {
    budget,
    ...(model && { model }),
    ...(isolation && { isolation }),
  });
  if ('kind' in found) throw invalidHistory(name, found);
  const checked = withFindings(withWitnessTimes(found, text), history);
  if (directory !== null) saveLastVerdict(directory, checked.verdict);
  return checked;
}

export function verdictLines(
  checked: HistoryResult,
  { run }: WorkloadResult,
  detail: Detail,
): readonly string[] {
  return [
    `${verdictText(checked.verdict)}  run ${run.name}`,
    ...resultLines(checked, detail).map(wrapResult),
    formatAdvice(advice`  see it  ${dsys`ui ${run.name} --open`}`),
    ...(checked.verdict !== 'valid'
      ? [formatAdvice(advice`  why     ${dsys`explain ${run.name}`}`)]
      : []),
  ];
}
