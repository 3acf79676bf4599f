// Tests the exact text output for users.

import { describe, expect, it } from 'vitest';
import { conflictLines } from '../../../commands/conflicts.ts';
import type { FaultReport } from '../../../src/cluster/faults/faults.ts';
import { clusterReport } from '../../../src/cluster/status/report.ts';
import { groupId, logIndex } from '../../../src/core/model/ids.ts';
import type { PeerStatus } from '../../../src/core/model/status.ts';
import { DsysError } from '../../../src/foundation/errors.ts';
import { benchLines, levelsChart, levelsLines } from '../../../src/ui/terminal/bench-view.ts';
import { type Column, columns } from '../../../src/ui/terminal/columns.ts';
import { failureJson, failureText } from '../../../src/ui/terminal/error-text.ts';
import {
  beliefsLines,
  endedFaultLine,
  linksLines,
  raftLines,
  ringLines,
  statusLines,
} from '../../../src/ui/terminal/status-view.ts';
import { paletteFor, plain } from '../../../src/ui/terminal/text.ts';
import {
  cluster,
  controlRow,
  group,
  names,
  nodeReport,
  peerStatus,
  status,
} from '../../cluster/status/report-facts.ts';

const answers = [status('node1', [1]), status('node2', [0, 2])];
const dead = nodeReport('node3', {
  state: 'killed',
  pid: null,
  uptimeMs: null,
  keys: null,
  leads: null,
  incarnation: null,
});
const report = clusterReport({
  cluster,
  nodes: [nodeReport('node1'), nodeReport('node2', { leads: 2, pid: 4102 }), dead],
  answers,
});

describe('a table on a narrow terminal', () => {
  const rows = [{ name: 'node1', port: '7400', words: 'one two three four five six seven' }];
  const shape: Column<(typeof rows)[number]>[] = [
    { title: 'NAME', cell: ({ name }) => name },
    { title: 'PORT', cell: ({ port }) => port, dropOrder: 1 },
    { title: 'WORDS', cell: ({ words }) => words, wraps: true },
  ];

  it('continues the last column on the next line', async () => {
    expect(await columns(rows, shape, 35)).toEqual([
      'NAME   PORT  WORDS',
      'node1  7400  one two three four',
      '             five six seven',
    ]);
  });

  it('omits columns if there is not enough space', async () => {
    expect(await columns(rows, shape, 28)).toEqual([
      'NAME   WORDS',
      'node1  one two three four',
      '       five six seven',
    ]);
  });
});

describe('the quorum without a leader', () => {
  /** Every node answers. `doubt` is what a node says about the peers that it does not hear. */
  const textWith = async (
    hears: (one: string, peer: string) => boolean,
    doubt: Partial<PeerStatus>,
  ) => {
    const answers = names.map((name) => {
      const others = names.filter((peer) => peer !== name);
      const peers = others.map((peer) => peerStatus(peer, hears(name, peer) ? {} : doubt));
      return status(name, [], { peers });
    });
    const nodes = names.map((name) => nodeReport(name));
    return (await statusLines(clusterReport({ cluster, nodes, answers }), plain)).join('\n');
  };

  it('is OK during an election', async () => {
    expect(await textWith(() => true, {})).toContain('no leader  quorum OK 3/3');
  });

  it.each<Partial<PeerStatus>>([
    { connected: false },
    { belief: 'suspect' },
    { belief: 'unknown' },
    { phi: 29 },
  ])('is lost if every node says %j of the others', async (doubt) => {
    expect(await textWith(() => false, doubt)).toContain('no leader  quorum LOST 1/3');
  });

  it('counts only nodes that hear each other', async () => {
    const doubt = { belief: 'dead' } as const;
    expect(await textWith((_, peer) => peer !== 'node1', doubt)).toContain('quorum OK 2/3');
    expect(await textWith((_, peer) => peer === 'node1', doubt)).toContain('quorum LOST 1/3');
  });
});

