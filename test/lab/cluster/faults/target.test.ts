// Tests how a TARGET argument selects nodes.

import { describe, expect, it } from 'vitest';
import { quorumOf } from '../../../../src/core/model/configuration.ts';
import { DsysError } from '../../../../src/foundation/errors.ts';
import {
  drawTargets,
  expectNode,
  needsLeader,
  type TargetFacts,
} from '../../../../src/lab/cluster/faults/target.ts';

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
    expect(drawTargets(['node2'], five, 's').nodes).toEqual(['node2']);
    expect(drawTargets(['2'], five, 's').nodes).toEqual(['node2']);
    expect(drawTargets(['node3,node1'], five, 's').nodes).toEqual(['node1', 'node3']);
    expect(drawTargets(['5', 'node1', '5'], five, 's').nodes).toEqual(['node1', 'node5']);
  });

  it('are marked as selected by name, not randomly', () => {
    expect(drawTargets(['1,2'], five, 's')).toMatchObject({ named: true, seed: null });
    expect(drawTargets(['all'], five, 's')).toMatchObject({ named: false, seed: null });
  });

  it('are refused if unknown, with a suggestion', () => {
    expect(codeOf(() => drawTargets(['nod2'], five, 's'))).toBe(
      'node-not-found: did you mean node2?',
    );
    expect(codeOf(() => drawTargets(['leadr'], five, 's'))).toBe(
      'node-not-found: did you mean leader?',
    );
    expect(codeOf(() => drawTargets(['9'], five, 's'))).toContain('node-not-found');
    expect(codeOf(() => expectNode('node9', five.nodes))).toContain('node-not-found');
  });

  it('are refused if empty', () => {
    for (const words of [[''], [','], ['', '']]) {
      expect(codeOf(() => drawTargets(words, five, 's'))).toMatch(/^usage: use node names/);
    }
  });
});

describe('roles', () => {
  it('select the leader or all other available nodes', () => {
    expect(drawTargets(['leader'], five, 's').nodes).toEqual(['node2']);
    const facts = { ...five, candidates: ['node1', 'node2', 'node5'] };
    expect(drawTargets(['followers'], facts, 's').nodes).toEqual(['node1', 'node5']);
  });

  it('fail if there is no leader', () => {
    const facts = { ...five, leader: null };
    expect(codeOf(() => drawTargets(['leader'], facts, 's'))).toContain('unavailable');
    expect(codeOf(() => drawTargets(['followers'], facts, 's'))).toContain('unavailable');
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
      (word) => drawTargets([word], five, 'seed').nodes.length,
    );
    expect(counts).toEqual([1, 2, 3, 5]);
    const facts = { ...five, candidates: ['node3', 'node4'] };
    expect(drawTargets(['one'], facts, 'x').nodes[0]).toMatch(/node[34]/);
    expect(drawTargets(['majority'], facts, 'x').nodes).toEqual(['node3', 'node4']);
  });

  it('select the same nodes for the same seed, which is part of the result', () => {
    for (const word of ['one', 'minority', 'majority', 'random']) {
      const first = drawTargets([word], five, '42');
      expect(drawTargets([word], five, '42')).toEqual(first);
      expect(first.seed).toBe('42');
    }
  });

  it('can select every node, depending on the seed', () => {
    const drawn = Array.from(
      { length: 60 },
      (_, seed) => drawTargets(['one'], five, `${seed}`).nodes,
    );
    expect(new Set(drawn.flat()).size).toBe(5);
  });

  it('select one node for `random`, as for `one`', () => {
    const sizes = Array.from(
      { length: 60 },
      (_, seed) => drawTargets(['random'], five, `${seed}`).nodes.length,
    );
    expect(new Set(sizes)).toEqual(new Set([1]));
  });

  it('follow from the quorum: that of seven nodes is larger in a PBFT cluster', () => {
    const nodes = [...five.nodes, 'node6', 'node7'];
    const seven = { ...five, nodes, candidates: nodes, quorum: quorumOf('pbft', 7) };
    expect(drawTargets(['majority'], seven, 's').nodes).toHaveLength(5);
    expect(drawTargets(['minority'], seven, 's').nodes).toHaveLength(2);
    expect(drawTargets(['primary'], seven, 's').nodes).toEqual(['node2']);
    expect(drawTargets(['backups'], seven, 's').nodes).toHaveLength(6);
  });

  it('have no minority for two nodes', () => {
    const nodes = ['node1', 'node2'];
    const two = { nodes, candidates: nodes, leader: 'node1', quorum: 2 };
    expect(codeOf(() => drawTargets(['minority'], two, 's'))).toContain('invalid-argument');
  });
});
