// `dsys test`: starts a user's program as several nodes, runs a workload with random faults, and checks the
// history. What remains is a recorded run with the history, the timeline, and the log of every node.
//
//   Workload ─► ProgramClient ─► ProgramSystem ─► the program
//                    ▼                ▼
//                 history          timeline ─► dsys ui, dsys explain
//                    └─► checker ─► verdict

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Reaper } from '../../cluster/processes/child-process.ts';
import { spawnReaper } from '../../cluster/processes/child-process.ts';
import { assertUnixLineEnds } from '../../cluster/processes/line-ends.ts';
import { lastLines } from '../../cluster/processes/logs.ts';
import { assertNotInterrupted, type WaitProgress } from '../../cluster/wait-until.ts';
import { seededRandom } from '../../core/model/random.ts';
import { rounded } from '../../database/events/node-events.ts';
import { percentile } from '../../database/events/operations.ts';
import { DsysError } from '../../foundation/errors.ts';
import { shortened } from '../../foundation/phrases.ts';
import { clearTimeout, monotonicMs, setTimeout, wallMs } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import { readState, statePrefix } from '../../timeline/program-events.ts';
import { checkText } from '../../verification/checkers/check.ts';
import {
  describeUntestedFaults,
  type FaultEvidence,
  omissionReasons,
  sumCounts,
} from '../../verification/checkers/evidence.ts';
import type { JsonMap } from '../../verification/checkers/history/json.ts';
import { formatHistory } from '../../verification/checkers/history/write-history.ts';
import {
  type HistoryResult,
  type RunFindings,
  withFindings,
} from '../../verification/checkers/result.ts';
import type { FaultCounts } from '../../verification/faults/inject-fault.ts';
import type { NemesisEvent } from '../../verification/faults/nemesis.ts';
import type { DiskEffect } from '../../verification/faults/planned-fault.ts';
import { isLinkKind, type RandomFaultKind } from '../../verification/faults/random-faults.ts';
import { fillPlaceholders } from '../../verification/scenarios/bindings.ts';
import { type Recorded, Recorder } from '../../verification/workloads/recorder.ts';
import { type LoadPlan, runLoad } from '../../verification/workloads/workloads.ts';
import { invalidHistory, timelineFile } from '../runs/stored/run-timeline.ts';
import {
  createRun,
  programTests,
  type Run,
  saveHistory,
  saveSummary,
} from '../runs/stored/runs.ts';
import { saveVerdict } from '../runs/stored/verdicts.ts';
import { withWitnessTimes } from '../runs/stored/witness-times.ts';
import { ElectionCheck } from './elections.ts';
import type { CheckFindings } from './failed-check.ts';
import { FaultTurns, type TurnPlan, turnKindsOf } from './fault-turns.ts';
import { Invariants } from './invariants.ts';
import type { Latency } from './network.ts';
import { ProgramClient, type RequestStats } from './program-client.ts';
import { type ProgramLaunch, ProgramProcess } from './program-process.ts';
import { nodeNames, type ProgramHost, ProgramSystem } from './program-system.ts';
import type { ProtocolViolation } from './protocol.ts';
import { awaitReads } from './read-anywhere.ts';
import { TimelineWriter } from './timeline-writer.ts';
import {
  type MaelstromWorkload,
  type MaelstromWorkloadName,
  maelstromWorkloads,
  neighborsOf,
  type WorkloadContext,
} from './workloads.ts';

/** The faults of `dsys test`. Disk faults are available only for simulated nodes. */
export type TestFaultKind = RandomFaultKind | DiskEffect['how'];

export interface TestPlan extends Omit<LoadPlan, 'faults'>, TurnPlan {
  readonly faults: readonly TestFaultKind[];
  readonly workload: MaelstromWorkloadName;
  readonly command: readonly string[];
  readonly nodes: number;
  /** The number in the name of the first node. Default: 1. */
  readonly firstNode?: number;
  /** The share of requests that must succeed. */
  readonly availability?: number;
  /** Rules about the states that the nodes publish. */
  readonly invariants?: readonly string[];
  /** Every node must serve a read. */
  readonly readAnywhere?: boolean;
  /** The nodes must follow Raft's rules for elections. */
  readonly elections?: boolean;
  readonly shape?: NonNullable<WorkloadContext['shape']>;
  /** If true, services and responses behave as in Maelstrom wherever dsys differs from it. */
  readonly isMaelstrom?: boolean;
  readonly latency: Latency;
  readonly topology: WorkloadContext['topology'];
  readonly isolation: string;
  /** The timeouts for a request, for the start of a node, and for the nodes to agree at the end. */
  readonly timeoutMs: number;
  readonly startMs: number;
  readonly settleMs: number;
}