describe('the status', () => {
  it('has one line per node, also for dead ones', async () => {
    expect(await statusLines(report, plain)).toEqual([
      'CLUSTER lab  3 nodes  degraded: node3 is down, all data is available',
      'NODE   STATE   ROLE      TERM  COMMIT  APPLIED  LAG  LEADS  KEYS  NETWORK   PID  UPTIME',
      'node1  up      follower     4     236      236    0      1    40  ok       4101   2m10s',
      'node2  up      leader       4     236      236    0      2    40  ok       4102   2m10s',
      'node3  killed  -            -       -        -    -      -     -  -           -       -',
      'CONTROL leader node2 (term 4)  quorum OK 2/3',
      'DATA   2 partitions  RF 3  40 keys  under-replicated 2  unavailable 0  pending one-writes 0',
    ]);
  });

  it('of one node still shows the quorum of the whole cluster', async () => {
    const one = { ...report, nodes: report.nodes.filter(({ name }) => name === 'node3') };
    const [head, , row, control] = await statusLines(one, plain);
    expect(head).toBe('CLUSTER lab  3 nodes  degraded: node3 is down, all data is available');
    expect(control).toBe('CONTROL leader node2 (term 4)  quorum OK 2/3');
    expect(row).toContain('node3  killed');
  });

  it('shows moving replicas', async () => {
    const row = controlRow({
      members: ['node1', 'node2', 'node4'],
      departures: [{ node: 'node2', how: 'leaving', epoch: 2, groups: [groupId(0), groupId(2)] }],
      placement: [names, ['node1', 'node2', 'node4'], names],
    });
    const moving = clusterReport({ cluster, nodes: report.nodes, answers, control: row });
    expect((await statusLines(moving, plain)).slice(-1)).toEqual([
      'MOVES  1 of 6 replicas, node4 joining, node2 leaving (2 groups remaining)',
    ]);
  });

  it('does not call an old member joining while it waits for replicas', async () => {
    const control = controlRow({
      members: [...names, 'node4'],
      placement: [names, ['node1', 'node2', 'node4'], names],
    });
    const moving = clusterReport({
      cluster,
      nodes: report.nodes,
      answers,
      control,
      isNewcomer: () => false,
    });
    expect((await statusLines(moving, plain)).at(-1)).toBe('MOVES  1 of 6 replicas');
  });

  it('sums the lag over the partitions of a node, including one that it has not created', async () => {
    const groups = [group(0), group(1, { commitIndex: logIndex(20), appliedIndex: logIndex(18) })];
    const nodes = names.map((name) => nodeReport(name));
    const behind = clusterReport({
      cluster,
      nodes,
      answers: [...answers, status('node3', [], { groups })],
    });
    expect((await statusLines(behind, plain))[4]).toMatch(/^node3 +up +follower +4 +20 +18 +218 /);
    expect(behind.consensus.control.nodes[2]?.lag).toBe(0);
  });

  it('shows an unknown number of keys if no node answers', async () => {
    const silent = clusterReport({ cluster, nodes: [dead], answers: [] });
    const data = (await statusLines(silent, plain)).at(-1);
    expect(data).toContain('keys unknown');
    expect(data).toContain('pending one-writes unknown');
  });

  it('shows why a node crashed, with the last lines of its log', async () => {
    const crash = {
      exitCode: 1,
      code: 'disk-full',
      message: 'the disk is full',
      hint: 'free some space',
      log: '/x/node.log',
      lastLines: ['a line'],
    };
    const nodes = [nodeReport('node1', { state: 'crashed', pid: null, crash })];
    const lines = await statusLines(clusterReport({ cluster, nodes, answers: [] }), plain);
    expect(lines.slice(-4)).toEqual([
      'node1 crashed: the disk is full',
      '  → free some space',
      '  │ a line',
      '  log: /x/node.log',
    ]);
    expect(lines).toContain('CONTROL no leader  quorum LOST 0/1');
  });

  it('does not say of an ended fault when it will end', () => {
    const fault = { id: 'f1', summary: 'split node1', expires: '2999-01-01T00:00:00.000Z' };
    expect(endedFaultLine(fault as FaultReport)).toBe('ended f1 split node1');
  });

  it('shows an unknown quorum, not a lost one, if running nodes do not answer', async () => {
    const nodes = names.map((name) => nodeReport(name, { state: 'unreachable' }));
    const lines = await statusLines(clusterReport({ cluster, nodes, answers: [] }), plain);
    expect(lines.join('\n')).toContain('quorum UNKNOWN 0/3, 3 nodes not answering');
  });

  it('can show groups, shares of the ring, and what the nodes think of each other', async () => {
    expect((await raftLines(report, plain)).slice(1)).toEqual([
      'GROUP    LEADER  TERM  COMMIT  REPLICAS           AVAILABLE',
      'control  node2      4     118  node1 node2 node3  yes',
      'p1       node1      4     118  node1 node2 node3  yes',
      'p2       node2      4     118  node1 node2 node3  yes',
    ]);
    expect((await ringLines(report, plain)).slice(1)).toEqual([
      'NODE   HOLDS            LEADS            KEYS            LEADS PARTITIONS',
      'node1      2  ████████      1  ████████    40  ████████  1',
      'node2      2  ████████      1  ████████    40  ████████  2',
      'node3      2  ████████      0  ········    40  ████████  -',
      'BALANCE  max/mean: replicas 1.00  leads 1.50  keys 1.00',
    ]);
    expect((await beliefsLines(report, plain)).slice(1, 3)).toEqual([
      'FROM \\ TO  node1   node2   node3',
      'node1      -       up 0.1  up 0.1',
    ]);
    expect((await linksLines(report, plain)).slice(1, 3)).toEqual([
      'FROM \\ TO  node1      node2      node3',
      'node1      -          connected  connected',
    ]);
  });

  it('shows zones if there are any', async () => {
    const nodes = report.nodes.map((node, at) => ({ ...node, zone: at === 1 ? 'b' : '' }));
    expect((await ringLines({ ...report, nodes }, plain)).slice(1, 4)).toEqual([
      'NODE   ZONE  HOLDS            LEADS            KEYS            LEADS PARTITIONS',
      'node1  -         2  ████████      1  ████████    40  ████████  1',
      'node2  b         2  ████████      1  ████████    40  ████████  2',
    ]);
  });

  it('shows no leader or quorum for a stopped cluster', async () => {
    const nodes = names.map((name) => nodeReport(name, { state: 'stopped', pid: null }));
    const stopped = clusterReport({ cluster, nodes, answers: [] });
    expect((await raftLines(stopped, plain))[2]).toMatch(/^control +none +- +- /);
    expect((await ringLines(stopped, plain))[2]).toMatch(/^node1 +- +- +- +-$/);
  });

  it('accepts node names that are also properties of objects', async () => {
    const nodes = ['constructor', 'node2'].map((name) => nodeReport(name));
    const odd = clusterReport({ cluster, nodes, answers: [status('node2', [0])] });
    const lines = [...(await beliefsLines(odd, plain)), ...(await linksLines(odd, plain))];
    expect(lines.join('\n')).not.toContain('function');
  });

  it('removes characters that control the terminal', async () => {
    const nodes = report.nodes.map((node) => ({ ...node, zone: '\u001b[2J' }));
    expect((await ringLines({ ...report, nodes }, plain)).join('')).not.toContain('\u001b');
  });

  it('marks nodes about which the others disagree, and nodes that are running slowly', async () => {
    const dead = peerStatus('node3', { belief: 'dead', phi: 23.118, connected: false });
    const answers = [
      status('node1', [0], { peers: [peerStatus('node2'), dead], localHealth: 2 }),
      status('node2', [1]),
    ];
    const nodes = names.map((name) => nodeReport(name));
    const divided = clusterReport({ cluster, nodes, answers });
    expect((await beliefsLines(divided, plain)).slice(1, -1)).toEqual([
      'FROM \\ TO  node1   node2   node3 ≠',
      'node1      -       up 0.1  dead 23.1',
      'node2      up 0.1  -       up 0.1',
      'node3      -       -       -',
      '≠ node3: dead according to node1; up according to node2',
      'node1 is running slowly (2 of 8), so its suspicions count less',
    ]);
    expect((await linksLines(divided, plain))[2]).toBe('node1      -          connected  silent');
  });
});

