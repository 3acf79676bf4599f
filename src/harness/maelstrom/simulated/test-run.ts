// One run of `dsys test --simulate`: the same system under test, clients and checker as in a live test,
// but the nodes are guests of the deterministic runtime, and time is that of a scheduler.

import { writeFileSync } from 'node:fs';
import { noProgress } from '../../../cluster/wait-until.ts';
import { seededRandom } from '../../../core/model/random.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { globalTimeMs } from '../../../simulation/cluster/machines/machine.ts';
import { Disk } from '../../../simulation/files/disk.ts';
import { outside } from '../../../simulation/guest/guest.ts';
import { Scheduler } from '../../../simulation/guest/scheduler.ts';
import { usersStackHere } from '../../../simulation/guest/source-locations.ts';
import { ScriptProcess } from '../../../simulation/runtime/process/script-process.ts';
import type { RunResult } from '../../../simulation/search/target.ts';
import { show } from '../../../verification/checkers/history/json.ts';
import type { FaultCounts } from '../../../verification/faults/inject-fault.ts';
import { type NemesisEvent, TriggerNemesis } from '../../../verification/faults/nemesis.ts';
import { formatCounterexample } from '../../../verification/trace/counterexample.ts';
import type { FileOperation } from '../../../verification/trace/file-operation.ts';
import type { InterruptedEvent, Step } from '../../../verification/trace/steps.ts';
import { timelineFile } from '../../runs/stored/run-timeline.ts';
import type { Run } from '../../runs/stored/runs.ts';
import type { FailedCheck } from '../failed-check.ts';
import { LineSplitter, type NodeProcess, type ProcessListener } from '../program-process.ts';
import { type ProgramHost, usher } from '../program-system.ts';
import { isClient, type Message } from '../protocol.ts';
import { type CheckedRun, commandOf, logOf, recordTestRun, TestRun } from '../test-run.ts';
import { TimelineWriter } from '../timeline-writer.ts';
import { DiskFaults, diskEventOf } from './disk-faults.ts';
import type { SimulatedTestPlan } from './fault-strategies.ts';
import { type Observations, Observer } from './observations.ts';
import { InsideCuts, isInsideCut } from './power-cuts.ts';

export interface SimulatedTestResult extends RunResult {
  readonly observations: Observations;
  readonly checkedRun: Omit<CheckedRun, 'history'>;
  /** When the last operation that proves the failure began. */
  readonly provedMs: number;
}

interface RunContext {
  /** The run directory to record into, or null for no recording. */
  readonly run: Run | null;
  /** Called before code of this node runs, or with null before code of dsys. */
  readonly onTurn: (node: string | null) => void;
  readonly onMessage: () => void;
}

/** The state of a node that survives its restarts. */
interface NodeState {
  readonly disk: Disk;
  starts: number;
  log: string;
}

const directoryOf = (node: string): string => `/dsys/${node}`;

/** Limits on what the nodes may print in one run: the number of messages, and the total length. */
const messagesMax = 1_000_000;
const printedMax = 256 << 20;
/** The value of `silenceMs` (see `SimulatedTestPlan`) for old replay files, which do not store it. */
const releasedSilenceMs = 200;
/** The maximum length of a node's log. Beyond this, only the end is kept. */
const logLengthMax = 4 << 20;

export class SimulatedTestRun implements ProgramHost {
  readonly #plan: SimulatedTestPlan;
  readonly #context: RunContext;
  readonly #scheduler = new Scheduler();
  readonly #refused = new AbortController();
  readonly #test: TestRun;
  readonly #timeline: TimelineWriter | null;
  readonly #nemesis: TriggerNemesis;
  readonly #diskFaults: DiskFaults;
  readonly #observer = new Observer();
  readonly #insideCuts = new InsideCuts();
  readonly #nodes = new Map<string, NodeState>();
  readonly #steps: Step[] = [];
  readonly #trace: string[] = [];
  /** How many messages of each type were sent. */
  readonly #types = new Map<string, number>();
  #printed = 0;
  /** Describes the interrupted operation while a power cut is starting inside an event. */
  #interrupted: { readonly interrupts: InterruptedEvent; readonly location: string | null } | null =
    null;

