// The sessions of PostgreSQL in one run, and whose turn it is. A backend is ready when it has input or a
// signal, or when its deadline has come. If several are ready, the seed chooses. Simulated time stands still
// while they run.

import { pick, type Random, seededRandom } from '../../../../core/model/random.ts';
import { DsysError } from '../../../../foundation/errors.ts';
import { variantTuning } from '../../../../verification/requests/tuning.ts';
import { outside } from '../../../guest/guest.ts';
import type { Connection } from '../../../network/connection.ts';
import { firstPid, type TurnResult, type Wait } from '../../../postgres/backend.ts';
import { type Refusal, refusalOfTurn } from '../../../postgres/refusals.ts';
import type { PostgresServer } from '../../../postgres/server.ts';
import type { ServiceRun } from './service.ts';

interface Client {
  write(bytes: Buffer): void;
  close(): void;
}

export interface Session {
  readonly pid: number;
  readonly connection: Connection;
  readonly client: Client;
  /** What its next turn brings. */
  readonly input: Buffer[];
  readonly signals: Set<number>;
  isClientGone: boolean;
  /** True if it has input or signals that it has not seen. */
  hasNews: boolean;
  /** What it has been waiting for since its latest turn. Null before the first turn. */
  wait: Wait | null;
  /** The time of day, in microseconds, until which it is paused at a commit or a step, or else null. */
  resumeUs: number | null;
}

/** Records what the backends do, and injects faults. */
export interface SessionObserver {
  /** Called before a session gets bytes of its client. */
  beforeInput(session: Session): void;
  /** Called when a session is about to commit a write. Returns how long a fault delays that. */
  beforeCommit(session: Session): number;
  /** Called between two steps of a statement. Returns how long a fault delays the next one. */
  beforeStep(session: Session): number;
  afterTurn(session: Session, result: TurnResult): void;
}

const cancelSignal = 2;
const terminateSignal = 15;
/** The time that a commit takes without a fault, as for a write to the disk. */
const commitMs = 1;
/**
 * Timestamps get microseconds, as real ones have. A program that passes one through a `Date` and back then
 * loses them, as it would in production.
 */
const offsetUs = 101;
const turnsAtOnceMax = 100_000;

export class Sessions {
  /** Replaced at each start of the service. */
  observer: SessionObserver | null = null;
  readonly #server: PostgresServer;
  readonly #run: ServiceRun;
  readonly #random: Random;
  readonly #seed: number;
  readonly #sessions = new Map<number, Session>();
  #lastPid: number;
  #clockUs = 0;
  #cancelWakeUp = (): void => undefined;
  #isRunning = false;

  constructor(server: PostgresServer, run: ServiceRun) {
    this.#server = server;
    this.#run = run;
    this.#random = seededRandom(`${run.programSeed}/postgres`);
    this.#seed = this.#random.below(2 ** 32);
    this.#lastPid = firstPid + run.variant * variantTuning.pidShift;
  }

  open(connection: Connection, startup: Buffer, client: Client): Session {
    const pid = ++this.#lastPid;
    const state = { isClientGone: false, hasNews: false, wait: null, resumeUs: null };
    const session = {
      pid,
      connection,
      client,
      input: [startup],
      signals: new Set<number>(),
      ...state,
    };
    this.#sessions.set(pid, session);
    this.#notify(session);
    return session;
  }

  find(pid: number): Session | undefined {
    return this.#sessions.get(pid);
  }

  onInput(session: Session, bytes: Buffer): void {
    this.observer?.beforeInput(session);
    session.input.push(bytes);
    this.#notify(session);
  }

  onClientGone(session: Session): void {
    if (session.isClientGone) return;
    session.isClientGone = true;
    this.#notify(session);
  }

  cancel(pid: number): void {
    this.#signal(pid, cancelSignal);
  }

  /** Does what `pg_terminate_backend` does. */
  terminate({ pid }: Session): void {
    this.#signal(pid, terminateSignal);
  }

  /**
   * Ends all sessions, as a crash of the server does. A backend that gets a lock meanwhile commits nothing,
   * because it sees its signal first.
   */
  terminateAll(): void {
    for (const session of this.#sessions.values())
      if (session.wait === null) this.#sessions.delete(session.pid);
      else this.terminate(session);
  }

  /** Ends a pause early. */
  resume(session: Session): void {
    if (session.resumeUs !== null) session.resumeUs = 0;
    this.#wakeUpAfter(0);
  }

  #signal(pid: number, signal: number): void {
    const session = this.#sessions.get(pid);
    // Before its first turn, a backend has no handlers for signals.
    if (!session?.wait) return;
    session.signals.add(signal);
    this.#notify(session);
  }

