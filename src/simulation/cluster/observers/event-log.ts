// Tells what happened in a run: faults, starts and ends of nodes, leaders, answers. After a failure
// it returns the last events that are related to it.

import type { GroupId } from '../../../core/model/ids.ts';
import { isOf, type Operation, type Request, type Result } from '../../../core/model/operation.ts';
import type { Recovered } from '../../../core/model/records.ts';
import type { RaftView } from '../../../core/raft/contract.ts';
import { describeFault } from '../../../database/faults/fault.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';
import {
  type Invariant,
  Observations,
  type ObservedRequest,
  type ReplicaChange,
  type ReplicaView,
} from '../invariants/observations.ts';
import type { Failure } from '../outcome.ts';
import { textOf } from '../plans/generate-operations.ts';
import type { Plan, ScheduledFault } from '../plans/plan.ts';
import type { EndReason, MachineView, Observer } from './observers.ts';

interface Event {
  readonly tick: number;
  /** null: all groups. */
  readonly group: number | null;
  readonly text: string;
}

/** `--trace` shows everything. */
const linesMax = 40;
/** Number of events that are kept. */
const eventsMax = 20_000;

export class EventLog implements Invariant {
  readonly #plan: Plan;
  readonly #watch: Observations;
  #events: Event[] = [];
  #forgotten = 0;
  /** The current tick; onTick is called at its end. */
  #now = 1;

  constructor(plan: Plan) {
    this.#plan = plan;
    const { partitions } = plan;
    this.#watch = new Observations({ partitions, committed: () => 0, invariants: [this] });
  }

  /** Must observe the run. */
  get observer(): Observer {
    return this.#watch;
  }

  /** The last events, without the failure. */
  tell(failure: Failure): readonly string[] {
    const groups = groupsOf(failure, this.#plan);
    const related = this.#events.filter(
      ({ group }) => group === null || groups.size === 0 || groups.has(group),
    );
    const left = related.length - linesMax + this.#forgotten;
    const lines = related.slice(-linesMax).map(lineOf);
    return left > 0 ? [`      …  ${left} earlier`, ...lines] : lines;
  }

  onTick(tick: number): void {
    this.#now = tick + 1;
  }

  onFault({ fault }: ScheduledFault, phase: 'start' | 'end'): void {
    this.#add(
      null,
      phase === 'start' ? `fault: ${describeFault(fault)}` : `over: ${describeFault(fault)}`,
    );
  }

  onStart({ name, incarnation }: MachineView, { groups }: Recovered): void {
    const entries = groups.reduce((sum, group) => sum + group.entries.length, 0);
    const found = incarnation === 1 ? 'for the first time' : `again, with ${entries} entries`;
    this.#add(null, `${name} starts ${found}`);
  }

  onEnd({ name }: MachineView, how: EndReason): void {
    this.#add(null, `${name} ${endings[how]}`);
  }

  onStartRefused({ name, refusal }: MachineView): void {
    this.#add(null, `${name} refuses to start: ${refusal}`);
  }

  onRecovery(): void {
    this.#add(null, 'the faults end: links work again, and all nodes that can start are started');
  }

  onView({ name }: MachineView, { group }: ReplicaView, { before, now }: ReplicaChange): void {
    if (before === null) return;
    const where = `group ${group}`;
    if (before.role !== now.role) {
      const words = roleWords(before.role, now.role);
      if (words !== null) this.#add(group, `${name} ${words} ${where}, term ${now.term}`);
    }
    if (now.start.index > before.commitIndex) {
      this.#add(group, `${name} installs a snapshot of ${where} up to ${now.start.index}`);
    }
    if (now.role === 'leader' && now.configurationIndex !== before.configurationIndex) {
      this.#add(group, `${name} changes the members of ${where} to ${configurationWords(now)}`);
    }
    if (now.lastIndex < before.lastIndex) {
      const range = `${now.lastIndex + 1}–${before.lastIndex}`;
      this.#add(group, `${name} drops entries ${range} of ${where}`);
    }
  }

  onReplicaCreated({ name }: MachineView, { group }: ReplicaView): void {
    this.#add(group, `${name} creates a replica of group ${group}`);
  }

  onReplicaDropped({ name }: MachineView, group: GroupId): void {
    this.#add(group, `${name} drops its replica of group ${group}`);
  }

  onAnswer({ name }: MachineView, { request, group }: ObservedRequest, result: Result): void {
    if (isTemporary(result)) return;
    const isAdministration = isOf(request.operation, 'administration');
    if (group === null && !isAdministration) return;
    this.#add(group, `${name} answers ${requestWords(request)}: ${resultWords(result)}`);
  }

  #add(group: GroupId | null, text: string): void {
    this.#events.push({ tick: this.#now, group, text });
    if (this.#events.length <= 2 * eventsMax) return;
    this.#forgotten += this.#events.length - eventsMax;
    this.#events = this.#events.slice(-eventsMax);
  }
}

