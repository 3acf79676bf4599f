// `dsys test --tolerate` and `--recover-from`: each node gets a fault in turn, and writes must succeed during
// or after it. A turn waits for that success, so a busy machine only makes the test longer. The fault moves
// straight on to the next node, because the hard case is a node that is needed before it has caught up.
//
//   a write ─► fault ─► a write at another node (only --tolerate) ─► 1 s ─► heal ─► a write
//                ▲                                                           │
//                └─────────────────── next node, two rounds ─────────────────┘

import type { NodeId } from '../../core/model/ids.ts';
import { formatDuration } from '../../foundation/units.ts';
import {
  countFaults,
  type FaultCounts,
  injectFault,
} from '../../verification/faults/inject-fault.ts';
import type { NemesisEvent } from '../../verification/faults/nemesis.ts';
import type { ClusterEffect } from '../../verification/faults/planned-fault.ts';
import type { Outage } from './failed-check.ts';
import type { ProgramClient } from './program-client.ts';
import type { ProgramSystem } from './program-system.ts';

export const turnKinds = ['isolate', 'kill', 'pause'] as const;
export type TurnKind = (typeof turnKinds)[number];

export interface TurnPlan {
  /** Writes must succeed during these faults, and after them. */
  readonly tolerate?: readonly TurnKind[];
  /** Writes must succeed after these faults, but not necessarily during them. */
  readonly recoverFrom?: readonly TurnKind[];
  /** How long to wait for a write to succeed. */
  readonly settleMs: number;
}

interface FaultTurnsOptions {
  readonly plan: TurnPlan;
  readonly system: ProgramSystem;
  /** The clients that send requests during the faults. Each node has at least one. */
  readonly clients: readonly ProgramClient[];
  /** The nodes that have published the role `leader`, the most recent one last. */
  readonly leaders: () => readonly string[];
  readonly onFault?: ((event: NemesisEvent) => void) | undefined;
}

/** How long a fault is held, so that both sides of a split keep working and their states diverge. */
const holdMs = 1000;
const pollMs = 20;
const conditions = { isolate: 'cut off', kill: 'killed', pause: 'paused' } as const;

export function turnKindsOf({ tolerate = [], recoverFrom = [] }: TurnPlan): readonly TurnKind[] {
  return [...new Set([...tolerate, ...recoverFrom])];
}

export class FaultTurns {
  /** The first outage, after which no further faults are injected. */
  failure: Outage | null = null;
  readonly #options: FaultTurnsOptions;
  readonly #injected: ClusterEffect[] = [];

  constructor(options: FaultTurnsOptions) {
    this.#options = options;
  }

  get counts(): FaultCounts {
    return countFaults(this.#options.system, this.#injected);
  }

  /** Injects the faults in turn. No fault is active when it resolves. */
  async run(): Promise<void> {
    const { plan } = this.#options;
    await this.#expectWrite('before the first fault', null);
    for (const kind of turnKindsOf(plan)) {
      await this.#runRound(kind, 'leader first');
      await this.#runRound(kind, 'leader last');
      await this.#expectWrite(`after each node had been ${conditions[kind]} in turn`, null);
    }
  }

  get #isOver(): boolean {
    return this.failure !== null || this.#options.system.signal.aborted;
  }

  /**
   * Injects the fault at each node in turn. Both orders are needed, because they test different recoveries. A
   * former leader comes back with writes that it could not finish, and a follower comes back after starting
   * elections that it could not win.
   */
  async #runRound(kind: TurnKind, order: 'leader first' | 'leader last'): Promise<void> {
    const { system, leaders } = this.#options;
    let waiting = system.nodes;
    while (!this.#isOver) {
      const leader = leaders().at(-1);
      const next =
        waiting.find((node) => (node === leader) === (order === 'leader first')) ?? waiting[0];
      if (next === undefined) return;
      waiting = waiting.filter((node) => node !== next);
      await this.#runTurn(kind, next);
    }
  }

  async #runTurn(kind: TurnKind, node: NodeId): Promise<void> {
    const { plan, system, onFault } = this.#options;
    const effect: ClusterEffect =
      kind === 'isolate' ? { kind, node, breaks: false } : { kind, node };
    this.#injected.push(effect);
    onFault?.({ kind: 'fault-start', effect });
    const end = await injectFault(system, effect);
    if (plan.tolerate?.includes(kind))
      await this.#expectWrite(`while ${node} was ${conditions[kind]}`, node);
    if (!this.#isOver) await system.sleep(holdMs);
    onFault?.({ kind: 'fault-end', effect });
    await end();
  }

  async #expectWrite(when: string, excused: string | null): Promise<void> {
    const { plan, system, clients } = this.#options;
    const fromMs = system.nowMs();
    const others = clients.filter(({ node }) => node !== excused);
    while (!this.#isOver && !others.some(({ lastWriteMs }) => lastWriteMs > fromMs)) {
      const atMs = system.nowMs();
      if (atMs < fromMs + plan.settleMs) await system.sleep(pollMs);
      else {
        const where = excused === null ? '' : ' at another node';
        const why = `no write succeeded${where} for ${formatDuration(plan.settleMs)} ${when}`;
        this.failure = { kind: 'outage', why, fromMs, atMs, excused };
      }
    }
  }
}
