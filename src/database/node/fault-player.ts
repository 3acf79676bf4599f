// Applies the cluster's active faults to this node. It reads faults.json at the start, when a command sends
// SIGUSR2, and about once a second. After each change it confirms in faults-seen.json what it has read.

import { existsSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeId } from '../../core/model/ids.ts';
import { readTextIfPossible } from '../../foundation/atomic-files.ts';
import { errorMessage } from '../../foundation/errors.ts';
import {
  type ActiveFault,
  digestOf,
  isActive,
  parseFaultFile,
  type SeenFaults,
} from '../../foundation/faults/file.ts';
import { isNetworkEffect, type LiveEffect } from '../../foundation/faults/kinds.ts';
import type { Clock } from '../../foundation/io.ts';
import type { DiskEffect, FaultyStorage } from '../faults/faulty-storage.ts';
import type { FaultyTransport } from '../faults/faulty-transport.ts';

/** How often the file is read again if no signal comes. */
const pollMs = 1000;
/** The longest time that a timer accepts. */
const timerMsMax = 2 ** 31 - 1;

export interface FaultPlayerOptions {
  /** The directory of the cluster. */
  readonly home: string;
  readonly self: NodeId;
  readonly clock: Clock;
  readonly storage?: Pick<FaultyStorage, 'change'>;
  readonly transport: Pick<FaultyTransport, 'change'>;
  readonly log: (line: string) => void;
  /** Called when a command has sent a signal, before the file is read. */
  readonly onSignal?: () => void;
  /**
   * Calls `confirm` once the transport has applied the new faults. By default, they are confirmed at once.
   */
  readonly whenInEffect?: (confirm: () => void) => void;
}

export class FaultPlayer {
  readonly #options: FaultPlayerOptions;
  /** The text of the file when it was last read, or undefined before the first read. */
  #text: string | null | undefined;
  #faults: readonly ActiveFault[] = [];
  #played: readonly ActiveFault[] = [];
  #skewMs = 0;
  #readAtMs = 0;
  #cancelExpiry: (() => void) | null = null;

  constructor(options: FaultPlayerOptions) {
    this.#options = options;
  }

  /** The clock of the node, which may be wrong. */
  get clock(): Clock {
    const { clock } = this.#options;
    return {
      wallMs: () => clock.wallMs() + this.#skewMs,
      monotonicMs: () => clock.monotonicMs(),
      after: (ms, callback) => clock.after(ms, callback),
    };
  }

  /** Called several times a second at most, and about once a second by an idle node. */
  onTick(): void {
    if (this.#options.clock.monotonicMs() - this.#readAtMs >= pollMs) this.read();
  }

  onSignal(): void {
    this.#options.onSignal?.();
    this.read();
  }

  read(): void {
    this.#readAtMs = this.#options.clock.monotonicMs();
    const path = join(this.#options.home, 'faults.json');
    const text = readTextIfAny(path);
    if (text === this.#text) return;
    this.#text = text;
    try {
      this.#faults = parseFaultFile(text, path).map((fault) => this.#known(fault));
    } catch (cause) {
      this.#options.log(`the faults stay as they were: ${errorMessage(cause)}`);
    }
    this.#play();
    const { whenInEffect = (confirm) => confirm() } = this.#options;
    whenInEffect(() => this.#confirm(text));
  }

  /** Reuses the effect object of a fault that continues, because the fault's state is tied to that object. */
  #known(fault: ActiveFault): ActiveFault {
    const known = this.#faults.find(({ id, since }) => id === fault.id && since === fault.since);
    return known === undefined ? fault : { ...fault, effect: known.effect };
  }

  #play(): void {
    const { clock, self, storage, transport } = this.#options;
    const nowMs = clock.wallMs();
    const active = this.#faults.filter((fault) => isActive(fault, nowMs));
    const effects = active.map(({ effect }) => effect);
    const own = effects.filter((effect) => 'node' in effect && effect.node === self);
    this.#skewMs = own.reduce((sum, effect) => sum + (effect.kind === 'skew' ? effect.ms : 0), 0);
    storage?.change(own.filter(isDiskEffect));
    transport.change(effects.filter(isNetworkEffect));
    this.#report(active);
    this.#armExpiry(active, nowMs);
  }

  #armExpiry(active: readonly ActiveFault[], nowMs: number): void {
    this.#cancelExpiry?.();
    this.#cancelExpiry = null;
    const next = Math.min(...active.map(({ expires }) => expires ?? Number.POSITIVE_INFINITY));
    if (next === Number.POSITIVE_INFINITY) return;
    const waitMs = Math.min(timerMsMax, next - nowMs);
    this.#cancelExpiry = this.#options.clock.after(waitMs, () => this.#play());
  }

  #report(active: readonly ActiveFault[]): void {
    const names = (faults: readonly ActiveFault[]) =>
      faults.map(({ id }) => id).join(' ') || 'none';
    if (names(active) !== names(this.#played)) this.#options.log(`active faults: ${names(active)}`);
    this.#played = active;
  }

  /**
   * Writes faults-seen.json. If that fails, commands wait in vain for the confirmation, but the node keeps
   * working.
   */
  #confirm(text: string | null): void {
    const path = join(this.#options.home, this.#options.self, 'faults-seen.json');
    const seen: SeenFaults = { pid: process.pid, digest: digestOf(text) };
    try {
      writeFileSync(`${path}.tmp`, `${JSON.stringify(seen)}\n`, { mode: 0o600 });
      renameSync(`${path}.tmp`, path);
    } catch (cause) {
      this.#options.log(`cannot confirm the faults: ${errorMessage(cause)}`);
    }
  }
}

function isDiskEffect(effect: LiveEffect): effect is DiskEffect {
  return effect.kind === 'disk-slow' || effect.kind === 'disk-full';
}

function readTextIfAny(path: string): string | null {
  // Check first, because the file usually does not exist and throwing an error is slow.
  return existsSync(path) ? readTextIfPossible(path) : null;
}
