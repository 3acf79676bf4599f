// The cluster, consensus and data views of `dsys status`. Their length depends on the number of nodes and not
// on the number of partitions, so each fits a terminal of 80 by 24 for five nodes.

import type { ClusterReport, NodeReport } from '../../cluster/status/report.ts';
import { byNumber } from '../../core/model/ids.ts';
import { advice, dsys } from '../../foundation/errors.ts';
import { commandWords, formatAdvice } from '../../foundation/invocation.ts';
import { count } from '../../foundation/phrases.ts';
import { formatAge, formatSize } from '../../foundation/units.ts';
import { wrapWords } from '../../foundation/wrapping.ts';
import { type Column, columns } from './columns.ts';
import { controlLines } from './control-view.ts';
import {
  cell,
  dataLines,
  faultLines,
  gatewayLines,
  headLine,
  labelColumns,
  membershipLines,
  nodeColumns,
  nodeRows,
  numberColumn,
  ranges,
  statusLines,
  type View,
} from './status-view.ts';

type Partition = ClusterReport['consensus']['partitions'][number];

const faultLinesMax = 3;
const rangesLengthMax = 16;

/** The members and their health. */
export const clusterLines: View = async (report, palette) => {
  if (report.cluster.command !== undefined) return statusLines(report, palette);
  const { name, state, pid, uptime, network } = nodeColumns(report, palette);
  const faults = faultLines(report, palette);
  const isShortened =
    faults.length > faultLinesMax || report.nodes.some(({ crash }) => crash !== null);
  const details = advice`all faults, and the causes of crashes: ${dsys`status`}`;
  return [
    headLine(report, palette),
    ...(await columns(nodeRows(report), [
      name,
      state,
      { title: 'MEMBER', cell: (row) => membershipOf(row, report) },
      { title: 'ADDRESS', dropOrder: 3, cell: (row) => row.address.replace('tcp://', '') },
      pid,
      uptime,
      { title: 'JOINED', dropOrder: 2, cell: (row) => agoText(row.joinedAt) },
      {
        title: 'SEEN',
        dropOrder: 1,
        cell: (row) => (row.state === 'up' ? 'now' : agoText(row.lastSeen)),
      },
      network,
      ...labelColumns(report),
    ])),
    ...controlLines(report, palette),
    ...labeled('QUORUM', quorumText(report).split(' ')),
    ...membershipLines(report),
    ...gatewayLines(report, palette),
    ...faults.slice(0, faultLinesMax),
    ...(isShortened ? labeled('MORE', commandWords(details)) : []),
  ];
};

function agoText(time: string | null): string {
  return time === null ? '-' : `${formatAge(Math.max(0, Date.now() - Date.parse(time)))} ago`;
}

function membershipOf({ name }: NodeReport, { membership, consensus }: ClusterReport): string {
  if (membership.removed.includes(name)) return 'removed';
  if (membership.joining.some(({ node }) => node === name)) return 'joining';
  const departure = membership.departures.find(({ node }) => node === name);
  return departure?.how ?? (consensus.control.voters.includes(name) ? 'voter' : 'learner');
}

function quorumText({ consensus: { quorum, control } }: ClusterReport): string {
  const needed = `needs ${quorum} of ${count(control.voters.length, 'voter')}`;
  if (control.learners.length === 0) return needed;
  return `${needed}; a learner stores data, but does not count here`;
}

/** The control group by node, and the partitions by leader. PBFT and etcd have only one group. */
export const consensusLines: View = async (report, palette) => {
  const { name, state, role, term } = nodeColumns(report, palette);
  const head = headLine(report, palette);
  const control = [
    ...(await columns(nodeRows(report), [
      name,
      state,
      role,
      term,
      { title: 'VOTE', wraps: true, cell: (row) => row.control?.votedFor ?? '-' },
      numberColumn('LOG', (row) => row.control?.logLength, 5),
      numberColumn('COMMIT', (row) => row.control?.commitIndex, 4),
      numberColumn('APPLIED', (row) => row.control?.appliedIndex, 6),
      numberColumn('LAG', (row) => row.control?.lag),
    ])),
    ...controlLines(report, palette),
  ];
  if (report.consensus.algorithm === 'pbft') return [head, ...control, ...dataLines(report)];
  if (report.cluster.endpoints !== undefined) return [head, ...control];
  const byLeader = fold(report.consensus.partitions, ({ leader }) => leader ?? 'none');
  return [
    head,
    palette.bold('Control group'),
    ...control,
    '',
    palette.bold('Partitions by leader') +
      formatAdvice(advice` (all rows: ${dsys`status --view raft`})`),
    ...(await columns(byLeader, [
      { title: 'LEADER', wraps: true, cell: ({ label }) => label },
      { title: 'AVAILABLE', align: 'right', cell: availableText },
      { title: 'TERM', align: 'right', cell: (row) => spanText(row, 'term') },
      { title: 'COMMIT', align: 'right', cell: (row) => spanText(row, 'commitIndex') },
      { title: 'MAX LAG', wraps: true, cell: lagText },
      idsColumn,
    ])),
  ];
};

