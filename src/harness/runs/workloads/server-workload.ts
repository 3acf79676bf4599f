// Runs a workload on servers of the user, through their adapter. A run that proves too little gets a doubt,
// and is then never valid.
//
//   set up ─► read at every node ─► clients and faults ─► recover ─► write ─► read until all agree
//
// After that, and outside the history, it looks for traffic that has bypassed the faults.

import { readEvents } from '../../../cluster/events.ts';
import { warningAbout } from '../../../cluster/faults/fault-warnings.ts';
import { crashedNodes } from '../../../cluster/status/probe.ts';
import { pause, waitUntil } from '../../../cluster/wait-until.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { monotonicMs } from '../../../foundation/real-time.ts';
import { formatDuration } from '../../../foundation/units.ts';
import type { FaultCounts } from '../../../verification/faults/inject-fault.ts';
import { isLinkKind, leaderTarget } from '../../../verification/faults/random-faults.ts';
import {
  countSequentialWrites,
  findAnsweredWhileDown,
  isAcknowledgedWrite,
  type Period,
} from '../../../verification/workloads/acknowledgments.ts';
import { runLoad, type WorkloadName } from '../../../verification/workloads/workloads.ts';
import type { LoadedAdapter } from '../../servers/adapters/adapter-thread.ts';
import { adaptedNodes } from '../../servers/adapters/connection.ts';
import { waitUntilFormed } from '../../servers/adapters/roles.ts';
import { serversOf } from '../../servers/endpoints.ts';
import { describePowerCuts } from '../../servers/launcher/cut-evidence.ts';
import { searchFiles } from '../../servers/launcher/power-cuts.ts';
import { recordRoles } from '../../servers/server-events.ts';
import { withLogLine } from '../../servers/start-failure.ts';
import { Failovers } from '../failovers.ts';
import { findShortBypasses } from '../short-connections.ts';
import { findDoubt } from '../unknown-reasons.ts';
import { FullReads } from './full-reads.ts';
import { loseResponses } from './lost-responses.ts';
import { type ClientError, ServerClients } from './server-clients.ts';
import type { ServerPlan, ServerWork } from './server-work.ts';
import { describeCrash, WorkloadSystem } from './workload-system.ts';

export interface ServerRun {
  readonly faults: FaultCounts;
  /** How often `{leader.address}` has moved, if the cluster has it. */
  readonly failovers?: number | undefined;
  /** The period during which the clients ran the workload. */
  readonly period: Period;
  readonly convergedMs: number | null;
  readonly doubt: string | null;
  /** Why the history cannot be believed, even if it shows a violation. */
  readonly distrust?: string;
  readonly warnings: readonly string[];
  /** The most frequent client errors. */
  readonly errors: readonly ClientError[];
}

const retryMs = 50;
/** How long a node may take to call another one after a request. */
const callMs = 250;
/** The first random fault comes after this many microseconds. */
const faultlessMicros = 1_000_000;

/** Throws `unsupported` if the adapter does not implement this workload. */
export function expectWorkload({ functions, scope }: LoadedAdapter, workload: WorkloadName): void {
  const names = new Set(
    functions.filter((name) => name.includes('.')).map((name) => name.split('.')[0]),
  );
  if (names.has(workload)) return;
  const instead =
    names.size > 0 ? `use ${[...names].join(', ')}` : 'add `workloads` to the adapter';
  const message = `the adapter of these servers has no workload ${workload}`;
  const order = scope
    ? '; of several recipes, the one that fails over gets the workload, or else the first'
    : '';
  throw new DsysError({ code: 'unsupported', message, hint: instead + order });
}

export function requestedFaults({ faults, lose }: ServerPlan): readonly string[] {
  return lose === undefined ? faults : [...faults, 'lose'];
}

export function runOnServers(work: ServerWork): Promise<ServerRun> {
  return new ServerWorkload(work).run();
}

class ServerWorkload {
  readonly #work: ServerWork;
  readonly #system: WorkloadSystem;
  readonly #clients: ServerClients;
  readonly #reads: FullReads;
  readonly #failovers: Failovers;
  #faults: FaultCounts = { injected: {}, effective: {} };
  #period: Period = { from: 0, until: 0 };
  #convergedMs: number | null = null;
  #distrust: string | undefined;
  readonly #problems: (string | null)[] = [];
  readonly #warnings: string[] = [];
  readonly #earlierEvents: number;

  constructor(work: ServerWork) {
    this.#work = work;
    this.#earlierEvents = readEvents(work.cluster.paths).length;
    this.#system = new WorkloadSystem(work);
    this.#clients = new ServerClients(work);
    this.#reads = new FullReads(work, this.#clients);
    this.#failovers = new Failovers(work.cluster, work.plan, work.adapter.failoverMs);
  }

