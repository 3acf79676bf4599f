// Sends the requests of one trial, and observes what follows. A trial lasts twice `settleMs` even without a
// retry, so that periodic work has happened equally often in the runs that are compared.
//
//   request ──── settleMs ────► retry, if it has failed ──── settleMs ────► read the writes

import type { CallFault } from '../../../../verification/faults/planned-fault.ts';
import type { WriteLog } from '../../../../verification/postgres/write-log.ts';
import type { RequestsSettings } from '../../../../verification/requests/options.ts';
import type { Trial, Variant } from '../../../../verification/requests/plans/trial.ts';
import { Attempts, type SendableRequest } from '../../../../verification/requests/runs/attempts.ts';
import type { Reply } from '../../../../verification/requests/runs/http-message.ts';
import type {
  Attempt,
  OutsideObservations,
  TrialObservations,
} from '../../../../verification/requests/runs/observations.ts';
import { trialTuning } from '../../../../verification/requests/tuning.ts';
import { outside } from '../../../guest/guest.ts';
import type { InterceptedRequest } from '../../../network/interceptor.ts';
import type { RunState } from '../run-state.ts';
import type { Controls } from '../world.ts';
import type { CallLog } from './call-log.ts';

export interface TrialContext {
  readonly run: RunState;
  readonly controls: Controls;
  readonly options: RequestsSettings;
  readonly callLog: CallLog;
  readonly writeLog: WriteLog;
}

export class TrialRun {
  readonly observations: TrialObservations;
  readonly #context: TrialContext;
  readonly #trial: Trial;
  readonly #attempts: Attempts;
  readonly #usableReplies = new Map<SendableRequest, Reply>();

