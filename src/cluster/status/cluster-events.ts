// Entries of events.jsonl as timeline events: what commands did to the cluster, and what its nodes reported.

import { nodeId } from '../../core/model/ids.ts';
import type { NodeRecord } from '../../database/events/node-events.ts';
import { beliefs } from '../../database/events/recorder.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import { listSome } from '../../foundation/phrases.ts';
import { exactDuration } from '../../foundation/units.ts';
import {
  type ConditionEvent,
  faultEvent,
  type NodeCondition,
  type TimelineEvent,
} from '../../timeline/event.ts';
import type { ClusterEvent } from '../events.ts';
import { gatewayNames } from '../processes/sidecar.ts';
import type { NodeReport } from './report.ts';

/** What an event says about the process of a node. Nodes report their start themselves. */
const conditions: Readonly<Record<string, NodeCondition>> = {
  kill: 'killed',
  stop: 'stopped',
  pause: 'paused',
  resume: 'up',
};

interface KnownFault {
  readonly id: string;
  readonly effect: LiveEffect;
  /** When the fault expires, or null if it lasts until it is ended. */
  readonly expiresAt: number | null;
}

export class ClusterEvents {
  /** Milliseconds since the epoch at t = 0. */
  epochMs: number;
  /** All nodes of the cluster, as far as they are known. */
  nodes: readonly string[];
  /** The known faults by id, because the events that end them carry only the id. */
  readonly #faults = new Map<string, KnownFault>();
  /** True for a user's servers, which are started by another command. */
  readonly #hasServers: boolean;
  /** True if the nodes report nothing themselves, so that only the commands tell when they start. */
  readonly #areSilent: boolean;

  constructor(options: {
    readonly epochMs: number;
    readonly nodes: readonly string[];
    readonly hasServers?: boolean;
    readonly isEtcd?: boolean;
  }) {
    this.epochMs = options.epochMs;
    this.nodes = options.nodes;
    this.#hasServers = options.hasServers ?? false;
    this.#areSilent = this.#hasServers || (options.isEtcd ?? false);
  }

