// The chooser of a trial. It lists the calls that the programs make, and injects the plan's fault. Visits
// count from the beginning of an attempt, so the fault cannot hit an earlier request, and can be repeated.

import type { CallFault } from '../../../../verification/faults/planned-fault.ts';
import type { Call, Place } from '../../../../verification/requests/observations.ts';
import { limits } from '../../../../verification/requests/tuning.ts';
import { changesDisk } from '../../../files/operation.ts';
import { findsNothing, type Message } from '../../../network/protocols/message.ts';
import { roleOf, type Step } from '../../../trace/steps.ts';
import { type ProgramSettings, programOf } from '../../program-options.ts';
import type { Chooser } from '../contract.ts';
import type { Visit } from '../injection/points.ts';

const values = /'[^']*'|\/\*.*?\*\/|[\w-]*\d[\w-]*/g;
/** These statements only prepare or give up the work of others. */
export const preliminary = /^(BEGIN|SAVEPOINT|RELEASE|ROLLBACK|DISCARD|LISTEN|UNLISTEN)$/;

export class CallLog implements Chooser {
  readonly calls: Call[] = [];
  /** Kinds of effects that are neither in the database nor at an outside host. */
  readonly otherEffects = new Set<string>();
  readonly crashed: string[] = [];
  /** The programs that have connected to PostgreSQL. */
  readonly databaseClients = new Set<string>();
  /** Null while nothing is recorded. */
  phase: Call['phase'] | null = null;
  readonly #occurrences = new Map<string, number>();
  readonly #unanswered = new Map<string, Call>();
  #armed: { readonly fault: CallFault; readonly onHit: () => void } | null = null;

  readonly #settings: ProgramSettings;

  constructor(settings: ProgramSettings) {
    this.#settings = settings;
  }

  get isArmed(): boolean {
    return this.#armed !== null;
  }

  /** Resolves when the fault is injected. */
  arm(fault: CallFault): Promise<void> {
    this.#occurrences.clear();
    return new Promise((onHit) => {
      this.#armed = { fault, onHit };
    });
  }

  disarm(): void {
    this.#armed = null;
  }

  faultsAt({ point: { name, site, kinds } }: Visit): readonly CallFault[] {
    if (this.phase === null || site.kind !== 'send' || site.caller === 'test') return [];
    if (this.#settings.hosts.has(site.caller)) return [];
    // The next attempt goes to another instance.
    const point = name.replaceAll(/[^ :]+(?=:|$)/g, (host) => programOf(host, this.#settings));
    const occurrence = (this.#occurrences.get(point) ?? 0) + 1;
    this.#occurrences.set(point, occurrence);
    this.#add(site.caller, site.message, { point, occurrence }, kinds);
    const { fault, onHit } = this.#armed ?? {};
    if (fault?.trigger.point !== point || fault.trigger.occurrence !== occurrence) return [];
    this.disarm();
    onHit?.();
    return [fault];
  }

  onStep(step: Step): void {
    const { who, event } = step;
    if (event.kind === 'message' && event.message.connection !== undefined)
      this.databaseClients.add(who);
    if (this.phase === null) return;
    if (event.kind === 'restart' && !this.crashed.includes(who)) this.crashed.push(who);
    const effect = this.phase === 'idle' ? null : this.#nameOtherEffect(step);
    if (effect !== null) this.otherEffects.add(effect);
  }

  onBehavior(): void {}

  #add(caller: string, message: Message, place: Place, kinds: Call['kinds']): void {
    const {
      role,
      name,
      text,
      sql,
      route,
      peer,
      isRead,
      connection = `${caller} ${peer}`,
    } = message;
    const key = `${connection} ${text}`;
    if (message.mail !== undefined) {
      const call = this.calls.findLast(
        (each) => each.name === 'data' && each.connection.startsWith(`${caller} `),
      );
      if (call !== undefined) call.confirmation = place;
    } else if (role === 'response') {
      const call = this.#unanswered.get(key);
      this.#unanswered.delete(key);
      if (call !== undefined) onResponse(call, message, place);
    } else if (peer !== caller && this.phase !== null) {
      const pattern = (sql ?? route ?? text)
        .slice(0, limits.shapeLengthMax)
        .replaceAll(values, '?');
      const shape = `${programOf(caller, this.#settings)} ${pattern}`;
      const call = {
        phase: this.phase,
        name,
        shape,
        connection,
        isWrite: !isRead && !preliminary.test(name),
        request: place,
        kinds,
        confirmation: null,
      };
      this.calls.push(call);
      this.#unanswered.set(key, call);
    }
  }

  #nameOtherEffect({ who, event }: Step): string | null {
    if (event.kind === 'file') return changesDisk(event.operation.method) ? 'files' : null;
    if (event.kind === 'call') return roleOf(event) === 'write' ? 'the cluster' : null;
    if (event.kind === 'network-failure' && event.failure.during === 'lookup')
      return `calls to the unknown host ${event.failure.peer}`;
    if (event.kind !== 'message' || event.message.isRead) return null;
    const { role, name, peer, connection, isWebSocket } = event.message;
    if (name === 'notification') return 'notifications of NOTIFY';
    if (isWebSocket) return 'WebSocket messages';
    const [, host] = /^(.+):\d+$/.exec(peer) ?? [];
    if (who === 'test' || role === 'request' || connection !== undefined || host === undefined)
      return null;
    if (host === 'redis') return 'Redis';
    return this.databaseClients.has(host) || this.#settings.hosts.has(host)
      ? null
      : `messages to ${host}`;
  }
}

/**
 * The server says whether a statement has written, because `SELECT * FROM debit(10)` looks like a read. Its
 * text can only add experiments, for one that has written nothing in this run, such as an advisory lock.
 */
function onResponse(call: Call, response: Message, place: Place): void {
  const { sql, isRead, effect, confirmsCommit } = response;
  if (findsNothing(response)) call.shape += ' finds nothing';
  if (effect !== undefined) call.isWrite = true;
  if (sql === undefined ? !isRead : effect === 'committed' || confirmsCommit)
    call.confirmation = place;
}
