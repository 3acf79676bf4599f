// Text output of `dsys status` with its additional views: raft (all groups), ring (distribution of replicas,
// leaders and keys), links (connections between nodes) and beliefs (results of the failure detectors).

import { peersText } from '../../cluster/faults/fault-effects.ts';
import type { FaultReport } from '../../cluster/faults/faults.ts';
import { removedAdvice } from '../../cluster/status/recovery.ts';
import type {
  ClusterReport,
  ControlNodeReport,
  Matrix,
  NodeReport,
} from '../../cluster/status/report.ts';
import { formatLabels } from '../../foundation/home/labels.ts';
import { formatLatencies } from '../../foundation/home/latencies.ts';
import { formatAdvice } from '../../foundation/invocation.ts';
import { count } from '../../foundation/phrases.ts';
import { exactDuration, formatAge } from '../../foundation/units.ts';
import { terminalWidth, visibleLength, wrapWords } from '../../foundation/wrapping.ts';
import { vocabularyOf } from '../../timeline/cluster-state.ts';
import { type Column, columns, wrapCell } from './columns.ts';
import { cellOf, controlLines } from './control-view.ts';
import { warningText } from './error-text.ts';
import { coordinationLines } from './lock-view.ts';
import { bar, healthText, oneLine, type Paint, type Palette, printable } from './text.ts';

type Row = NodeReport & {
  readonly control: ControlNodeReport | undefined;
  readonly progress: ClusterReport['consensus']['nodes'][number] | undefined;
};

export async function statusLines(report: ClusterReport, palette: Palette): Promise<string[]> {
  if (report.cluster.command !== undefined) return serverLines(report, palette);
  return [
    headLine(report, palette),
    ...(await columns(nodeRows(report), [
      ...Object.values(nodeColumns(report, palette)),
      ...labelColumns(report),
    ])),
    ...controlLines(report, palette),
    ...dataLines(report),
    ...(report.cluster.endpoints ? [`ETCD   ${report.cluster.endpoints.join(',')}`] : []),
    ...latencyLines(report),
    ...coordinationLines(report),
    ...gatewayLines(report, palette),
    ...(report.aheadMs === 0
      ? []
      : [`TIME   ${exactDuration(report.aheadMs)} ahead of this machine`]),
    ...membershipLines(report),
    ...faultLines(report, palette),
    ...crashSummary(report, palette),
  ];
}

function latencyLines({ cluster: { latencies = [] } }: ClusterReport): string[] {
  const links = latencies.map((link) => oneLine(formatLatencies([link])));
  return links.length === 0 ? [] : [`ZONES  latency ${links.join(' ')} (one way)`];
}

/** A node that ended without a reason was probably killed, so the end of its log explains nothing. */
function crashSummary({ nodes }: ClusterReport, palette: Palette): string[] {
  const silent = nodes.filter(({ crash }) => crash?.exitCode === null);
  const names = silent.map(({ name }) => name).join(', ');
  const line = `${names} crashed without a message, and may have been killed`;
  return [
    ...(silent.length === 0 ? [] : [palette.red(line)]),
    ...nodes.flatMap((node) => (silent.includes(node) ? [] : crashLines(node, palette))),
  ];
}

/**
 * Formats the status of `dsys run` servers, for which only the processes, the network and perhaps the roles
 * are known.
 */
async function serverLines(report: ClusterReport, palette: Palette): Promise<string[]> {
  const { command = [], services = [], url, rolesProblem } = report.cluster;
  const hasRoles = report.nodes.some(({ role }) => role !== undefined);
  const upstreams = report.nodes.flatMap(({ upstream }) => upstream ?? []);
  const single =
    upstreams.length > 0 ? `upstream ${upstreams.join(', ')}` : `program ${command[0]}`;
  const what = services.length > 1 ? `services ${services.join(', ')}` : single;
  return [
    headLine(report, palette),
    ...(await columns(report.nodes, [
      { title: 'NODE', wraps: true, cell: (row) => row.name },
      { title: 'STATE', cell: (row) => statePaint(row.state, palette)(row.state) },
      ...(hasRoles ? [{ title: 'ROLE', cell: (row: NodeReport) => row.role ?? '-' }] : []),
      { title: 'ADDRESS', cell: (row) => row.address.replace('tcp://', '') || '-' },
      {
        title: 'NETWORK',
        wraps: true,
        cell: (row) =>
          row.disturbances ||
          ((row.pid === null && !(row.upstream && row.state === 'up')) ||
          report.faultsProblem !== null
            ? '-'
            : 'ok'),
      },
      { title: 'PID', align: 'right', dropOrder: 1, cell: (row) => cell(row.pid) },
      { title: 'UPTIME', align: 'right', dropOrder: 2, cell: (row) => formatAge(row.uptimeMs) },
      ...labelColumns(report),
    ])),
    `RUNS   ${what}`,
    ...(url ? [`URL    ${url}`] : []),
    ...(rolesProblem ? [palette.yellow(`ROLES  ${printable(rolesProblem)}`)] : []),
    ...faultLines(report, palette),
    ...report.nodes.flatMap((node) => crashLines(node, palette)),
  ];
}

