// Runs the host of a node with the clock and the event loop of the process.

import { limits } from '../../core/model/limits.ts';
import type { MemoryPressure } from '../../core/model/status.ts';
import type { Node } from '../../core/node.ts';
import type { PbftNode } from '../../core/pbft-node.ts';
import type { Clock } from '../../foundation/io.ts';
import type { Recorder } from '../events/recorder.ts';
import { Host, type HostOptions, type Sent } from '../host/host.ts';
import type { FaultPlayer } from './fault-player.ts';
import type { HeapGuard } from './heap-guard.ts';

export interface LoopOptions extends Omit<HostOptions, 'onWork' | 'node' | 'wallMs'> {
  readonly node: Node | PbftNode;
  readonly recorder: Recorder;
  readonly clock: Clock;
  readonly log: (line: string) => void;
  readonly heap: Pick<HeapGuard, 'pressure'>;
  readonly faults: Pick<FaultPlayer, 'read' | 'onTick' | 'onSignal'>;
}

/** A node that has not flushed for this long counts as idle. */
const idleMs = 0.3;

export class Loop {
  readonly #options: LoopOptions;
  readonly #host: Host;
  readonly #ticker: Ticker;
  #flushScheduled = false;
  #flushedAt = 0;
  #onDrained: (() => void) | null = null;
  #isStopping = false;
  #pressure: MemoryPressure = 'none';

  constructor(options: LoopOptions) {
    this.#options = options;
    const onFatal = (error: unknown) => this.#fail(error);
    const node = options.recorder.around(options.node);
    this.#host = new Host({
      ...options,
      node,
      onFatal,
      wallMs: () => options.clock.wallMs(),
      onWork: (cause) => this.#scheduleFlush(cause),
    });
    const onTicks = (ticks: number) => this.#onTicks(ticks);
    this.#ticker = new Ticker({ clock: options.clock, onTicks });
  }

  async start(): Promise<void> {
    this.#options.faults.read();
    this.#checkHeap();
    await this.#options.transport.start(this.#host);
    this.#ticker.arm(1);
    this.#scheduleFlush('step');
  }

  get sent(): Sent {
    return this.#host.sent;
  }

  /** How often the log was written and synced. */
  get logWrites(): number {
    return this.#options.storage.logWrites;
  }

  get phase(): 'running' | 'shutting down' | 'stopped' {
    if (this.#host.stopped) return 'stopped';
    return this.#isStopping ? 'shutting down' : 'running';
  }

  /** A command has changed the faults, or wants the node to fail. */
  onSignal(): void {
    this.#options.faults.onSignal();
  }

  /** Transfers all leaderships. Resolves when this is done, or after `limitMs`. */
  drain(limitMs: number): Promise<void> {
    this.#isStopping = true;
    return new Promise((resolve) => {
      const cancel = this.#options.clock.after(limitMs, resolve);
      this.#onDrained = () => {
        cancel();
        resolve();
      };
      this.#host.step({ kind: 'drain' });
    });
  }

  /** Closes all sockets and files. Acknowledged writes are durable. */
  async stop(): Promise<void> {
    this.#host.stop();
    this.#ticker.stop();
    await this.#options.transport.close();
    await this.#options.storage.close();
  }

  #onTicks(ticks: number): void {
    const { node, clock, faults } = this.#options;
    faults.onTick();
    this.#checkHeap();
    this.#host.step({ kind: 'tick', ticks, wallMs: clock.wallMs() });
    if (node.drained) this.#onDrained?.();
  }

  #checkHeap(): void {
    const pressure = this.#options.heap.pressure();
    if (pressure === this.#pressure) return;
    this.#pressure = pressure;
    this.#options.log(`memory pressure: ${pressure}`);
    this.#host.step({ kind: 'memory', pressure });
  }

  /**
   * Schedules a flush. After receiving a frame, a busy node waits two turns of the event loop, so that other
   * frames that have arrived share the flush. That saves work, because every flush costs a disk write and a
   * frame for each peer. In all other cases the node flushes at once.
   */
  #scheduleFlush(cause: 'frame' | 'step'): void {
    if (this.#flushScheduled || this.#host.stopped) return;
    this.#flushScheduled = true;
    if (cause === 'frame' && this.#isBusy) setImmediate(() => setImmediate(() => this.#flush()));
    else queueMicrotask(() => this.#flush());
  }

  get #isBusy(): boolean {
    const { node, clock } = this.#options;
    return node.openCalls !== 1 && clock.monotonicMs() - this.#flushedAt <= idleMs;
  }

  #flush(): void {
    this.#flushScheduled = false;
    this.#host.flush();
    this.#flushedAt = this.#options.clock.monotonicMs();
    if (!this.#host.stopped) this.#ticker.arm(this.#options.node.restingTicks);
  }

  #fail(error: unknown): void {
    this.#ticker.stop();
    this.#options.onFatal(error);
  }
}

/**
 * The intervals, in ticks, at which all idle nodes of a machine wake up together. A node picks the longest
 * interval that does not make it miss its next deadline.
 */
const sharedTicks = [limits.aliveTicksLarge, limits.aliveTicks];

/**
 * Converts real time to ticks. An idle node gets many ticks at once, which saves CPU time. All idle
 * nodes of a machine wake up at the same moments, so that their heartbeats do not wake each other
 * again.
 */
export class Ticker {
  readonly #clock: Clock;
  readonly #onTicks: (ticks: number) => void;
  #countedUntilMs: number;
  #dueMs = Number.POSITIVE_INFINITY;
  #cancel: (() => void) | null = null;

  constructor(options: { clock: Clock; onTicks: (ticks: number) => void }) {
    this.#clock = options.clock;
    this.#onTicks = options.onTicks;
    // Align the ticks with those of the other nodes, even if that shortens the first one.
    this.#countedUntilMs = floorTo(limits.tickMs, options.clock.monotonicMs());
  }

  /** Schedules the next call at most `ticks` after the previous one. */
  arm(ticks: number): void {
    const latestMs = this.#countedUntilMs + ticks * limits.tickMs;
    const step = sharedTicks.find((shared) => shared <= ticks) ?? 1;
    const dueMs = floorTo(step * limits.tickMs, latestMs);
    if (this.#cancel !== null && this.#dueMs <= dueMs) return;
    this.#cancel?.();
    this.#dueMs = dueMs;
    const waitMs = Math.max(1, dueMs - this.#clock.monotonicMs());
    this.#cancel = this.#clock.after(waitMs, () => this.#fire());
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = null;
  }

  #fire(): void {
    this.#cancel = null;
    const elapsedMs = this.#clock.monotonicMs() - this.#countedUntilMs;
    const ticks = Math.floor(elapsedMs / limits.tickMs);
    if (ticks > 0) {
      this.#countedUntilMs += ticks * limits.tickMs;
      this.#onTicks(ticks);
    } else this.arm(1);
  }
}

function floorTo(step: number, ms: number): number {
  return Math.floor(ms / step) * step;
}
