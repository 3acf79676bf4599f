// The faults of the nodes' disks in `dsys test --simulate`. A node may exit when its disk fails, as many
// databases do. It then starts again when the fault ends.

import type { Random } from '../../../core/model/random.ts';
import type { Disk } from '../../../simulation/files/disk.ts';
import type { TimelineEvent } from '../../../timeline/event.ts';
import type { EndFault } from '../../../verification/faults/inject-fault.ts';
import type { DiskInjector } from '../../../verification/faults/nemesis.ts';
import type { DiskEffect } from '../../../verification/faults/planned-fault.ts';
import type { SystemUnderTest } from '../../../verification/system-under-test.ts';
import {
  type FileOperation,
  type InjectedErrorCode,
  injectableErrors,
  type Loss,
} from '../../../verification/trace/file-operation.ts';
import { formatProgramEvent } from '../../../verification/trace/format-step.ts';
import type { Step } from '../../../verification/trace/steps.ts';

interface DiskFaultsOptions {
  readonly system: SystemUnderTest;
  readonly random: Random;
  readonly diskOf: (node: string) => Disk;
  readonly onLoss: (node: string, loss: Loss) => void;
}

interface FailingDisk {
  readonly effect: DiskEffect;
  /**
   * The error to inject. Null once the errors have stopped, although the node may still exit because of
   * them.
   */
  code: InjectedErrorCode | null;
  /** Resolves once the exited node is registered as stopped. Null while the node is running. */
  stopped: Promise<void> | null;
}

/** How long a node may take to exit after the last error. */
const exitMsMax = 1000;

export class DiskFaults implements DiskInjector {
  readonly #options: DiskFaultsOptions;
  readonly #failing = new Map<string, FailingDisk>();
  readonly #hit = new WeakSet<DiskEffect>();

  constructor(options: DiskFaultsOptions) {
    this.#options = options;
  }

  async inject(effect: DiskEffect): Promise<EndFault> {
    return effect.how === 'power-cut' ? this.#cutPower(effect) : this.#fail(effect);
  }

  hasHit(effect: DiskEffect): boolean {
    return this.#hit.has(effect);
  }

  /** Returns the error to inject into this file operation of the node, if any. */
  errorFor(node: string, { method }: FileOperation): InjectedErrorCode | null {
    const failing = this.#failing.get(node);
    if (!failing?.code || !injectableErrors(method).includes(failing.code)) return null;
    this.#hit.add(failing.effect);
    return failing.code;
  }

  /** Handles the exit of a node. Returns false if no disk error explains it. */
  onExit(node: string): boolean {
    const failing = this.#failing.get(node);
    if (failing === undefined || !this.hasHit(failing.effect)) return false;
    failing.stopped = this.#options.system.act('kill', node);
    return true;
  }

  async #cutPower(effect: DiskEffect): Promise<EndFault> {
    const { system, random, diskOf, onLoss } = this.#options;
    const { node } = effect;
    await system.act('kill', node);
    for (const loss of diskOf(node).cutPower(random)) onLoss(node, loss);
    this.#hit.add(effect);
    return () => system.act('start', node);
  }

  #fail(effect: DiskEffect): EndFault {
    const { system } = this.#options;
    const { node, how } = effect;
    const code = how === 'disk-full' ? 'ENOSPC' : 'EIO';
    const failing: FailingDisk = { effect, code, stopped: null };
    this.#failing.set(node, failing);
    return async () => {
      failing.code = null;
      if (this.hasHit(effect) && failing.stopped === null) await system.sleep(exitMsMax);
      this.#failing.delete(node);
      await failing.stopped?.then(() => system.act('start', node));
    };
  }
}

/**
 * Converts a step about a disk to a timeline event. Returns null for other steps, which the system reports
 * itself.
 */
export function diskEventOf({ t, who, event }: Step): TimelineEvent | null {
  if (event.kind === 'data-loss' || event.kind === 'exit')
    return { t, kind: 'note', node: who, text: formatProgramEvent(event) };
  if (event.kind !== 'fault-start' && event.kind !== 'fault-end') return null;
  const { effect } = event;
  if (effect.kind !== 'disk') return null;
  return {
    t,
    kind: 'fault',
    id: `disk of ${effect.node}`,
    phase: event.kind === 'fault-start' ? 'start' : 'end',
    text: formatProgramEvent(event.interrupts ? event : { kind: 'fault-start', effect }),
    nodes: [effect.node],
    cuts: [],
    disturbed: [],
  };
}
