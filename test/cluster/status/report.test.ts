// Tests the status report and readiness, which are computed from the responses of the nodes.

import { describe, expect, it } from 'vitest';
import { Readiness } from '../../../src/cluster/nodes/store-readiness.ts';
import { clusterReport } from '../../../src/cluster/status/report.ts';
import { groupId, logIndex, nodeId, term } from '../../../src/core/model/ids.ts';
import type { NodeStatus, PeerStatus } from '../../../src/core/model/status.ts';
import type { NodeState } from '../../../src/database/status/reachability.ts';
import { statusLines } from '../../../src/ui/terminal/status-view.ts';
import { plain } from '../../../src/ui/terminal/text.ts';
import {
  cluster,
  controlRow,
  group,
  names,
  nodeReport,
  peerStatus,
  status,
} from './report-facts.ts';

const allUp = names.map((name) => nodeReport(name));
const healthy = [status('node1', [1]), status('node2', [0]), status('node3', [2])];

describe('the report of a healthy cluster', () => {
  const report = clusterReport({ cluster, nodes: allUp, answers: healthy });

  it('names the leaders of the control group and of each partition', () => {
    expect(report.consensus.control).toMatchObject({ leader: 'node2', term: 4, voters: names });
    expect(report.consensus.partitions.map(({ id, leader }) => [id, leader])).toEqual([
      [1, 'node1'],
      [2, 'node3'],
    ]);
  });

  it('shows that everything is available and replicated, and counts each key once', () => {
    const data = {
      keys: 40,
      underReplicated: 0,
      unavailable: 0,
      pendingOneWrites: 0,
      conflicts: 0,
    };
    expect(report.data).toMatchObject(data);
  });

  it('shows the connections between nodes', () => {
    expect(report.membership.beliefs.node1).toEqual({ node2: 'up', node3: 'up' });
    expect(report.membership.links.node1).toEqual({ node2: 'connected', node3: 'connected' });
    expect(report.membership.phi.node2).toEqual({ node1: 0.12, node3: 0.12 });
    expect(report.membership.disputed).toEqual([]);
  });
});

describe('the report of a PBFT cluster', () => {
  const four = [...names, 'node4'];
  const answer = (name: string, view: number) => {
    const pbft = {
      view: term(view),
      primary: nodeId(four[view % 4] ?? ''),
      isChanging: false,
      executed: logIndex(130),
      checkpoint: logIndex(128),
    };
    const voters = four.map(nodeId);
    const role = view % 4 === four.indexOf(name) ? 'leader' : 'follower';
    const groups = [0, 1].map((number) => group(number, { voters, term: term(view), role }));
    const peers = four.filter((peer) => peer !== name).map((peer) => peerStatus(peer));
    return status(name, [], { pbft, groups, peers });
  };
  const reportOf = (answers: readonly NodeStatus[]) =>
    clusterReport({
      cluster: { ...cluster, nodes: 4, partitions: 1 },
      nodes: four.map((name) => nodeReport(name)),
      algorithm: 'pbft',
      answers,
    });

  it('does not believe a single node', () => {
    const { consensus } = reportOf(four.map((name) => answer(name, name === 'node3' ? 7 : 1)));
    expect(consensus).toMatchObject({
      algorithm: 'pbft',
      quorum: 3,
      pbft: { view: 1, primary: 'node2', executed: 130, checkpoint: 128, tolerates: 1 },
      control: { leader: 'node2', term: 1 },
    });
  });

  it('uses the words of PBFT', async () => {
    const lines = await statusLines(reportOf(four.map((name) => answer(name, 0))), plain);
    expect(lines).toContain('PBFT   primary node1 (view 0)  quorum OK 4/4');
    expect(lines[2]).toMatch(/^node1 +up +primary +0/);
    expect(lines.at(-1)).toBe(
      'DATA   20 keys  checkpoint after 128 of 130 batches  1 of 4 nodes may lie',
    );
  });
});