  /** Translates an event, preceded by the ends of any faults that expired before it. */
  translate(event: ClusterEvent): TimelineEvent[] {
    const t = Date.parse(event.at) - this.epochMs;
    return [...this.expire(t), ...this.#translate(t, event)];
  }

  /** The ends of all faults that have expired until `t`. Nothing else reports them. */
  expire(t: number): TimelineEvent[] {
    return [...this.#faults.values()]
      .filter(({ expiresAt }) => expiresAt !== null && expiresAt <= t)
      .flatMap(({ id, expiresAt }) => this.#end(expiresAt ?? t, id));
  }

  #translate(t: number, event: ClusterEvent): TimelineEvent[] {
    const { kind, node, detail } = event;
    if (kind === 'fault') return [this.#start(t, detail)];
    if (kind === 'heal') return listIn(detail.faults).flatMap((id) => this.#end(t, id));
    if (kind === 'advance') {
      const text = `The time jumps by ${exactDuration(Number(detail.byMs))}`;
      return [{ t, kind: 'note', node, text, isTimeJump: true }];
    }
    if (kind === 'roles') return [...recordedRoles(detail, t)];
    if (node === null) return this.#ofCluster(t, event);
    const command = commands[kind];
    if (command === undefined) return reported(event, t, node);
    // An event is recorded when its command has finished. For silent nodes, use the time at which the
    // command began instead, because the server is unavailable from then on. The same holds for any kill,
    // to which the other nodes react before the command has finished.
    const began = typeof detail.since === 'number' ? Math.min(t, detail.since - this.epochMs) : t;
    const from = kind === 'kill' || (this.#areSilent && kind !== 'resume') ? began : t;
    const note = { t: from, kind: 'note', node: null, text: `dsys ${command} ${node}` } as const;
    if (!isNode(node)) return [note];
    const condition = this.#areSilent && kind === 'restart' ? 'stopped' : conditions[kind];
    const isStart = this.#areSilent && (kind === 'start' || kind === 'restart');
    return [
      note,
      ...(condition === undefined
        ? []
        : [{ ...conditionOf(from, node, condition), ...lossIn(detail) }]),
      ...(isStart ? [conditionOf(t, node, 'up')] : []),
    ];
  }

  #ofCluster(t: number, { kind, detail }: ClusterEvent): TimelineEvent[] {
    const isStart = kind === 'up' || kind === 'resume';
    const command = !isStart ? kind : this.#hasServers ? 'run' : 'up';
    const started = isStart && this.#areSilent ? this.nodes : [];
    const stopped = kind === 'down' ? listIn(detail.nodes).filter(isNode) : [];
    return [
      { t, kind: 'note', node: null, text: `dsys ${command}` },
      ...started.map((each) => conditionOf(t, each, 'up')),
      ...stopped.map((each) => conditionOf(t, each, 'stopped')),
    ];
  }

  #start(t: number, { id, expires, ...effect }: ClusterEvent['detail']): TimelineEvent {
    const fault = {
      id: String(id),
      effect: effect as unknown as LiveEffect,
      expiresAt: typeof expires === 'number' ? expires - this.epochMs : null,
    };
    this.#faults.set(fault.id, fault);
    return this.#eventOf(t, fault, 'start');
  }

  #end(t: number, id: string): TimelineEvent[] {
    const fault = this.#faults.get(id);
    this.#faults.delete(id);
    return fault === undefined ? [] : [this.#eventOf(t, fault, 'end')];
  }

  #eventOf(t: number, { id, effect }: KnownFault, phase: 'start' | 'end'): TimelineEvent {
    return faultEvent({ t, id, phase, effect, nodes: this.nodes.map(nodeId) });
  }
}

/** The commands that act on one node, by the kinds of their events. */
const commands: Readonly<Record<string, string>> = {
  kill: 'kill',
  stop: 'stop',
  start: 'start',
  restart: 'restart',
  'rolling-restart': 'rolling-restart',
  pause: 'pause',
  resume: 'resume',
  join: 'join',
  leave: 'leave',
  replaced: 'replace',
};

/** Translates an event that a node wrote itself, or that dsys recorded about it. */
function reported({ kind, detail }: ClusterEvent, t: number, node: string): TimelineEvent[] {
  const belief = beliefs[kind];
  if (belief !== undefined)
    return [{ t, kind: 'belief', node, peer: String(detail.member), belief }];
  switch (kind) {
    case 'node-started':
      return [conditionOf(t, node, 'up')];
    case 'node-stopping':
      return [conditionOf(t, node, 'stopped')];
    case 'crash':
      return [{ t, kind: 'condition', node, condition: 'crashed', why: String(detail.why) }];
    case 'left':
      return [conditionOf(t, node, 'removed')];
    case 'leader-elected':
      return [
        { t, kind: 'role', node, group: 0, role: 'leader', term: termIn(detail), leader: node },
      ];
    case 'leader-stepped-down': {
      const leader = typeof detail.leader === 'string' ? detail.leader : null;
      return [{ t, kind: 'role', node, group: 0, role: 'follower', term: termIn(detail), leader }];
    }
    case 'removed-from-cluster':
      return [conditionOf(t, node, 'removed')];
    default:
      return [{ t, kind: 'note', node, text: notes[kind]?.(detail) ?? `reports ${kind}` }];
  }
}

/** The texts for events that do not change a node's condition. */
const notes: Readonly<Record<string, (detail: ClusterEvent['detail']) => string>> = {
  joined: () => 'has joined the cluster',
  moves: ({ moved, total }) => `has received ${moved} of ${total} replicas`,
  'snapshot-installed': () => 'received a snapshot of the control group',
  'replica-created': () => 'created a replica of the control group',
  'replica-dropped': () => 'removed its replica of the control group',
  'member-joined': ({ member }) => `knows the new member ${member}`,
};

/**
 * Converts the roles of a user's servers to events. An adapter reports neither terms nor which leader a
 * follower follows.
 */
export function serverRoles(
  nodes: readonly Pick<NodeReport, 'name' | 'role'>[],
  t: number,
): readonly NodeRecord[] {
  return nodes.flatMap(({ name: node, role }) =>
    role
      ? [
          {
            t,
            kind: 'role',
            node,
            group: 0,
            role,
            term: 0,
            leader: role === 'leader' ? node : null,
          },
        ]
      : [],
  );
}

function recordedRoles({ leaders, followers }: ClusterEvent['detail'], t: number) {
  const named = (names: unknown, role: 'leader' | 'follower') =>
    listIn(names).map((name) => ({ name, role }));
  return serverRoles([...named(followers, 'follower'), ...named(leaders, 'leader')], t);
}

/** Says what a user's server has lost in a power cut. */
function lossIn({ droppedBytes, droppedByFile }: ClusterEvent['detail']): {
  readonly why?: string;
} {
  if (droppedBytes === undefined) return {};
  const files = listFiles(Object.keys(Object(droppedByFile)));
  return { why: `a power cut, and lost ${droppedBytes} unsynced bytes${files && ` of ${files}`}` };
}

const filesShownMax = 3;

export function listFiles(files: readonly string[]): string {
  return listSome([...new Set(files)], filesShownMax);
}

/** Excludes the gateways, whose condition is taken only from the status. */
function isNode(name: string): boolean {
  return !gatewayNames.includes(name);
}

export function conditionOf(t: number, node: string, condition: NodeCondition): ConditionEvent {
  return { t, kind: 'condition', node, condition };
}

function termIn({ term }: ClusterEvent['detail']): number {
  return typeof term === 'number' ? term : 0;
}

function listIn(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.map(String) : [];
}
