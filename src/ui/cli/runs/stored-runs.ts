// `dsys ls --runs` and `dsys rm --runs`.

import { advice, DsysError, dsys } from '../../../foundation/errors.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import { count } from '../../../foundation/phrases.ts';
import { formatAge, formatSize } from '../../../foundation/units.ts';
import {
  deleteRun,
  type ListedRun,
  listRuns,
  runsNamed,
} from '../../../harness/runs/stored/run-list.ts';
import { columns } from '../../terminal/columns.ts';
import { confirmOrRefuse } from '../../terminal/prompts.ts';
import { printable } from '../../terminal/text.ts';
import type { CommandResult, Output } from '../output.ts';

export function presentRuns(): CommandResult {
  const runs = listRuns();
  return { json: { runs }, text: () => runLines(runs), names: runs.map(({ name }) => name) };
}

interface Removal {
  /** Which runs to select. Default: all. */
  readonly name: string | undefined;
  readonly olderThan: { readonly text: string; readonly ms: number } | undefined;
  readonly yes: boolean;
}

export async function removeRuns(
  { name, olderThan, yes }: Removal,
  output: Output,
): Promise<CommandResult> {
  const all = listRuns();
  const chosen = (name === undefined ? all : runsNamed(name, all)).filter(
    (run) => olderThan === undefined || ageMsOf(run) > olderThan.ms,
  );
  const running = chosen.filter(({ state }) => state === 'running');
  const removed = chosen.filter(({ state }) => state !== 'running');
  if (running.some((run) => name !== undefined && name !== run.cluster))
    throw new DsysError({
      code: 'still-running',
      message: `run ${name} is still running`,
      hint: 'wait for its end, or end its command with Ctrl-C',
    });
  const amount = amountOf(removed);
  const filter = [name ?? [], olderThan ? ['--older-than', olderThan.text] : []].flat();
  if (removed.length > 0 && !yes)
    await confirmOrRefuse(`delete ${amount}?`, dsys`rm --runs ${filter} --yes`);
  removed.forEach(deleteRun);
  for (const run of running) output.note(`kept ${run.name}, which is still running`);
  return {
    json: { removed, running },
    text: () => [removed.length === 0 ? 'no runs to delete' : `deleted ${amount}`],
    names: removed.map((run) => run.name),
  };
}

async function runLines(runs: readonly ListedRun[]): Promise<readonly string[]> {
  if (runs.length === 0)
    return [formatAdvice(advice`no runs; record one: ${dsys`workload register`}`)];
  const table = await columns(runs, [
    { title: 'RUN', cell: ({ name }) => printable(name) },
    { title: 'CLUSTER', cell: ({ cluster }) => cluster ?? '-' },
    { title: 'VERDICT', cell: verdictOf },
    { title: 'AGE', align: 'right', cell: (run) => formatAge(ageMsOf(run)) },
    { title: 'SIZE', align: 'right', cell: ({ bytes }) => formatSize(bytes) },
  ]);
  const removal = advice`delete old ones: ${dsys`rm --runs --older-than 7d`}`;
  return process.stdout.isTTY ? [...table, `${amountOf(runs)}; ${formatAdvice(removal)}`] : table;
}

function verdictOf({ state, verdict }: ListedRun): string {
  return verdict ?? { finished: 'unchecked', running: 'running', 'cut-off': 'cut off' }[state];
}

function ageMsOf({ changedAt }: ListedRun): number {
  return Math.max(0, Date.now() - Date.parse(changedAt));
}

function amountOf(runs: readonly ListedRun[]): string {
  const bytes = runs.reduce((sum, run) => sum + run.bytes, 0);
  return `${count(runs.length, 'run')} (${formatSize(bytes)})`;
}