/** For example `CLUSTER lab  3 nodes  degraded: node3 is down, all data is available`. */
export function headLine(report: ClusterReport, palette: Palette): string {
  const { name, nodes, bug } = report.cluster;
  const facts = [
    `CLUSTER ${palette.bold(name)}`,
    count(nodes, 'node'),
    healthText(report, palette),
    ...(bug === null ? [] : [palette.red(`bug ${bug}`)]),
  ];
  return wrapWords(facts.join('  '), { indent: '        ' });
}

export function nodeRows({ nodes, consensus }: ClusterReport): Row[] {
  const control = new Map(consensus.control.nodes.map((node) => [node.name, node]));
  const progress = new Map(consensus.nodes.map((node) => [node.name, node]));
  return nodes.map((node) => ({
    ...node,
    control: control.get(node.name),
    progress: progress.get(node.name),
  }));
}

/** The columns of the default view, in order. Other views pick some of them. */
export function nodeColumns(report: ClusterReport, palette: Palette) {
  const words = vocabularyOf(report.consensus.algorithm);
  const roleOf = (role: string) => (role in words ? words[role as keyof typeof words] : role);
  return {
    name: { title: 'NODE', wraps: true, cell: (row) => row.name },
    state: { title: 'STATE', cell: (row) => statePaint(row.state, palette)(row.state) },
    role: { title: 'ROLE', dropOrder: 1, cell: (row) => roleOf(row.control?.role ?? '-') },
    term: numberColumn(words.term.toUpperCase(), (row) => row.control?.term, 3),
    commit: numberColumn('COMMIT', (row) => row.progress?.committed, 4),
    applied: numberColumn('APPLIED', (row) => row.progress?.applied, 8),
    lag: numberColumn('LAG', (row) => row.progress?.lag),
    leads: numberColumn('LEADS', (row) => row.leads, 5),
    keys: numberColumn('KEYS', (row) => row.keys, 2),
    network: { title: 'NETWORK', wraps: true, cell: networkCell },
    pid: numberColumn('PID', (row) => row.pid, 7),
    uptime: {
      title: 'UPTIME',
      align: 'right',
      dropOrder: 6,
      cell: (row) => formatAge(row.uptimeMs),
    },
  } satisfies Record<string, Column<Row>>;
}

export function numberColumn(
  title: string,
  of: (row: Row) => number | null | undefined,
  dropOrder?: number,
): Column<Row> {
  return { title, align: 'right', cell: (row) => cell(of(row)), ...(dropOrder && { dropOrder }) };
}

/** Returns the LABELS column, or none if no node has a label. */
export function labelColumns({ nodes }: ClusterReport): Column<NodeReport>[] {
  if (nodes.every(({ labels }) => Object.keys(labels).length === 0)) return [];
  return [
    { title: 'LABELS', wraps: true, cell: (row) => oneLine(formatLabels(row.labels)) || '-' },
  ];
}

function networkCell(row: Row): string {
  if (row.disturbances !== '') return row.disturbances;
  if (row.keys === null) return '-';
  return row.silentPeers.length === 0 ? 'ok' : `lost ${peersText(row.silentPeers)}`;
}