/** The keys and bytes of each node, and the partitions by their number of usable replicas. */
export const dataSummaryLines: View = async (report, palette) => {
  const { cluster, consensus, data } = report;
  const { name, state, keys } = nodeColumns(report, palette);
  const held = new Map(data.shares.map((share) => [share.name, share.replicas]));
  const byCopies = fold(consensus.partitions, ({ copies, available }) =>
    available ? `${copies} of ${cluster.replicationFactor}` : 'unavailable',
  );
  const isKnown = report.nodes.some((node) => node.keys !== null) || data.keys > 0;
  const isPartial = consensus.partitions.some(({ replicas }) => replicas.length === 0);
  const totals = [
    isKnown ? `${isPartial ? 'at least ' : ''}${count(data.keys, 'key')}` : 'keys unknown',
    ...(data.bytes === null ? [] : [formatSize(data.bytes)]),
    count(cluster.partitions, 'partition'),
    `replication factor ${cluster.replicationFactor}`,
  ];
  return [
    headLine(report, palette),
    ...(await columns(nodeRows(report), [
      name,
      state,
      {
        title: 'REPLICAS',
        align: 'right',
        cell: (row) => cell(isKnown ? held.get(row.name) : null),
      },
      keys,
      {
        title: 'BYTES',
        align: 'right',
        cell: ({ bytes }) => (bytes === null ? '-' : formatSize(bytes)),
      },
      numberColumn('LOG', (row) => row.progress?.logLength),
    ])),
    '',
    ...(await columns(byCopies, [
      { title: 'USABLE REPLICAS', cell: ({ label }) => label },
      { title: 'COUNT', align: 'right', cell: ({ partitions }) => cell(partitions.length) },
      idsColumn,
    ])),
    '',
    ...labeled('DATA', totals.join('  ').split(' ')),
    ...unknownSizeLines(report),
    ...(isKnown ? conflictLines(report) : []),
    ...membershipLines(report),
  ];
};

/** Waiting for convergence compares the replicas, which makes each of them load all its keys. */
function unknownSizeLines({ cluster, nodes }: ClusterReport): string[] {
  if (!nodes.some(({ keys, bytes }) => keys !== null && bytes === null)) return [];
  const text =
    cluster.endpoints === undefined
      ? advice`unknown until a restarted node loads its keys: ${dsys`wait --for converged`}`
      : 'etcdctl endpoint status shows the size of each database';
  return labeled('BYTES', commandWords(text));
}

/** PBFT and etcd order all writes, so they have no conflicts. */
function conflictLines({ cluster, consensus, data }: ClusterReport): string[] {
  if (consensus.algorithm === 'pbft' || cluster.endpoints !== undefined) return [];
  const list = data.conflicts === 0 ? '' : advice` (${dsys`conflicts`} lists them)`;
  const text = advice`pending one-writes ${data.pendingOneWrites}  conflicts ${data.conflicts}${list}`;
  return labeled('WRITES', commandWords(text));
}

/** Partitions that share a row. */
interface Folded {
  readonly label: string;
  readonly partitions: readonly Partition[];
}

function fold(all: readonly Partition[], labelOf: (partition: Partition) => string): Folded[] {
  return [...new Set(all.map(labelOf))]
    .sort(byNumber)
    .map((label) => ({ label, partitions: all.filter((each) => labelOf(each) === label) }));
}

const idsColumn: Column<Folded> = {
  title: 'PARTITIONS',
  dropOrder: 1,
  cell: ({ partitions }) => {
    const text = ranges(partitions.map(({ id }) => id));
    if (text.length <= rangesLengthMax) return text;
    return `${text.slice(0, text.lastIndexOf(' ', rangesLengthMax))} …`;
  },
};

function availableText({ partitions }: Folded): string {
  return `${partitions.filter(({ available }) => available).length} of ${partitions.length}`;
}

/** The lowest and the highest value, such as `3-118`. A value of 0 is unknown, and is left out. */
function spanText({ partitions }: Folded, field: 'term' | 'commitIndex'): string {
  const known = partitions.map((partition) => partition[field]).filter((value) => value > 0);
  if (known.length === 0) return '-';
  return [...new Set([Math.min(...known), Math.max(...known)])].join('-');
}

function lagText({ partitions }: Folded): string {
  const [worst] = partitions.toSorted((a, b) => (b.lag ?? -1) - (a.lag ?? -1));
  return worst?.lag ? `${worst.lag} (${worst.slowest})` : cell(worst?.lag);
}

function labeled(label: string, words: readonly string[]): string[] {
  return wrapWords([label.padEnd(6), ...words], { indent: '       ' }).split('\n');
}
