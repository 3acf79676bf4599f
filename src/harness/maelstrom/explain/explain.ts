// `dsys explain RUN` for a run of `dsys test` that has failed although no operations contradict each other:
// it got stuck, served too little, or broke an invariant. The explanation has the request or the states that
// failed, the last state of each node, and the messages that keep repeating.

import type { MessageEvent } from '../../../database/events/node-events.ts';
import { clusterStateAt } from '../../../timeline/cluster-state.ts';
import type { TimelineEvent } from '../../../timeline/event.ts';
import type { Explanation } from '../../../timeline/explain/explain.ts';
import { clientLane, type DiagramStep } from '../../../timeline/explain/steps.ts';
import { faultText, messageText } from '../../../timeline/format-event.ts';
import { stateText } from '../../../timeline/program-events.ts';
import type { RecordedTimeline } from '../../runs/stored/run-timeline.ts';
import { type Run, readSummary } from '../../runs/stored/runs.ts';
import type { BrokenInvariant, CheckFindings } from '../failed-check.ts';
import { isClient } from '../protocol.ts';
import { findRepeats } from './repeats.ts';
import {
  type Exchange,
  findExchanges,
  firstFailure,
  lastingFailures,
  readsAt,
  writesDuring,
} from './requests.ts';

type Events = readonly TimelineEvent[];
type Part = Pick<Explanation, 'sentences' | 'steps'>;

/** For each published state, how many of the messages that the node received before it are shown. */
const leadingMax = 6;
/** A fault that starts this soon after an unanswered request may have hit it. */
const inFlightMs = 500;

/**
 * Explains a failed test. Returns null if the run is valid, has another kind of violation, or is not from
 * `dsys test`.
 */
export function explainFailedTest(
  run: Pick<Run, 'directory'>,
  timeline: RecordedTimeline,
): Explanation | null {
  const { events, operations } = timeline;
  const { verdict = 'valid', why = '' } = events.findLast((each) => each.kind === 'verdict') ?? {};
  const messages = events.filter((each) => each.kind === 'message').filter((each) => each.program);
  const {
    failedCheck,
    isUnavailable,
    isUnresponsive = false,
  } = (readSummary(run) ?? {}) as CheckFindings;
  if (messages.length === 0 || !(verdict === 'unknown' || failedCheck || isUnavailable))
    return null;
  const endMs = events.at(-1)?.t ?? 0;
  const explainBody = (): Part => {
    if (failedCheck?.kind === 'invariant') return explainStates(failedCheck, events, messages);
    const all = findExchanges(messages, operations);
    if (isUnavailable) return explainAvailability(all, events);
    if (failedCheck === undefined)
      return explainStall(lastingFailures(all, isUnresponsive), events, messages, endMs);
    if (failedCheck.kind === 'reads')
      return explainStall(readsAt(all, failedCheck.nodes), events, messages, failedCheck.atMs);
    const ofOthers = messages.filter(({ from }) => from !== failedCheck.excused);
    return explainStall(writesDuring(all, failedCheck), events, ofOthers, failedCheck.atMs);
  };
  const { sentences, steps } = explainBody();
  const notes = events.flatMap((each) =>
    each.kind === 'note' && each.node === null ? [`At ${seconds(each.t)}: ${each.text}.`] : [],
  );
  return {
    sentences: [
      `${verdict === 'unknown' ? 'No verdict' : 'Violation'}: ${why}`,
      ...notes,
      ...sentences,
    ],
    steps: steps.toSorted((a, b) => a.t - b.t),
    began: 0,
  };
}

function explainStates(
  { states, atMs }: BrokenInvariant,
  events: Events,
  messages: readonly MessageEvent[],
): Part {
  const published = events.filter((each) => each.kind === 'state');
  // A node may publish several states at the same instant. Use the last one, which is its final state.
  const found = states.flatMap(
    ({ t, node }) => published.findLast((each) => each.t === t && each.node === node) ?? [],
  );
  const leading = found.flatMap(({ t, node }) =>
    messages
      .filter((each) => each.t <= t && each.node === node)
      .filter(({ from, program }) => !isClient(from) && !program?.isLost)
      .slice(-leadingMax),
  );
  const fromMs = found[0]?.t ?? atMs;
  const restarts = events.flatMap((each) =>
    each.kind === 'condition' && each.condition === 'killed' && each.t > fromMs && each.t < atMs
      ? [{ t: each.t, text: `${each.node} was killed` }]
      : [],
  );
  const facts = found.map(({ t, node, fields }) => ({
    t,
    text: `${node} published ${stateText(fields)}`,
  }));
  return {
    sentences: [
      ...[...facts, ...restarts]
        .sort((a, b) => a.t - b.t)
        .map(({ t, text }) => `At ${seconds(t)}: ${text}.`),
      ...describeFaults(events, atMs),
      ...describeNodes(events, atMs),
    ],
    steps: [
      ...[...new Set(leading)].map(stepOf),
      ...found.map(({ t, node, fields }) => ({ t, from: node, to: null, text: stateText(fields) })),
    ],
  };
}