/** The client tries again, so nothing has happened. This is too frequent to be told. */
function isTemporary(result: Result): boolean {
  if (result.kind !== 'refused') return false;
  return ['not-leader', 'unavailable', 'overloaded', 'stopping'].includes(result.refusal.reason);
}

const endings: Readonly<Record<EndReason, string>> = {
  kill: 'dies',
  stop: 'stops',
  fatal: 'stops because its disk failed',
  removed: 'stops because it was removed from the cluster',
};

function configurationWords({ configuration, configurationIndex }: RaftView): string {
  const { voters, votersOutgoing, learners } = configuration;
  const outgoing = votersOutgoing.length > 0 ? ` (with ${votersOutgoing.join(' ')})` : '';
  const learning = learners.length > 0 ? `, learners ${learners.join(' ')}` : '';
  return `${voters.join(' ')}${outgoing}${learning} (${configurationIndex})`;
}

function lineOf({ tick, text }: Event): string {
  return `${String(tick).padStart(7)}  ${text}`;
}

function roleWords(before: string, now: string): string | null {
  if (now === 'leader') return 'leads';
  if (before === 'leader') return 'no longer leads';
  return now === 'candidate' ? 'asks for votes in' : null;
}

/** The groups that the message names, by number or by a key; empty: all groups. */
function groupsOf({ message }: Failure, { operations, partitions }: Plan): ReadonlySet<number> {
  const numbers = [...message.matchAll(/\bgroup (\d+)/g)].map(([, number]) => Number(number));
  const words = new Set(message.split(/[^\w-]+/));
  const keys = operations.map(({ key }) => key).filter((key) => words.has(key));
  return new Set<number>([...numbers, ...keys.map((key) => groupOfKey(key, partitions))]);
}

function requestWords({ operation, consistency, session }: Request): string {
  const writer = session === null ? '' : ` of ${session.clientId}/${session.seq}`;
  return `${operationWords(operation)} at ${consistency}${writer}`;
}

function operationWords(operation: Operation): string {
  switch (operation.kind) {
    case 'put': {
      const { key, value, ifVersion } = operation;
      const condition = ifVersion === null ? '' : ` if version ${ifVersion}`;
      return `put ${key} ${textOf(value)}${condition}`;
    }
    case 'increment':
      return `increment ${operation.key} by ${operation.delta}`;
    case 'scan':
      return `scan ${operation.prefix}*`;
    case 'join':
      return `join ${operation.member.node} ${operation.member.storageId}`;
    case 'leave':
      return `leave ${operation.node}, ${operation.how}${operation.force ? ', forced' : ''}`;
    default:
      return 'key' in operation ? `${operation.kind} ${operation.key}` : operation.kind;
  }
}

function resultWords(result: Result): string {
  switch (result.kind) {
    case 'written':
      return `written at ${result.version.index}${result.number === null ? '' : ` → ${result.number}`}`;
    case 'read':
      return result.value === null ? 'absent' : `${textOf(result.value)}`;
    case 'scanned':
      return `${result.entries.length} keys`;
    case 'refused':
      return `refused, ${result.refusal.reason}, effect ${result.refusal.effect}`;
    default:
      return result.kind;
  }
}
