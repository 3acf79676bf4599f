// Lists the calls that programs make during a trial of `requests`, and says where its fault belongs. Visits
// count from the beginning of an attempt, so the fault cannot hit an earlier request, and can be repeated.

import type { CallFault } from '../../faults/planned-fault.ts';
import { findsNothing, type Message } from '../../protocols/message.ts';
import type { FaultInjector } from './attempts.ts';
import type { Call, Place } from './observations.ts';

const values = /'[^']*'|\/\*.*?\*\/|[\w-]*\d[\w-]*/g;
/** These statements only prepare or give up the work of others. */
export const preliminary = /^(BEGIN|SAVEPOINT|RELEASE|ROLLBACK|DISCARD|LISTEN|UNLISTEN)$/;
/** Ends the shape of a call whose response is empty. */
export const emptyMark = ' finds nothing';

export interface CallSite extends Omit<Place, 'occurrence'> {
  /** The host that has opened the connection. */
  readonly caller: string;
  /** Returns the shape of the call. */
  describe(): string;
  readonly kinds: Call['kinds'];
}

export class CallList implements FaultInjector {
  readonly calls: Call[] = [];
  readonly crashed: string[] = [];
  /** Null while nothing is recorded. */
  phase: Call['phase'] | null = null;
  readonly #occurrences = new Map<string, number>();
  readonly #unanswered = new Map<string, Call>();
  #armed: { readonly fault: CallFault; readonly onHit: () => void } | null = null;

  get isArmed(): boolean {
    return this.#armed !== null;
  }

  arm(fault: CallFault): Promise<void> {
    this.#occurrences.clear();
    return new Promise((onHit) => {
      this.#armed = { fault, onHit };
    });
  }

  disarm(): void {
    this.#armed = null;
  }

  /** Records a message. Returns the fault if it belongs there. */
  visit(message: Message, site: CallSite): CallFault | null {
    const { point, shape } = site;
    const key = `${point} ${shape}`;
    const occurrence = (this.#occurrences.get(key) ?? 0) + 1;
    this.#occurrences.set(key, occurrence);
    this.#add(message, site, { point, occurrence, ...(shape !== undefined && { shape }) });
    if (this.#armed === null) return null;
    const { fault, onHit } = this.#armed;
    const { trigger } = fault;
    if (`${trigger.point} ${trigger.shape}` !== key || trigger.occurrence !== occurrence)
      return null;
    this.disarm();
    onHit();
    return fault;
  }

  #add(message: Message, { caller, describe, kinds }: CallSite, place: Place): void {
    const { role, name, text, peer, isRead, connection = `${caller} ${peer}` } = message;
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
      const call = {
        phase: this.phase,
        name,
        shape: describe(),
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
}

export function withoutValues(text: string): string {
  return text.replaceAll(values, '?');
}

/**
 * The server says whether a statement has written, because `SELECT * FROM debit(10)` looks like a read. Its
 * text can only add experiments, for one that has written nothing in this run, such as an advisory lock.
 */
function onResponse(call: Call, response: Message, place: Place): void {
  const { sql, isRead, effect, confirmsCommit } = response;
  if (findsNothing(response)) call.shape += emptyMark;
  if (effect !== undefined) Object.assign(call, { isWrite: true, hasWritten: true });
  if (sql === undefined ? !isRead : effect === 'committed' || confirmsCommit)
    call.confirmation = place;
}