  /** `request` is the one at which the path is interrupted, and `requests` are those to send. */
  constructor(
    context: TrialContext,
    trial: Trial,
    request: InterceptedRequest,
    requests: readonly InterceptedRequest[],
  ) {
    const { run, callLog, options } = context;
    this.#context = context;
    this.#trial = trial;
    this.#attempts = new Attempts(
      {
        injector: callLog,
        options,
        timeMs: run.settings.timeMs,
        nowMs: () => this.#nowMs,
        wait: (ms) => run.scheduler.sleep(ms),
        untilServersListen: () => untilServersListen(run),
        onAttempt: (...given) => this.#onAttempt(...given),
      },
      trial,
      requests,
    );
    this.observations = {
      location: request.origin?.() ?? null,
      beganMs: this.#nowMs,
      beganWallMs: run.wallMs(),
      attempts: this.#attempts.all,
      writes: null,
      calls: [],
      exclusions: [],
      hasEmptyCommit: false,
      reusedKey: null,
      tables: [],
      openTransaction: null,
      crashed: callLog.crashed,
      hasResumed: false,
    };
  }

  /** Returns the replies with which the path can go on. */
  async run(): Promise<ReadonlyMap<SendableRequest, Reply>> {
    const { run, callLog, options } = this.#context;
    const { kind, variant, restarts = [], settleMs = options.settleMs } = this.#trial;
    const { beganWallMs } = this.observations;
    const [fault] = run.plan.faults as readonly CallFault[];
    await forgetEffects(this.#context);
    if (variant !== undefined) await this.#vary(variant);
    await restartPrograms(this.#context, restarts);
    await this.#attempts.sendAll(fault);
    await run.scheduler.sleep(Math.max(settleMs, trialTuning.aftermathMs));
    callLog.phase = 'idle';
    await restartPrograms(this.#context, restarts);
    await run.scheduler.sleep(Math.max(1, this.observations.beganMs + 2 * settleMs - this.#nowMs));
    callLog.phase = null;
    const times = Math.max(1, this.observations.attempts.length);
    const { writes, ...others } = await readEffects(this.#context, this.#trial.name, times);
    Object.assign(this.observations, others, {
      writes: writes.map((write) => ({ ...write, atMs: write.atMs - beganWallMs })),
      hasMissedFault: callLog.hasMissedCommit,
      limitations: callLog.rowSecurity.listLimitations(
        this.#context.writeLog.listSecuredTables(),
        writes,
      ),
    });
    if (kind === 'serial' && variant === undefined) this.observations.calls = callLog.calls;
    return this.#usableReplies;
  }

  get #nowMs(): number {
    const { scheduler, startMs } = this.#context.run;
    return scheduler.nowMs - startMs;
  }

  async #vary(variant: Variant): Promise<void> {
    const { run, writeLog, callLog, options } = this.#context;
    const { number, delayMs, hasProbe } = variant;
    await writeLog.shiftCounters(variant);
    callLog.phase = 'idle';
    if (hasProbe) await this.#attempts.sendProbe();
    await run.scheduler.sleep(delayMs);
    this.observations.calls = [...callLog.calls];
    // A service may store how long something has taken.
    for (const name of Object.keys(run.settings.programs))
      run.network.inject([name, name], { delayMs: number }, 2 * options.settleMs);
  }

  #onAttempt(attempt: Attempt, request: SendableRequest, reply: Reply): void {
    const { run } = this.#context;
    const { expected } = this.#trial;
    const { isSuccess, status, leaves, sentMs } = attempt;
    const isUsable =
      expected === 'any'
        ? typeof reply !== 'string'
        : isSuccess &&
          status === expected?.status &&
          Object.entries(expected.leaves).every(([path, value]) => leaves[path] === value);
    if (isUsable) this.#usableReplies.set(request, reply);
    void this.#watchTransactions(sentMs + run.startMs, run.scheduler.nowMs);
  }

  /**
   * Looks for a transaction that began during a request, and that its program never ends. A pool may close
   * such a connection after a few seconds, but until then other requests would use it.
   */
  async #watchTransactions(sentMs: number, endedMs: number): Promise<void> {
    const { run, options } = this.#context;
    const isLeftOpen = ({
      transactionSinceMs: sinceMs,
    }: {
      readonly transactionSinceMs: number | null;
    }) => sinceMs !== null && sinceMs >= sentMs && sinceMs <= endedMs;
    await run.scheduler.sleep(trialTuning.aftermathMs);
    const open = run.network
      .connectionsOf('postgres')
      .filter((each) => !each.ends.requests.isOver && isLeftOpen(each));
    await run.scheduler.sleep(Math.max(0, options.settleMs - trialTuning.aftermathMs));
    const left = open.find((each) => isLeftOpen(each) && run.history.faultThatBroke(each) === null);
    this.observations.openTransaction ??= left?.name ?? null;
  }
}

export async function forgetEffects({ run, writeLog, callLog }: TrialContext): Promise<void> {
  callLog.otherEffects.clear();
  await writeLog.begin();
  await takeOutsideEffects(run);
}

export async function readEffects(
  { run, writeLog, callLog }: TrialContext,
  cause: string,
  times = 1,
) {
  const database = await writeLog.read(cause, times);
  const { writes, exclusions, reusedKey } = await takeOutsideEffects(run);
  const others = Array.from(
    callLog.otherEffects,
    (name) => ({ name, reason: 'elsewhere' }) as const,
  );
  return {
    writes: [...database.writes, ...writes],
    exclusions: [...database.exclusions, ...exclusions, ...others],
    hasEmptyCommit: database.hasEmptyCommit,
    reusedKey,
    tables: writeLog.listTables(false).map(({ table }) => table),
  };
}

/** Decoding awaits real I/O. Inside an event of the scheduler, simulated time stands still for it. */
function takeOutsideEffects({ scheduler, outsideEffects }: RunState): Promise<OutsideObservations> {
  return new Promise((resolve, reject) => {
    scheduler.after(0, () => outside(() => outsideEffects?.take().then(resolve, reject)));
  });
}

export async function restartPrograms(
  { run, controls }: TrialContext,
  names: readonly string[],
): Promise<void> {
  if (names.length === 0) return;
  for (const name of names) await controls.crash(name);
  await untilServersListen(run);
  await run.scheduler.sleep(trialTuning.restartMs);
}

/** The watchdog is off during a trial, so this wait has its own timeout. */
async function untilServersListen(run: RunState): Promise<void> {
  const cancel = run.scheduler.after(run.settings.timeMs, () => {
    const { program, what } = run.recovery.describeMissing() ?? {};
    run.end({ kind: 'no-recovery', message: `${program} ${what}` });
  });
  await run.recovery.untilAllListen('test');
  cancel();
}