describe('the report of an etcd cluster of which only a follower can be reached', () => {
  const endpoints = ['a:2379', 'b:2379', 'c:2379'];
  const groups = [0, 1].map((number) => group(number, { leader: nodeId('node2') }));
  const reportOf = (hasQuorum: boolean, state: NodeState = 'unreachable') =>
    clusterReport({
      cluster: { ...cluster, partitions: 1, endpoints },
      nodes: [
        nodeReport('node1', { keys: null }),
        ...['node2', 'node3'].map((name) => nodeReport(name, { state, keys: null, leads: null })),
      ],
      answers: [status('node1', [], { groups })],
      hasQuorum,
      isEtcd: true,
    });

  it.each(['killed', 'paused'] as const)('does not name a leader that is %s', (state) => {
    expect(reportOf(true, state).consensus.control.leader).toBeNull();
  });

  it('names the leader if a quorum has just answered', async () => {
    const report = reportOf(true);
    expect(report.consensus.control.leader).toBe('node2');
    expect(report.data.unavailable).toBe(0);
    const lines = await statusLines(report, plain);
    expect(lines).toContain(
      'RAFT   leader node2 (term 4)  quorum OK, 2 nodes not reachable from here',
    );
    expect(lines.join('\n')).toContain('keys unknown');
    expect(lines).toContain('ETCD   a:2379,b:2379,c:2379');
  });

  it('does not trust the follower otherwise', () => {
    const { consensus, data } = reportOf(false);
    expect([consensus.control.leader, data.unavailable]).toEqual([null, 1]);
  });
});

describe('the report while members change', () => {
  const row = controlRow({
    members: [...names, 'node4'],
    departures: [{ node: 'node3', how: 'leaving', epoch: 2, groups: [groupId(1)] }],
    placement: [names, ['node1', 'node2', 'node4'], names],
    replicationFactor: 2,
  });
  const report = clusterReport({ cluster, nodes: allUp, answers: healthy, control: row });

  it('contains the settings and the epoch of the control group', () => {
    expect(report.cluster).toMatchObject({ replicationFactor: 2, epoch: 7 });
  });

  it('counts replicas that are still moving, and names joining and leaving nodes', () => {
    expect(report.data).toMatchObject({ replicas: 6, moving: 1, underReplicated: 0 });
    expect(report.membership.departures).toEqual([{ node: 'node3', how: 'leaving', groups: 1 }]);
    expect(report.membership.joining).toEqual([{ node: 'node4', moved: 0, total: 1 }]);
    expect(report.membership.unlisted).toEqual(['node4']);
  });

  it('names removed nodes', () => {
    const gone = controlRow({ members: ['node1', 'node2'], placement: [names, names, names] });
    const after = clusterReport({ cluster, nodes: allUp, answers: healthy, control: gone });
    expect(after.membership.removed).toEqual(['node3']);
  });

  it('does not count replicas that are far behind', () => {
    const far = group(1, { lastIndex: logIndex(1), appliedIndex: logIndex(1) });
    const ahead = { commitIndex: logIndex(5000), lastIndex: logIndex(5000) };
    const lead = group(1, { role: 'leader', leader: nodeId('node1'), ...ahead });
    const answers = [
      status('node1', [1], { groups: [group(0), lead, group(2)] }),
      status('node2', [0], { groups: [group(0), group(1, ahead), group(2)] }),
      status('node3', [2], { groups: [group(0), far, group(2)] }),
    ];
    const lagging = clusterReport({ cluster, nodes: allUp, answers });
    expect(lagging.data.underReplicated).toBe(1);
  });
});