  async run(): Promise<ServerRun> {
    const { recorder, signal } = this.#work;
    try {
      const leader = await this.#system.leaderOrFirst();
      await this.#setUp(leader);
      this.#problems.push(await this.#reads.begin(leader));
      await this.#runLoad();
      if (!signal.aborted && recorder.operations.some(isAcknowledgedWrite)) await this.#finish();
    } catch (cause) {
      if (!(cause instanceof DsysError)) throw cause;
      this.#problems.push(cause.message.split('\n')[0] ?? '');
    } finally {
      await this.#clients.close();
      await this.#system.close();
    }
    return this.#result();
  }

  /**
   * Sets up the workload, trying each node in turn. Without `isLeader`, that is the only way to find one
   * that accepts writes.
   */
  async #setUp(leader: string): Promise<void> {
    const nodes = [...new Set([leader, ...this.#clients.nodes])];
    for (const node of nodes)
      try {
        return void (await this.#work.workload.setUp?.(this.#clients.readerAt(node).client));
      } catch (cause) {
        if (Object(cause).outcome !== 'failed' || node === nodes.at(-1)) throw cause;
      }
  }

  /** Faults at the servers of another recipe would not test those that get the workload. */
  #ownNodes(): readonly string[] | undefined {
    const { cluster, adapter } = this.#work;
    return adapter.scope && adaptedNodes(cluster, { services: adapter.scope });
  }

  async #runLoad(): Promise<void> {
    const { cluster, plan, workload, recorder } = this.#work;
    const ownNodes = this.#ownNodes();
    if (
      ownNodes &&
      plan.targets?.every((node) => node !== leaderTarget && !ownNodes.includes(node))
    )
      this.#problems.push(
        `the workload uses only ${ownNodes.join(', ')}, which --target leaves out`,
      );
    const from = recorder.now();
    const over = new AbortController();
    const load = runLoad({
      system: this.#system,
      workload,
      clients: this.#clients.all.map(({ client }) => client),
      plan: { ...plan, targets: plan.targets ?? ownNodes },
      signal: AbortSignal.any([this.#work.signal, this.#system.signal]),
      firstStep: this.#reads.steps,
    }).finally(() => {
      this.#period = { from, until: recorder.now() };
      over.abort();
    });
    const losing = plan.lose === undefined ? 0 : loseResponses(cluster, plan.lose, over.signal);
    const all = [load, losing, this.#reads.repeat(over.signal)] as const;
    // Wait until all three tasks have ended, even if one fails, so that none is running when we throw.
    await Promise.allSettled(all);
    const [{ faults, steps, timeMs }, lose] = await Promise.all(all);
    this.#period = { from, until: Math.min(this.#period.until, from + 1000 * Math.round(timeMs)) };
    const lost = lose === 0 ? {} : { lose };
    const { powerCuts } = this.#system;
    const { 'power-cut': _, ...effective } = faults.effective;
    this.#reads.steps = steps;
    this.#faults = {
      injected: { ...faults.injected, ...lost },
      effective: { ...effective, ...(powerCuts > 0 && { 'power-cut': powerCuts }), ...lost },
    };
  }

  /**
   * Waits for the cluster to recover, and then runs the final reads. Before that, a deposed leader may still
   * show writes that it is about to lose.
   */
  async #finish(): Promise<void> {
    const { cluster, adapter, plan, progress, signal } = this.#work;
    const endedMs = monotonicMs();
    const isWhole = () => this.#system.downNodes().length === 0;
    progress.begin('waiting until the cluster has recovered');
    const limit = { timeoutMs: plan.settleMs, signal };
    const missing = isWhole() ? await waitUntilFormed(cluster, adapter, limit) : null;
    this.#problems.push(
      missing && withLogLine(cluster, `the cluster has not recovered after its faults: ${missing}`),
    );
    if (isWhole() && missing === null) this.#problems.push(await this.#writeAgain());
    progress.begin(
      `waiting up to ${formatDuration(plan.settleMs)} until all nodes have every write`,
    );
    await recordRoles(cluster);
    const leader = await this.#system.leaderOrFirst();
    const finals = await this.#reads.finish(leader, this.#system.downNodes(), missing === null);
    this.#problems.push(finals.doubt && withLogLine(cluster, finals.doubt));
    this.#distrust = finals.distrust;
    this.#warnings.push(...finals.warnings);
    this.#convergedMs = finals.agreedAtMs && Math.round(finals.agreedAtMs - endedMs);
    if (!signal.aborted && isWhole() && this.#system.bypass === null) await this.#lookForBypass();
  }

  async #lookForBypass(): Promise<void> {
    const { cluster, workload, recorder } = this.#work;
    const faults = Object.entries(this.#faults.effective);
    const others = faults.filter(([kind]) => !isLinkKind(kind));
    if (others.length === faults.length) return;
    const { length } = recorder.operations;
    this.#clients.stopCountingErrors();
    const requests: Promise<unknown>[] = [];
    const sendRequests = async (): Promise<void> => {
      for (const { client } of this.#clients.all)
        requests.push(workload.step(client, this.#reads.steps++));
      await pause(callMs);
    };
    const bypasses = await findShortBypasses(cluster, sendRequests).finally(async () => {
      await Promise.allSettled(requests);
      recorder.operations.length = length;
    });
    const warning = warningAbout(cluster, bypasses);
    if (warning === undefined) return;
    this.#system.bypass = `${warning.message}; ${warning.hint}`;
    this.#warnings.push(warning.message);
    this.#faults = { ...this.#faults, effective: Object.fromEntries(others) };
  }

  /** If every node accepted writes before the faults, each must do so again. Returns why not, or null. */
  async #writeAgain(): Promise<string | null> {
    const { workload, recorder, plan, adapter, signal } = this.#work;
    const writers = new Set(
      recorder.operations
        .filter(
          (each) => isAcknowledgedWrite(each) && each.call < this.#period.from + faultlessMicros,
        )
        .map(({ node }) => node),
    );
    const clients = this.#clients.all.slice(0, this.#clients.nodes.length);
    const needed = clients.every(({ node }) => writers.has(node)) ? clients.length : 1;
    const errors = new Map(clients.map(({ node }) => [node, 'no write succeeded']));
    const write = async ({ node, record }: (typeof clients)[number]): Promise<void> => {
      const made = await record((client) => workload.step(client, this.#reads.steps++));
      const error = made.at(-1)?.error;
      if (made.some(isAcknowledgedWrite)) errors.delete(node);
      else if (error !== undefined) errors.set(node, error);
    };
    const ask = async () => {
      await Promise.all(clients.filter(({ node }) => errors.has(node)).map(write));
      return clients.length - errors.size >= needed || adapter.thread.bug !== null || null;
    };
    if (await waitUntil({ ask, everyMs: retryMs, timeoutMs: plan.settleMs, signal })) return null;
    const [[node, error] = []] = errors;
    const who = errors.size === clients.length ? 'no node accepts' : `${node} accepts no`;
    const problem = `${who} writes after the workload and its faults ended: ${error}`;
    return withLogLine(this.#work.cluster, problem, node);
  }

  async #result(): Promise<ServerRun> {
    const { cluster, adapter, plan, recorder, signal } = this.#work;
    const { errors, failingFunction, nodes, all } = this.#clients;
    const [crashed] = crashedNodes(cluster);
    const cuts = this.#describePowerCuts();
    const problems = [
      adapter.thread.bug && `${adapter.thread.name} has a bug: ${adapter.thread.bug}`,
      signal.aborted && 'the workload was interrupted',
      this.#system.failure,
      crashed?.crash && `${crashed.name} crashed: ${describeCrash(crashed.crash)}`,
      ...this.#problems,
    ];
    const doubt = await findDoubt({
      problems,
      faults: { requested: requestedFaults(plan), ...this.#faults },
      bypass: this.#system.bypass,
      failovers: this.#failovers,
      workload: {
        operations: recorder.operations,
        period: this.#period,
        lastCutAt: this.#system.lastCutAt,
        errors,
        failingFunction,
        powerCutDoubt: cuts.doubt,
      },
    });
    const idle = nodes.slice(all.length);
    const { distrust = this.#distrust, warning } = this.#judgeAdapter();
    return {
      faults: this.#faults,
      failovers: this.#failovers.count,
      period: this.#period,
      convergedMs: this.#convergedMs,
      doubt: distrust ?? doubt,
      ...(distrust && { distrust }),
      warnings: [
        ...this.#system.warnings(),
        ...this.#warnings,
        ...cuts.warnings,
        ...(idle.length > 0 ? [`no client was at ${idle.join(', ')}`] : []),
        ...(warning === undefined ? [] : [warning]),
      ],
      errors,
    };
  }

  #describePowerCuts() {
    const { cluster, recorder, runName } = this.#work;
    const { firstCut } = this.#system;
    const nodes = this.#ownNodes() ?? cluster.nodes;
    const hitAll = firstCut !== null && nodes.every((node) => firstCut.nodes.includes(node));
    return describePowerCuts(
      serversOf(cluster).services,
      readEvents(cluster.paths).slice(this.#earlierEvents),
      (node) => searchFiles(cluster, node, runName),
      hitAll ? countSequentialWrites(recorder.operations, firstCut) : 0,
    );
  }

  #judgeAdapter(): { readonly distrust?: string; readonly warning?: string } {
    const { recorder, adapter } = this.#work;
    const answered = findAnsweredWhileDown(recorder.operations, this.#system.downtimes);
    if (answered === null) return {};
    const { node, count, isRedirected } = answered;
    const writes = `${count} ${count === 1 ? 'write' : 'writes'}`;
    const fact = `${adapter.thread.name} has acknowledged ${writes} at ${node} while that was killed`;
    return isRedirected
      ? { warning: `${fact}, so its clients do not stay at their nodes` }
      : { distrust: `${fact}; it must throw the errors of its driver` };
  }
}
