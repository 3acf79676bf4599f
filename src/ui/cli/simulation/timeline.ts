// A run of `dsys sim` as a timeline with its verdict, for the page.

import { count } from '../../../foundation/phrases.ts';
import { EventLog } from '../../../simulation/cluster/observers/event-log.ts';
import { TimelineObserver } from '../../../simulation/cluster/observers/timeline.ts';
import type { Outcome } from '../../../simulation/cluster/outcome.ts';
import type { Plan } from '../../../simulation/cluster/plans/plan.ts';
import {
  planOf,
  type Script,
  simulateScript,
} from '../../../simulation/cluster/simulated-system.ts';
import type { TimelineEvent } from '../../../timeline/event.ts';
import { withVerdict } from '../../../timeline/verdict.ts';
import { runPlan } from './run.ts';

export interface SimulatedTimeline {
  readonly outcome: Outcome;
  readonly events: readonly TimelineEvent[];
}

export async function timelineOfPlan(plan: Plan): Promise<SimulatedTimeline> {
  const timeline = new TimelineObserver(plan);
  const eventLog = new EventLog(plan);
  const outcome = await runPlan(plan, { observers: [timeline, eventLog.observer] });
  const story = outcome.failure === null ? [] : eventLog.linesFor(outcome.failureScope);
  return checked(timeline.events, outcome, story);
}

export async function timelineOfScript(script: Script, seed: string): Promise<SimulatedTimeline> {
  const timeline = new TimelineObserver(planOf(script, seed));
  return checked(timeline.events, await simulateScript(script, seed, timeline.emit, timeline), []);
}

export function outcomeText({ failure }: Outcome): string {
  return failure === null ? 'all guarantees hold' : `${failure.invariant}: ${failure.message}`;
}

function checked(
  events: readonly TimelineEvent[],
  outcome: Outcome,
  story: readonly string[],
): SimulatedTimeline {
  const { failure, ticks, traceHash } = outcome;
  const faults = events.filter((event) => event.kind === 'fault' && event.phase === 'start');
  const facts = {
    verdict: failure === null ? 'valid' : 'invalid',
    why: outcomeText(outcome),
    story,
    evidence: [`${count(ticks, 'tick')}, ${count(faults.length, 'fault')}, trace ${traceHash}`],
  } as const;
  return { outcome, events: withVerdict(events, facts) };
}
