// The replicas in the timeline of a simulated cluster.

import { beforeEach, expect, it, vi } from 'vitest';
import { viewOfReplica, viewOfRow } from '../../src/core/calls/replica-query.ts';
import { TimelineObserver } from '../../src/simulation/cluster/observers/timeline.ts';
import { generatePlan } from '../../src/simulation/cluster/plans/generate-plan.ts';
import { simulate } from '../../src/simulation/cluster/simulator.ts';

vi.mock('../../src/core/calls/replica-query.ts', { spy: true });

beforeEach(() => void vi.clearAllMocks());

const views = (): number =>
  vi.mocked(viewOfReplica).mock.calls.length + vi.mocked(viewOfRow).mock.calls.length;

it.each(['raft', 'pbft'] as const)(
  'a %s cluster describes no replica unless it is watched, and watching does not change the run',
  async (consensus) => {
    const plan = generatePlan('7', { ticks: 400, ...(consensus === 'pbft' && { consensus }) });
    const unwatched = await simulate(plan);
    expect(views()).toBe(0);
    const timeline = new TimelineObserver(plan);
    const watched = await simulate(plan, { observers: [timeline] });
    expect(views()).toBeGreaterThan(0);
    expect(timeline.events.some((event) => event.kind === 'replica' && event.state?.value)).toBe(
      true,
    );
    expect(watched.traceHash).toBe(unwatched.traceHash);
  },
);
