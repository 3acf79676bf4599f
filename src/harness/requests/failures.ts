// Tells a confirmed finding from the steps of its run, for the terminal and for the page.

import type { TimelineEvent } from '../../timeline/event.ts';
import { withVerdict } from '../../timeline/verdict.ts';
import { provesNothing } from '../../verification/requests/plans/survey.ts';
import { type Cause, requestOf } from '../../verification/requests/report/causes.ts';
import { formatFinding, trialOf } from '../../verification/requests/report/findings.ts';
import { ofCommand } from '../../verification/requests/report/wording.ts';
import type { RequestWarning } from '../../verification/requests/types.ts';
import {
  formatAdviceOn,
  formatStory,
  withDifferences,
} from '../../verification/trace/finding-story.ts';
import { eventsOfSteps } from '../../verification/trace/step-events.ts';
import type { Steps } from './live-runs.ts';
import type { LiveService } from './live-service.ts';
import { program, server } from './server-proxy.ts';

export interface LiveFailure extends RequestWarning {
  readonly advice: readonly string[];
  readonly events: readonly TimelineEvent[];
}

/** Throws if the path has failed without faults, because that is no verdict on the application. */
export function explain(
  cause: Cause,
  run: Steps | undefined,
  { hosts, redis }: LiveService,
): LiveFailure {
  const { id, example, findings } = cause;
  const message = formatFinding(example, ofCommand);
  const advice = formatAdviceOn(cause, run?.steps ?? [], hosts, ofCommand);
  const summary = { id, request: requestOf(example), count: findings.length, message };
  if (trialOf(example) === null || run === undefined) {
    if (example.severity === 'unknown')
      return { ...summary, faults: [], story: [], advice, events: [] };
    throw provesNothing(message, 'correct the path or the application; the path must exit with 0');
  }
  // The waits before the first request say nothing about it.
  const firstMs = Math.min(...run.trial.attempts.map(({ sentMs }) => sentMs));
  const failure = {
    t: run.steps.at(-1)?.t ?? 0,
    who: 'test',
    event: { kind: 'failure', message },
  } as const;
  const steps = [...run.steps, failure]
    .filter(({ t }) => t >= firstMs)
    .map((step) => ({ ...step, t: step.t - firstMs }));
  const attempts = run.trial.attempts.map((each) => ({
    ...each,
    sentMs: each.sentMs - firstMs,
    endedMs: each.endedMs - firstMs,
  }));
  const programs = ['test', program, server, ...(redis ? ['redis'] : []), ...hosts];
  const opening = {
    t: 0,
    kind: 'opening',
    source: 'recorded',
    cluster: id,
    epochMs: null,
    partitions: 0,
  } as const;
  const events = [{ ...opening, programs }, ...eventsOfSteps(steps, programs)];
  return {
    ...summary,
    faults: example.plan.faults.map(({ effect }) =>
      'isOrderly' in effect ? 'close' : 'how' in effect ? effect.how : effect.kind,
    ),
    story: formatStory(example, steps, { ...run.trial, attempts }),
    advice,
    events: withDifferences(
      withVerdict(events, { verdict: 'invalid', why: message }),
      example,
      advice,
    ),
  };
}