export function dataLines(report: ClusterReport): string[] {
  const { data, cluster } = report;
  const { pbft, algorithm } = report.consensus;
  const known = report.consensus.control.nodes.some((node) => node.role !== null);
  const keys = report.nodes.some((node) => node.keys !== null)
    ? count(data.keys, 'key')
    : 'keys unknown';
  if (pbft !== null) {
    const { executed, checkpoint, tolerates } = pbft;
    const lies = `${tolerates} of ${cluster.nodes} nodes may lie`;
    return [`DATA   ${keys}  checkpoint after ${checkpoint} of ${executed} batches  ${lies}`];
  }
  if (algorithm === 'pbft') return [`DATA   ${keys}`];
  const isTooSmall = cluster.nodes < cluster.replicationFactor;
  const facts = [
    `DATA   ${count(cluster.partitions, 'partition')}`,
    `RF ${cluster.replicationFactor}${isTooSmall ? ` (only ${count(cluster.nodes, 'node')})` : ''}`,
    keys,
    `under-replicated ${data.underReplicated}`,
    `unavailable ${data.unavailable}`,
    `pending one-writes ${known ? data.pendingOneWrites : 'unknown'}`,
    ...(data.conflicts > 0 ? [`conflicts ${data.conflicts}`] : []),
  ];
  return wrapWords(facts, { indent: '       ', between: '  ' }).split('\n');
}

/**
 * Shown only while replicas move or members change, for example `MOVES 3 of 192 replicas, node4
 * joining`.
 */
export function membershipLines({ data, membership }: ClusterReport): string[] {
  const { joining, departures } = membership;
  const { moving, replicas } = data;
  const going = departures.map(
    ({ node, how, groups }) => `${node} ${how} (${count(groups, 'group')} remaining)`,
  );
  const isMoving = (moving ?? 0) > 0 || joining.length > 0 || going.length > 0;
  const words = [
    `MOVES  ${moving} of ${replicas} replicas`,
    ...joining.map(({ node }) => `${node} joining`),
    ...going,
  ];
  return isMoving ? [words.join(', ')] : [];
}

export function removedLine(node: string): string {
  return formatAdvice(removedAdvice(node));
}

/** For example `minority: selected node1, node4 (seed 7)`. */
export function selectionLine(
  words: readonly string[],
  nodes: readonly string[],
  seed: string | null,
): string {
  return `${words.join(' ')}: selected ${nodes.join(', ')}${seed === null ? '' : ` (seed ${seed})`}`;
}

export function hintLine(hint: string): string {
  return `  → ${hint}`;
}

export function gatewayLines({ redis, http }: ClusterReport, palette: Palette): string[] {
  return Object.entries({ REDIS: redis, HTTP: http }).flatMap(([title, gateway]) => {
    if (gateway === null) return [];
    const { name, address, state, pid } = gateway;
    const process = pid === null ? name : `${name} (pid ${pid})`;
    return [`${title.padEnd(7)}${address}  ${statePaint(state, palette)(state)}  ${process}`];
  });
}

export function faultLines(
  { faults, faultsProblem, warnings }: ClusterReport,
  { yellow }: Palette,
): string[] {
  const problem = faultsProblem === null ? [] : [yellow(`FAULTS unknown: ${faultsProblem}`)];
  return [
    ...problem,
    ...faults.map((fault, at) => {
      const text = wrapCell(faultLine(fault), Math.max(16, terminalWidth() - 7));
      return `${at === 0 ? 'FAULTS ' : '       '}${text.replaceAll('\n', '\n       ')}`;
    }),
    ...warnings.map((warning) => yellow(`WARNING ${warningText(warning)}`)),
  ];
}

export function crashLines(
  { name, crash }: Pick<NodeReport, 'name' | 'crash'>,
  { red, dim }: Palette,
): string[] {
  if (crash === null) return [];
  return [
    ...`${name} crashed: ${crash.message}`
      .split('\n')
      .map((line) => red(wrapWords(line, { indent: '  ' }))),
    ...(crash.hint === '' ? [] : [`  ${dim('→')} ${crash.hint}`]),
    ...crash.lastLines.map((line) => `  ${dim('│')} ${line}`),
    `  log: ${crash.log}`,
  ];
}

function statePaint(state: string, { green, yellow, red }: Palette): Paint {
  if (state === 'up') return green;
  return ['starting', 'paused', 'suspect', 'stopped'].includes(state) ? yellow : red;
}

export function cell(number: number | null | undefined): string {
  return number === null || number === undefined ? '-' : String(number);
}