export interface CheckedRun {
  readonly history: string;
  readonly model: string;
  readonly checked: HistoryResult;
  /** Set if the program has broken the protocol. */
  readonly protocolViolation: ProgramSystem['protocolViolation'];
  /** Findings that the history itself does not show. */
  readonly findings: RunFindings & CheckFindings;
  /** True if nodes did not serve requests after the faults had ended. */
  readonly isUnresponsive: boolean;
  /**
   * The number of operations during the workload. `failed` counts those with an error or without a
   * response.
   */
  readonly operations: number;
  readonly failed: number;
  readonly messages: number;
  /** True if the nodes have sent each other a message. */
  readonly usesLinks: boolean;
  readonly latencyMs: { readonly median: number | null; readonly max: number | null };
  /** True if latencies measure how long an element takes to appear in all reads, instead of request times. */
  readonly isSpread: boolean;
  readonly faults: Readonly<Record<string, number>>;
  /** When the run ended, relative to the timeline. */
  readonly endMs: number;
}

export interface TestResult extends Omit<CheckedRun, 'history'> {
  readonly run: Run;
}

interface TestContext {
  readonly host: ProgramHost;
  readonly timeline: TimelineWriter | null;
  readonly signal: AbortSignal;
  /** Injects the faults of the plan while the workload runs. Default: at random. */
  readonly nemesis?: () => Promise<FaultCounts>;
  /** Called when a fault of `--tolerate` or `--recover-from` starts or ends. */
  readonly onFault?: (event: NemesisEvent) => void;
  /** Called before the checker runs, which can take long. */
  readonly onCheck?: () => void;
}

const checkMsMax = 60_000;
const checkBytesMax = 400_000_000;
/** The pause before the final reads, and between their rounds. */
const recoveryMs = 1000;
/** The pause between requests to a node that has not recovered yet. */
const retryMs = 100;
/**
 * The minimum request rate per node during `--tolerate` and `--recover-from`, so that a node that can serve
 * a write soon gets one.
 */
const ratePerNodeMin = 10;

interface TestRunOptions {
  readonly signal: AbortSignal;
  readonly progress: WaitProgress;
  /** Called before the nodes start. */
  readonly onBegin: (run: Run) => Promise<void>;
}

/** Runs the test. If it rejects or is killed, the directory of the run is deleted. */
export async function runTest(
  plan: TestPlan,
  { signal, progress, onBegin }: TestRunOptions,
): Promise<TestResult> {
  assertUnixLineEnds({ command: plan.command, cwd: process.cwd(), env: process.env });
  // Start the reaper before creating the run, because this process could be killed while the reaper starts.
  const reaper = spawnReaper();
  try {
    const run = createRun(programTests(), plan.workload);
    reaper.watchDirectory(run.directory);
    await onBegin(run);
    const timeline = new TimelineWriter(timelineFile(run), {
      source: 'live',
      cluster: run.name,
      epochMs: wallMs(),
    });
    const host = liveHost(plan, run, reaper);
    const checkedRun = await new TestRun(plan, { host, timeline, signal }).run(progress);
    recordTestRun(plan, run, checkedRun);
    reaper.dismiss();
    return testResult(checkedRun, run);
  } finally {
    await reaper.end();
  }
}

export function testResult(checkedRun: Omit<CheckedRun, 'history'>, run: Run): TestResult {
  return { ...checkedRun, run, checked: withFindings(checkedRun.checked, { run: run.name }) };
}

export function recordTestRun({ isolation }: TestPlan, run: Run, checkedRun: CheckedRun): void {
  const { history, checked, findings, model, endMs } = checkedRun;
  saveHistory(run, history);
  saveVerdict(run, { text: history, endMs: findings.failedCheck?.atMs ?? endMs }, checked);
  saveSummary(run, { model, isolation, ...findings });
}