function explainAvailability(all: readonly Exchange[], events: Events): Part {
  const counts = [...new Set(all.map(({ request }) => request.node))].sort().map((node) => {
    const own = all.filter(({ request }) => request.node === node);
    const count = (wanted: Exchange['outcome']) =>
      own.filter(({ outcome }) => outcome === wanted).length;
    const failures = `refused ${count('refused')}, and left ${count('unanswered')} unanswered`;
    return `${node} served ${count('served')} of ${own.length} requests, ${failures}.`;
  });
  const first = firstFailure(all);
  if (first === undefined) return { sentences: counts, steps: [] };
  const { sentences, steps } = explainExchange(first, events);
  return { sentences: [...sentences, ...describeNodes(events, first.request.t), ...counts], steps };
}

function explainStall(
  failures: readonly Exchange[],
  events: Events,
  messages: readonly MessageEvent[],
  untilMs: number,
): Part {
  const first = firstFailure(failures);
  const nodes = describeNodes(events, untilMs);
  if (first === undefined) return { sentences: nodes, steps: [] };
  const { sentences, steps } = explainExchange(first, events);
  const later = messages.filter(
    ({ t, from, node }) =>
      t >= first.request.t && t <= untilMs && !isClient(from) && !isClient(node),
  );
  const repeats = findRepeats(later);
  const silence =
    later.length === 0 ? ['No node sent a message to another after that request.'] : [];
  return {
    sentences: [...sentences, ...nodes, ...repeats.map(({ sentence }) => sentence), ...silence],
    steps: [...steps, ...repeats.map(({ last }) => stepOf(last))],
  };
}

function explainExchange({ request, response, outcome }: Exchange, events: Events): Part {
  const sent = `${request.from} sent ${messageText(request)} to ${request.node}`;
  const afterMs = Math.round((response?.t ?? 0) - request.t);
  const answer = response && `${response.from} responded with ${messageText(response)}`;
  const late = outcome === 'unanswered' ? ` only after ${afterMs} ms` : '';
  const end = answer === undefined ? 'no response came' : `${answer}${late}`;
  return {
    sentences: [
      `The first ${outcome} request: at ${seconds(request.t)}, ${sent}, and ${end}.`,
      ...describeFaults(events, request.t, response?.t ?? request.t + inFlightMs),
    ],
    steps: (response === undefined ? [request] : [request, response]).map(stepOf),
  };
}

/**
 * Describes the faults around time `t`. The latest is included even if it is over, because programs often
 * get stuck when a fault ends.
 */
function describeFaults(events: Events, t: number, untilMs = t): readonly string[] {
  const faults = events.filter((each) => each.kind === 'fault');
  const active = [
    ...clusterStateAt(events, t).faults.values(),
    ...faults.filter((each) => each.phase === 'start' && each.t > t && each.t <= untilMs),
  ];
  if (active.length > 0) return [`Faults at that time: ${active.map(faultText).join('; ')}.`];
  const last = faults.findLast((each) => each.t <= t);
  if (last === undefined) return [];
  return [`The last fault of the network, ${faultText(last)}, had ended at ${seconds(last.t)}.`];
}

function describeNodes(events: Events, t: number): readonly string[] {
  const before = events.filter((each) => each.t <= t);
  const states = before.filter((each) => each.kind === 'state');
  const logs = before.filter((each) => each.kind === 'log');
  const lines = clusterStateAt(events, t).sortedNodes.map(({ name, condition }) => {
    const state = states.findLast(({ node }) => node === name);
    const log = logs.findLast(({ node }) => node === name);
    const who = condition === 'up' ? name : `${name} (${condition})`;
    if (state !== undefined)
      return `  ${who}: ${stateText(state.fields)} (since ${seconds(state.t)})`;
    const logged = log === undefined ? '' : `; at ${seconds(log.t)} it logged: ${log.text}`;
    return `  ${who}: no published state${logged}`;
  });
  return [`The nodes at ${seconds(t)}:`, ...lines];
}

function stepOf(message: MessageEvent): DiagramStep {
  const { t, from, node, program } = message;
  const laneOf = (name: string) => (isClient(name) ? clientLane : name);
  const step = { t, from: laneOf(from), to: laneOf(node), text: messageText(message) };
  return program?.isLost ? { ...step, isLost: true } : step;
}

function seconds(t: number): string {
  return `${(t / 1000).toFixed(3)} s`;
}