  constructor(plan: SimulatedTestPlan, context: RunContext) {
    const { run } = context;
    const timeline =
      run &&
      new TimelineWriter(timelineFile(run), {
        source: 'simulated',
        cluster: run.name,
        epochMs: null,
      });
    this.#plan = plan;
    this.#context = context;
    this.#timeline = timeline;
    this.#test = new TestRun(plan.test, {
      host: this,
      timeline,
      signal: this.#refused.signal,
      nemesis: () => this.#injectFaults(),
      onFault: (event) => this.#record('', event),
      onCheck: () => context.onTurn(null),
    });
    const { system } = this.#test;
    this.#diskFaults = new DiskFaults({
      system,
      random: seededRandom(`${plan.seed}/disks`),
      diskOf: (node) => this.#stateOf(node).disk,
      onLoss: (node, loss) =>
        this.#record(node, { kind: 'data-loss', loss, directory: directoryOf(node) }),
    });
    const onEvent = (event: NemesisEvent): void => {
      const { interrupts, location } = this.#interrupted ?? {};
      this.#record('', { ...event, ...(interrupts && { interrupts }) }, location);
    };
    this.#nemesis = new TriggerNemesis(system, this.#scheduler, onEvent, this.#diskFaults);
  }

  async run(): Promise<SimulatedTestResult> {
    const { run } = this.#context;
    const whole = await this.#scheduler
      .run(this.#test.run(noProgress))
      .finally(() => this.#refused.signal.throwIfAborted());
    if (run !== null) {
      recordTestRun(this.#plan.test, run, whole);
      for (const [node, { log }] of this.#nodes) writeFileSync(logOf(run, node), log);
    }
    const { history, ...checkedRun } = whole;
    const { verdict, why = '', anomalies = [], evidence } = checkedRun.checked;
    const proof = this.#proofOf(whole);
    const provedMs = proof.at(-1)?.t ?? this.#plan.test.timeMs;
    const steps = [...this.#steps.filter(({ t }) => t <= provedMs), ...proof].sort(
      (a, b) => a.t - b.t,
    );
    const { failedCheck } = checkedRun.findings;
    const ofCheck = failedCheck?.kind === 'invariant' ? failedCheck.invariant : failedCheck?.kind;
    const observations = this.#observer.summary(this.monotonicMs(), this.#insideCuts.moments);
    return {
      verdict,
      why,
      checkedRun,
      provedMs,
      evidence,
      observations,
      isUnresponsive: checkedRun.isUnresponsive,
      symptom: checkedRun.protocolViolation?.hint ?? anomalies[0]?.name ?? ofCheck ?? verdict,
      story: formatCounterexample(steps),
      trace: [...this.#trace, verdict].join('\n'),
    };
  }

  get idleMs(): number {
    return this.#nemesis.idleMs;
  }

  monotonicMs(): number {
    return this.#scheduler.nowMs;
  }

  after(ms: number, callback: () => void): () => void {
    return this.#scheduler.after(Math.ceil(ms), callback);
  }

  onMessage(node: string, message: Message): void {
    this.#trace.push(`${this.monotonicMs()} ms ${message.line}`);
    const type = String(message.body.type);
    this.#types.set(type, (this.#types.get(type) ?? 0) + 1);
    this.#context.onMessage();
    if (this.#timeline?.isRecordingMessages) this.#timeline.noteStack(message, usersStackHere());
    if (typeof message.body.type !== 'string') return;
    if (message.dest !== usher) this.#insideCuts.onMessage(type);
    const { silenceMs = releasedSilenceMs } = this.#plan.test;
    if (!isClient(message.dest)) {
      if (this.#observer.onMessage(node, type, this.monotonicMs()) >= silenceMs)
        this.#nemesis.onNewMessageType(node, type);
    } else if (type.endsWith('_ok')) {
      this.#nemesis.onSuccess();
      if (message.dest !== usher) this.#observer.onSuccess(this.monotonicMs());
    }
  }

  start(node: string, { onLine, onLog, onEnd }: ProcessListener): NodeProcess {
    const state = this.#stateOf(node);
    const { command, env } = commandOf(node, this.#plan.test, state.disk.directory);
    const stdoutLines = new LineSplitter(onLine);
    const stderrLines = new LineSplitter((line) => onLog(line, usersStackHere));
    const script = new ScriptProcess({
      scheduler: this.#scheduler,
      random: seededRandom(`${this.#plan.seed}/${node}/${++state.starts}`),
      wallMs: () => globalTimeMs(this.monotonicMs(), 1),
      argv: command,
      env,
      disk: state.disk,
      fileObserver: {
        before: (operation) => {
          this.#cutPowerIfDue(node, operation);
          return this.#diskFaults.errorFor(node, operation);
        },
        after: () => undefined,
      },
      onTurn: () => {
        this.#insideCuts.onTurn();
        this.#context.onTurn(node);
      },
      onTimerSet: (ms) => this.#observer.onTimerSet(ms),
      onTimer: () => this.#observer.onTimer(node, this.monotonicMs()),
      onStdout: (text) => this.#mayPrint(text) && stdoutLines.add(text),
      onStderr: (text) => {
        state.log =
          (state.log.length > 2 * logLengthMax ? state.log.slice(-logLengthMax) : state.log) + text;
        if (this.#timeline !== null || this.#test.readsStates) stderrLines.add(text);
      },
      onExit: (code) => {
        if (this.#diskFaults.onExit(node)) this.#record(node, { kind: 'exit', code });
        else onEnd(`exit code ${code}`);
      },
      onRefusal: (error) =>
        this.#refused.abort(error.with({ message: `${node}: ${error.message}` })),
    });
    return {
      stdoutLines,
      backlog: 0,
      send: (line) => script.write(`${line}\n`),
      signal: (name) => (name === 'SIGSTOP' ? script.guest.pause() : script.guest.resume()),
      kill: async () => script.guest.kill(),
    };
  }

  /**
   * Cuts the node's power if a cut is planned just before this file operation. The node is dead when this
   * method returns, so the operation never happens.
   */
  #cutPowerIfDue(node: string, operation: FileOperation): void {
    const cut = this.#insideCuts.take(node, operation);
    if (cut === null || this.#nemesis.isDisarmed) return;
    const { effect, durationMs } = cut;
    const sent = effect.inside.afterSending ?? this.#insideCuts.lastSent;
    const interrupts = { operation, directory: directoryOf(node), sent };
    this.#interrupted = { interrupts, location: usersStackHere()[0] ?? null };
    outside(() => this.#nemesis.start(effect, durationMs));
    this.#interrupted = null;
  }

  #stateOf(node: string): NodeState {
    const state = this.#nodes.get(node) ?? {
      disk: new Disk({ directory: directoryOf(node) }),
      starts: 0,
      log: '',
    };
    this.#nodes.set(node, state);
    return state;
  }

  #record(who: string, event: Step['event'], location: string | null = null): void {
    const step = { t: this.monotonicMs(), who, event, location };
    this.#steps.push(step);
    const shown = this.#timeline && diskEventOf(step);
    if (shown) this.#timeline?.add(shown);
  }

  /** Resolves when the time of the workload is over, and everything is healed. */
  async #injectFaults(): Promise<FaultCounts> {
    const { faults } = this.#plan;
    this.#nemesis.arm(faults.filter((fault) => !isInsideCut(fault)));
    for (const cut of faults.filter(isInsideCut))
      if (cut.trigger.kind === 'time')
        this.#scheduler.after(cut.trigger.afterMs, () => this.#insideCuts.arm(cut));
    await this.#scheduler.sleep(this.#plan.test.timeMs);
    await this.#nemesis.heal();
    return this.#nemesis.counts;
  }

  #mayPrint(text: string): boolean {
    this.#printed += text.length;
    if (this.#refused.signal.aborted) return false;
    if (this.#printed <= printedMax && this.#trace.length < messagesMax) return true;
    const sent = `${messagesMax} messages or ${printedMax >> 20} MiB within ${this.monotonicMs()} ms`;
    const [[type, count] = ['', 0]] = [...this.#types].sort(([, a], [, b]) => b - a);
    const most = `${count} of them have the type ${show(type)}`;
    const message = `in seed ${this.#plan.seed}, the nodes have sent more than ${sent}; ${most}`;
    const cause = /^error$|_ok$/.test(type)
      ? 'do not respond to a response'
      : 'do not pass on what a node has seen before, or lower --duration or --rate';
    const hint = `${cause}; to see the messages, run it without --simulate and with --duration 1s --ui`;
    this.#refused.abort(new DsysError({ code: 'program-failed', message, hint }));
    return false;
  }

  /** The operations that contradict each other, the protocol violation, or the check that has failed. */
  #proofOf({
    checked,
    protocolViolation,
    history,
    findings: { failedCheck },
  }: CheckedRun): readonly Step[] {
    if (protocolViolation !== null) {
      const { atMs, node, what } = protocolViolation;
      return [{ t: atMs, who: node, event: { kind: 'failure', message: what } }];
    }
    if (failedCheck !== undefined) return [failureStepOf(failedCheck)];
    const lines = checked.witness === undefined ? [] : history.split('\n');
    const steps = (checked.witness ?? []).map((operation): Step => {
      const { call, time = call } = JSON.parse(lines[operation.line - 1] ?? '{}');
      const who = operation.node ?? '';
      return {
        t: Math.floor(time / 1000),
        who,
        event: { kind: 'witness', operation },
        // Show the operation's line in the history file, because the checker's explanation refers to it.
        location: `line ${operation.line}`,
      };
    });
    return steps.sort((a, b) => a.t - b.t);
  }
}

function failureStepOf(check: FailedCheck): Step {
  const step = (who: string, message: string): Step => ({
    t: check.atMs,
    who,
    event: { kind: 'failure', message },
  });
  if (check.kind === 'invariant')
    return step(check.states.at(-1)?.node ?? '', `violates "${check.invariant}"`);
  return step(
    '',
    check.kind === 'outage' ? 'no write has succeeded' : 'not every node has served a read',
  );
}
