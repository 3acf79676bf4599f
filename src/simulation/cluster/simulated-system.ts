// A simulated cluster as a system under test for scenarios and workloads, with all invariants of the
// simulator and its checks at the end.

import { assert } from '../../core/model/assert.ts';
import type { ConsensusName } from '../../core/model/configuration.ts';
import { featureLevelOfThisBuild } from '../../core/model/control-row.ts';
import { nodeId, tick } from '../../core/model/ids.ts';
import { pbftBounds } from '../../core/pbft/contract.ts';
import { firstBy, sharedZoneCount } from '../../core/placement/ring.ts';
import type { Db } from '../../database/client/api.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { queryMs } from '../../database/client/database.ts';
import { DsysError } from '../../foundation/errors.ts';
import { type Effect, type Fault, isStreamEffect } from '../../foundation/faults/fault.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import type { NodeSets } from '../../foundation/home/labels.ts';
import { parseLatencies } from '../../foundation/home/latencies.ts';
import { nodesByLabel } from '../../foundation/wire/cluster-file.ts';
import type { PassageListener } from '../../timeline/passage.ts';
import { capabilitiesFor, playScenario } from '../../verification/scenarios/player.ts';
import type { Scenario, ScenarioHeader } from '../../verification/scenarios/scenario.ts';
import {
  leaderOf,
  type ProcessAction,
  placementOf,
  repeatUntil,
  type StoreUnderTest,
} from '../../verification/system-under-test.ts';
import type { Checks } from './checks/checks.ts';
import type { Environment } from './environment.ts';
import { memberNames } from './machines/initial-cluster.ts';
import type { Machine } from './machines/machine.ts';
import type { Observer } from './observers/observers.ts';
import { type Outcome, Violation } from './outcome.ts';
import { deadNodeTimeoutMs } from './plans/generate-plan.ts';
import type { Plan } from './plans/plan.ts';
import { simulate } from './simulator.ts';

/** Ten minutes. A scenario that takes longer is stuck. */
const ticksMax = 60_000;
const readyMsMax = 30_000;
const day = 24 * 3_600_000;

const noChecks: Checks = {
  observers: [],
  openWork: () => null,
  checkEnd: () => undefined,
  coverage: () => ({}),
};

/** A scenario or a lesson. */
export interface Script extends ScenarioHeader, Pick<Plan, 'conflicts'> {
  readonly play: (system: StoreUnderTest, emit: PassageListener) => Promise<unknown>;
  readonly skipsInvariants?: boolean;
}

export function scriptOf(scenario: Scenario): Script {
  if (scenario.steps.flatMap(capabilitiesFor).includes('stream faults'))
    expectCapability(scenario.consensus ?? 'raft', 'stream faults');
  return {
    ...scenario,
    play: (system, emit) => playScenario(scenario, system, emit, { isFresh: true }),
  };
}

/** The seed determines the delays of the network and the disks, and all randomness of the nodes. */
export function simulateScript(
  script: Script,
  seed: string,
  emit: PassageListener,
  observer: Observer = {},
): Promise<Outcome> {
  const play = async (system: StoreUnderTest): Promise<void> => {
    try {
      // Wait until there is a leader, as `dsys up` does.
      await repeatUntil(system, readyMsMax, () => leaderOf(system), Boolean);
      await script.play(system, emit);
    } catch (cause) {
      throw cause instanceof DsysError ? new Violation('expectation', cause.message) : cause;
    }
  };
  return onSimulatedSystem(
    planOf(script, seed),
    play,
    observer,
    script.skipsInvariants ? noChecks : undefined,
  );
}

export function onSimulatedSystem(
  plan: Plan,
  work: (system: StoreUnderTest) => Promise<void>,
  observer: Observer = {},
  checks?: Checks,
): Promise<Outcome> {
  const consensus = plan.pbft === undefined ? 'raft' : 'pbft';
  const script = (environment: Environment) =>
    work(new SimulatedSystem(environment, consensus, observer));
  return simulate(plan, { script, observers: [observer], checks });
}

export function planOf(
  {
    nodes,
    consensus,
    conflicts = {},
    regions,
  }: Pick<Script, 'nodes' | 'consensus' | 'conflicts' | 'regions'>,
  seed: string,
): Plan {
  const isPbft = consensus === 'pbft';
  const latencies =
    regions?.latency === undefined ? null : parseLatencies(regions.latency, regions.zones);
  return {
    schema: 1,
    seed,
    nodes,
    ticks: ticksMax,
    partitions: isPbft ? 1 : 4,
    replicationFactor: isPbft ? nodes : Math.min(3, nodes),
    ...(isPbft && { pbft: pbftBounds }),
    resolver: 'lww',
    conflicts,
    leaders: 'together',
    ...(regions && { zones: regions.zones }),
    ...(latencies && { latencies }),
    deadNodeTimeoutMs,
    featureLevel: featureLevelOfThisBuild,
    limits: {},
    // Random delays of whole ticks would hide what the latencies cost.
    network: { delayMin: 0, delayMax: latencies ? 0 : 2, loss: 0, dup: 0, reorder: 0 },
    disk: { delayMin: 0, delayMax: 1 },
    pace: { lazy: 0 },
    clocks: { offMsMax: day, clientsOffMs: [] },
    mix: {},
    faults: [],
    operations: [],
  };
}

