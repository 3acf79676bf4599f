// Tests what blocks a change of the members, and what does not.

import { expect, it } from 'vitest';
import { findBlockers } from '../../../src/cluster/membership/blockers.ts';
import type { Need } from '../../../src/cluster/membership/pending-moves.ts';
import { nodeId } from '../../../src/core/model/ids.ts';
import { groupViews } from '../../../src/database/status/group-views.ts';
import type { NodeState } from '../../../src/database/status/reachability.ts';
import type { LiveEffect } from '../../../src/foundation/faults/kinds.ts';
import { controlRow, names, nodeReport, status } from '../status/report-facts.ts';

const members = [...names, 'node4'];
const toNode4 = { group: 1, receivers: ['node4'] };
const isolate = (node: string): LiveEffect => ({
  kind: 'isolate',
  node: nodeId(node),
  breaks: false,
});

function blockers(
  need: Need,
  states: Record<string, NodeState>,
  lastingEffects: LiveEffect[] = [],
  leads = [0, 1],
): string[] {
  const nodes = members.map((name) => nodeReport(name, { state: states[name] ?? 'up' }));
  const row = controlRow({ members, placement: [names, names] });
  const views = groupViews([status('node1', leads)], 2);
  return findBlockers({ report: { nodes }, row, views, lastingEffects }, [need]).map(
    ({ text }) => text,
  );
}

it('a move is not blocked by a minority, or by a node that does not respond to clients', () => {
  expect(blockers(toNode4, { node2: 'killed', node3: 'unreachable' })).toEqual([]);
});

it('a move is not blocked by an election that a majority can win', () => {
  expect(blockers(toNode4, {}, [isolate('node1')], [])).toEqual([]);
});

it('a move is blocked if no voter of its group responds to clients', () => {
  const refusals = names.map(
    (node): LiveEffect => ({
      kind: 'clients',
      node: nodeId(node),
      how: 'refuse',
      delayMs: 0,
      first: null,
    }),
  );
  expect(blockers(toNode4, {}, refusals.slice(1), [])).toEqual([]);
  expect(blockers(toNode4, {}, refusals, [])).toEqual(
    names.map((node) => `${node} does not respond to clients`),
  );
});

it('a move is blocked without a majority', () => {
  expect(blockers(toNode4, { node2: 'paused' }, [isolate('node3')])).toEqual([
    'node2 is paused',
    'node1 cannot replicate to node3',
  ]);
});

it('a dead node is not expected to win an election, although its links are the best', () => {
  const link = { from: [nodeId('node1')], to: [nodeId('node2')], oneWay: true };
  expect(
    blockers(toNode4, { node3: 'killed' }, [{ kind: 'flaky', ...link, share: 1 }], []),
  ).toEqual(['node1 cannot replicate to node2', 'node3 is not running']);
});

it('a move is blocked if its new voters could not elect a leader', () => {
  const link = { from: [nodeId('node2')], to: [nodeId('node3')], oneWay: false };
  const to = (...wanted: string[]) =>
    blockers({ group: 1, wanted }, {}, [{ kind: 'flaky', ...link, share: 1 }]);
  expect(to('node2', 'node3')).toEqual(['node2 cannot replicate to node3']);
  expect(to('node1', 'node3')).toEqual([]);
});

it('a move is blocked by the nodes that take part in it', () => {
  expect(blockers(toNode4, { node4: 'crashed' })).toEqual(['node4 is not running']);
  expect(blockers({ group: 1, leaver: 'node2' }, { node2: 'paused' })).toEqual(['node2 is paused']);
  const full = { kind: 'disk-full', node: nodeId('node4') } as const;
  expect(blockers(toNode4, {}, [full])).toEqual(['the disk of node4 is full']);
  const slow = { kind: 'disk-slow', node: nodeId('node2'), delayMs: 60_000 } as const;
  expect(blockers({ group: 1, leaver: 'node2' }, {}, [slow])).toEqual([
    'the disk of node2 is too slow',
  ]);
});

it.each([
  ['silent', ['node1 cannot replicate to node4']],
  ['bad-signature', ['node1 cannot replicate to node4']],
  ['replay', []],
  ['wrong-value', []],
] as const)('a move to a node that is corrupt in the way %s has the blockers %j', (how, texts) => {
  expect(blockers(toNode4, {}, [{ kind: 'corrupt', node: nodeId('node4'), how }])).toEqual(texts);
});

it('a move is blocked if no possible leader hears from the control group', () => {
  const nodes = members.map((name) => nodeReport(name, { state: 'up' }));
  const row = controlRow({ members, placement: [names, ['node4']] });
  const views = groupViews([status('node1', [0])], 2).map((view, group) =>
    group === 0 ? view : { ...view, leader: 'node4', voters: ['node4'] },
  );
  const facts = { report: { nodes }, row, views, lastingEffects: [isolate('node4')] };
  expect(findBlockers(facts, [{ group: 1 }])).toEqual([
    { node: 'node4', text: 'node1 cannot replicate to node4' },
  ]);
});
