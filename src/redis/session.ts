// One client of the gateway: its settings, and its transaction between MULTI and EXEC.

import { withoutWaiting } from './blocking.ts';
import { Channels } from './channels.ts';
import { assertAllowed, type Call, type Client, keysOf, type SharedState } from './command.ts';
import { callOf } from './commands/commands.ts';
import { Cursors } from './cursors.ts';
import { Database, Execution, useOf } from './execution.ts';
import type { Keyspace, Store } from './keyspace.ts';
import { Scripts } from './lua/scripts.ts';
import { Notifications } from './notifications.ts';
import { errorReply, type Protocol, RedisError, type Reply, replyOf, type Words } from './resp.ts';
import { type StorageLimits, storageLimits } from './storage/changes.ts';
import { WatchedKeys } from './watched-keys.ts';

export class Gateway implements SharedState {
  readonly database: Database;
  readonly clients = new Set<Client>();
  readonly channels = new Channels();
  readonly notifications: Notifications;
  readonly scripts = new Scripts();
  readonly cursors = new Cursors();
  readonly parameters = new Map<string, string>();
  lastClientId = 0;

  constructor(db: Store, limits: StorageLimits = storageLimits) {
    this.database = new Database(db, limits);
    this.notifications = new Notifications(db, this.channels);
  }
}

/** What a session needs of its connection. */
export interface Link extends Pick<Client, 'push' | 'end'> {
  readonly address: string;
  readonly localAddress: string;
}

/** The commands that were queued since MULTI. */
interface Queue {
  readonly calls: Call[];
  bytes: number;
  /** A command was refused, so EXEC must fail. */
  isBroken: boolean;
}

const queueBytesMax = 64 << 20;
const bytesPerWord = 32;
const notQueued = ['multi', 'exec', 'discard', 'watch', 'quit', 'reset'];
const forSubscribers = ['ping', 'quit', 'reset'];

export class Session implements Client {
  readonly id: number;
  readonly shared: Gateway;
  name = '';
  protocol: Protocol = 2;
  isReadOnly = false;
  readonly #link: Link;
  readonly #execution: Execution;
  readonly #openedAt = performance.now();
  #latest = { name: 'NULL', at: this.#openedAt };
  #queue: Queue | null = null;
  #watched: WatchedKeys | null = null;

  constructor(gateway: Gateway, link: Link) {
    this.id = ++gateway.lastClientId;
    this.shared = gateway;
    this.#link = link;
    this.#execution = new Execution(gateway.database, this);
    gateway.clients.add(this);
  }

  /** While it is set, `execute` must not be called. */
  get barrier(): Promise<unknown> | null {
    return this.#execution.barrier;
  }

  get isBlocked(): boolean {
    return this.#execution.waiter?.isBlocked ?? false;
  }

