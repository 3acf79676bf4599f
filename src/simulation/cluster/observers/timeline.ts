// A simulated run as a timeline. Its nodes record themselves as real ones do (database/events/recorder.ts).

import { viewOfReplica } from '../../../core/calls/replica-query.ts';
import type { Input, Ready } from '../../../core/contract.ts';
import type { NodeId } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import { excerptBytes, type ReplicaState } from '../../../core/model/replica-view.ts';
import { replicaStateOf } from '../../../database/client/replica-text.ts';
import { Recorder } from '../../../database/events/recorder.ts';
import { groupOfKey } from '../../../foundation/wire/key-hash.ts';
import { faultEvent, type NodeCondition, type TimelineEvent } from '../../../timeline/event.ts';
import type { Passage } from '../../../timeline/passage.ts';
import { ReplicaSampler } from '../../../timeline/replica-sampler.ts';
import type { Plan, ScheduledFault } from '../plans/plan.ts';
import type { EndReason, MachineView, Observer } from './observers.ts';

/** Replicas are sampled at this interval, and also after elections and before faults and scenario steps. */
const sampleTicks = 10;

export class TimelineObserver implements Observer {
  readonly events: TimelineEvent[] = [];
  readonly #recorders = new Map<NodeId, Recorder>();
  readonly #machines = new Map<NodeId, MachineView>();
  readonly #sampler = new ReplicaSampler();
  readonly #partitions: number;
  #hasNewRoles = false;
  #tick = 1;
  /** A counter that makes each event of a tick slightly later than the previous one, to keep their order. */
  #step = 0;

  readonly #skippedMs: () => number;

  /** `skippedMs`: time that has passed without ticks. */
  constructor({ seed, partitions, pbft }: Plan, skippedMs = () => 0) {
    this.#skippedMs = skippedMs;
    this.#partitions = pbft === undefined ? partitions : 1;
    this.events.push({
      t: 0,
      kind: 'opening',
      source: 'simulated',
      cluster: `seed ${seed}`,
      epochMs: null,
      partitions,
      consensus: pbft === undefined ? 'raft' : 'pbft',
    });
  }

  onStart(machine: MachineView): void {
    const { name } = machine;
    this.#machines.set(name, machine);
    const emit = (event: TimelineEvent): void => {
      this.events.push(event);
      this.#sampler.onEvent(event);
      if (event.kind === 'role') this.#hasNewRoles = true;
    };
    this.#recorders.set(name, new Recorder({ node: name, now: () => this.#now(), emit }));
    this.#onCondition(name, 'up');
  }

  onEnd({ name }: MachineView, how: EndReason): void {
    this.#onCondition(name, conditions[how]);
  }

  onStartRefused({ name, refusal }: MachineView): void {
    this.#onCondition(name, 'crashed');
    this.events.push({
      t: this.#now(),
      kind: 'note',
      node: name,
      text: `cannot start: ${refusal}`,
    });
  }

  onInput({ name }: MachineView, input: Input): void {
    this.#recorders.get(name)?.onInput(input);
  }

  onReady({ name, node, pbft }: MachineView, ready: Ready): void {
    const recorded = node ?? pbft;
    if (recorded !== null) this.#recorders.get(name)?.onReady(recorded, ready);
  }

  onFault({ id, fault }: ScheduledFault, phase: 'start' | 'end'): void {
    this.#sampleReplicas();
    const t = this.#now();
    const nodes = [...this.#machines.keys()];
    this.events.push(faultEvent({ t, id: String(id), phase, effect: fault, nodes }));
    if (fault.kind === 'pause') this.#onCondition(fault.node, phase === 'start' ? 'paused' : 'up');
  }

  readonly emit = (passage: Passage): void => {
    this.#sampleReplicas();
    this.events.push({ t: this.#now(), kind: 'passage', passage });
  };

  onTick(tick: number): void {
    if (this.#hasNewRoles || tick % sampleTicks === 0) this.#sampleReplicas();
    this.#tick = tick + 1;
    this.#step = 0;
  }

  #sampleReplicas(): void {
    this.#hasNewRoles = false;
    const t = this.#now();
    this.events.push(...this.#sampler.chooseKeys(t));
    for (const key of this.#sampler.keys) {
      for (const [name, machine] of this.#machines) {
        if (machine.node === null && machine.pbft === null) continue;
        this.events.push(...this.#sampler.onSample(t, name, key, this.#stateOf(machine, key)));
      }
    }
  }

  /** Reads the key directly from the replica, because sending a request would change the run. */
  #stateOf({ node, pbft }: MachineView, key: string): ReplicaState | null {
    const group = groupOfKey(key, this.#partitions);
    const query = { kind: 'replica', group, ofKey: key, valueBytesMax: excerptBytes } as const;
    const view = pbft?.replicaView(query) ?? viewOfReplica(node?.replica(group), query);
    return view === null ? null : replicaStateOf(view);
  }

  #onCondition(node: NodeId, condition: NodeCondition): void {
    this.events.push({ t: this.#now(), kind: 'condition', node, condition });
  }

  #now(): number {
    this.#step += 1;
    return this.#skippedMs() + limits.tickMs * (this.#tick + Math.min(0.999, this.#step / 10_000));
  }
}

const conditions: Readonly<Record<EndReason, NodeCondition>> = {
  kill: 'killed',
  stop: 'stopped',
  fatal: 'crashed',
  removed: 'removed',
};
