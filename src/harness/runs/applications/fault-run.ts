// Random faults without a workload: `dsys run --faults`. It tells what happens to the servers and to the
// application as it happens. A run of a given length ends with a verdict on the application.
//
//   it works ─► faults ─► the servers recover ─► it works again ─► it fails without its servers
//
// The first step makes the same demands as the fourth, so that only the faults can be to blame. The last
// shows that the application's check depends on the servers. Otherwise it proves nothing.

import type { Cluster } from '../../../cluster/cluster.ts';
import { listens, nodesOfService, serviceOf } from '../../../cluster/services/layout.ts';
import { crashedNodes } from '../../../cluster/status/probe.ts';
import { pause, type WaitLimit, waitUntil } from '../../../cluster/wait-until.ts';
import { nodeId } from '../../../core/model/ids.ts';
import { type Random, seededRandom } from '../../../core/model/random.ts';
import { DsysError } from '../../../foundation/errors.ts';
import type { LiveEffect } from '../../../foundation/faults/kinds.ts';
import { monotonicMs } from '../../../foundation/real-time.ts';
import { formatDuration } from '../../../foundation/units.ts';
import type { FaultCounts } from '../../../verification/faults/inject-fault.ts';
import { injectRandomFaults, leaderTarget } from '../../../verification/faults/random-faults.ts';
import type { ProcessAction } from '../../../verification/system-under-test.ts';
import { type LoadedAdapter, withAdapter } from '../../servers/adapters/adapter-thread.ts';
import { hasAdapter } from '../../servers/adapters/roles.ts';
import { applicationNodes, backendNodes, usedNodes } from '../../servers/application.ts';
import { endpointOf, serversOf } from '../../servers/endpoints.ts';
import { withLogLine } from '../../servers/start-failure.ts';
import { Failovers } from '../failovers.ts';
import { ServerSystem } from '../server-system.ts';
import { findDoubt } from '../unknown-reasons.ts';
import type { ServerPlan } from '../workloads/server-work.ts';
import { describeCrash } from '../workloads/workload-system.ts';
import { ApplicationChecks, type ApplicationEvent } from './application-checks.ts';
import { phasesOf, sumOf, type Targets } from './fault-phases.ts';
import { missedOneIn } from './success-window.ts';

export type FaultPlan = Pick<
  ServerPlan,
  'faults' | 'targets' | 'seed' | 'timeMs' | 'settleMs' | 'rate'
>;

export type FaultRunEvent =
  | { readonly kind: 'begin' }
  | { readonly kind: 'action'; readonly action: ProcessAction; readonly node: string }
  | { readonly kind: 'fault-start' | 'fault-end'; readonly effect: LiveEffect }
  | { readonly kind: 'leader'; readonly node: string }
  | ApplicationEvent;

export interface FaultRunOptions {
  readonly signal: AbortSignal;
  readonly onEvent: (event: FaultRunEvent) => void;
}

interface Finding {
  readonly verdict: 'valid' | 'invalid' | 'unknown';
  /** Absent if the run is valid. */
  readonly why?: string;
}

export interface ApplicationResult extends Finding {
  readonly faults: FaultCounts;
  /** How often `{leader.address}` has moved, if the cluster has it. */
  readonly failovers: number | undefined;
  /** How many requests to the application have succeeded and failed. */
  readonly outcomes: { readonly ok: number; readonly fail: number };
  readonly longestOutageMs: number;
  /** How many requests have succeeded in a row after the faults. */
  readonly finalSuccesses: number;
  /** If the application works again: failures rarer than one in this many requests may have been missed. */
  readonly missedOneIn: number | undefined;
  readonly warnings: readonly string[];
}

const rolesMs = 250;
const pollMs = 100;

/** Injects faults until the signal aborts. Rejects if one cannot be started or ended. */
export function injectUntilAborted(cluster: Cluster, plan: FaultPlan, options: FaultRunOptions) {
  return withRun(cluster, plan, options, (run) => run.injectUntilAborted());
}