export type View = (report: ClusterReport, palette: Palette) => Promise<string[]>;

/** One line per group. */
export const raftLines: View = async (report, palette) => {
  const { control, partitions } = report.consensus;
  const controlRow = {
    ...control,
    id: 0,
    replicas: control.voters,
  };
  const rows = [controlRow, ...partitions];
  const words = vocabularyOf(report.consensus.algorithm);
  // PBFT views start at 0, so there 0 does not mean unknown.
  const hasViews = report.consensus.pbft !== null;
  return [
    headLine(report, palette),
    ...(await columns(rows, [
      { title: 'GROUP', cell: (row) => (row.id === 0 ? 'control' : `p${row.id}`) },
      {
        title: words.leader.toUpperCase(),
        wraps: true,
        cell: (row) => row.leader ?? palette.red('none'),
      },
      {
        title: words.term.toUpperCase(),
        align: 'right',
        cell: (row) => (hasViews ? String(row.term) : knownCount(row.term)),
      },
      { title: 'COMMIT', align: 'right', cell: (row) => knownCount(row.commitIndex) },
      { title: 'REPLICAS', wraps: true, cell: (row) => row.replicas.join(' ') },
      { title: 'AVAILABLE', cell: (row) => (row.available ? 'yes' : palette.red('no')) },
    ])),
  ];
};

/** Terms and indexes start at 1; 0 means unknown. */
function knownCount(number: number): string {
  return number === 0 ? '-' : String(number);
}

/**
 * One line per node with its share of replicas, leaders and keys. A full bar is the largest share.
 */
export const ringLines: View = async (report, palette) => {
  const { partitions } = report.consensus;
  const { shares, balance } = report.data;
  const shown = new Set(report.nodes.map(({ name }) => name));
  const rows = shares.filter(({ name }) => shown.has(name));
  const ratios = (['replicas', 'leads', 'keys'] as const).map((what) => {
    return `${what} ${balance[what].toFixed(2)}`;
  });
  const led = (name: string): number[] =>
    partitions.filter(({ leader }) => leader === name).map(({ id }) => id);
  return [
    headLine(report, palette),
    ...(await columns(rows, [
      { title: 'NODE', wraps: true, cell: (row) => row.name },
      ...zoneColumns(report),
      ...shareColumns(shares, 'HOLDS', ({ replicas }) => replicas),
      ...shareColumns(shares, 'LEADS', ({ leads }) => leads),
      ...shareColumns(shares, 'KEYS', ({ keys }) => keys),
      { title: 'LEADS PARTITIONS', cell: (row) => ranges(led(row.name)) || '-', wraps: true },
    ])),
    `BALANCE  max/mean: ${ratios.join('  ')}`,
  ];
};

type Share = ClusterReport['data']['shares'][number];

const barWidth = 8;

/** Returns the ZONE column, or none if no node has a zone. */
function zoneColumns({ nodes }: ClusterReport): Column<{ readonly name: string }>[] {
  const zones = new Map(nodes.map(({ name, zone }) => [name, zone]));
  if ([...zones.values()].every((zone) => zone === '')) return [];
  return [{ title: 'ZONE', wraps: true, cell: ({ name }) => oneLine(zones.get(name) || '-') }];
}

function shareColumns(
  shares: readonly Share[],
  title: string,
  of: (share: Share) => number,
): Column<Share>[] {
  const most = Math.max(...shares.map(of));
  // No node has reported any replica, so the numbers are unknown.
  if (shares.every(({ replicas }) => replicas === 0)) return [{ title, cell: () => '-' }];
  return [
    { title, align: 'right', cell: (row) => String(of(row)) },
    { title: '', dropOrder: 1, cell: (row) => bar(of(row), most, barWidth) },
  ];
}

/** A matrix that shows whether the row's node is connected to the column's node. */
export const linksLines: View = async (report, palette) => {
  const { links } = report.membership;
  const cell = (observer: string, peer: string): string => {
    const link = cellOf(links, observer, peer) ?? '-';
    return link === 'silent' ? palette.red(link) : link;
  };
  return [headLine(report, palette), ...(await matrix(report, links, (peer) => peer, cell))];
};

