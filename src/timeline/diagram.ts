// A timeline as a sequence diagram: a lane for each node or program, and a row for each message, fault,
// change of state and log line. The web UI and `dsys explain` draw the same rows.

import { byNumber } from '../core/model/ids.ts';
import type { MessageEvent, OperationEvent, RoleEvent } from '../database/events/node-events.ts';
import { ClusterState } from './cluster-state.ts';
import type { FaultEvent, TimelineEvent, WitnessOperation } from './event.ts';
import { allLanes, clientLane, type DiagramStep } from './explain/steps.ts';
import {
  conditionText,
  faultText,
  isImpliedByCondition,
  messageText,
  operationText,
  withReason,
} from './format-event.ts';
import { summarizeMessage } from './message-summary.ts';
import { clusterLane, type StepEvent, stateText } from './program-events.ts';
import { startOf } from './verdict.ts';

export type RowKind = 'message' | 'client' | 'fault' | 'recovery' | 'state' | 'log' | 'failure';

export interface Row extends DiagramStep {
  readonly kind: RowKind;
  readonly event: TimelineEvent;
  /** For an SQL statement: the name of its connection, such as `api#2`. */
  readonly connection?: string;
  /** The starts of the faults that can have dropped this message. */
  readonly lostBy?: readonly TimelineEvent[];
}

type Content = Omit<Row, 't' | 'event'>;

export class Diagram {
  /** In order of time. */
  rows: Row[] = [];
  readonly kinds = new Set<RowKind>();
  readonly #lanes = new Set<string>();
  /** For each node that is down or paused, the event that has made it so. */
  readonly #outages = new Map<string, TimelineEvent>();
  /** True if the requests of clients appear as message events. */
  #hasRequests = false;