export class TestRun {
  readonly system: ProgramSystem;
  readonly #plan: TestPlan;
  readonly #context: TestContext;
  readonly #definition: MaelstromWorkload;
  readonly #recorder = new Recorder(() => this.#nextMicros());
  readonly #tally: RequestStats = new Map();
  readonly #invariants: Invariants;
  readonly #elections: ElectionCheck | null;
  /** The nodes whose latest state has the role `leader`, with the most recent leader last. */
  readonly #leaders = new Set<string>();
  #micros = 0;

  constructor(plan: TestPlan, context: TestContext) {
    const nodes = nodeNames(plan);
    this.#plan = plan;
    this.#context = context;
    this.#definition = maelstromWorkloads[plan.workload]({
      ...plan,
      nodes,
      nowMs: () => this.system.nowMs(),
    });
    const greetings = this.#definition.greetings ?? [];
    const random = seededRandom(plan.seed);
    if (plan.workload === 'broadcast' && plan.topology !== 'total') {
      const shape = plan.topology === 'grid' || plan.topology === 'line' ? plan.topology : 'tree';
      const neighbors = neighborsOf({ ...plan, nodes });
      context.timeline?.add({ t: 0, kind: 'topology', shape, neighbors });
    }
    this.#invariants = new Invariants(plan.invariants ?? []);
    const onLog = (t: number, node: string, line: string) => this.#onLog(t, node, line);
    this.system = new ProgramSystem({ ...plan, ...context, nodes, greetings, random, onLog });
    this.#elections = plan.elections ? new ElectionCheck(this.system, plan.settleMs) : null;
  }

  /** True if the test depends on the states that the nodes publish. */
  get readsStates(): boolean {
    const { invariants, elections = false } = this.#plan;
    return invariants !== undefined || elections || turnKindsOf(this.#plan).length > 0;
  }

  async run(progress: WaitProgress): Promise<CheckedRun> {
    const facts = await this.#perform(progress).finally(async () => {
      await this.system.close();
      this.#context.timeline?.close();
    });
    assertNotInterrupted(this.#context);
    const endMs = this.system.nowMs();
    progress.begin('checking the history');
    const { protocolViolation } = this.system;
    const { model, format } = this.#definition;
    const history = formatHistory(format, this.#recorder.operations, []);
    const { findings: found, outage, ...figures } = facts;
    const result = this.#check(history);
    const isExplained = result.verdict === 'invalid' || protocolViolation !== null;
    const failedCheck = isExplained ? null : (this.#invariants.failure ?? outage);
    const shortfall = isExplained ? null : (failedCheck?.why ?? found.difference);
    const difference =
      protocolViolation === null
        ? shortfall
        : `${protocolViolation.node} ${protocolViolation.what}`;
    const doubt =
      found.doubt ??
      this.#elections?.doubt ??
      this.#invariants.doubt ??
      this.#isolationDoubt(found.faults.effective) ??
      // A simulated run has only some of the faults, so its search answers for them.
      (this.#context.nemesis
        ? null
        : describeUntestedFaults(testableFaults(found.faults, figures)));
    const ofChecks: CheckFindings = {
      ...(failedCheck && { failedCheck }),
      ...(!failedCheck && shortfall && { isUnavailable: true }),
      ...(figures.isUnresponsive && { isUnresponsive: true }),
    };
    const warnings = [...found.warnings, ...(this.#elections?.warnings ?? [])];
    const findings = { ...found, difference, doubt, warnings, ...ofChecks };
    // If a node has broken the protocol, the test was aborted and the history is incomplete. Drop the
    // checker's explanation and witness in that case, because they would only mislead.
    const { verdict, operations, evidence } = result;
    const kept = protocolViolation === null ? result : { verdict, model, operations, evidence };
    const checked = withFindings(withWitnessTimes(kept, history), findings);
    return { ...figures, history, model, checked, protocolViolation, findings, endMs };
  }

  /**
   * Returns a reason to doubt the result if the `isolate` fault never dropped a message. The nodes may then
   * not be talking to each other at all, in which case the invariants on their states prove nothing.
   */
  #isolationDoubt(effective: FaultCounts['effective']): string | null {
    const isNeeded =
      this.#plan.invariants !== undefined && turnKindsOf(this.#plan).includes('isolate');
    if (!isNeeded || 'isolate' in effective) return null;
    return 'the invariants were not tested under isolation: no message between nodes was lost';
  }

  #onLog(t: number, node: string, line: string): void {
    if (!this.readsStates || !line.startsWith(statePrefix)) return;
    const fields = readState(line, (state) => state as JsonMap);
    if (fields === null) {
      this.#invariants.onUnreadableState();
      return;
    }
    if (fields.role === 'leader') this.#leaders.add(node);
    else this.#leaders.delete(node);
    this.#invariants.observe({ t, node, fields });
    this.#elections?.observe({ t, node }, fields);
  }

  /**
   * Returns a strictly increasing timestamp, so the history keeps the order of events at the same simulated
   * instant.
   */
  #nextMicros(): number {
    this.#micros = Math.max(this.#micros + 1, Math.round(this.system.nowMs() * 1000));
    return this.#micros;
  }

  async #perform(progress: WaitProgress) {
    const plan = this.#plan;
    const system = this.system;
    const workload = this.#definition;
    progress.begin('starting the nodes');
    await system.act('start', 'all');
    if (this.#elections !== null) await this.#elections.run(progress);
    const all = this.#connect();
    const kinds = turnKindsOf(plan);
    const hasChecks = kinds.length > 0 || plan.readAnywhere;
    const turns = hasChecks ? await this.#runChecks(all, progress) : null;
    const outage = this.#elections?.failure ?? turns?.outage ?? null;
    const rest = outage === null ? await this.#runLoad(all, turns?.steps ?? 0, progress) : null;
    const phases = [turns, rest].filter((phase) => phase !== null);
    const faults = {
      injected: sumCounts(phases.map((phase) => phase.faults.injected)),
      effective: sumCounts(phases.map((phase) => phase.faults.effective)),
    };
    const steps = phases.at(-1)?.steps ?? 0;
    const counts = [...this.#tally.values()];
    const operations = counts.reduce((sum, { asked }) => sum + asked, 0);
    const failed = counts.reduce((left, { answered }) => left - answered, operations);
    // Count the requests that are not in the history. These are cas operations that the node refused for a
    // reason other than the comparison, which say nothing about the key's value.
    const refused = Math.max(0, operations - this.#recorder.operations.length);
    const lastError = counts.find((each) => each.lastError !== '')?.lastError ?? '';
    const { messages } = system;
    const unanswered = [...this.#tally].find(([, { answered }]) => answered === 0);
    const never = unanswered && `no ${unanswered[0]} succeeded: ${unanswered[1].lastError}`;
    progress.begin('waiting until the nodes agree');
    const durations = durationsOf(this.#recorder.operations);
    const ofNodes = all.slice(0, plan.nodes);
    // Skip waiting for a successful request if an outage was already found, because the test has failed.
    const probe = () => (outage === null ? this.#probe(ofNodes, steps) : null);
    const silence = await (workload.finish === undefined ? probe() : this.#settle(ofNodes));
    const times = [...(workload.latencies?.() ?? durations)];
    const sorted = times.map((ms) => Math.round(ms * 10) / 10).sort((a, b) => a - b);
    const latencyMs = { median: percentile(sorted, 0.5), max: percentile(sorted, 1) };
    const isSpread = workload.latencies !== undefined;
    const findings = {
      difference: describeShortfall({ operations, failed, lastError }, plan.availability),
      doubt:
        never ??
        silence ??
        (operations === 0 ? 'the workload ended before its first request' : null),
      omitted: [{ reason: omissionReasons.failed, operations: refused }],
      answered: refused,
      warnings: [
        ...this.#extraFieldWarnings(),
        ...(!system.usesLinks && plan.faults.some(isLinkKind) ? [noLinks] : []),
      ],
      // If random faults were requested, list only those, and not the faults of `--tolerate` and
      // `--recover-from`. Otherwise the latter would hide that none of the random faults took effect.
      faults: {
        requested: plan.faults.length > 0 ? plan.faults : kinds,
        effective: faults.effective,
      },
    };
    const figures = { operations, failed, messages, latencyMs, isSpread, faults: faults.injected };
    const { usesLinks } = system;
    return { ...figures, usesLinks, findings, outage, isUnresponsive: silence !== null };
  }

  /** Runs the workload until each node has served a read and had its faults, if the plan requires that. */
  async #runChecks(clients: readonly ProgramClient[], progress: WaitProgress) {
    const plan = this.#plan;
    const system = this.system;
    const workload = this.#definition;
    progress.begin('checking each node');
    const { onFault } = this.#context;
    const leaders = () => [...this.#leaders];
    const turns = new FaultTurns({ plan, system, clients, leaders, onFault });
    const check = async () => {
      const missing = plan.readAnywhere ? await awaitReads(system, clients, plan.settleMs) : null;
      if (missing === null && turnKindsOf(plan).length > 0) await turns.run();
      return missing ?? turns.failure;
    };
    const over = new AbortController();
    const rate = Math.max(plan.rate, ratePerNodeMin * plan.nodes);
    const load = { ...plan, rate, clients: clients.length, faults: [], timeMs: Infinity };
    const [{ steps }, outage] = await Promise.all([
      runLoad({ system, workload, clients, plan: load, signal: over.signal }),
      check().finally(() => over.abort()),
    ]);
    return { steps, faults: turns.counts, outage };
  }

  /** Runs the workload for its duration. Steps are numbered from `firstStep`, so that values stay unique. */
  async #runLoad(all: readonly ProgramClient[], firstStep: number, progress: WaitProgress) {
    const plan = this.#plan;
    const system = this.system;
    const workload = this.#definition;
    progress.begin(`${plan.workload} for ${formatDuration(plan.timeMs)}`);
    const clients = all.slice(0, plan.clients);
    const { nemesis } = this.#context;
    const atRandom = plan.faults.filter((kind) => kind !== 'disk-error');
    const load = { ...plan, faults: nemesis === undefined ? atRandom : [] };
    const [played, faults = played.faults] = await Promise.all([
      runLoad({ system, workload, clients, plan: load, signal: system.signal, firstStep }),
      nemesis?.(),
    ]);
    return { steps: played.steps, faults };
  }

  #extraFieldWarnings(): readonly string[] {
    return [...this.#tally].flatMap(([type, { extraField }]) =>
      extraField === undefined || !this.#plan.isMaelstrom
        ? []
        : [`${type}_ok has the field ${JSON.stringify(extraField)}, which Maelstrom would refuse`],
    );
  }

  /** Creates the clients, at least one for each node, because the final reads go to every node. */
  #connect(): readonly ProgramClient[] {
    const plan = this.#plan;
    const clients = Math.max(plan.clients, plan.nodes);
    const { nodes } = this.system;
    const nodeOf = (at: number): string => nodes[at % nodes.length] ?? '';
    return Array.from(
      { length: clients },
      (_, at) =>
        new ProgramClient({
          number: at + 1,
          clients,
          node: nodeOf(at),
          lastNode: () => nodeOf(at),
          random: seededRandom(`${plan.seed}/client/${at}`),
          timeoutMs: plan.timeoutMs,
          system: this.system,
          recorder: this.#recorder,
          tally: this.#tally,
        }),
    );
  }

  /**
   * For workloads without final reads: continues until every node has responded and one request has
   * succeeded. An error counts as a response, because a follower may refuse all requests. Returns what is
   * missing on timeout, or null. A busy machine can use up the time at once, so each node is asked anyway.
   */
  async #probe(clients: readonly ProgramClient[], firstStep: number): Promise<string | null> {
    const system = this.system;
    const { settleMs } = this.#plan;
    const endMs = system.nowMs() + settleMs;
    const silent = new Set(clients);
    let step = firstStep;
    let hasSucceeded = false;
    const isRecovered = (client: ProgramClient) => hasSucceeded && !silent.has(client);
    const probe = async (client: ProgramClient): Promise<void> => {
      for (let ms = 0; ms < endMs && !isRecovered(client); ms = system.nowMs()) {
        if (system.signal.aborted) return;
        const { requests, responses, successes } = client.counts;
        await this.#definition.step(client, step++);
        if (client.counts.responses > responses) silent.delete(client);
        hasSucceeded ||= client.counts.successes > successes;
        if (client.counts.requests > requests && !isRecovered(client)) await system.sleep(retryMs);
      }
    };
    await Promise.all(clients.map(probe));
    const when = `in the ${formatDuration(settleMs)} after the workload and its faults had ended`;
    if (silent.size === 0) return hasSucceeded ? null : `no request succeeded ${when}`;
    return `${[...silent].map(({ node }) => node).join(', ')} did not respond ${when}`;
  }

  /**
   * Repeats the final reads until they are right or time runs out. Only the last round stays in the
   * history. Describes the nodes that did not respond in it, or returns null.
   */
  async #settle(clients: readonly ProgramClient[]): Promise<string | null> {
    const { finish, format } = this.#definition;
    const { operations } = this.#recorder;
    const system = this.system;
    const before = operations.length;
    const endMs = system.nowMs() + this.#plan.settleMs;
    while (finish !== undefined && !system.signal.aborted) {
      await system.sleep(Math.min(recoveryMs, this.#plan.settleMs));
      operations.length = before;
      const reads = await Promise.all(clients.map(finish));
      const silent = clients.filter((_, at) => reads[at] === null).map(({ node }) => node);
      const isLate = system.nowMs() >= endMs;
      if (silent.length > 0 && isLate) return `the final read failed on ${silent.join(', ')}`;
      if (silent.length > 0) continue;
      if (isLate || this.#check(formatHistory(format, operations, [])).verdict === 'valid') break;
    }
    return null;
  }

  #check(history: string): HistoryResult {
    this.#context.onCheck?.();
    const endMs = monotonicMs() + checkMsMax;
    const budget = { memoryBytesMax: checkBytesMax, isOver: () => monotonicMs() > endMs };
    const { isolation } = this.#plan;
    const result = checkText(history, { model: this.#definition.model, isolation, budget });
    if ('kind' in result) throw invalidHistory(this.#plan.workload, result);
    return result;
  }
}

const noLinks = 'the nodes never sent each other a message, so faults between them had no effect';

/** Leaves out the faults between nodes that never talk to each other. Such nodes do survive a split. */
export function testableFaults(
  { requested, effective }: FaultEvidence,
  { usesLinks }: Pick<CheckedRun, 'usesLinks'>,
): FaultEvidence {
  return { requested: requested.filter((kind) => usesLinks || !isLinkKind(kind)), effective };
}

/** Describes why too few requests succeeded, or returns null if enough did. */
function describeShortfall(
  { operations, failed, lastError }: { operations: number; failed: number; lastError: string },
  availability = 0,
): string | null {
  if (operations === 0 || (operations - failed) / operations >= availability) return null;
  const wanted = availability === 1 ? 'total' : availability;
  const counts = `${failed} of ${operations} requests did not succeed`;
  return `the availability is below ${wanted}: ${counts}; for example, ${lastError}`;
}

function durationsOf(operations: readonly Recorded[]): readonly number[] {
  return operations
    .filter(({ outcome, isFinal }) => outcome === 'ok' && !isFinal)
    .map(({ call, return: end }) => ((end ?? call) - call) / 1000);
}

export const logOf = ({ directory }: Run, node: string): string => join(directory, `${node}.log`);

function liveHost(plan: TestPlan, run: Run, reaper: Reaper): ProgramHost {
  const began = monotonicMs();
  return {
    monotonicMs: () => rounded(monotonicMs() - began),
    after(ms, callback) {
      const timer = setTimeout(callback, ms);
      return () => clearTimeout(timer);
    },
    start(node, listener) {
      const dir = join(run.directory, node);
      mkdirSync(dir, { recursive: true });
      return new ProgramProcess(
        { ...commandOf(node, plan, dir), log: logOf(run, node), reaper },
        listener,
      );
    },
  };
}

/** Returns a node's command and environment. Its directory stays the same across restarts. */
export function commandOf(
  node: string,
  { command }: TestPlan,
  dir: string,
): Pick<ProgramLaunch, 'command' | 'env'> {
  const index = node.slice(1);
  return {
    command: command.map((word) => fillPlaceholders(word, { node, index, dir })),
    env: { ...process.env, DSYS_NODE: node, DSYS_INDEX: index, DSYS_DIR: dir },
  };
}

const logLines = 15;
const shownLengthMax = 300;

export function createProtocolError(
  { node, what, line, guess, ...known }: ProtocolViolation,
  run: Run,
): DsysError {
  const log = logOf(run, node);
  const ending = lastLines(log, logLines);
  const quoted = (text: string) =>
    `  ${shortened(text, shownLengthMax).replaceAll(/\p{Cc}/gu, ' ')}`;
  const lines = [
    `${node} ${what}`,
    ...(line === undefined ? [] : [quoted(line)]),
    ...(ending.length === 0 ? [] : [`the end of ${log}:`, ...ending.map(quoted)]),
  ];
  const details = { node, line: line?.slice(0, shownLengthMax) ?? null, log, lastLines: ending };
  const hint = guess === undefined ? known.hint : `${known.hint}; ${guess}`;
  return new DsysError({ code: 'program-failed', message: lines.join('\n'), hint, details });
}
