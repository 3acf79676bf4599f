// Collects what happens in a run of `dsys sim`: faults, starts and ends of nodes, leaders, responses. After a
// failure it shows the last events of the group that has failed.

import type { GroupId } from '../../../core/model/ids.ts';
import { isOf, type Result } from '../../../core/model/operation.ts';
import type { Recovered } from '../../../core/model/records.ts';
import type { RaftView } from '../../../core/raft/contract.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';
import {
  type Invariant,
  Observations,
  type ObservedRequest,
  type ReplicaChange,
  type ReplicaView,
} from '../invariants/observations.ts';
import type { FailureScope } from '../outcome.ts';
import type { Plan, ScheduledFault } from '../plans/plan.ts';
import { type ClusterEvent, formatClusterEvent, type ReplicaEvent } from './cluster-event.ts';
import type { EndReason, MachineView, Observer } from './observers.ts';

interface Entry {
  readonly tick: number;
  /** The node, or null if the event concerns the whole cluster. */
  readonly node: string | null;
  /** The group, or null if the event concerns all groups. */
  readonly group: number | null;
  readonly event: ClusterEvent;
}

/** The maximum number of events that are shown. `--trace` shows all of them. */
const linesMax = 40;
/** Number of events that are kept. */
const entriesMax = 20_000;

export class EventLog implements Invariant {
  readonly #partitions: number;
  readonly #observations: Observations;
  #entries: Entry[] = [];
  #forgotten = 0;
  /** The current tick; onTick is called at its end. */
  #now = 1;

  constructor({ partitions }: Plan) {
    this.#partitions = partitions;
    this.#observations = new Observations({ partitions, committed: () => 0, invariants: [this] });
  }

  /** The observer that collects the events. Pass it to the simulator. */
  get observer(): Observer {
    return this.#observations;
  }

  /** The last events that concern the scope of a failure, as lines. */
  linesFor({ group, key }: FailureScope): readonly string[] {
    const wanted = key === undefined ? (group ?? null) : groupOfKey(key, this.#partitions);
    const related = this.#entries.filter(
      (entry) => entry.group === null || wanted === null || entry.group === wanted,
    );
    const left = related.length - linesMax + this.#forgotten;
    const lines = related.slice(-linesMax).map(lineOf);
    return left > 0 ? [`      …  ${left} earlier`, ...lines] : lines;
  }

  onTick(tick: number): void {
    this.#now = tick + 1;
  }

  onFault({ fault }: ScheduledFault, phase: 'start' | 'end'): void {
    this.#add(null, { kind: 'scheduled-fault', fault, phase });
  }

  onStart({ name, incarnation }: MachineView, { groups }: Recovered): void {
    const entries = groups.reduce((sum, group) => sum + group.entries.length, 0);
    this.#add(name, { kind: 'node-start', entries: incarnation === 1 ? null : entries });
  }

  onEnd({ name }: MachineView, reason: EndReason): void {
    this.#add(name, { kind: 'node-end', reason });
  }

  onStartRefused({ name, refusal }: MachineView): void {
    this.#add(name, { kind: 'start-refused', refusal });
  }

  onRecovery(): void {
    this.#add(null, { kind: 'recovery' });
  }

  onView({ name }: MachineView, { group }: ReplicaView, { before, now }: ReplicaChange): void {
    if (before === null) return;
    for (const event of changesBetween(before, now)) this.#add(name, { ...event, group }, group);
  }

  onReplicaCreated({ name }: MachineView, { group }: ReplicaView): void {
    this.#add(name, { kind: 'replica-created', group }, group);
  }

  onReplicaDropped({ name }: MachineView, group: GroupId): void {
    this.#add(name, { kind: 'replica-dropped', group }, group);
  }

  onResponse({ name }: MachineView, { request, group }: ObservedRequest, result: Result): void {
    if (isTemporary(result)) return;
    if (group === null && !isOf(request.operation, 'administration')) return;
    this.#add(name, { kind: 'response', request, result }, group);
  }

  #add(node: string | null, event: ClusterEvent, group: GroupId | null = null): void {
    this.#entries.push({ tick: this.#now, node, group, event });
    if (this.#entries.length <= 2 * entriesMax) return;
    this.#forgotten += this.#entries.length - entriesMax;
    this.#entries = this.#entries.slice(-entriesMax);
  }
}

function* changesBetween(before: RaftView, now: RaftView): Generator<ReplicaEvent> {
  const { role, term } = now;
  if (before.role !== role) {
    if (role === 'leader') yield { kind: 'elected', term };
    else if (before.role === 'leader') yield { kind: 'stepped-down', term };
    else if (role === 'candidate') yield { kind: 'campaign', term };
  }
  if (now.start.index > before.commitIndex)
    yield { kind: 'snapshot-installed', index: now.start.index };
  if (role === 'leader' && now.configurationIndex !== before.configurationIndex)
    yield { kind: 'reconfigured', view: now };
  if (now.lastIndex < before.lastIndex)
    yield { kind: 'log-truncated', from: now.lastIndex + 1, to: before.lastIndex };
}

/** Is this a refusal that the client simply retries? These are too frequent to be worth showing. */
function isTemporary(result: Result): boolean {
  if (result.kind !== 'refused') return false;
  return ['not-leader', 'unavailable', 'overloaded', 'stopping'].includes(result.refusal.reason);
}

function lineOf({ tick, node, event }: Entry): string {
  return `${String(tick).padStart(7)}  ${node === null ? '' : `${node} `}${formatClusterEvent(event)}`;
}
