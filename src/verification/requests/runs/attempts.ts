// Sends the requests of a trial: in order, in a race, or with a fault and a retry. The simulator and real
// processes differ only in how they send and wait.

import type { CallFault } from '../../faults/planned-fault.ts';
import type { Trial } from '../plans/trial.ts';
import { experimentTuning } from '../tuning.ts';
import type { RequestsOptions } from '../types.ts';
import { describeReply, leavesOfReply, listFields, replacesField } from './http-exchange.ts';
import type { HttpRequest, Reply } from './http-message.ts';
import type { Attempt, Call } from './observations.ts';
import { excerptOfRequest } from './request-fields.ts';

export interface SendableRequest extends HttpRequest {
  /** Its method and target, short enough for a report. */
  readonly text: string;
  /** Sends it on a new connection. */
  send(timeoutMs: number, onWrite?: () => void): Promise<Reply>;
  /** Returns another whole request to the same server. */
  withBytes(bytes: Buffer): SendableRequest;
}

/** Watches the calls that the programs make, and injects a fault at one of them. */
export interface FaultInjector {
  phase: Call['phase'] | null;
  readonly isArmed: boolean;
  readonly crashed: readonly string[];
  /** Resolves when the fault is injected. */
  arm(fault: CallFault): Promise<void>;
  disarm(): void;
}

export interface TrialHost {
  readonly injector: FaultInjector;
  readonly options: RequestsOptions;
  readonly timeMs: number;
  /** Only for a path that ends with the trial. Any other would end as soon as one of the details differs. */
  readonly readsDetails?: boolean;
  nowMs(): number;
  /** Gives background work this much time. */
  wait(ms: number): Promise<unknown>;
  untilServersListen(): Promise<void>;
  onSend?(): void;
  onAttempt(attempt: Attempt, request: SendableRequest, reply: Reply): void;
}

export class Attempts {
  /** It grows while the trial runs, because a run can end at any time. */
  readonly all: Attempt[] = [];
  readonly #host: TrialHost;
  readonly #trial: Trial;
  readonly #requests: readonly SendableRequest[];

  constructor(host: TrialHost, trial: Trial, requests: readonly SendableRequest[]) {
    this.#host = host;
    this.#trial = trial;
    this.#requests = requests;
  }

  /** Sends a GET of an unknown path, which advances counters such as that for request ids. */
  async sendProbe(): Promise<void> {
    const [request] = this.#requests;
    const probe = `GET /dsys-probe HTTP/1.1\r\nHost: ${request?.headers.get('host')}\r\n\r\n`;
    await request?.withBytes(Buffer.from(probe)).send(this.#host.timeMs);
  }

  sendAll(fault: CallFault | undefined): Promise<void> {
    const { kind } = this.#trial;
    this.#host.injector.phase = 'request';
    if (kind === 'race') return this.#race(fault);
    return kind === 'serial' ? this.#sendInOrder() : this.#sendWithFault(fault as CallFault);
  }

  async #sendInOrder(): Promise<void> {
    for (const [at, request] of this.#requests.entries()) {
      if (at > 0) await this.#host.wait(this.#trial.gapMs);
      this.all.push(await this.#send(request));
    }
  }

  async #race(hold: CallFault | undefined): Promise<void> {
    const [first, ...others] = this.#requests;
    const isHeld = hold && this.#host.injector.arm(hold);
    const held = this.#send(first as SendableRequest);
    await Promise.race([held, isHeld]);
    if (this.#trial.pauseMs) await this.#host.wait(this.#trial.pauseMs);
    this.all.push(...(await Promise.all([held, ...others.map((each) => this.#send(each))])));
  }

  async #sendWithFault(fault: CallFault): Promise<void> {
    const { injector } = this.#host;
    const { times = 1, gapMs, isAlwaysRetried } = this.#trial;
    const request = this.#requests[0] as SendableRequest;
    do {
      void injector.arm(fault);
      const attempt = await this.#send(request);
      this.all.push(attempt);
      if ((attempt.isSuccess && !isAlwaysRetried) || attempt.status === 'timeout') return;
      await this.#host.wait(experimentTuning.repeatMs);
    } while (this.all.length < times && !injector.isArmed && injector.crashed.length === 0);
    injector.disarm();
    await this.#host.wait(Math.max(0, gapMs - experimentTuning.repeatMs));
    await this.#host.untilServersListen();
    this.all.push(await this.#send(request));
  }

  async #send(request: SendableRequest): Promise<Attempt> {
    const host = this.#host;
    const { kind, redirect, fields = [] } = this.#trial;
    const sentMs = host.nowMs();
    let writtenMs = sentMs;
    host.onSend?.();
    const reply = await request.send(host.timeMs, () => {
      writtenMs = host.nowMs();
    });
    host.injector.phase = 'settling';
    const attempt = {
      ...describeReply(request, reply, host.options),
      leaves: leavesOfReply(reply, host.readsDetails),
      fields: listFields(reply),
      label: `${request.text} ${excerptOfRequest(request, this.#requests)}`.trim(),
      sentMs,
      writtenMs,
      endedMs: host.nowMs(),
    };
    host.onAttempt(attempt, request, reply);
    const isDiverted = redirect !== undefined && !['', redirect].includes(attempt.redirect);
    const hasFailed = kind !== 'serial' && (isDiverted || replacesField(fields, attempt.fields));
    return { ...attempt, isSuccess: attempt.isSuccess && !hasFailed };
  }
}