export class SimulatedSystem implements StoreUnderTest {
  readonly db: Db;
  nodes: readonly string[];
  readonly consensus: ConsensusName;
  readonly #environment: Environment;
  readonly #ends = new Set<() => void>();
  readonly #observer: Observer;
  /** For each paused node, the function that reports the end of its pause to the observer. */
  readonly #pauses = new Map<string, () => void>();
  #clients = 0;
  #faults = 0;

  constructor(environment: Environment, consensus: ConsensusName, observer: Observer) {
    this.#observer = observer;
    this.#environment = environment;
    this.consensus = consensus;
    this.db = environment.clients.open({ name: 'scenario' });
    this.nodes = memberNames(environment.machines.current.length);
  }

  get labels(): NodeSets {
    return nodesByLabel(this.#environment);
  }

  async connect(): Promise<Db> {
    this.#clients += 1;
    return this.#environment.clients.open({ name: `scenario${this.#clients}` });
  }

  nowMs(): number {
    return this.#environment.clients.loop.nowMs;
  }

  sleep(ms: number): Promise<void> {
    return this.#environment.clients.loop.sleep(ms);
  }

  async act(action: ProcessAction, node: string): Promise<void> {
    if (node === 'all') {
      await Promise.all(this.nodes.map((each) => this.act(action, each)));
      return;
    }
    const machine = this.#environment.machines.of(nodeId(node));
    assert(machine !== null, () => `there is no machine ${node}`);
    switch (action) {
      case 'kill':
        machine.kill({ stateBatches: machine.disk.unsynced });
        return;
      case 'power-cut':
        machine.cutPower({ logBytes: 0, stateBatches: 0 });
        return;
      case 'stop':
        return this.#stop(machine);
      case 'start':
        return machine.start();
      case 'restart':
        await this.#stop(machine);
        return machine.start();
      case 'pause':
        machine.pause();
        this.#pauses.set(node, this.#announce({ kind: 'pause', node: machine.name }));
        return;
      case 'resume':
        machine.resume({ clockFirst: false });
        this.#pauses.get(node)?.();
        this.#pauses.delete(node);
    }
  }

  async inject(effect: LiveEffect): Promise<() => Promise<void>> {
    if (isStreamEffect(effect)) expectCapability(this.consensus, 'stream faults');
    const announceEnd = this.#announce(effect);
    const endEffect = this.#environment.nemesis.inject(effect);
    const end = (): void => {
      announceEnd();
      endEffect();
    };
    this.#ends.add(end);
    return async () => {
      if (this.#ends.delete(end)) end();
    };
  }

  async heal(): Promise<void> {
    for (const end of this.#ends) end();
    this.#ends.clear();
  }

  async join(node: string): Promise<void> {
    const { members } = this.#environment;
    const { zone = '' } = firstBy(members, (each) => [sharedZoneCount(each, members)]) ?? {};
    const fault = { kind: 'join', node: nodeId(node), zone, at: tick(0) } as const;
    this.#environment.operator.start({ fault, id: 0 });
    this.nodes = [...this.nodes, node];
    const isInPlace = async (): Promise<boolean> => {
      const wanted = (await placementOf(this)).filter((nodes) => nodes.includes(node));
      const status = (await this.db.nodes({ timeoutMs: queryMs })).find(
        (answer) => answer.node === node,
      );
      const groups = status?.ok ? status.answer.groups : [];
      const held = groups.filter(({ group, voters }) => group > 0 && voters.includes(fault.node));
      return wanted.length > 0 && held.length === wanted.length;
    };
    await repeatUntil(this, readyMsMax, isInPlace, Boolean);
  }

  /** Reports an unplanned fault to the observer. Returns a function that reports its end. */
  #announce(effect: Effect): () => void {
    this.#faults += 1;
    const fault = { ...effect, at: tick(this.#environment.now), for: 1 } as Fault;
    const planned = { id: this.#faults, turn: 0, fault };
    this.#observer.onFault?.(planned, 'start');
    return () => this.#observer.onFault?.(planned, 'end');
  }

  /** The simulator stops the process when it has handed over its leaderships. */
  async #stop(machine: Machine): Promise<void> {
    machine.drain();
    while (machine.isAlive) await this.sleep(10);
  }
}
