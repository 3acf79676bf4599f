// What a Redis command is for this gateway: a function of a keyspace and of its arguments. The same function
// serves a plain call, MULTI and scripts.

import type { Blocked } from './blocking.ts';
import type { Channels, Subscriber } from './channels.ts';
import type { Cursors } from './cursors.ts';
import type { TimeLimit } from './deadline.ts';
import type { Keyspace, Store } from './keyspace.ts';
import type { Scripts } from './lua/scripts.ts';
import type { Notifications } from './notifications.ts';
import { type Protocol, RedisError, type Reply, syntaxError, type Words } from './resp.ts';

export interface Command {
  /** The number of words including the name, as in Redis. A negative arity -n means at least n words. */
  readonly arity: number;
  /**
   * Decides how the command is executed (execution.ts). `read` and `write` use keys, and `script` calls other
   * commands. `listing` reads which keys exist, and `flush` deletes all keys.
   *
   * The rest use no keys. `ordered` waits for the client's earlier commands, and `instant` does not.
   * `setting` runs alone, because it changes what later commands mean or must follow the earlier ones.
   */
  readonly kind:
    | 'read'
    | 'write'
    | 'script'
    | 'listing'
    | 'flush'
    | 'ordered'
    | 'instant'
    | 'setting';
  readonly keys: KeyPlaces | ((args: Words) => Words);
  /** `args`: the words after the name. */
  readonly run: (space: Keyspace, args: Words, client: Client) => Reply | Blocked;
  /** Set if the command may use other keys than those in its arguments. */
  readonly usesOtherKeys?: true;
  /**
   * The timeout of a blocking command. 0 means forever, and undefined that it does not block with these
   * arguments.
   */
  readonly timeoutMsOf?: (args: Words) => number | undefined;
  readonly isNotForScripts?: true;
  /** Set if the command writes its keys without reading them. */
  readonly isBlind?: true;
  /** Set for the counters. Unlike other writes with a fast path, they read their key in a transaction. */
  readonly isCounter?: true;
  /**
   * Runs the command as a single store operation instead of a transaction. Returns null if the arguments
   * rule that out.
   */
  readonly fastPath?: (args: Words) => FastPath | null;
}

/**
 * Runs a command as a single operation of the store, which is faster than a transaction. Resolves to
 * undefined if the command turns out to need a transaction.
 */
export type FastPath<Result = Reply> = (
  db: Store,
  key: string,
  limit: TimeLimit,
) => Promise<Result | undefined>;

export type Commands = Readonly<Record<string, Command>>;

/** A command with its arguments, whose count has been checked. */
export interface Call {
  /** In lower case, such as `get` or `client|id`. */
  readonly name: string;
  readonly command: Command;
  readonly args: Words;
}

/** What commands know of a connection. */
export interface Client extends Subscriber {
  readonly id: number;
  readonly shared: SharedState;
  readonly isBlocked: boolean;
  /** True while the connection acts like one to a replica after a failover, and refuses writes. */
  readonly isReadOnly: boolean;
  name: string;
  protocol: Protocol;
  /** The fields of the client's line in CLIENT LIST. */
  facts(): Readonly<Record<string, string | number>>;
  /**
   * Ends the client's blocking command with this error, or as if it had timed out. Returns false if it is
   * not blocked.
   */
  unblock(error?: RedisError): boolean;
  /** Closes the connection once the pending responses are sent. */
  end(): void;
}

/** The state that all clients share, apart from the keys. It is lost when the process ends. */
export interface SharedState {
  readonly clients: Set<Client>;
  readonly channels: Channels;
  readonly notifications: Notifications;
  readonly scripts: Scripts;
  readonly cursors: Cursors;
  /** What CONFIG SET has changed. */
  readonly parameters: Map<string, string>;
}

/** The positions of the first and the last key among the words, and the step between keys, as in Redis. */
type KeyPlaces = readonly [first: number, last: number, step: number];

export const noKeys: KeyPlaces = [0, 0, 0];
export const twoKeys: KeyPlaces = [1, 2, 1];
export const allKeys: KeyPlaces = [1, -1, 1];

/** The argument at this position says how many keys follow. */
export function countedKeys(at: number): (args: Words) => Words {
  return (args) => args.slice(at + 1, at + 1 + Math.max(0, Number(args[at])));
}

export function keysOf({ command: { keys }, args }: Call): Words {
  if (typeof keys === 'function') return keys(args);
  const [first, last, step] = keys;
  const words = args.slice(first - 1, last < 0 ? args.length + 1 + last : last);
  return step === 1 ? words : words.filter((_, at) => at % step === 0);
}

/** The type of the arguments: as many strings as the arity guarantees, followed by any number of others. */
type Args<
  Arity extends number,
  Known extends string[] = [],
> = `${Arity}` extends `${'' | '-'}${[string, ...Known]['length'] & number}`
  ? readonly [...Known, ...string[]]
  : Args<Arity, [...Known, string]>;

function definer(kind: Command['kind'], usualKeys: KeyPlaces) {
  return <Arity extends number>(
    arity: Arity,
    run: (space: Keyspace, args: Args<Arity>, client: Client) => Reply | Blocked,
    more: Partial<Command> = {},
  ): Command => ({ arity, kind, keys: usualKeys, run: run as unknown as Command['run'], ...more });
}

export const reads = definer('read', [1, 1, 1]);
export const writes = definer('write', [1, 1, 1]);
export const keyless = definer('instant', noKeys);

export function allWith(more: Partial<Command>, commands: Commands): Commands {
  return Object.fromEntries(
    Object.entries(commands).map(([name, command]) => [name, { ...command, ...more }]),
  );
}

export function isWrite({ kind }: Command): boolean {
  return kind === 'write' || kind === 'flush';
}

export function assertAllowed(command: Command, client: Client): void {
  if (client.isReadOnly && isWrite(command))
    throw new RedisError("READONLY You can't write against a read only replica.");
}

/** Reads the options of a command from left to right. */
export class Options {
  readonly #words: Words;
  #at = 0;

  constructor(words: Words) {
    this.#words = words;
  }

  get left(): number {
    return this.#words.length - this.#at;
  }

  /** Consumes the next word if it is this option and at least `following` words come after it. */
  take(name: string, following = 0): boolean {
    const isNext = this.left > following && this.#words[this.#at]?.toUpperCase() === name;
    if (isNext) this.#at += 1;
    return isNext;
  }

  takeAny<Name extends string>(...names: readonly Name[]): Name | undefined {
    return names.find((name) => this.take(name));
  }

  word(): string {
    const word = this.#words[this.#at++];
    if (word === undefined) throw syntaxError();
    return word;
  }

  rest(): Words {
    return this.#words.slice(this.#at);
  }

  end(): void {
    if (this.left > 0) throw syntaxError();
  }
}

export function oneOf<Name extends string>(word: string, ...names: readonly Name[]): Name {
  const name = new Options([word]).takeAny(...names);
  if (name === undefined) throw syntaxError();
  return name;
}