  /**
   * Executes a command. It starts synchronously, so that the commands of a client keep their order. Never
   * rejects.
   */
  async execute(words: Words): Promise<Reply> {
    try {
      const call = this.#accept(words);
      if (this.#queue === null || notQueued.includes(call.name)) return await this.#run(call);
      this.#queue.calls.push(call);
      return { status: 'QUEUED' };
    } catch (cause) {
      return errorReply(cause);
    }
  }

  /** What `execute` would carry out for these words now. */
  preview(words: Words): readonly Call[] {
    const call = replyOf(() => callOf(words));
    if ('error' in call) return [];
    if (this.#queue === null) return [call];
    return call.name === 'exec' ? [call, ...this.#queue.calls] : [];
  }

  /** Simulates that the server of this connection becomes a replica, or a master again. */
  setReadOnly(isReadOnly: boolean): void {
    this.isReadOnly = isReadOnly;
    const reason =
      'force unblock from blocking operation, instance state changed (master -> replica?)';
    if (isReadOnly) this.unblock(new RedisError(`UNBLOCKED ${reason}`));
  }

  push(message: Reply): void {
    this.#link.push(message);
  }

  unblock(error?: RedisError): boolean {
    this.#execution.waiter?.stop(error);
    return this.#execution.waiter !== null;
  }

  end(): void {
    this.#link.end();
  }

  /** Called when the client will send no more commands. */
  close(): void {
    this.unblock();
    this.#watched?.close();
    this.shared.clients.delete(this);
    this.shared.channels.forget(this);
    // A SUBSCRIBE may still be running, so unsubscribe again when it has finished.
    void this.barrier?.then(() => this.shared.channels.forget(this));
  }

  facts(): Record<string, string | number> {
    const { channels } = this.shared;
    const secondsSince = (at: number) => Math.floor((performance.now() - at) / 1000);
    const flags = [channels.has(this) && 'P', this.#queue && 'x', this.isBlocked && 'b'];
    return {
      id: this.id,
      addr: this.#link.address,
      laddr: this.#link.localAddress,
      name: this.name,
      age: secondsSince(this.#openedAt),
      idle: secondsSince(this.#latest.at),
      flags: flags.filter(Boolean).join('') || 'N',
      db: 0,
      sub: channels.plain.countOf(this),
      psub: channels.pattern.countOf(this),
      ssub: channels.shard.countOf(this),
      multi: this.#queue?.calls.length ?? -1,
      cmd: this.#latest.name,
      user: 'default',
      resp: this.protocol,
    };
  }

  /** Looks up and validates a command. If it is refused after MULTI, EXEC will fail. */
  #accept(words: Words): Call {
    const queue = this.#queue;
    try {
      const call = callOf(words);
      this.#latest = { name: call.name, at: performance.now() };
      assertAllowed(call.command, this);
      if (this.protocol === 2 && this.shared.channels.has(this)) assertForSubscribers(call);
      if (queue === null) return call;
      if (call.name === 'exec') for (const each of queue.calls) assertAllowed(each.command, this);
      if (!notQueued.includes(call.name)) makeRoom(queue, words);
      return call;
    } catch (cause) {
      if (queue !== null) queue.isBroken = true;
      if (words[0]?.toLowerCase() !== 'exec') throw cause;
      this.#endTransaction();
      const reason = errorReply(cause).error.replace(/^ERR /, '');
      throw new RedisError(`EXECABORT Transaction discarded because of: ${reason}`);
    }
  }

  #run(call: Call): Reply | Promise<Reply> {
    switch (call.name) {
      case 'exec':
        return this.#exec();
      case 'watch':
        return this.#watch(call.args);
      case 'multi':
        if (this.#queue !== null) throw new RedisError('ERR MULTI calls can not be nested');
        this.#queue = { calls: [], bytes: 0, isBroken: false };
        break;
      case 'discard':
        if (this.#queue === null) throw new RedisError('ERR DISCARD without MULTI');
        this.#endTransaction();
        break;
      case 'unwatch':
      case 'reset':
        this.#endTransaction();
    }
    return this.#execution.run(call);
  }

  #watch(keys: Words): Promise<Reply> {
    if (this.#queue !== null) throw new RedisError('ERR WATCH inside MULTI is not allowed');
    const watched = this.#watched ?? new WatchedKeys(this.shared.database);
    this.#watched = watched;
    return this.#execution.alone(() => watched.add(keys));
  }

  #exec(): Promise<Reply> {
    if (this.#queue === null) throw new RedisError('ERR EXEC without MULTI');
    const { calls, isBroken } = this.#queue;
    if (isBroken) {
      this.#endTransaction();
      throw new RedisError('EXECABORT Transaction discarded because of previous errors.');
    }
    // The keys stay watched until the transaction has ended.
    const watched = this.#watched;
    this.#watched = null;
    this.#endTransaction();
    // As in Redis, the other commands take effect even if one fails, unless its error is `Aborted`.
    const run = (space: Keyspace): Reply =>
      watched?.refusalIn(space) ??
      calls.map(({ command, args }) =>
        replyOf(() => withoutWaiting(command.run(space, args, this))),
      );
    const keys = [...new Set([...calls.flatMap(keysOf), ...(watched?.keys ?? [])])];
    const commit = () => this.#execution.transact({ keys, use: useOf(calls), run });
    const reply = watched?.hasMissingKeys ? watched.findDeletions().then(commit) : commit();
    if (watched !== null) return this.#execution.holdBack(reply.finally(() => watched.close()));
    const mayChangeClient = calls.some(({ command }) =>
      ['instant', 'setting'].includes(command.kind),
    );
    return mayChangeClient ? this.#execution.holdBack(reply) : reply;
  }

  #endTransaction(): void {
    this.#queue = null;
    this.#watched?.close();
    this.#watched = null;
  }
}

function makeRoom(queue: Queue, words: Words): void {
  queue.bytes += words.reduce((sum, { length }) => sum + length + bytesPerWord, 0);
  if (queue.bytes > queueBytesMax)
    throw new RedisError(
      `ERR the commands after MULTI can have ${queueBytesMax >> 20} MiB in dsys`,
    );
}

/**
 * Rejects most commands while a RESP2 client is subscribed, because it could not tell their replies from
 * messages.
 */
function assertForSubscribers({ name }: Call): void {
  if (name.endsWith('subscribe') || forSubscribers.includes(name)) return;
  throw new RedisError(
    `ERR Can't execute '${name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET ` +
      'are allowed in this context',
  );
}
