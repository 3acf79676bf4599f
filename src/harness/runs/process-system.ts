// The processes and the network of a live cluster as a system under test. It remembers its faults, so that it
// can end them and say which have missed their target.

import { type Cluster, consensusOf, kindOf } from '../../cluster/cluster.ts';
import { directClients, faultWarnings, missesTarget } from '../../cluster/faults/fault-warnings.ts';
import { endFaults, startFaults } from '../../cluster/faults/faults.ts';
import type { PortPair } from '../../cluster/ports/port-occupant.ts';
import { actOnNodes } from '../../cluster/processes/node-actions.ts';
import { pause } from '../../cluster/wait-until.ts';
import type { ConsensusName } from '../../core/model/configuration.ts';
import { can } from '../../database/client/capabilities.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import type { NodeSets } from '../../foundation/home/labels.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { nodesByLabel } from '../../foundation/wire/cluster-file.ts';
import {
  needsLink,
  type ProcessAction,
  type SystemUnderTest,
} from '../../verification/system-under-test.ts';
import { managerOf } from '../node-managers.ts';

/** For each action on a node, the action that undoes it. */
const undoing: Readonly<Partial<Record<ProcessAction, ProcessAction>>> = {
  kill: 'start',
  'power-cut': 'start',
  stop: 'start',
  pause: 'resume',
};

/** Injects faults into the processes and network of any kind of cluster. */
export class ProcessSystem implements SystemUnderTest {
  readonly consensus: ConsensusName;
  cluster: Cluster;
  /** How long an action on a node may take. */
  readonly actionTimeoutMs: number;
  /** A sentence that describes the problem, set once traffic has bypassed a fault. */
  bypass: string | null = null;
  /** The faults that are not over, by id. */
  readonly #faults = new Map<string, LiveEffect>();
  /** The faults that had seen no traffic, or were bypassed, when they were last reviewed. */
  readonly #missed = new WeakSet<LiveEffect>();
  /**
   * The direct client connections at the start of the latest client fault. This process's own probes also
   * connect directly, so only a connection that lasts through the fault counts as a bypass.
   */
  #direct: readonly PortPair[] | undefined;
  readonly #warnings = new Set<string>();
  readonly #undo = new Map<string, ProcessAction>();

  constructor(cluster: Cluster, actionTimeoutMs = 60_000) {
    this.actionTimeoutMs = actionTimeoutMs;
    this.cluster = cluster;
    this.consensus = consensusOf(cluster);
  }

  get nodes(): readonly string[] {
    return this.cluster.nodes;
  }

  get labels(): NodeSets {
    return nodesByLabel(this.cluster.file);
  }

  nowMs(): number {
    return monotonicMs();
  }

  sleep(ms: number): Promise<void> {
    return pause(ms);
  }

  async act(action: ProcessAction, node: string): Promise<void> {
    const losesUnsynced = action === 'power-cut';
    await actOnNodes(managerOf(this.cluster), {
      action: losesUnsynced ? 'kill' : action,
      words: [node],
      signal: 'SIGKILL',
      losesUnsynced,
      timeoutMs: this.actionTimeoutMs,
      warn: () => undefined,
    });
    for (const each of node === 'all' ? this.nodes : node.split(',')) {
      const undo = undoing[action];
      if (undo === undefined) this.#undo.delete(each);
      else this.#undo.set(each, undo);
    }
  }

  async inject(effect: LiveEffect, forMs: number | null = null): Promise<() => Promise<void>> {
    // A client fault may be limited to the first few requests. A cluster behind a proxy cannot count
    // requests, so there the fault applies to all of them.
    const isForAll = effect.kind === 'clients' && !can(kindOf(this.cluster), 'counted faults');
    const played = isForAll ? { ...effect, first: null } : effect;
    const { started } = await startFaults(this.cluster, [played], forMs);
    for (const { id } of started) this.#faults.set(id, effect);
    if (this.cluster.file.servers && !needsLink(effect)) this.#direct = directClients(this.cluster);
    return async () => {
      for (const { id } of started) await this.#end(id);
    };
  }

  hasHit(effect: LiveEffect): boolean {
    return !this.#missed.has(effect);
  }

  warnings(): readonly string[] {
    this.#review();
    return [...this.#warnings];
  }

  /**
   * Notes which faults are missing their target. Called before each fault ends, because most warnings
   * disappear with it.
   */
  #review(): void {
    for (const effect of this.#faults.values()) this.#missed.delete(effect);
    for (const warning of faultWarnings(this.cluster, [], this.#direct)) {
      const { kind, faults, message, hint } = warning;
      const effects = faults
        .flatMap((id) => this.#faults.get(id) ?? [])
        .filter((effect) => kind !== 'udp' || needsLink(effect));
      const isBypass = kind === 'bypass' || kind === 'udp';
      if (isBypass && effects.length > 0) this.bypass = `${message}; ${hint}`;
      this.#warnings.add(message);
      if (missesTarget(warning)) for (const effect of effects) this.#missed.add(effect);
    }
  }

  async heal(): Promise<void> {
    this.#review();
    await endFaults(this.cluster, null);
    this.#faults.clear();
  }

  async repair(): Promise<void> {
    for (const id of this.#faults.keys()) await this.#end(id);
    for (const [node, action] of [...this.#undo]) await this.act(action, node);
  }

  async #end(id: string): Promise<void> {
    this.#review();
    this.#faults.delete(id);
    await endIfActive(this.cluster, id);
  }
}

/** Ends a fault, unless it has already expired, been replaced or been ended by someone else. */
export async function endIfActive(cluster: Cluster, id: string): Promise<void> {
  try {
    await endFaults(cluster, id);
  } catch (cause) {
    if (!(cause instanceof DsysError && cause.code === 'fault-not-found')) throw cause;
  }
}
