// Holds the commit of one statement in a real PostgreSQL, without changing the bytes of its client. A backend
// that waits for a synchronous standby keeps its locks, and other sessions do not see its rows yet. So the
// server is told to wait for a standby that does not exist; decision 025 has the reasons.

import type { Message } from '../../verification/protocols/message.ts';
import { control } from './database.ts';
import type { Link, ServerProxy } from './server-proxy.ts';
import { LiveSessions } from './sessions.ts';
import type { Traffic } from './traffic.ts';

const standbyWait = 'SyncRep';
const listWaits = `SELECT client_port, wait_event FROM pg_stat_get_activity(NULL)
  WHERE wait_event = '${standbyWait}' OR wait_event_type = 'Lock'`;

export class CommitHold {
  readonly #proxy: ServerProxy;
  readonly #traffic: Traffic;
  readonly #link: Link;
  readonly #sessions: LiveSessions;

  /** `link` is the connection whose commit is to be held. */
  constructor(proxy: ServerProxy, traffic: Traffic, link: Link) {
    this.#proxy = proxy;
    this.#traffic = traffic;
    this.#link = link;
    this.#sessions = new LiveSessions(proxy.login, () => undefined);
  }

  /** Makes all commits wait. `release` must follow, even if this rejects. */
  async prepare(): Promise<void> {
    await this.#configure(`SET synchronous_standby_names = 'dsys_absent'`);
    // Backends learn of the standby from the checkpointer, which reloads its settings before a checkpoint.
    await this.#sessions.run(control, 'CHECKPOINT');
  }

  /**
   * Waits until the statement is at its commit, and then lets later commits pass. Returns false if it does
   * not stop there, as when it has changed nothing or its session has turned `synchronous_commit` off.
   */
  async begin(statement: Message, timeoutMs: number): Promise<boolean> {
    const { conversation, localPort } = this.#link;
    let isHeld = false;
    await this.#traffic.waitFor(async () => {
      const waits = await this.#readWaits();
      isHeld = waits.get(localPort) === standbyWait && conversation.unanswered[0] === statement;
      // The statement may also be stuck behind an earlier commit that now waits, such as that of a worker.
      const isStopped = waits.has(localPort) && [...waits.values()].includes(standbyWait);
      return isStopped || !conversation.unanswered.includes(statement);
    }, timeoutMs);
    if (isHeld) await this.#configure('SET synchronous_commit = local');
    return isHeld;
  }

  /** Counts the other connections that wait in the server, without those of background work. */
  async countBlocked(): Promise<number> {
    const waits = await this.#readWaits();
    const isBlocked = ({ localPort, conversation }: Link) =>
      waits.has(localPort) &&
      conversation.unanswered.some((each) => !this.#traffic.isRoutine(each));
    return [...this.#proxy.links].filter((link) => link !== this.#link && isBlocked(link)).length;
  }

  async release(): Promise<void> {
    try {
      await this.#configure('RESET synchronous_standby_names', 'RESET synchronous_commit');
    } finally {
      this.#sessions.close();
    }
  }

  /** Returns what each session waits for, by the port of its client. */
  async #readWaits(): Promise<ReadonlyMap<number, string | undefined>> {
    const rows = await this.#sessions.run(control, listWaits);
    return new Map(rows.map(([port, event]) => [Number(port), event]));
  }

  async #configure(...changes: readonly string[]): Promise<void> {
    for (const change of changes) await this.#sessions.run(control, `ALTER SYSTEM ${change}`);
    await this.#sessions.run(control, 'SELECT pg_reload_conf()');
    // That only signals the postmaster, which signals all other processes before it accepts a new session.
    const later = new LiveSessions(this.#proxy.login, () => undefined);
    await later.run(control, '').finally(() => later.close());
  }
}