  #notify(session: Session): void {
    session.hasNews = true;
    this.#wakeUpAfter(0);
  }

  get #nowUs(): number {
    return Math.max(this.#clockUs, this.#run.wallMs() * 1000 + offsetUs);
  }

  /** Returns the time of day at which a session needs its next turn. */
  #dueUs({ hasNews, signals, wait, resumeUs }: Session): number {
    if (resumeUs !== null) return signals.has(terminateSignal) ? 0 : resumeUs;
    return hasNews || wait === null ? 0 : wait.dueUs;
  }

  #wakeUpAfter(ms: number): void {
    if (this.#isRunning) return;
    this.#cancelWakeUp();
    this.#cancelWakeUp = this.#run.scheduler.after(ms, () => outside(() => this.#runReady()));
  }

  async #runReady(): Promise<void> {
    this.#isRunning = true;
    for (let turns = 0; ; turns++) {
      const ready = [...this.#sessions.values()].filter((each) => this.#dueUs(each) <= this.#nowUs);
      if (ready.length === 0) break;
      const session = pick(this.#random, ready);
      const refusal = turns < turnsAtOnceMax ? await this.#takeTurn(session) : endlessTurns;
      // The run ends here, and `#isRunning` keeps all backends from getting another turn.
      if (refusal !== null) return this.#refuse(session, refusal);
    }
    this.#isRunning = false;
    const dueUs = Math.min(...Array.from(this.#sessions.values(), (each) => this.#dueUs(each)));
    if (Number.isFinite(dueUs)) this.#wakeUpAfter(Math.ceil((dueUs - this.#nowUs) / 1000));
  }

  async #takeTurn(session: Session): Promise<Refusal | null> {
    const { pid, isClientGone, client } = session;
    const nowUs = this.#nowUs;
    const input = Buffer.concat(session.input.splice(0));
    const turn = { nowUs, input, isClientGone, signals: [...session.signals] };
    session.signals.clear();
    session.hasNews = false;
    const result = await this.#server.takeTurn(pid, this.#seed, turn);
    if ('hint' in result) return result;
    const { output, signals, wait } = result;
    // Each turn has a later time than the one before, so that timestamps show the order of events.
    this.#clockUs = (wait?.nowUs ?? nowUs) + 1;
    const refusal = refusalOfTurn(output, wait?.reason);
    if (refusal !== null) return refusal;
    this.#run.activity.onTurn(pid, result, this.#run.wallMs());
    this.observer?.afterTurn(session, result);
    session.wait = wait;
    session.resumeUs = null;
    for (const each of signals) this.#signal(each.pid, each.signal);
    if (output.length > 0) client.write(output);
    if (wait === null) {
      this.#sessions.delete(pid);
      client.close();
    } else if (wait.reason === 'Commit:') {
      this.#pause(session, commitMs + (this.observer?.beforeCommit(session) ?? 0));
    } else if (wait.reason === 'Step:') {
      // With a single session, as in a migration, such a pause shows no more than one before the commit.
      const ms = this.#sessions.size > 1 ? (this.observer?.beforeStep(session) ?? 0) : 0;
      if (ms === 0) return this.#takeTurn(session);
      this.#pause(session, ms);
    }
    return null;
  }

  #pause(session: Session, ms: number): void {
    session.resumeUs = (Math.floor(this.#nowUs / 1000) + ms) * 1000;
  }

  #refuse({ connection }: Session, { code = 'not-simulated', message, hint }: Refusal): void {
    const { text } = connection.requestInProgress ?? {};
    const subject = text === undefined ? 'a session' : `\`${text}\``;
    const sentence = `in PostgreSQL, ${subject} of ${connection.name} ${message}`;
    this.#run.abort(new DsysError({ code, message: sentence, hint }));
  }
}

const endlessTurns: Refusal = {
  message: `has kept the backends busy for ${turnsAtOnceMax} turns, in which no time has passed`,
  hint: 'look for an endless loop around a lock',
};
