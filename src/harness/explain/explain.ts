// `dsys explain RUN` and `dsys explain RUN:LINE`: what has led to the violation of a recorded run, and what
// became of one request.

import { advice, argumentError, dsys } from '../../foundation/errors.ts';
import { clusterNames } from '../../foundation/home/home.ts';
import { clusterStateAt } from '../../timeline/cluster-state.ts';
import { diagramOf, type Row } from '../../timeline/diagram.ts';
import type { TimelineEvent, VerdictEvent } from '../../timeline/event.ts';
import { findCause } from '../../timeline/explain/cause.ts';
import type { Explanation } from '../../timeline/explain/explain.ts';
import type { Cause } from '../../timeline/explain/findings.ts';
import { explainRequest } from '../../timeline/explain/request.ts';
import { explainSpread } from '../../timeline/explain/spread.ts';
import { clientLane, type DiagramStep } from '../../timeline/explain/steps.ts';
import type { Operation } from '../../verification/checkers/history/history.ts';
import { explainFailedTest } from '../maelstrom/explain/explain.ts';
import { isClient } from '../maelstrom/protocol.ts';
import { findAnyRun, historyOf } from '../runs/stored/history-file.ts';
import { operationEventOf } from '../runs/stored/run-timeline.ts';
import { findRun, programTests } from '../runs/stored/runs.ts';
import { writtenBy } from '../runs/stored/verdicts.ts';
import { checkedTimeline } from './checked-timeline.ts';

/** Explains a run, or one line of its history such as `3-lin-kv:57`. Returns null if `subject` is neither. */
export async function explainRun(
  subject: string,
  clusterName: string | undefined,
): Promise<Explanation | null> {
  const [, name, line] = /^(\d+-[a-z-]+)(?::(\d+))?$/.exec(subject) ?? [];
  if (name === undefined) return null;
  // The cluster of `dsys run --name` is gone after the run, which is kept with those of `dsys test`.
  const isCluster = clusterName !== undefined && clusterNames().includes(clusterName);
  const own = isCluster ? await findAnyRun(name, clusterName) : null;
  const run = own ?? findRun(programTests(), name) ?? (await findAnyRun(name, clusterName));
  if (run?.name !== name) return null;
  const { operations, events } = checkedTimeline(historyOf(run));
  const failedTest = line === undefined ? explainFailedTest(run, { operations, events }) : null;
  if (failedTest !== null) return failedTest;
  const verdict = events.findLast((event) => event.kind === 'verdict');
  const cause = findCause(events);
  const violation = verdict && cause && explainViolation(verdict, cause);
  if (line === undefined && violation) return violation;
  const operation = operations.findLast((each) => each.line <= Number(line));
  const reason = line === undefined ? `${name} has no violation; ` : '';
  if (operation === undefined || operation.line !== Number(line))
    throw argumentError(
      `${reason}name a line of ${run.history} on which a request begins`,
      advice`for example: ${dsys`explain ${name}:${operation?.line ?? operations[0]?.line ?? 1}`}`,
    );
  const request = explainLine(operation, events);
  const isWitness = verdict?.witness.some((each) => each.line === operation.line);
  return merged(
    request,
    violation && isWitness ? violation : explainValue(operation, request.began, events),
  );
}

function explainViolation(verdict: VerdictEvent, { findings, rows }: Cause): Explanation {
  const told = findings.map(({ t, text }) => `At ${(t / 1000).toFixed(3)} s: ${text}`);
  const title = verdict.verdict === 'invalid' ? 'Violation' : 'No verdict';
  return { sentences: [`${title}: ${verdict.why}`, ...told], steps: rows.map(stepOf), began: 0 };
}

function explainLine(operation: Operation, events: readonly TimelineEvent[]): Explanation {
  const [call, end] = operation.times;
  if (events.some((event) => event.kind === 'message' && event.program !== undefined)) {
    const span = { from: call / 1000, until: (end ?? Number.POSITIVE_INFINITY) / 1000 };
    return explainRequest({ client: `c${operation.client}`, ...span }, events);
  }
  const { client, node, text } = operationEventOf(operation);
  const sentence = `${client}${node === null ? '' : ` at ${node}`}: ${text}. The run has no messages.`;
  return { sentences: [sentence], steps: [], began: null };
}

/** Where the value of a write went. `began`: when its request reached the node. */
function explainValue(
  operation: Operation,
  began: number | null,
  events: readonly TimelineEvent[],
): Pick<Explanation, 'sentences' | 'steps'> {
  const value = writtenBy(operation);
  const { node } = operation;
  if (value === null || node === undefined || began === null) return { sentences: [], steps: [] };
  const nodes = [...clusterStateAt(events, began).nodes.keys()];
  const write = { value: JSON.stringify(value), node, t: began };
  const { losses, summary, rows } = explainSpread(write, diagramOf(events).rows, {
    nodes,
    reader: null,
  });
  return { sentences: [...losses.map(({ text }) => text), ...summary], steps: rows.map(stepOf) };
}

function stepOf({ t, from, to, text, isLost }: Row): DiagramStep {
  return { t, from, to, text, ...(isLost && { isLost }) };
}

/**
 * Merges the two explanations. The request's steps move to one shared client lane and name the client in
 * their text, like the added ones.
 */
function merged(request: Explanation, more: Pick<Explanation, 'sentences' | 'steps'>): Explanation {
  const own = request.steps.map(({ from, to, text, ...step }): DiagramStep => {
    const client = [from, to].find((lane) => lane !== null && isClient(lane));
    const laneOf = (lane: string): string => (lane === client ? clientLane : lane);
    const named = client ? `${client}: ${text}` : text;
    return { ...step, from: laneOf(from), to: to && laneOf(to), text: named };
  });
  const keyOf = ({ t, from, to, text }: DiagramStep): string => JSON.stringify([t, from, to, text]);
  const steps = [...new Map([...own, ...more.steps].map((step) => [keyOf(step), step])).values()];
  const sentences = [...request.sentences, ...more.sentences];
  if (more.steps.length === 0) return { ...request, sentences };
  return { sentences, steps: steps.sort((a, b) => a.t - b.t), began: 0 };
}
