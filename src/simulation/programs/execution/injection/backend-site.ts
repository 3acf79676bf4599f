// Turns what the backends of PostgreSQL do into steps and injection points, and injects their faults. The
// statements themselves are messages on the network, and get their steps and faults from network-site.ts.

import type { CallFault } from '../../../../verification/faults/planned-fault.ts';
import { handshake, type Message } from '../../../../verification/protocols/message.ts';
import type { Transaction } from '../../../../verification/trace/steps.ts';
import { hasWritten } from '../../../postgres/activity.ts';
import type { TurnResult } from '../../../postgres/backend.ts';
import { pointWeights } from '../../../search/tuning.ts';
import type { Session, SessionObserver, Sessions } from '../services/postgres-sessions.ts';
import type { ServiceRun } from '../services/service.ts';
import type { SiteContext } from './site.ts';

/** How long after its response a backend is terminated, so that the client gets the two separately. */
const afterResponseMs = 2;
/**
 * These statements give a session a lock or a subscription, which it loses with its connection. A program
 * with nothing more to send there may never notice, so the search ends such sessions more often than others.
 */
const sessionState = /^(LISTEN|SELECT pg_(try_)?advisory_lock(_shared)?)$/;

export class BackendSite implements SessionObserver {
  readonly #context: SiteContext;
  readonly #sessions: Sessions;
  readonly #run: ServiceRun;
  /** The requests that have been injection points. A request can arrive in several pieces. */
  readonly #seen = new WeakSet<Message>();
  /** The faults that wait until their session has responded. */
  readonly #deferred = new WeakMap<Session, () => void>();
  readonly #openTransactions = new WeakMap<Session, Transaction>();

  constructor(context: SiteContext, sessions: Sessions, run: ServiceRun) {
    this.#context = context;
    this.#sessions = sessions;
    this.#run = run;
  }

  beforeInput(session: Session): void {
    const message = statementOf(session);
    if (message === undefined || this.#seen.has(message)) return;
    this.#seen.add(message);
    const { name } = message;
    const site = { kind: sessionState.test(name) ? 'session-state' : 'statement' } as const;
    const weight = site.kind === 'session-state' ? pointWeights.sessionState : 1;
    for (const fault of this.#context.reach({
      name,
      kinds: ['terminate'],
      site,
      weight,
      isWrite: !message.isRead,
    })) {
      const hit = (): void => this.#hit(fault, session, message);
      if (fault.trigger.when === 'before') hit();
      else this.#deferred.set(session, hit);
    }
  }

  beforeCommit(session: Session): number {
    return this.#offerPause(session, 'commit');
  }

  beforeStep(session: Session): number {
    return this.#offerPause(session, 'middle');
  }

  afterTurn(session: Session, result: TurnResult): void {
    const { wait, outcomes, output } = result;
    const message = statementOf(session);
    for (const outcome of outcomes) this.#endTransaction(session, outcome);
    if (wait?.isInTransaction) this.#beginTransaction(session);
    if (wait?.reason === 'Commit:') session.connection.markRequests('committed');
    else if (hasWritten(session.wait, result)) session.connection.markRequests('written');
    const holder = this.#sessions.find(wait?.blocker ?? 0);
    // A backend also wakes up to look for deadlocks, and then goes on waiting for the same lock.
    if (message !== undefined && holder !== undefined && holder.pid !== session.wait?.blocker) {
      const event = { kind: 'lock-wait', message, holder: holder.connection.name } as const;
      this.#context.record(event, message.origin, session.connection.hosts[0]);
    }
    const deferred = this.#deferred.get(session);
    if (deferred !== undefined && output.length > 0) {
      this.#deferred.delete(session);
      this.#context.guest.after(afterResponseMs, deferred);
    }
  }

  #offerPause(session: Session, place: 'commit' | 'middle'): number {
    const message = statementOf(session);
    if (message === undefined || !this.#context.guest.isAlive) return 0;
    const name = `${place} of ${message.name}`;
    const site = { kind: 'commit', committing: place === 'commit' ? message : null } as const;
    const faults = this.#context.reach({ name, kinds: ['slow-commit'], site });
    for (const fault of faults) this.#hit(fault, session, message);
    const pause = faults.find(({ effect }) => effect.kind === 'backend');
    if (pause !== undefined) this.#run.atHeal(() => this.#sessions.resume(session));
    return pause?.durationMs ?? 0;
  }

  #hit(fault: CallFault, session: Session, message: Message): void {
    const context = this.#context;
    const { effect, durationMs } = fault;
    const { connection, pid } = session;
    if (effect.kind !== 'backend') {
      context.hitProcess(fault, { message }, null);
      return;
    }
    if (this.#run.isHealed || this.#sessions.find(pid) === undefined) return;
    context.onFault(effect.how, durationMs);
    const event = { kind: 'program-fault', fault, site: { message } } as const;
    context.record(event, message.origin, connection.hosts[0]);
    if (effect.how !== 'terminate') return;
    context.history.markBroken([connection], effect.how);
    this.#sessions.terminate(session);
  }

  /** Ignores the transactions that a backend runs for itself, as at its start. */
  #beginTransaction(session: Session): void {
    if (this.#openTransactions.has(session) || statementOf(session) === undefined) return;
    const { name, hosts } = session.connection;
    const beganMs = this.#run.scheduler.nowMs;
    const transaction = { connection: name, program: hosts[0], beganMs, end: null };
    this.#openTransactions.set(session, transaction);
    this.#run.transactions.push(transaction);
  }

  #endTransaction(session: Session, outcome: 'commit' | 'rollback'): void {
    // A statement outside a transaction block may begin and end its transaction in the same turn.
    this.#beginTransaction(session);
    const transaction = this.#openTransactions.get(session);
    if (transaction !== undefined) transaction.end = { outcome, atMs: this.#run.scheduler.nowMs };
    this.#openTransactions.delete(session);
  }
}

function statementOf({ connection }: Session): Message | undefined {
  const request = connection.requestInProgress;
  return request?.name === handshake ? undefined : request;
}
