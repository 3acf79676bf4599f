// The recorder, fed by the nodes of a simulated cluster with faults.

import { beforeAll, describe, expect, it } from 'vitest';
import type { MachineView, Observer } from '../../../src/simulation/cluster/observers/observers.ts';
import { TimelineObserver } from '../../../src/simulation/cluster/observers/timeline.ts';
import { generatePlan } from '../../../src/simulation/cluster/plans/generate-plan.ts';
import { simulate } from '../../../src/simulation/cluster/simulator.ts';
import { clusterStateAt } from '../../../src/timeline/cluster-state.ts';
import { formatEvents, parseEvents, type TimelineEvent } from '../../../src/timeline/event.ts';

const plan = generatePlan('7', { members: 'fixed', ticks: 1500 });

/** Keeps the machines, to compare them with the timeline at the end. */
class Machines implements Observer {
  readonly byName = new Map<string, MachineView>();

  onStart(machine: MachineView): void {
    this.byName.set(machine.name, machine);
  }
}

const timeline = new TimelineObserver(plan);
const machines = new Machines();
let events: readonly TimelineEvent[];

beforeAll(async () => {
  const { failure } = await simulate(plan, { observers: [timeline, machines] });
  expect(failure).toBeNull();
  ({ events } = timeline);
});

const ofKind = <Kind extends TimelineEvent['kind']>(kind: Kind) =>
  events.filter((event): event is Extract<TimelineEvent, { kind: Kind }> => event.kind === kind);

describe('the timeline of a simulated run', () => {
  it('is in order of time', () => {
    const times = events.map(({ t }) => t);
    expect(times).toEqual([...times].sort((a, b) => a - b));
  });

  it('ends with the roles, terms and leaders that the nodes have', () => {
    const clusterState = clusterStateAt(events, Number.POSITIVE_INFINITY);
    expect(machines.byName.size).toBe(plan.nodes);
    for (const [name, { node }] of machines.byName) {
      for (const [group, replica] of clusterState.nodes.get(name)?.replicas ?? []) {
        const raft = node?.replica(group as never)?.raft;
        const { role, term, leader } = raft ?? {};
        expect({ role, term, leader }).toEqual(replica);
      }
      // A node whose disk is damaged does not run.
      expect(clusterState.nodes.get(name)?.replicas.size === 0).toBe(node === null);
    }
  });

  it('has the same entry at the same position on every node, except after an election', () => {
    const known = new Map<string, string>();
    for (const { group, index, term, what, keys } of ofKind('entry')) {
      const position = `${group} ${index} ${term}`;
      const entry = `${what} ${keys}`;
      expect(known.get(position) ?? entry).toBe(entry);
      known.set(position, entry);
    }
    expect(known.size).toBeGreaterThan(100);
  });

  it('has each operation after its beginning, and says why one failed', () => {
    const operations = ofKind('operation');
    expect(operations.length).toBeGreaterThan(100);
    for (const { ms, outcome, why } of operations) {
      expect(ms).toBeGreaterThanOrEqual(0);
      if (outcome !== 'ok') expect(why).not.toBeNull();
    }
    expect(operations.some(({ outcome }) => outcome !== 'ok')).toBe(true);
  });

  it('has a start and an end of every fault that ended', () => {
    const faults = ofKind('fault');
    const ends = faults.filter(({ phase }) => phase === 'end');
    expect(ends.length).toBeGreaterThan(0);
    for (const { id } of ends)
      expect(faults.some((fault) => fault.id === id && fault.phase === 'start')).toBe(true);
  });

  it('survives being written to a file whose last line is damaged', () => {
    const text = formatEvents(events);
    const found = parseEvents(text.slice(0, -5));
    expect(found).toHaveLength(events.length - 1);
    expect(found[3]).toMatchObject({ kind: events[3]?.kind });
  });
});
