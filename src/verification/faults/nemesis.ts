// Injects planned faults: waits for the trigger of each, starts its effect, and ends it after its duration.
// Faults may overlap. The run reports the events that can trigger one: new types of messages, and
// successful requests.

import { assert } from '../../core/model/assert.ts';
import { countsOf } from '../checkers/evidence.ts';
import type { SystemUnderTest } from '../system-under-test.ts';
import { countFaults, type EndFault, type FaultCounts, injectFault } from './inject-fault.ts';
import {
  type DiskEffect,
  isClusterEffect,
  isNodeEffect,
  isProcessEffect,
  type MessageTrigger,
  type NodeEffect,
  type PlannedFault,
  type ProcessEffect,
} from './planned-fault.ts';

export type NemesisEvent =
  | { readonly kind: 'fault-start'; readonly effect: NodeEffect; readonly cause?: MessageCause }
  | { readonly kind: 'fault-end'; readonly effect: NodeEffect };

/** `node` began to send messages of this type `agoMs` before the fault. */
export interface MessageCause {
  readonly node: string;
  readonly type: string;
  readonly agoMs: number;
}

export interface DiskInjector {
  inject(effect: DiskEffect): Promise<EndFault>;
  hasHit(effect: DiskEffect): boolean;
}

interface Clock {
  readonly nowMs: number;
  after(ms: number, callback: () => void): unknown;
}

type MessageFault = PlannedFault & { readonly trigger: MessageTrigger };

export class TriggerNemesis {
  readonly #system: SystemUnderTest;
  readonly #clock: Clock;
  readonly #onEvent: (event: NemesisEvent) => void;
  readonly #disks: DiskInjector | undefined;
  readonly #started: NodeEffect[] = [];
  /** Nodes that are killed, paused or starting, or whose disk fails. Further such faults skip them. */
  readonly #down = new Set<string>();
  /** For each active fault: the function that ends it, and a promise that resolves once it has ended. */
  readonly #active = new Map<() => void, Promise<void>>();
  #atMessages: MessageFault[] = [];
  #onSuccess: (() => void) | null = null;
  #endMessageFault = (): void => undefined;
  #idleUntilMs = 0;
  #isDisarmed = false;

  constructor(
    system: SystemUnderTest,
    clock: Clock,
    onEvent: (event: NemesisEvent) => void,
    disks?: DiskInjector,
  ) {
    this.#disks = disks;
    this.#system = system;
    this.#clock = clock;
    this.#onEvent = onEvent;
  }

  get counts(): FaultCounts {
    const { injected, effective } = countFaults(
      this.#system,
      this.#started.filter(isClusterEffect),
    );
    const ofDisks = this.#started.filter((effect) => effect.kind === 'disk');
    const count = (effects: readonly DiskEffect[]) => countsOf(effects.map(({ how }) => how));
    return {
      injected: { ...injected, ...count(ofDisks) },
      effective: { ...effective, ...count(ofDisks.filter((each) => this.#disks?.hasHit(each))) },
    };
  }

  /** How long clients must still wait before their next request. */
  get idleMs(): number {
    return Math.max(0, this.#idleUntilMs - this.#clock.nowMs);
  }

  get isDisarmed(): boolean {
    return this.#isDisarmed;
  }

  /** Schedules the faults. Time triggers count from now. */
  arm(faults: readonly PlannedFault[]): void {
    this.#atMessages = faults.filter(
      (fault): fault is MessageFault => fault.trigger.kind === 'message',
    );
    for (const fault of faults)
      if (fault.trigger.kind === 'time')
        this.#clock.after(fault.trigger.afterMs, () => this.#fire(fault));
  }

  /** No trigger fires after this. */
  disarm(): void {
    this.#isDisarmed = true;
  }

  rearm(): void {
    this.#isDisarmed = false;
  }

  /** Ends all active faults. */
  async heal(): Promise<void> {
    this.disarm();
    for (const end of this.#active.keys()) end();
    await Promise.all(this.#active.values());
  }

  /** Called when a node sends a type of message that it has not sent for a while. */
  onNewMessageType(node: string, type: string): void {
    const [fault] = this.#atMessages;
    if (fault?.trigger.type !== type) return;
    this.#atMessages.shift();
    const sinceMs = this.#clock.nowMs;
    const fire = (): void => this.#fireAtSender(fault, node, sinceMs);
    if (fault.trigger.awaitsSuccess) this.#onSuccess = fire;
    else fire();
  }

  /** Called when a client's request has succeeded. */
  onSuccess(): void {
    this.#onSuccess?.();
  }

  /** Starts a fault now. Returns a function that ends it early. */
  start(effect: NodeEffect, durationMs: number, cause?: MessageCause): () => void {
    const { promise: over, resolve: end } = Promise.withResolvers<void>();
    if (isExclusive(effect) && this.#down.has(effect.node)) return end;
    this.#clock.after(durationMs, end);
    this.#started.push(effect);
    this.#onEvent({ kind: 'fault-start', effect, ...(cause && { cause }) });
    this.#active.set(
      end,
      this.#hold(effect, over).finally(() => this.#active.delete(end)),
    );
    return end;
  }

  #fire({ effect, durationMs }: PlannedFault): void {
    if (effect.kind === 'idle') this.#idleUntilMs = this.#clock.nowMs + durationMs;
    else if (isNodeEffect(effect) && !this.#isDisarmed) this.start(effect, durationMs);
  }

  #fireAtSender(
    { trigger, effect, durationMs }: MessageFault,
    node: string,
    sinceMs: number,
  ): void {
    this.#onSuccess = null;
    // End the previous fault in a separate timer, so that it is over when this one starts.
    this.#clock.after(trigger.afterMs, () => this.#endMessageFault());
    this.#clock.after(trigger.afterMs, () => {
      if (this.#isDisarmed || !isNodeEffect(effect)) return;
      const aimed = withNodesSwapped(effect, this.#system.nodes[0] ?? '', node);
      const cause = { node, type: trigger.type, agoMs: this.#clock.nowMs - sinceMs };
      this.#endMessageFault = this.start(aimed, durationMs, cause);
    });
  }

  async #hold(effect: NodeEffect, over: Promise<void>): Promise<void> {
    if (isExclusive(effect)) this.#down.add(effect.node);
    const end = await this.#inject(effect);
    if (effect.kind !== 'restart') {
      await over;
      this.#onEvent({ kind: 'fault-end', effect });
      await end();
    }
    if (isExclusive(effect)) this.#down.delete(effect.node);
  }

  #inject(effect: NodeEffect): Promise<EndFault> {
    if (effect.kind !== 'disk') return injectFault(this.#system, effect);
    assert(this.#disks !== undefined, 'only nodes with a simulated disk get its faults');
    return this.#disks.inject(effect);
  }
}

/** Is this a process or disk fault? A node has only one of those at a time. */
function isExclusive(effect: NodeEffect): effect is ProcessEffect | DiskEffect {
  return isProcessEffect(effect) || effect.kind === 'disk';
}

function withNodesSwapped(effect: NodeEffect, one: string, other: string): NodeEffect {
  const swapped = (_: string, value: unknown) =>
    value === one ? other : value === other ? one : value;
  return JSON.parse(JSON.stringify(effect), swapped);
}