describe('a node that answers', () => {
  /** node1 leads everything. */
  function reportWith(observer: string, about: PeerStatus) {
    const answers = names.map((name) =>
      status(name, name === 'node1' ? [0, 1, 2] : [], name === observer ? { peers: [about] } : {}),
    );
    const { consensus, data } = clusterReport({ cluster, nodes: allUp, answers });
    return [consensus.control.cutOff, data.underReplicated];
  }

  it('is cut off if the leader does not hear it, or it does not hear the leader', () => {
    const silent = { belief: 'suspect', silentMs: 2000 } as const;
    expect(reportWith('node1', peerStatus('node3', silent))).toEqual([['node3'], 2]);
    expect(reportWith('node1', peerStatus('node3', { connected: false }))).toEqual([['node3'], 2]);
    expect(reportWith('node3', peerStatus('node1', silent))).toEqual([['node3'], 2]);
  });

  it.each(['suspect', 'dead'] as const)('is not cut off by the rumour that it is %s', (belief) => {
    expect(reportWith('node1', peerStatus('node3', { belief }))).toEqual([[], 0]);
  });
});

describe('the report after a node was killed', () => {
  it('names no leader until there is a new one', () => {
    const followers = healthy.filter((answer) => answer.node !== 'node2');
    const report = clusterReport({ cluster, nodes: allUp, answers: followers });
    expect(report.consensus.control.leader).toBeNull();
    const dead = report.consensus.control.nodes.find((node) => node.name === 'node2');
    expect(dead).toEqual({
      name: 'node2',
      role: null,
      term: null,
      commitIndex: null,
      appliedIndex: null,
      lag: null,
      votedFor: null,
      logLength: null,
    });
    expect(report.data.underReplicated).toBe(2);
    expect(report.data.unavailable).toBe(0);
  });

  it('ignores a deposed leader with an older term', () => {
    const newer = group(0, { role: 'leader', term: term(5), leader: nodeId('node3') });
    const groups = [newer, group(1), group(2, { role: 'leader' })];
    const answers = [healthy[0], healthy[1], status('node3', [], { groups })].flatMap(
      (answer) => answer ?? [],
    );
    const report = clusterReport({ cluster, nodes: allUp, answers });
    expect(report.consensus.control).toMatchObject({ leader: 'node3', term: 5 });
  });

  it('shows partitions without a majority as unavailable', () => {
    const nodes = allUp.map((node, at) =>
      at === 0 ? node : nodeReport(node.name, { state: 'killed' }),
    );
    const report = clusterReport({ cluster, nodes, answers: [status('node1', [1])] });
    expect(report.data).toMatchObject({ underReplicated: 2, unavailable: 2 });
  });

  it('contains every field if no node answers', () => {
    const report = clusterReport({ cluster, nodes: allUp, answers: [] });
    expect(report.consensus.control).toMatchObject({ leader: null, term: 0, voters: names });
    expect(report.consensus.partitions).toHaveLength(2);
    expect(report.data).toMatchObject({ keys: 0, underReplicated: 2, unavailable: 2 });
  });
});

describe('a cluster', () => {
  const plan = { nodes: names, partitions: 2 };

  it('is ready if all nodes answer and are connected, and every leader has committed in its term', () => {
    expect(new Readiness(plan).missing(healthy)).toEqual([]);
  });

  it('is not ready if a node does not answer', () => {
    const missing = new Readiness(plan).missing(healthy.slice(0, 2));
    expect(missing).toContain('node3 is not answering');
    expect(missing).toContain('1 of 3 groups have no leader');
  });

  it('is not ready if two nodes are not connected', () => {
    const peers = [peerStatus('node2', { connected: false, silentMs: 900 })];
    const answers = [status('node1', [1], { peers }), ...healthy.slice(1)];
    expect(new Readiness(plan).missing(answers)).toEqual(['node1 is not connected to node2']);
  });

  it('is ready when a leader has committed the entries that it had at first, without waiting for later ones', () => {
    const readiness = new Readiness(plan);
    const at = (last: number, commit: number) => {
      const leading = group(0, {
        role: 'leader',
        lastIndex: logIndex(last),
        commitIndex: logIndex(commit),
      });
      return [
        status('node1', [1]),
        status('node2', [], { groups: [leading] }),
        status('node3', [2]),
      ];
    };
    expect(readiness.missing(at(10, 9))).toEqual(['1 of 3 groups have no leader']);
    expect(readiness.missing(at(14, 10))).toEqual([]);
  });
});
