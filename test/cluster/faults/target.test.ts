// Tests how a TARGET argument selects nodes.

import { describe, expect, it } from 'vitest';
import {
  expectNode,
  linksOf,
  needsLeader,
  partitionOf,
  selectTargets,
  shapedSplit,
  type TargetFacts,
} from '../../../src/cluster/faults/target.ts';
import { quorumOf } from '../../../src/core/model/configuration.ts';
import { nodeId } from '../../../src/core/model/ids.ts';
import { DsysError } from '../../../src/foundation/errors.ts';

const five: TargetFacts = {
  nodes: ['node1', 'node2', 'node3', 'node4', 'node5'],
  candidates: ['node1', 'node2', 'node3', 'node4', 'node5'],
  leader: 'node2',
  quorum: 3,
};

function codeOf(work: () => unknown): string {
  try {
    work();
  } catch (cause) {
    if (cause instanceof DsysError) return `${cause.code}: ${cause.hint}`;
    throw cause;
  }
  return 'no error';
}

describe('node names', () => {
  it('can be names, numbers and lists of both; the result has the order of the cluster without duplicates', () => {
    expect(selectTargets(['node2'], five, 's').nodes).toEqual(['node2']);
    expect(selectTargets(['2'], five, 's').nodes).toEqual(['node2']);
    expect(selectTargets(['node3,node1'], five, 's').nodes).toEqual(['node1', 'node3']);
    expect(selectTargets(['5', 'node1', '5'], five, 's').nodes).toEqual(['node1', 'node5']);
  });

  it('are marked as selected by name, not randomly', () => {
    expect(selectTargets(['1,2'], five, 's')).toMatchObject({ named: true, seed: null });
    expect(selectTargets(['all'], five, 's')).toMatchObject({ named: false, seed: null });
  });

  it('are refused if unknown, with a suggestion', () => {
    expect(codeOf(() => selectTargets(['nod2'], five, 's'))).toBe(
      'node-not-found: did you mean node2?',
    );
    expect(codeOf(() => selectTargets(['leadr'], five, 's'))).toBe(
      'node-not-found: did you mean leader?',
    );
    expect(codeOf(() => selectTargets(['9'], five, 's'))).toContain('node-not-found');
    expect(codeOf(() => expectNode('node9', five.nodes))).toContain('node-not-found');
  });

  it('are refused if empty', () => {
    for (const words of [[''], [','], ['', '']]) {
      expect(codeOf(() => selectTargets(words, five, 's'))).toMatch(/^usage: use node names/);
    }
  });
});

describe('roles', () => {
  it('select the leader or all other available nodes', () => {
    expect(selectTargets(['leader'], five, 's').nodes).toEqual(['node2']);
    const facts = { ...five, candidates: ['node1', 'node2', 'node5'] };
    expect(selectTargets(['followers'], facts, 's').nodes).toEqual(['node1', 'node5']);
  });

  it('fail if there is no leader', () => {
    const facts = { ...five, leader: null };
    expect(codeOf(() => selectTargets(['leader'], facts, 's'))).toContain('unavailable');
    expect(codeOf(() => selectTargets(['followers'], facts, 's'))).toContain('unavailable');
  });

  it('determine the leader only if it is needed', () => {
    expect(needsLeader(['node1,leader'])).toBe(true);
    expect(needsLeader(['followers'])).toBe(true);
    expect(needsLeader(['minority', 'node1'])).toBe(false);
  });
});

describe('quantities', () => {
  it('select that many of the available nodes', () => {
    const counts = ['one', 'minority', 'majority', 'all'].map(
      (word) => selectTargets([word], five, 'seed').nodes.length,
    );
    expect(counts).toEqual([1, 2, 3, 5]);
    const facts = { ...five, candidates: ['node3', 'node4'] };
    expect(selectTargets(['one'], facts, 'x').nodes[0]).toMatch(/node[34]/);
    expect(selectTargets(['majority'], facts, 'x').nodes).toEqual(['node3', 'node4']);
  });

  it('select the same nodes for the same seed, which is part of the result', () => {
    for (const word of ['one', 'minority', 'majority', 'random']) {
      const first = selectTargets([word], five, '42');
      expect(selectTargets([word], five, '42')).toEqual(first);
      expect(first.seed).toBe('42');
    }
  });

  it('can select every node, depending on the seed', () => {
    const drawn = Array.from(
      { length: 60 },
      (_, seed) => selectTargets(['one'], five, `${seed}`).nodes,
    );
    expect(new Set(drawn.flat()).size).toBe(5);
  });

  it('select one node for `random`, as for `one`', () => {
    const sizes = Array.from(
      { length: 60 },
      (_, seed) => selectTargets(['random'], five, `${seed}`).nodes.length,
    );
    expect(new Set(sizes)).toEqual(new Set([1]));
  });

  it('follow from the quorum: that of seven nodes is larger in a PBFT cluster', () => {
    const nodes = [...five.nodes, 'node6', 'node7'];
    const seven = { ...five, nodes, candidates: nodes, quorum: quorumOf('pbft', 7) };
    expect(selectTargets(['majority'], seven, 's').nodes).toHaveLength(5);
    expect(selectTargets(['minority'], seven, 's').nodes).toHaveLength(2);
    expect(selectTargets(['primary'], seven, 's').nodes).toEqual(['node2']);
    expect(selectTargets(['backups'], seven, 's').nodes).toHaveLength(6);
  });

  it('have no minority for two nodes', () => {
    const nodes = ['node1', 'node2'];
    const two = { nodes, candidates: nodes, leader: 'node1', quorum: 2 };
    expect(codeOf(() => selectTargets(['minority'], two, 's'))).toContain('invalid-argument');
  });
});

describe('a refused split or link', () => {
  const how = { oneWay: false, breaks: false };
  const split = (nodes: string[], ...sets: string[][]) => {
    const groups = sets.map((set) => set.map(nodeId));
    return codeOf(() => partitionOf(groups, { nodes, ...how }));
  };
  const shape = (name: 'ring' | 'bridge', nodes: string[]) =>
    codeOf(() => shapedSplit(name, { nodes, file: { birth: {} } } as never, how));
  const nodes = ['node4', 'node5', 'node6'];

  it('has an example with nodes that exist', () => {
    const example = 'groups with spaces: node4,node5 node6';
    expect(split(nodes, nodes)).toContain(example);
    expect(split(nodes, ['node4'], ['node4'])).toContain(example);
    expect(split(['db1', 'db2'], ['db1', 'db2'])).toMatch(/groups with spaces: db1 db2$/);
    expect(shape('ring', nodes)).toMatch(/dsys split node4$/);
    expect(shape('bridge', ['db1', 'db2'])).toMatch(/dsys split db1$/);
  });

  it('suggests no other split if there is only one node', () => {
    const refusal = 'invalid-argument: use a cluster with more nodes';
    expect(split(['node2'], ['node2'])).toBe(refusal);
    expect(split(['node2'], ['node2'], ['node2'])).toBe(refusal);
    expect(shape('ring', ['node2'])).toBe(refusal);
    expect(shape('bridge', ['node2'])).toBe(refusal);
  });

  it('says how to select all links of a node that is named twice', () => {
    expect(codeOf(() => linksOf([[nodeId('node4')], [nodeId('node4')]], false))).toBe(
      'invalid-argument: name node4 once for all its links, or two different nodes for the link between them',
    );
  });
});