/** Injects faults for the time of the plan, and checks that the application works afterwards. */
export function checkApplication(cluster: Cluster, plan: FaultPlan, options: FaultRunOptions) {
  return withRun(cluster, plan, options, (run) => run.check());
}

function withRun<Result>(
  cluster: Cluster,
  plan: FaultPlan,
  options: FaultRunOptions,
  work: (run: FaultRun) => Promise<Result>,
): Promise<Result> {
  const start = async (adapter: LoadedAdapter | null): Promise<Result> => {
    const run = new FaultRun(cluster, adapter, plan, options);
    return work(run).finally(() => run.stopWatching());
  };
  return hasAdapter(cluster) ? withAdapter(serversOf(cluster), start) : start(null);
}

class FaultRun {
  readonly #cluster: Cluster;
  readonly #plan: FaultPlan;
  readonly #options: FaultRunOptions;
  readonly #system: ReportingSystem;
  readonly #checks: readonly ApplicationChecks[];
  readonly #failovers: Failovers;
  readonly #random: Random;
  /** The faults of each phase that has ended. */
  readonly #phases: FaultCounts[] = [];
  readonly #over = new AbortController();
  #watching: Promise<unknown> | undefined;
  #leaders: readonly string[] = [];
  /** For each application, the number of requests in its latest window. */
  #finalSuccesses: number[] = [];
  #isDisturbed: boolean | undefined;
  #crash: Finding | null = null;