  /**
   * The lanes in display order: clients, then nodes sorted by name. The programs of a simulation keep their
   * own order.
   */
  lanesOf({ opening, nodes }: ClusterState): readonly string[] {
    const order = opening?.programs ?? [clientLane, ...[...nodes.keys()].sort(byNumber)];
    const others = [...this.#lanes].filter((lane) => !order.includes(lane)).sort(byNumber);
    return [...order.filter((lane) => this.#lanes.has(lane)), ...others];
  }

  /** Adds the row of an event, if it has one. `before` is the state just before the event. */
  add(event: TimelineEvent, before: ClusterState): void {
    const isAboutPrograms = before.opening?.programs !== undefined;
    const content = isAboutPrograms ? programRunContent(event) : this.#contentOf(event, before);
    if (content === null) return;
    const { kind, from, to } = content;
    this.kinds.add(kind);
    if (from !== allLanes) this.#lanes.add(from);
    if (to !== null) this.#lanes.add(to);
    this.rows.push({ t: event.t, event, ...content });
  }

  #contentOf(event: TimelineEvent, before: ClusterState): Content | null {
    switch (event.kind) {
      case 'message':
        return this.#messageContent(event, before);
      case 'operation':
        return this.#hasRequests ? null : operationContent(event);
      case 'condition': {
        const { node, condition } = event;
        const text = conditionText(condition, before.nodes.get(node)?.condition);
        const isWell = condition === 'up' || condition === 'starting';
        this.#lanes.add(node);
        if (condition === 'up') this.#outages.delete(node);
        else if (!isWell) this.#outages.set(node, event);
        if (text === null || (event.isInitial && isWell)) return null;
        return inLane(node, isWell ? 'recovery' : 'fault', withReason(text, event));
      }
      case 'fault':
        return isImpliedByCondition(event) ? null : faultContent(event);
      case 'role':
        return roleContent(event, before);
      case 'state':
        return inLane(event.node, 'state', stateText(event.fields));
      case 'log':
      case 'note':
        return inLane(event.node ?? allLanes, 'log', event.text);
      case 'step':
        return stepContent(event);
      default:
        return null;
    }
  }

  #messageContent(event: MessageEvent, before: ClusterState): Content {
    const { from, node: to, program } = event;
    if (program === undefined) return { kind: 'message', from, to, text: storeMessageText(event) };
    const client = isClient(from) ? from : isClient(to) ? to : null;
    const text = messageText(event);
    this.#hasRequests ||= client !== null;
    if (client !== null) {
      const [sender, receiver] = client === from ? [clientLane, to] : [from, clientLane];
      return { kind: 'client', from: sender, to: receiver, text: `${client}: ${text}` };
    }
    if (!program.isLost) return { kind: 'message', from, to, text };
    return { kind: 'message', from, to, text, isLost: true, lostBy: this.#causesOf(event, before) };
  }

  #causesOf({ from, node: to }: MessageEvent, { faults }: ClusterState): readonly TimelineEvent[] {
    const isThis = (link: readonly string[]): boolean => link[0] === from && link[1] === to;
    const cutting = [...faults.values()].filter(({ cuts }) => cuts.some(isThis));
    if (cutting.length > 0) return cutting;
    const outage = this.#outages.get(to);
    // A pause does not lose messages, because the node receives them later.
    if (outage?.kind === 'condition' && outage.condition !== 'paused') return [outage];
    return [...faults.values()].filter(
      ({ effect, disturbed }) => (effect?.kind ?? 'flaky') === 'flaky' && disturbed.some(isThis),
    );
  }
}

export function diagramOf(events: readonly TimelineEvent[]): Diagram {
  const diagram = new Diagram();
  const clusterState = new ClusterState();
  for (const event of events) {
    diagram.add(event, clusterState);
    clusterState.apply(event);
  }
  return diagram;
}

/** The label of a row in the diagram. Messages are summarized; log lines and states are shown unchanged. */
export function labelOf({ to, text }: Row): string {
  return to === null ? text : summarizeMessage(text);
}

/** For example `split n1 | n2 n3`, or `n2 was killed`. */
export function lossText({ lostBy = [] }: Row): string {
  const textOf = (event: TimelineEvent): string => {
    if (event.kind === 'fault') return faultText(event);
    return event.kind === 'condition' ? `${event.node} ${conditionText(event.condition)}` : '';
  };
  return lostBy.map(textOf).join(' or ');
}

const ownRows = new WeakMap<OperationEvent, Row>();

/**
 * Creates a row for an operation that has none in the diagram. The same event always gives the same row
 * object.
 */
export function rowOfOperation(event: OperationEvent): Row {
  const row = ownRows.get(event) ?? { t: event.t, event, ...operationContent(event) };
  ownRows.set(event, row);
  return row;
}

/** The rows of an operation's request and response, or else one row for the whole operation. */
export function rowsOfOperation(operation: WitnessOperation, rows: readonly Row[]): readonly Row[] {
  const { client, t, outcome, written, returned } = operation;
  const name = client.replace('client ', 'c');
  const start = Math.floor(startOf(operation));
  const near = rows.filter((row) => row.kind === 'client' && row.t >= start && row.t <= t + 1);
  const exchanges = near
    .filter(({ event }) => event.kind === 'message' && event.from === name)
    .map((request) => near.filter((row) => requestOf(row) === requestOf(request)).slice(0, 2));
  // Also compare the value, because in simulated time a client can make several requests in one
  // millisecond.
  const isSame = (exchange: readonly Row[]): boolean =>
    exchange.some(({ text }) => text.includes(`:${written ?? returned}`));
  const distanceOf = ([request, response]: readonly Row[]): number =>
    Math.abs((request?.t ?? 0) - startOf(operation)) +
    (outcome === 'unknown' ? 0 : Math.abs((response?.t ?? t + 1) - t));
  const nearest = exchanges.sort((a, b) => distanceOf(a) - distanceOf(b));
  const exchange = nearest.find(isSame) ?? nearest[0];
  if (exchange !== undefined) return outcome === 'unknown' ? exchange.slice(0, 1) : exchange;
  const own = near.find(
    ({ event }) =>
      event.kind === 'operation' && event.client === client && Math.abs(event.t - t) < 0.001,
  );
  return [own ?? rowOfOperation(operation)];
}

function requestOf({ event }: Row): number | undefined {
  return event.kind === 'message' ? event.program?.request : undefined;
}

const isClient = (name: string): boolean => /^c\d+$/.test(name);

function inLane(from: string, kind: RowKind, text: string): Content {
  return { kind, from, to: null, text };
}

function operationContent(event: OperationEvent): Content {
  const { node, client, outcome } = event;
  // Show only client names that start with `client`. Other names are long random ids of the client library.
  const text = `${client.startsWith('client') ? `${client}: ` : ''}${operationText(event)}`;
  if (node === null) return inLane(clientLane, 'client', text);
  if (outcome === 'unknown') return { kind: 'client', from: clientLane, to: node, text };
  return { kind: 'client', from: node, to: clientLane, text };
}

function faultContent(event: FaultEvent): Content {
  const { phase, nodes, cuts, disturbed } = event;
  const [node = allLanes] = nodes.length === 1 && cuts.length + disturbed.length === 0 ? nodes : [];
  if (phase === 'start') return inLane(node, 'fault', faultText(event));
  return inLane(node, 'recovery', `end of ${faultText(event)}`);
}

/** The row for a role change. For partitions, only changes of the leader are shown. */
function roleContent({ node, group, role, term }: RoleEvent, before: ClusterState): Content | null {
  const previous = before.nodes.get(node)?.replicas.get(group);
  if (previous?.role === role && previous.term === term) return null;
  const { words, isForeign } = before;
  const isAboutLeader = role === 'leader' || previous?.role === 'leader';
  if (isForeign)
    return isAboutLeader
      ? inLane(node, 'state', role === 'leader' ? role : 'no longer a leader')
      : null;
  if (group > 0 && (!isAboutLeader || before.isPbft)) return null;
  const where = group === 0 ? '' : ` of partition ${group}`;
  return inLane(node, 'state', `${words[role]}${where}, ${words.term} ${term}`);
}

function storeMessageText({ what, group, index, term }: MessageEvent): string {
  const where = group === 0 ? 'control group' : group !== null && `partition ${group}`;
  const facts = [where, index !== null && `index ${index}`, term !== null && `term ${term}`];
  const known = facts.filter(Boolean).join(', ');
  return known === '' ? what : `${what} (${known})`;
}

/**
 * The row for an event in a run of `simulate`. The user's programs are under test there, so the only cluster
 * event that gets a row is the election of a leader.
 */
function programRunContent(event: TimelineEvent): Content | null {
  if (event.kind === 'step') return stepContent(event);
  if (event.kind !== 'role' || event.group !== 0 || event.role !== 'leader') return null;
  return inLane(clusterLane, 'state', `${event.node} leads in term ${event.term}`);
}

function stepContent({ role, from, to, text, isLost, connection }: StepEvent): Content {
  const kind = role !== 'action' ? role : to === null ? 'state' : 'message';
  const optional = { ...(isLost && { isLost }), ...(connection !== undefined && { connection }) };
  return { kind, from: from ?? allLanes, to, text, ...optional };
}
