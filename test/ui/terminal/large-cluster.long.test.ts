// Tests that every view of 30 nodes fits a terminal of 80 columns.

import { describe, expect, it } from 'vitest';
import { faultReport } from '../../../src/cluster/faults/faults.ts';
import { clusterReport } from '../../../src/cluster/status/report.ts';
import { logIndex, nodeId } from '../../../src/core/model/ids.ts';
import { viewLines, views } from '../../../src/ui/cli/cluster/status.ts';
import { plain } from '../../../src/ui/terminal/text.ts';
import { TopView } from '../../../src/ui/terminal/top-view.ts';
import {
  cluster,
  group,
  nodeReport,
  peerStatus,
  status,
} from '../../cluster/status/report-facts.ts';
import { useTerminal } from './terminal.ts';

/** Each node has lost its connection to a third of the others. */
function reportWith(prefix: string, down: number) {
  const names = Array.from({ length: 30 }, (_, at) => nodeId(`${prefix}${at + 1}`));
  const answers = names.slice(down).map((name, own) => {
    const groups = names.flatMap((_, id) => {
      const voters = id === 0 ? names : [...names, ...names].slice(id, id + 3);
      const role = voters.at(-1) === name ? 'leader' : 'pre-candidate';
      const log = { commitIndex: logIndex(1_000_000 + id), logLength: 100_000 };
      return voters.includes(name) ? group(id, { voters, role, votedFor: name, ...log }) : [];
    });
    const peers = names.map((peer, at) =>
      peerStatus(peer, (at + own) % 3 ? {} : { connected: false, belief: 'dead' }),
    );
    return status(name, [], { groups, peers, localHealth: 3 });
  });
  const nodes = names.map((name, at) =>
    nodeReport(name, {
      state: at < down ? 'unreachable' : 'suspect',
      zone: prefix.repeat(2),
      labels: { zone: prefix.repeat(2), role: 'worker' },
      keys: 1_000_000,
      joinedAt: '2020-01-01T00:00:00Z',
      lastSeen: '2020-01-01T00:00:00Z',
      disturbances: `cut from ${names.slice(-4).join()}, slow +100ms`,
    }),
  );
  const effect = { kind: 'drop', message: 'vote', from: names, to: [], oneWay: false } as const;
  const faults = [faultReport({ id: 'f1', since: 0, expires: null, effect })];
  return clusterReport({
    cluster: { ...cluster, name: prefix, nodes: 30, partitions: 29 },
    nodes,
    answers,
    faults,
  });
}

describe.each([
  ['node', 0],
  ['node', 30],
  ['n'.repeat(30), 14],
])('with names like %s1 and %i nodes down', (prefix, down) => {
  const report = reportWith(prefix, down);

  it.each(views)('the view %s fits, and begins with the health', async (view) => {
    useTerminal();
    const lines = await viewLines(report, view, plain);
    expect(lines.join('\n')).not.toMatch(/.{81}|NaN|undefined/);
    expect(lines[0]).toContain(`30 nodes  ${report.health}:`);
    // Only sentences may be wrapped as a whole. A row of a table has gaps between its cells.
    expect(lines.filter((line) => /^(n|p\d|NODE|FROM|LEADER).* {2}.*\n/.test(line))).toEqual([]);
    if (view === 'nodes') expect(lines.join('\n')).toMatch(/LAG.*role=worker/s);
  });

  it('top fits', () => {
    const { nodes, health, healthReason } = report;
    const top = new TopView();
    top.apply(
      nodes.map(({ name, state }) => ({ t: 0, kind: 'condition', node: name, condition: state })),
    );
    top.apply([{ t: 0, kind: 'health', health, healthReason }]);
    const lines = top.draw({ columns: 80, rows: 24, now: 0, palette: plain });
    expect(lines.join('\n')).not.toMatch(/.{81}/);
    expect(lines.length).toBeLessThanOrEqual(24);
  });
});