  constructor(
    cluster: Cluster,
    adapter: LoadedAdapter | null,
    plan: FaultPlan,
    options: FaultRunOptions,
  ) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.#options = options;
    this.#random = seededRandom(`${plan.seed}/faults`);
    this.#system = new ReportingSystem(cluster, adapter, options.onEvent);
    this.#failovers = new Failovers(cluster, plan, adapter?.failoverMs ?? 0);
    this.#checks = applicationNodes(serversOf(cluster)).flatMap((node) => {
      const path = serviceOf(cluster, node)?.readyPath;
      const { address } = endpointOf(cluster, node, { isDirect: true });
      if (!path) return [];
      return new ApplicationChecks({ node, address, path, rate: plan.rate }, (event) => {
        // The end of an outage often follows from a new leader, which must be told first.
        this.#reportLeaders([this.#failovers.leader ?? []].flat());
        options.onEvent(event);
      });
    });
  }

  /** Rejects if the application fails without faults. */
  async injectUntilAborted(): Promise<void> {
    await this.#startWatching();
    await this.#inject(this.#plan.targets, Number.POSITIVE_INFINITY, () => false);
  }

  async check(): Promise<ApplicationResult> {
    const finding = await this.#injectAndRecover().catch((cause): Finding => {
      if (!(cause instanceof DsysError)) throw cause;
      return (
        this.#findCrash() ?? unknown(withLogLine(this.#cluster, cause.message.split('\n')[0] ?? ''))
      );
    });
    await this.stopWatching();
    const warnings = [
      ...this.#system.warnings(),
      ...(finding === null ? [...this.#untestedServices(), ...this.#uncheckedApplications()] : []),
    ];
    const doubt =
      finding === null ? ((await this.#findDoubt()) ?? (await this.#findUnusedRecipe())) : null;
    const sum = (outcome: 'ok' | 'fail') =>
      this.#checks.reduce((total, { outcomes }) => total + outcomes[outcome], 0);
    return {
      ...(finding ?? (doubt === null ? { verdict: 'valid' } : unknown(doubt))),
      faults: sumOf(this.#phases),
      failovers: this.#failovers.count,
      outcomes: { ok: sum('ok'), fail: sum('fail') },
      longestOutageMs: Math.max(0, ...this.#checks.map((each) => each.longestOutageMs)),
      finalSuccesses: this.#finalSuccesses.reduce((total, each) => total + each, 0),
      missedOneIn: finding === null ? missedOneIn(Math.min(...this.#finalSuccesses)) : undefined,
      warnings,
    };
  }

  #untestedServices(): readonly string[] {
    const names = serversOf(this.#cluster)
      .services.filter(
        (each) =>
          !each.isApplication && listens(each) && !this.#system.wasHit(nodesOfService(each)),
      )
      .map(({ name }) => name);
    return names.length === 0
      ? []
      : [`no fault hit these services, so they were not tested: ${names.join(', ')}`];
  }

  #uncheckedApplications(): readonly string[] {
    return applicationNodes(serversOf(this.#cluster))
      .filter((node) => this.#checks.every((checks) => checks.node !== node))
      .map((node) => `${node} has no \`ready\` with GET, so it was checked only for crashes`);
  }

  async stopWatching(): Promise<void> {
    this.#over.abort();
    await this.#watching;
  }

  get #limit(): WaitLimit {
    return { timeoutMs: this.#plan.settleMs, signal: this.#options.signal };
  }

  /** Starts the requests to the application. Rejects if they do not succeed reliably. */
  async #startWatching(): Promise<void> {
    for (const checks of this.#checks) assertWorks(checks, await checks.warmUp(this.#limit));
    const requests = this.#checks.map((each) => each.repeat(this.#over.signal));
    this.#watching = Promise.allSettled([this.#watchLeaders(), ...requests]);
    for (const checks of this.#checks) {
      const isHopeless = (failure: string | null) =>
        checks.isRateLimit(failure) || (failure !== null && this.#findCrash() !== null);
      const { failure, isStalled } = await checks.waitForRecovery(this.#limit, isHopeless);
      if (isStalled) throw new DsysError({ code: 'not-ready', message: stallText(checks) });
      assertWorks(checks, failure);
    }
    for (const checks of this.#checks) checks.startCounting();
    this.#options.onEvent({ kind: 'begin' });
  }

  async #inject(targets: Targets, timeMs: number, isOver: () => boolean): Promise<void> {
    const { signal } = this.#options;
    const endMs = monotonicMs() + timeMs;
    const system = this.#system;
    const isCutOff = () => signal.aborted || system.failure !== null || isOver();
    const options = { system, random: this.#random, kinds: this.#plan.faults, targets, isCutOff };
    const timed = await injectRandomFaults({
      ...options,
      isOver: () => isCutOff() || monotonicMs() >= endMs,
    });
    const counts = [timed];
    // The random faults may have missed a service that the application uses, so it gets them now.
    for (const used of usedNodes(serversOf(this.#cluster))) {
      const nodes = used.filter((node) => targets?.includes(node));
      const kinds = options.kinds.filter(
        (kind) => kind in timed.injected && !system.wasHit(nodes, kind),
      );
      if (nodes.length > 0)
        counts.push(
          await injectRandomFaults({
            ...options,
            kinds,
            targets: nodes,
            isOnce: true,
            isOver: isCutOff,
          }),
        );
    }
    this.#phases.push(sumOf(counts));
    if (this.#system.failure !== null) throw this.#system.failure;
  }

  /** Returns null if the servers and the application work after each phase of the faults. */
  async #injectAndRecover(): Promise<Finding | null> {
    const { timeMs, targets } = this.#plan;
    const hasCrashed = throttled(() => this.#findCrash() !== null);
    await this.#startWatching();
    const phases = phasesOf(targets, [...backendNodes(serversOf(this.#cluster)), leaderTarget]);
    for (const nodes of phases) {
      await this.#inject(nodes, timeMs / phases.length, hasCrashed);
      const finding = await this.#recover(hasCrashed);
      if (finding !== null || hasCrashed()) return this.#findCrash() ?? finding;
      // The first phase decides, because a fault at the application itself always disturbs it.
      this.#isDisturbed ??= this.#checks.some((each) => each.isDisturbed);
    }
    return this.#findCrash();
  }

  async #recover(hasCrashed: () => boolean): Promise<Finding | null> {
    const missing = await this.#waitForServers();
    if (missing !== '')
      return unknown(withLogLine(this.#cluster, `the servers have not recovered: ${missing}`));
    const late = `still fails requests ${formatDuration(this.#plan.settleMs)} after its servers recovered`;
    this.#finalSuccesses = [];
    const judge = async (checks: ApplicationChecks): Promise<Finding | null> => {
      const { failure, successes, isStalled } = await checks.waitForRecovery(
        this.#limit,
        hasCrashed,
      );
      this.#finalSuccesses.push(successes);
      if (isStalled) return unknown(stallText(checks));
      if (checks.isRateLimit(failure)) return unknown(rateLimitText(checks));
      return failure === null
        ? null
        : { verdict: 'invalid', why: `${checks.node} ${late}: ${failure}` };
    };
    const findings = await Promise.all(this.#checks.map(judge));
    return findings.find((finding) => finding !== null) ?? null;
  }

  /** Waits until the servers have recovered, or a node has crashed. Returns what is still missing. */
  async #waitForServers(): Promise<string> {
    let missing = '';
    const ask = async (): Promise<true | null> => {
      missing = await this.#missingInServers();
      return missing === '' || this.#findCrash() !== null || null;
    };
    await waitUntil({ ...this.#limit, ask, everyMs: pollMs });
    return missing;
  }

  async #missingInServers(): Promise<string> {
    const ready = await this.#system.ready();
    const late = backendNodes(serversOf(this.#cluster)).find((node) => !ready.includes(node));
    if (late !== undefined) return `${late} is not ready`;
    return (await this.#system.adapter?.missing()) ?? '';
  }

  /**
   * The crash of an application is a violation. That of a server leaves the result open. It is remembered,
   * because the end of a fault may start the node again.
   */
  #findCrash(): Finding | null {
    if (this.#crash !== null) return this.#crash;
    const applications = applicationNodes(serversOf(this.#cluster));
    // A node without an exit code may be one that a fault is just starting or killing.
    const crashed = crashedNodes(this.#cluster).filter(({ crash }) => crash?.exitCode !== null);
    const { name = '', crash } =
      crashed.find((each) => applications.includes(each.name)) ?? crashed[0] ?? {};
    if (!crash) return null;
    const why = `${name} crashed: ${describeCrash(crash)}`;
    this.#crash = applications.includes(name) ? { verdict: 'invalid', why } : unknown(why);
    return this.#crash;
  }

  /** Returns why a run in which the application has recovered proves too little, or null. */
  #findDoubt(): Promise<string | null> {
    return findDoubt({
      faults: { requested: this.#plan.faults, ...sumOf(this.#phases) },
      bypass: this.#system.bypass,
      failovers: this.#failovers,
      application: {
        phases: this.#phases,
        isDisturbed: this.#isDisturbed ?? false,
        tryWithoutServers: () => this.#tryWithoutServers(),
      },
    });
  }

  async #tryWithoutServers(): Promise<string | null> {
    this.#system.isSilent = true;
    for (const checks of this.#checks) {
      const { node, request } = checks;
      const end = await this.#system.inject({ kind: 'isolate', node: nodeId(node), breaks: false });
      const failure = await checks.findFailure().finally(end);
      if (checks.isRateLimit(failure)) return rateLimitText(checks);
      const cause = 'so it does not use them, or has a cache';
      if (failure === null)
        return `${request} also succeeds while ${node} is cut off from its servers, ${cause}`;
    }
    return null;
  }

  /** With several recipes, the request may use only some of them. Faults at the others test nothing. */
  async #findUnusedRecipe(): Promise<string | null> {
    const { recipes = [], services } = serversOf(this.#cluster);
    for (const recipe of recipes.length > 1 ? recipes : []) {
      const nodes = services
        .filter(({ name }) => recipe.services.includes(name))
        .flatMap(nodesOfService);
      if (!this.#system.wasHit(nodes)) continue;
      const others = services.flatMap(nodesOfService).filter((node) => !nodes.includes(node));
      const groups = [others.map(nodeId), nodes.map(nodeId)];
      const end = await this.#system.inject({
        kind: 'partition',
        groups,
        oneWay: false,
        breaks: false,
      });
      const failures = await Promise.all(this.#checks.map((each) => each.findFailure())).finally(
        end,
      );
      if (failures.every((failure) => failure === null))
        return (
          `requests also succeed without ${nodes.join(', ')}, so reconnecting there is not tested; ` +
          'choose a --ready that uses them, or name the other servers in --target'
        );
    }
    return null;
  }

  async #watchLeaders(): Promise<void> {
    const { adapter } = this.#system;
    for (; adapter !== undefined && !this.#over.signal.aborted; await pause(rolesMs)) {
      const { leader } = this.#failovers;
      this.#reportLeaders(leader === undefined ? await adapter.leaders() : [leader]);
    }
  }

  #reportLeaders(leaders: readonly string[]): void {
    const known = this.#leaders;
    for (const node of leaders)
      if (known.length > 0 && !known.includes(node))
        this.#options.onEvent({ kind: 'leader', node });
    if (leaders.length > 0) this.#leaders = leaders;
  }
}

function assertWorks(checks: ApplicationChecks, failure: string | null): void {
  if (failure === null) return;
  const message = checks.isRateLimit(failure)
    ? rateLimitText(checks)
    : `${checks.node} does not work even without faults: ${failure}`;
  throw new DsysError({ code: 'not-ready', message });
}

function rateLimitText({ node, request }: ApplicationChecks): string {
  return `${node} limits the rate of ${request} (status 429); lift its limit, or use a lower --rate`;
}

function stallText({ node }: ApplicationChecks): string {
  return `requests to ${node} failed, but dsys itself stalled at that time; use a less busy machine`;
}

function unknown(why: string): Finding {
  return { verdict: 'unknown', why };
}

/** Wraps a question that reads files, and is asked far more often than its result can matter. */
function throttled(isOver: () => boolean): () => boolean {
  let dueMs = 0;
  let result = false;
  return () => {
    if (result || monotonicMs() < dueMs) return result;
    dueMs = monotonicMs() + pollMs;
    result = isOver();
    return result;
  };
}

/** Tells of each fault before it starts and before it ends, so that its effects are told after it. */
class ReportingSystem extends ServerSystem {
  isSilent = false;
  /** The first action that has failed. It is not thrown, so that the faults until then are counted. */
  failure: DsysError | null = null;
  readonly #onEvent: FaultRunOptions['onEvent'];
  /** The faults that have taken effect, with the nodes that they name. */
  readonly #hits: { readonly kind: string; readonly nodes: readonly unknown[] }[] = [];

  constructor(
    cluster: Cluster,
    adapter: LoadedAdapter | null,
    onEvent: FaultRunOptions['onEvent'],
  ) {
    super(cluster, adapter);
    this.#onEvent = (event) => void (this.isSilent || onEvent(event));
  }

  /** Has a fault of this kind, or of any, taken effect at one of these nodes? */
  wasHit(nodes: readonly string[], kind?: string): boolean {
    return this.#hits.some(
      (hit) => hit.kind === (kind ?? hit.kind) && nodes.some((node) => hit.nodes.includes(node)),
    );
  }

  override async act(action: ProcessAction, node: string): Promise<void> {
    if (this.failure !== null) return;
    this.#onEvent({ kind: 'action', action, node });
    this.#hits.push({ kind: action, nodes: node.split(',') });
    await super.act(action, node).catch((cause) => {
      if (!(cause instanceof DsysError)) throw cause;
      this.failure = cause;
    });
  }

  override async inject(effect: LiveEffect, forMs?: number | null): Promise<() => Promise<void>> {
    this.#onEvent({ kind: 'fault-start', effect });
    const end = await super.inject(effect, forMs);
    return async () => {
      this.#onEvent({ kind: 'fault-end', effect });
      await end();
      if (this.hasHit(effect))
        this.#hits.push({ kind: effect.kind, nodes: Object.values(effect).flat(2) });
    };
  }
}
