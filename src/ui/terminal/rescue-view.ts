// Says what a rescued snapshot may lack. Long lists are shortened; --json has all of them.

import type { RescueReport, SurvivorHistory } from '../../cluster/data/rescue.ts';
import type { DoubtfulTransaction } from '../../core/rescue/transactions.ts';
import { count, listSome } from '../../foundation/phrases.ts';
import { terminalWidth, wrapWords } from '../../foundation/wrapping.ts';
import { printable } from './text.ts';

const listedMax = 5;

export function rescueLines(report: RescueReport): string[] {
  const width = terminalWidth() - 2;
  const item = (text: string) =>
    `  ${wrapWords(['-', ...text.split(' ')], { width, indent: '    ' })}`;
  return [
    ...report.survivors.map((each) => wrapWords(historyText(each), { width, indent: '  ' })),
    'The snapshot may contain writes that were never acknowledged, and it may lack:',
    ...[...missingData(report), ...missingTransactions(report)].map(printable).map(item),
  ];
}

const downTexts = {
  kill: 'was killed',
  stop: 'was stopped',
  pause: 'was paused',
  crash: 'was found to have crashed',
  down: 'was shut down',
} as const;

function historyText({ node, lastWriteAt, down }: SurvivorHistory): string {
  const time = (at: string) => `${at.slice(0, 19).replace('T', ' ')} UTC`;
  const writes = lastWriteAt === null ? 'no readable write' : `no write after ${time(lastWriteAt)}`;
  const why = down === null ? '' : `; it ${downTexts[down.kind]} at ${time(down.at)}`;
  return `${node} has ${writes}${why}.`;
}

function* missingData(report: RescueReport): Generator<string> {
  const { unread, lostPartitions, incompletePartitions, lostCollections } = report;
  const share = (groups: readonly number[]) =>
    `${groups.length} of ${count(report.partitions, 'partition')} (${listSome(groups, listedMax)})`;
  yield `recent writes that ${report.from.join(', ')} had not received`;
  if (unread.length > 0) yield `what is only on ${unread.join(', ')}; --from all reads every disk`;
  if (lostPartitions.length > 0) yield `all keys of ${share(lostPartitions)}: no surviving replica`;
  if (incompletePartitions.length > 0)
    yield `even writes at level all in ${share(incompletePartitions)}: replicas were being moved`;
  const collections = listSome(lostCollections, listedMax);
  if (lostCollections.length > 0)
    yield `Redis collections that have lost a part, and were left out: ${collections}`;
  for (const damage of report.damage) yield `what could not be read: ${damage}`;
}

function* missingTransactions(report: RescueReport): Generator<string> {
  const { partialTransactions: partial, undecidedTransactions: undecided } = report;
  const where = ({ missing }: DoubtfulTransaction) =>
    `${missing.length === 1 ? 'partition' : 'partitions'} ${listSome(missing, listedMax)}`;
  for (const each of partial.slice(0, listedMax)) {
    const saved = each.keys.length === 0 ? '' : `; it also wrote ${listSome(each.keys, listedMax)}`;
    yield `the writes of the partial transaction ${each.name} in ${where(each)}${saved}`;
  }
  for (const { name, keys } of undecided.slice(0, listedMax))
    yield `the writes of the undecided transaction ${name} to ${listSome(keys, listedMax)}`;
  const more = partial.slice(listedMax).length + undecided.slice(listedMax).length;
  if (more > 0)
    yield `writes of ${count(more, 'more transaction')}, listed in the first line of the snapshot's file`;
  if (!report.hasWholeLogs && report.partitions > 1)
    yield 'parts of older transactions, which cannot be checked because the logs no longer have them';
}
