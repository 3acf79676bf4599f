// Plays faults that may overlap on a simulated system under test, and tells each as a step of the story.

import { describeEffect, type Effect, type LiveEffect } from '../../database/faults/fault.ts';
import { countsOf } from '../../verification/checkers/evidence.ts';
import type { FaultCounts } from '../../verification/faults/generate-faults.ts';
import { type SystemUnderTest, tookEffect } from '../../verification/system-under-test.ts';
import type { Scheduler } from '../runtime/scheduler.ts';

export type FaultEffect = LiveEffect | Extract<Effect, { kind: 'kill' | 'pause' | 'restart' }>;

export class Nemesis {
  readonly #started: FaultEffect[] = [];
  readonly #system: SystemUnderTest;
  readonly #scheduler: Scheduler;
  readonly #tell: (text: string) => void;
  /** Nodes that are killed, paused or starting. Another such fault passes them by. */
  readonly #down = new Set<string>();
  /** What ends each active fault, and its end. */
  readonly #active = new Map<() => void, Promise<void>>();

  constructor(system: SystemUnderTest, scheduler: Scheduler, tell: (text: string) => void) {
    this.#system = system;
    this.#scheduler = scheduler;
    this.#tell = tell;
  }

  get counts(): FaultCounts {
    const hit = this.#started.filter((each) => isOfProcess(each) || tookEffect(this.#system, each));
    const count = (effects: readonly FaultEffect[]) => countsOf(effects.map(({ kind }) => kind));
    return { injected: count(this.#started), effective: count(hit) };
  }

  /** Returns what ends it early. `why` follows its description. */
  start(effect: FaultEffect, forMs: number, why = ''): () => void {
    let end = (): void => undefined;
    if (isOfProcess(effect) && this.#down.has(effect.node)) return end;
    const over = new Promise<void>((resolve) => {
      end = resolve;
    });
    this.#scheduler.after(forMs, end);
    this.#started.push(effect);
    this.#tell(`${describeEffect(effect)}${why}`);
    this.#active.set(
      end,
      this.#play(effect, over).finally(() => this.#active.delete(end)),
    );
    return end;
  }

  async heal(): Promise<void> {
    for (const end of this.#active.keys()) end();
    await Promise.all(this.#active.values());
  }

  async #play(effect: FaultEffect, over: Promise<void>): Promise<void> {
    if (!isOfProcess(effect)) {
      const end = await this.#system.inject(effect);
      await over;
      this.#tell(`end of ${describeEffect(effect)}`);
      return end();
    }
    const { kind, node } = effect;
    this.#down.add(node);
    await this.#system.act(kind, node);
    if (kind !== 'restart') {
      const action = kind === 'kill' ? 'start' : 'resume';
      await over;
      this.#tell(`${action} ${node}`);
      await this.#system.act(action, node);
    }
    this.#down.delete(node);
  }
}

function isOfProcess(effect: FaultEffect): effect is Exclude<FaultEffect, LiveEffect> {
  return effect.kind === 'kill' || effect.kind === 'pause' || effect.kind === 'restart';
}
