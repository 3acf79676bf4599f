// The chooser of a trial in the simulator. Besides the calls, it notes effects that are not compared.

import type { CallFault } from '../../../../verification/faults/planned-fault.ts';
import { RowSecurity } from '../../../../verification/postgres/row-security.ts';
import type { Message } from '../../../../verification/protocols/message.ts';
import { CallList, withoutValues } from '../../../../verification/requests/runs/call-list.ts';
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
  /** The SQL that the programs have sent. */
  readonly statements = new Set<string>();
  readonly rowSecurity = new RowSecurity();
  readonly #settings: ProgramSettings;
  /** The hold of a commit, until it begins. Its trigger names the statement, which is sent earlier. */
  #commitHold: { fault: CallFault; onHit(): void; statement?: Message } | null = null;

  constructor(settings: ProgramSettings) {
    super();
    this.#settings = settings;
  }

  /** A statement that has changed nothing has no commit to hold. */
  get hasMissedCommit(): boolean {
    return this.#commitHold !== null;
  }

  override arm(fault: CallFault): Promise<void> {
    const isSent = super.arm(fault);
    if (fault.effect.kind !== 'backend') return isSent;
    return new Promise((onHit) => {
      this.#commitHold = { fault, onHit };
    });
  }

  faultsAt({ point: { name, site, kinds } }: Visit): readonly CallFault[] {
    const hold = this.#commitHold;
    if (site.kind === 'commit' && site.committing === hold?.statement) {
      this.#commitHold = null;
      hold.onHit();
      return [hold.fault];
    }
    if (this.phase === null || site.kind !== 'send' || site.caller === 'test') return [];
    const { caller, message } = site;
    if (this.#settings.hosts.has(caller)) return [];
    if (message.sql !== undefined) this.statements.add(message.sql);
    // The next attempt goes to another instance.
    const point = name.replaceAll(/[^ :]+(?=:|$)/g, (host) => programOf(host, this.#settings));
    const text = (message.sql ?? message.route ?? message.text).slice(0, limits.shapeLengthMax);
    const describe = () => `${programOf(caller, this.#settings)} ${withoutValues(text)}`;
    const possible = message.connection === undefined ? kinds : [...kinds, 'slow-commit'];
    const fault = this.visit(message, { point, caller, describe, kinds: possible });
    if (fault === null) return [];
    if (hold === null) return [fault];
    hold.statement = message;
    return [];
  }

  onStep(step: Step): void {
    const { who, event } = step;
    if (event.kind === 'message' && event.message.connection !== undefined)
      this.databaseClients.add(who);
    if (this.phase === null) return;
    if (event.kind === 'message' && this.phase === 'request' && who !== 'test')
      this.rowSecurity.onMessage(event.message);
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
