// What a PBFT cluster records, and what is told from it: another primary, and the path of a write.

import { beforeAll, expect, it } from 'vitest';
import { nodeId, tick } from '../../src/core/model/ids.ts';
import { pbftBounds } from '../../src/core/pbft/contract.ts';
import type { EntryEvent } from '../../src/database/events/node-events.ts';
import { TimelineObserver } from '../../src/simulation/cluster/observers/timeline.ts';
import { generateAnyPlan } from '../../src/simulation/cluster/plans/generate-plan.ts';
import { simulate } from '../../src/simulation/cluster/simulator.ts';
import { ClusterState } from '../../src/timeline/cluster-state.ts';
import type { TimelineEvent } from '../../src/timeline/event.ts';
import { explainElection } from '../../src/timeline/explain/election.ts';
import { explainKey } from '../../src/timeline/explain/explain.ts';
import { EventFormatter } from '../../src/timeline/format-event.ts';

/** Nodes have executed all writes that are older than this. */
const settledMs = 700;
const node1 = nodeId('node1');
const node4 = nodeId('node4');
let events: readonly TimelineEvent[];

beforeAll(async () => {
  const plan = {
    ...generateAnyPlan('told', { consensus: 'pbft', nodes: 4, ticks: 1500 }),
    pbft: pbftBounds,
    limits: {},
    network: { delayMin: 1, delayMax: 2, loss: 0, dup: 0, reorder: 0 },
    faults: [
      { kind: 'kill', node: node1, at: tick(500), for: 300 } as const,
      { kind: 'corrupt', node: node4, how: 'wrong-value', at: tick(900), for: 9000 } as const,
    ].map((fault, id) => ({ id: id + 1, turn: 0, fault })),
  };
  const timeline = new TimelineObserver(plan);
  const { failure } = await simulate(plan, { observers: [timeline] });
  expect(failure).toBeNull();
  ({ events } = timeline);
});

it('names the next primary, and why there is one', () => {
  const clusterState = new ClusterState();
  const formatter = new EventFormatter();
  const lines = [] as (string | undefined)[];
  for (const event of events) {
    lines.push(formatter.describe(event, clusterState)?.text);
    clusterState.apply(event);
  }
  expect(lines).toContain('node1 is the primary in view 0');
  expect(lines).toContain('node2 is the primary in view 1, because node1 was killed');
});

it('explains who asked for the next view', () => {
  expect(explainElection('node2', events)?.sentences).toMatchInlineSnapshot(`
    [
      "node2 is the primary in view 1, because node1 was killed.",
      "PBFT has no elections: the nodes take turns in a fixed order, and each turn is called a view.",
      "node2, node3 and node4 asked for view 1, which is the turn of node2.",
      "A new view begins when 3 of the 4 nodes ask for it.",
    ]
  `);
});

it('explains the path of the latest write', () => {
  const isWrite = (event: TimelineEvent): event is EntryEvent =>
    event.kind === 'entry' && event.keys.length > 0;
  // Busy nodes skip some events, and slow ones learn a batch from the votes of the others.
  const messagesOf = ({ index }: EntryEvent, what: string): number =>
    events.filter(
      (event) => event.kind === 'message' && event.index === index && event.what === what,
    ).length;
  const isComplete = (entry: EntryEvent): boolean =>
    messagesOf(entry, 'pre-prepare') === 3 && messagesOf(entry, 'prepare') === 9;
  // All faults are over in the end.
  const end = events.findLastIndex(({ kind }) => kind === 'fault');
  const until = (events[end]?.t ?? 0) - settledMs;
  const { t, keys } =
    events.findLast(
      (event): event is EntryEvent => isWrite(event) && event.t < until && isComplete(event),
    ) ?? expect.unreachable();
  const replicas = ['node1', 'node2', 'node3', 'node4'];
  const key = keys[0] ?? '';
  const past = events
    .slice(0, end)
    .filter((event) => event.t <= t || !isWrite(event) || !event.keys.includes(key));
  const facts = { key, partition: 1, replicas, version: 999, isRead: true, conflicts: [] };
  const { sentences, steps } = explainKey(facts, past);
  expect(sentences.join('\n')).toMatch(
    new RegExp(
      [
        `^${key} is stored by node1, node2, node3 and node4. node2 is the primary \\(view 1\\).`,
        `Its latest recorded write is in batch \\d+: \\w+, by client \\w{8}.`,
        'node2, the primary, gave it this place in the order.',
        'node1, node3 and node4 agreed \\(prepare\\).',
        'node1, node2, node3 and node4 committed it; 3 of 4 nodes are enough.',
        'node1, node2 and node3 gave the same response. The client needs 2 equal responses.',
        'node4 is corrupt, so it may have given another response.$',
      ].join('\n'),
    ),
  );
  const texts = steps.map(({ text }) => text.replace(/ \d+$/, ''));
  const count = (text: string): number => texts.filter((each) => each === text).length;
  expect(['pre-prepare', 'prepare', 'commit', 'executes'].map(count)).toEqual([3, 3, 4, 4]);
});
