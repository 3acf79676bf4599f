// What the simulator reports to the observers of a run. Invariants, coverage and the trace are
// observers. Nothing that they do changes the run.

import type { Input, Ready } from '../../../core/contract.ts';
import type { Member } from '../../../core/model/control-row.ts';
import type { Incarnation, NodeId, StorageId, Tick } from '../../../core/model/ids.ts';
import type { Recovered } from '../../../core/model/records.ts';
import type { Node } from '../../../core/node.ts';
import type { PbftNode } from '../../../core/pbft-node.ts';
import type { ScheduledFault } from '../plans/plan.ts';

/**
 * `refused`: the node did not start, because its disk was wiped or damaged, and never will.
 * `removed`: the node was told that it is no longer a member, and ended.
 */
export type MachineState = 'up' | 'paused' | 'down' | 'refused' | 'removed';

/** A simulated machine, seen from outside. */
export interface MachineView {
  readonly name: NodeId;
  /** Identifies the disk. Another machine may have, or get, the same name. */
  readonly storageId: StorageId;
  /** The Raft node, even while it is paused. Null if the machine is down or runs PBFT. */
  readonly node: Node | null;
  /** The PBFT node. Null if the machine is down or runs Raft. */
  readonly pbft: PbftNode | null;
  /** Counts the starts of the node; 0 before the first. */
  readonly incarnation: Incarnation;
  readonly state: MachineState;
  /** Why the last start was refused: `storage-wiped`, `storage-corrupt`, `disk-full`, … */
  readonly refusal: string | null;
  /** The time of day, as its clock shows it. */
  readonly wallMs: number;
  /** False after a fault that destroyed synced data (wipe, bit-flip). */
  readonly diskSurvived: boolean;
  /** False after the node was removed, or after another machine got its name. */
  readonly isMember: boolean;
  /** The members that the node knew when it last started. */
  readonly membersAtStart: readonly Member[];
}

export type EndReason = 'kill' | 'stop' | 'fatal' | 'removed';

export interface Observer {
  /** A node starts; `recovered` is what it found on its disk. */
  onStart?(machine: MachineView, recovered: Recovered): void;
  /** Called when a node has ended. `machine.node` is null from now on. */
  onEnd?(machine: MachineView, how: EndReason): void;
  /** A node did not start; `machine.refusal` has the reason. */
  onStartRefused?(machine: MachineView): void;
  /** Called before `node.step`. */
  onInput?(machine: MachineView, input: Input): void;
  /** Called after `node.step`. */
  onStepped?(machine: MachineView): void;
  /** Called after `takeReady`, before any of the Ready is carried out. */
  onReady?(machine: MachineView, ready: Ready): void;
  onFault?(fault: ScheduledFault, phase: 'start' | 'end'): void;
  /** The machine dropped a frame that it received or should have sent. */
  onDrop?(machine: MachineView, reason: string): void;
  /** All faults have ended, and every node that can start has been started. */
  onRecovery?(tick: Tick): void;
  /** At the end of each tick. */
  onTick?(tick: Tick): void;
}

export const observerHooks: Readonly<Record<keyof Observer, true>> = {
  onStart: true,
  onEnd: true,
  onStartRefused: true,
  onInput: true,
  onStepped: true,
  onReady: true,
  onFault: true,
  onDrop: true,
  onRecovery: true,
  onTick: true,
};

type Hook = (...values: readonly unknown[]) => void;

/**
 * One object that stands for all `listeners`: each of its methods calls the listeners that have
 * this method, in their order.
 */
export function combine<Listener extends object>(
  listeners: readonly Listener[],
  hooks: Readonly<Record<keyof Listener, true>>,
): Required<Listener> {
  const methods = (Object.keys(hooks) as (keyof Listener)[]).map((name) => {
    const calls = listeners.flatMap((listener) => {
      const hook = listener[name] as Hook | undefined;
      return hook === undefined ? [] : [hook.bind(listener)];
    });
    const callAll = (a: unknown, b: unknown, c: unknown): void => {
      for (const call of calls) call(a, b, c);
    };
    return [name, callAll];
  });
  return Object.fromEntries(methods);
}

/** Creates the value of a missing key when it is first read. */
export class DefaultMap<Key, Value> extends Map<Key, Value> {
  readonly #create: (key: Key) => Value;

  constructor(create: (key: Key) => Value) {
    super();
    this.#create = create;
  }

  override get(key: Key): Value {
    const known = super.get(key);
    if (known !== undefined) return known;
    const value = this.#create(key);
    this.set(key, value);
    return value;
  }
}
