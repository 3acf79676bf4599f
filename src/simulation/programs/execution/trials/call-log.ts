// The chooser of a trial in the simulator. Besides the calls, it notes effects that are not compared.

import type { CallFault } from '../../../../verification/faults/planned-fault.ts';
import { CallList, withoutValues } from '../../../../verification/requests/call-list.ts';
import { limits } from '../../../../verification/requests/tuning.ts';
import { changesDisk } from '../../../../verification/trace/file-operation.ts';
import { roleOf, type Step } from '../../../../verification/trace/steps.ts';
import { type ProgramSettings, programOf } from '../../program-options.ts';
import type { Chooser } from '../contract.ts';
import type { Visit } from '../injection/points.ts';

export class CallLog extends CallList implements Chooser {
  /** Kinds of effects that are neither in the database nor at an outside host. */
  readonly otherEffects = new Set<string>();
  /** The programs that have connected to PostgreSQL. */
  readonly databaseClients = new Set<string>();
  readonly #settings: ProgramSettings;

  constructor(settings: ProgramSettings) {
    super();
    this.#settings = settings;
  }

  faultsAt({ point: { name, site, kinds } }: Visit): readonly CallFault[] {
    if (this.phase === null || site.kind !== 'send' || site.caller === 'test') return [];
    const { caller, message } = site;
    if (this.#settings.hosts.has(caller)) return [];
    // The next attempt goes to another instance.
    const point = name.replaceAll(/[^ :]+(?=:|$)/g, (host) => programOf(host, this.#settings));
    const text = (message.sql ?? message.route ?? message.text).slice(0, limits.shapeLengthMax);
    const describe = () => `${programOf(caller, this.#settings)} ${withoutValues(text)}`;
    const fault = this.visit(message, { point, caller, describe, kinds });
    return fault === null ? [] : [fault];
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