describe('tables', () => {
  it('are aligned without borders or trailing spaces', async () => {
    const shape = [
      { title: 'NAME', cell: (row: string) => row },
      { title: 'LENGTH', align: 'right' as const, cell: (row: string) => String(row.length) },
    ];
    expect(await columns(['a', 'long name'], shape)).toEqual([
      'NAME       LENGTH',
      'a               1',
      'long name       9',
    ]);
    expect(await columns([], shape)).toEqual(['NAME  LENGTH']);
  });
});

describe('numbers', () => {
  it('show the result of a benchmark', () => {
    const lines = benchLines(
      { op: 'put', consistency: 'quorum', clients: 64 },
      {
        count: 1000,
        throughput: 5000,
        meanMs: 1,
        p50Ms: 1.234,
        p99Ms: 12.34,
        p999Ms: 20,
        maxMs: 30,
        failed: 1,
        unknown: 2,
        errors: { timeout: 3 },
        elapsedMs: 200,
        interrupted: true,
        prefix: 'bench/1/',
        keysLeft: 4,
      },
    );
    expect(lines).toEqual([
      'put quorum  64 in flight  5000/s',
      '  latency  p50 1.23 ms  p99 12.3 ms  p999 20.0 ms  max 30.0 ms',
      '  ok 1000  failed 1  unknown 2  (timeout 3)',
      '  interrupted after 200 ms',
      '  4 keys with the prefix bench/1/ could not be deleted',
    ]);
  });
});

