// What the replicas of a key hold, for `dsys get --replicas`: a table of their values, then their logs.
// Replicas with the same log share one list.

import type { ReplicaReport, ReplicasReport } from '../../cluster/status/replicas.ts';
import type { ConsensusName } from '../../core/model/configuration.ts';
import { wrapWords } from '../../foundation/wrapping.ts';
import { vocabularyOf } from '../../timeline/cluster-state.ts';
import { listOf } from '../../timeline/format-event.ts';
import { entryText, shortText, valueText, versionText } from '../../timeline/replica-event.ts';
import { type Column, columns } from './columns.ts';
import { oneLine } from './text.ts';

type Responded = Extract<ReplicaReport, { readonly responded: true }>;

/** The table's width, even in a pipe. `--json` has the full values. */
const width = 80;
const valueLengthMax = 26;

export async function replicasLines(
  { key, partition, replicas }: ReplicasReport,
  consensus: ConsensusName,
): Promise<string[]> {
  const words = vocabularyOf(consensus);
  const known = (cell: (replica: Responded) => string | number) => (replica: ReplicaReport) =>
    replica.responded ? String(cell(replica)) : '-';
  const shape: readonly Column<ReplicaReport>[] = [
    { title: 'NODE', cell: ({ node }) => node },
    { title: 'STATE', cell: ({ state }) => state },
    { title: 'ROLE', cell: known(({ role }) => words[role]), dropOrder: 1 },
    { title: words.term.toUpperCase(), align: 'right', cell: known(({ term }) => term) },
    { title: 'COMMIT', align: 'right', cell: known((each) => each.commitIndex), dropOrder: 2 },
    { title: 'VERSION', align: 'right', cell: known(versionText) },
    { title: 'VALUE', cell: known((replica) => valueText(replica, valueLengthMax)) },
  ];
  const notes = replicas.flatMap(notesOf).map((note) => paragraph(note));
  return [
    `${shortText(key, 56)} is in partition ${partition}`,
    '',
    ...(await columns(replicas, shape, width)),
    ...(notes.length === 0 ? [] : ['', ...notes]),
    ...(await logLines(replicas.filter((replica) => replica.responded))),
  ];
}

function notesOf(replica: ReplicaReport): readonly string[] {
  const { node } = replica;
  if (!replica.responded)
    return replica.error === null ? [] : [`${node}: ${oneLine(replica.error)}`];
  const { siblings, unmerged, unmergedCount } = replica;
  const earlier = unmergedCount - unmerged.length;
  const writes = [
    ...(earlier > 0 ? [`${earlier} earlier`] : []),
    ...unmerged.map((write) => entryText(write, valueLengthMax)),
  ];
  const values = siblings.map((sibling) => valueText(sibling, valueLengthMax));
  return [
    ...(values.length === 0 ? [] : [`Concurrent values on ${node}: ${values.join(', ')}`]),
    ...(writes.length === 0 ? [] : [`Unmerged writes on ${node}: ${writes.join(', ')}`]),
  ];
}

async function logLines(replicas: readonly Responded[]): Promise<string[]> {
  const nodesByLog = new Map<string, string[]>();
  for (const replica of replicas) {
    if (replica.log === null) continue;
    const text = (await entryLines(replica)).join('\n');
    nodesByLog.set(text, [...(nodesByLog.get(text) ?? []), replica.node]);
  }
  return [...nodesByLog].flatMap(([text, nodes]) => [
    '',
    paragraph(`End of the log on ${listOf(nodes)}:`),
    ...text.split('\n').map((line) => `  ${line}`),
  ]);
}

async function entryLines({ log, commitIndex, lastIndex }: Responded): Promise<string[]> {
  if (log === null || log.length === 0)
    return [lastIndex === 0 ? 'no entries' : `compacted up to index ${lastIndex}`];
  return columns(log, [
    { title: 'INDEX', align: 'right', cell: ({ index }) => String(index) },
    { title: 'TERM', align: 'right', cell: ({ term }) => String(term) },
    { title: 'STATE', cell: ({ index }) => (index > commitIndex ? 'uncommitted' : 'committed') },
    { title: 'ENTRY', cell: (entry) => shortText(entryText(entry, valueLengthMax), 46) },
  ]);
}

function paragraph(text: string): string {
  return wrapWords(text, { width, indent: '  ' });
}