/**
 * A matrix with the state of the column's node according to the row's node, and the suspicion level
 * phi. Disagreements and slow observers are listed below it.
 */
export const beliefsLines: View = async (report, palette) => {
  const { beliefs, phi, disputed } = report.membership;
  const cell = (observer: string, peer: string): string => {
    const belief = cellOf(beliefs, observer, peer);
    if (belief === undefined) return '-';
    const text = `${belief} ${phiText(cellOf(phi, observer, peer) ?? 0)}`;
    return belief === 'up' ? text : palette.red(text);
  };
  const title = (peer: string): string => (disputed.includes(peer) ? `${peer} ≠` : peer);
  return [
    headLine(report, palette),
    ...(await matrix(report, beliefs, title, cell)),
    ...disputed.map((peer) => palette.yellow(disputeLine(report, peer))),
    ...doubtLines(report).map(palette.yellow),
    palette.dim('number after the state: phi, the suspicion level of the failure detector'),
  ];
};

/** The largest suspicion level that is printed exactly. Larger values say nothing more. */
const phiShownMax = 99;

function phiText(phi: number): string {
  return phi > phiShownMax ? `>${phiShownMax}` : phi.toFixed(1);
}

/** For example `≠ node3: up says node1; dead say node2 node4`. */
function disputeLine({ membership }: ClusterReport, peer: string): string {
  const { beliefs } = membership;
  const sides = groupNames(Object.keys(beliefs), (observer) => cellOf(beliefs, observer, peer)).map(
    ([belief, names]) => `${belief} according to ${names.join(', ')}`,
  );
  return `≠ ${peer}: ${sides.join('; ')}`;
}

/** Groups the names by their state, and leaves out those that have none. */
function groupNames(names: readonly string[], stateOf: (name: string) => string | undefined) {
  const states = [...new Set(names.flatMap((name) => stateOf(name) ?? []))].sort();
  return states.map((state) => [state, names.filter((name) => stateOf(name) === state)] as const);
}

function doubtLines({ membership }: ClusterReport): string[] {
  return Object.entries(membership.localHealth)
    .filter(([, doubt]) => doubt > 0)
    .map(
      ([name, doubt]) => `${name} is running slowly (${doubt} of 8), so its suspicions count less`,
    );
}

/** If the matrix is too wide for the terminal, each row lists the peers by their state instead. */
async function matrix(
  { nodes }: ClusterReport,
  states: Matrix<string>,
  title: (peer: string) => string,
  cell: (observer: string, peer: string) => string,
): Promise<string[]> {
  const names = nodes.map((node) => node.name);
  const lines = await columns(names, [
    { title: 'FROM \\ TO', cell: (name: string) => name },
    ...names.map((peer) => ({ title: title(peer), cell: (name: string) => cell(name, peer) })),
  ]);
  if (lines.every((line) => visibleLength(line) <= terminalWidth())) return lines;
  const statesText = (name: string): string =>
    groupNames(names, (peer) => cellOf(states, name, peer))
      .map(([state, peers]) =>
        ['up', 'connected'].includes(state)
          ? `${peers.length} ${state}`
          : `${state}: ${peers.join(' ')}`,
      )
      .join('; ');
  return columns(names, [
    { title: 'FROM', cell: (name) => name },
    { title: 'TO', wraps: true, cell: (name) => statesText(name) || '-' },
  ]);
}

/** Formats ascending numbers as ranges, such as `1-4 7 9-10`. */
export function ranges(numbers: readonly number[]): string {
  const parts: [number, number][] = [];
  for (const number of numbers) {
    const last = parts.at(-1);
    if (last !== undefined && last[1] === number - 1) last[1] = number;
    else parts.push([number, number]);
  }
  return parts.map(([from, to]) => (from === to ? `${from}` : `${from}-${to}`)).join(' ');
}

/** For example `f3 slow node1 100 ms  ends in 12s`. */
export function faultLine({ id, summary, expires, lost }: FaultReport): string {
  const end =
    expires === null ? '' : `  ends in ${formatAge(Math.max(0, Date.parse(expires) - Date.now()))}`;
  return `${id} ${summary}${lost === undefined ? '' : `  lost ${lost}`}${end}`;
}

export function endedFaultLine(fault: FaultReport): string {
  return `ended ${faultLine({ ...fault, expires: null })}`;
}