describe('failures', () => {
  const error = new DsysError({
    code: 'unavailable',
    message: 'no quorum',
    hint: 'dsys start all',
  });

  it('show a message and a hint, but no stack', () => {
    expect(failureText(error)).toBe('✖ no quorum\n  → dsys start all\n');
  });

  it('are JSON of schema 1', () => {
    expect(failureJson(error)).toEqual({
      schema: 1,
      error: {
        code: 'unavailable',
        message: 'no quorum',
        hint: 'dsys start all',
        retryable: true,
        details: {},
      },
    });
  });

  it('include an unknown outcome in their details', () => {
    const unknown = new DsysError({ code: 'outcome-unknown', message: 'm', outcome: 'unknown' });
    expect(failureJson(unknown).error.details).toEqual({ outcome: 'unknown' });
  });
});

describe('colors', () => {
  it('are used only on terminals and never with NO_COLOR', () => {
    const before = process.env.NO_COLOR;
    delete process.env.NO_COLOR;
    process.env.TERM = 'xterm';
    expect(paletteFor({ isTTY: true }).red('x')).toBe('\u001B[31mx\u001B[39m');
    expect(paletteFor({ isTTY: false }).red('x')).toBe('x');
    process.env.NO_COLOR = '1';
    expect(paletteFor({ isTTY: true }).red('x')).toBe('x');
    if (before === undefined) delete process.env.NO_COLOR;
    else process.env.NO_COLOR = before;
  });
});

it('lists every node once', () => {
  expect(report.nodes.map((node) => node.name)).toEqual(names);
});

describe('conflicts', () => {
  it('have one line each, with shortened values', async () => {
    const written = (text: string | null) => ({
      value: text === null ? null : Buffer.from(text),
      text,
      json: () => null,
      version: { index: logIndex(1), hlc: { wallMs: 1_800_000_000_000, logical: 0 } },
    });
    const conflict = { key: 'k', winner: written(null), loser: written('x'.repeat(30)) };
    expect(
      await conflictLines([
        { ...conflict, isOverwritten: false },
        { ...conflict, isOverwritten: true },
      ]),
    ).toEqual([
      'KEY  LOST                      WRITTEN AT           WON',
      'k    xxxxxxxxxxxxxxxxxxxxxxx…  2027-01-15 08:00:00  (deleted)',
      'k    xxxxxxxxxxxxxxxxxxxxxxx…  2027-01-15 08:00:00  (overwritten since)',
    ]);
    expect(await conflictLines([])).toEqual(['no conflicts']);
  });
});

describe('the cost of consistency levels', () => {
  const medians = { p50Ms: 1, putP50Ms: 1.234, getP50Ms: 0.5 };
  const measured = { ...medians, leader: 'node1', p99Ms: 20, unknown: 0, stale: 3, conflicts: 1 };
  const results = [
    { ...measured, level: 'one', isQuiet: true, throughput: 4000, failed: 0 },
    { ...measured, level: 'all', isQuiet: false, throughput: 1000, failed: 7 },
  ] as const;

  it('is a table', async () => {
    expect(await levelsLines(results)).toEqual([
      'LEVEL  CLUSTER  LEADER  OPS/S  PUT P50  GET P50    P99  FAILED  STALE  CONFLICTS',
      'one    quiet    node1    4000  1.23 ms  0.50 ms  20 ms       0      3          1',
      'all    faults   node1    1000  1.23 ms  0.50 ms  20 ms       7      3          1',
    ]);
  });

  it('is a chart with bars in proportion', () => {
    const chart = levelsChart(results);
    const widths = [...chart.matchAll(/<rect x="\d+" y="\d+" width="(\d+)"/g)].map(([, w]) => w);
    expect(widths.slice(0, 2)).toEqual(['420', '105']);
    expect(chart).toContain('>all, faults<');
  });
});
