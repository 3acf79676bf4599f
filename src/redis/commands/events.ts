// The keyspace events of all commands, with the names and the order of Redis 7.0. A rule looks at the keys
// before its command runs, and names the events afterwards. `new`, `keymiss` and the `del` of a collection
// that has become empty need no rule.

import { Blocked } from '../blocking.ts';
import { type Call, type Command, keysOf, Options } from '../command.ts';
import { isStorable, type Keyspace } from '../keyspace.ts';
import type { EventClass, KeyEvent, Notifications } from '../notifications.ts';
import { type Reply, replyOf, type Words } from '../resp.ts';
import type { Contents, Type } from '../values.ts';
import { sortingOf } from './sort.ts';
import { assignmentOf } from './strings.ts';

/** Wraps a command so that it publishes its keyspace events while notifications are on. */
export function withEvents(name: string, command: Command): Command {
  if (command.kind !== 'read' && command.kind !== 'write') return command;
  const run: Command['run'] = (space, args, client) => {
    const { notifications } = client.shared;
    if (!notifications.isOn && !command.timeoutMsOf) return command.run(space, args, client);
    const call = { name, command, args };
    const result = observe(space, call, notifications, () => command.run(space, args, client));
    if (!(result instanceof Blocked)) return result;
    const retry = (later: Keyspace) =>
      observe(later, call, notifications, () => result.retry(later));
    return new Blocked(result.timeoutMs, retry, result.atOnce);
  };
  return { ...command, run };
}

function observe<Result extends Reply | Blocked | undefined>(
  space: Keyspace,
  call: Call,
  notifications: Notifications,
  run: () => Result,
): Result {
  if (!notifications.isOn) return run();
  const { expiries } = notifications;
  const view = new View(space, call);
  const eventsOf = rules.get(call.name)?.(view);
  const absent = view.keys.filter((key) => !view.existed(key));
  space.afterCommit.push(() => {
    for (const key of absent) expiries.onAbsent(key, space.now);
  });
  const result = run();
  if (result === undefined || result instanceof Blocked) return result;
  const named = (eventsOf?.(result) ?? []).filter((each) => each !== false);
  const misses =
    call.command.kind === 'read' ? absent.map((key) => event('m', 'keymiss', key)) : [];
  const events = [...misses, ...withBeginningsAndEnds(named, view)];
  const written = named.map(({ key }) => [key, view.expiryOf(key)] as const);
  space.afterCommit.push(() => {
    for (const [key, atMs] of written) expiries.onWritten(key, atMs, space.now);
    for (const each of events) notifications.publish(each);
  });
  return result;
}

/**
 * The current state of a command's keys, and whether they existed before it ran. Never throws for a wrong
 * type.
 */
class View {
  readonly args: Words;
  readonly keys: Words;
  /** The first key. */
  readonly key: string;
  readonly #space: Keyspace;
  readonly #existed = new Set<string>();

  constructor(space: Keyspace, call: Call) {
    this.#space = space;
    this.args = call.args;
    this.keys = keysOf(call);
    this.key = this.keys[0] ?? '';
    for (const key of this.keys) this.include(key);
  }

  include(key: string): void {
    if (this.has(key)) this.#existed.add(key);
  }

  existed(key = this.key): boolean {
    return this.#existed.has(key);
  }

  has(key = this.key): boolean {
    return isStorable(key) && this.#space.has(key);
  }

  find<Of extends Type>(type: Of, key = this.key): Contents[Of] | null {
    return this.has(key) && this.#space.get(key)?.type === type
      ? this.#space.find(key, type)
      : null;
  }

  expiryOf(key = this.key): number | null {
    return this.has(key) ? this.#space.expiryOf(key) : null;
  }
}

const endings = ['del', 'expired', 'rename_from'];

/** Adds `new` before the first event of a key that was created, and `del` after one that was emptied. */
function withBeginningsAndEnds(events: readonly KeyEvent[], view: View): KeyEvent[] {
  const seen = new Set(events.filter(({ name }) => endings.includes(name)).map(({ key }) => key));
  return events.flatMap((each) => {
    const { key, name } = each;
    if (seen.has(key)) return each;
    seen.add(key);
    if (name === 'new' || view.existed(key) === view.has(key)) return each;
    return view.has(key) ? [event('n', 'new', key), each] : [each, event('g', 'del', key)];
  });
}

/**
 * A rule is called before the command. The function that it returns is called after the command, unless
 * that fails or blocks.
 */
type Rule = (view: View) => (reply: Reply) => readonly (KeyEvent | false)[];

function event(kind: EventClass, name: string, key: string): KeyEvent {
  return { kind, name, key };
}

/** A rule that emits one event for the first key if `holds` is true after the command. */
function when(kind: EventClass, name: string, holds: (reply: Reply, view: View) => boolean): Rule {
  return (view) => (reply) => [holds(reply, view) && event(kind, name, view.key)];
}

function always(kind: EventClass, name: string): Rule {
  return when(kind, name, () => true);
}

function ifCounted(kind: EventClass, name: string): Rule {
  return when(kind, name, (reply) => Number(reply) > 0);
}

/** A rule that emits one event for each key whose `measure` the command changes. */
function ifChanged(
  kind: EventClass,
  name: string | ((view: View) => string),
  measure: (view: View, key: string) => unknown,
): Rule {
  return (view) => {
    const keys = [...new Set(view.keys)];
    const before = keys.map((key) => measure(view, key));
    return () =>
      keys
        .filter((key, at) => measure(view, key) !== before[at])
        .map((key) => event(kind, typeof name === 'string' ? name : name(view), key));
  };
}

const listLength = (view: View, key: string) => view.find('list', key)?.length;
const sortedSetSize = (view: View, key: string) => view.find('zset', key)?.size;

function consumerCount(view: View, key: string): number {
  const groups = [...(view.find('stream', key)?.groups.values() ?? [])];
  return groups.reduce((sum, { consumers }) => sum + consumers.size, 0);
}

/**
 * The scores of all the command's arguments as one string, for detecting a change. It looks up every
 * argument, because it does not know which of them are members.
 */
function scores(view: View): string {
  const set = view.find('zset');
  return view.args.map((member) => set?.get(member)).join();
}

/** The event of a command that stores its result. An empty result deletes the target key instead. */
function stored(kind: EventClass, name: string, view: View, key = view.key) {
  return [view.has(key) ? event(kind, name, key) : view.existed(key) && event('g', 'del', key)];
}

function storing(kind: EventClass, name: string): Rule {
  return (view) => () => stored(kind, name, view);
}

const sort: Rule = (view) => {
  const sorting = replyOf(() => sortingOf(new Options(view.args.slice(1)), true));
  const target = 'error' in sorting ? undefined : sorting.target;
  if (target === undefined) return () => [];
  view.include(target);
  return () => stored('l', 'sortstore', view, target);
};

function assigned(view: View, hasTtl: boolean) {
  const { key } = view;
  return [
    event('$', 'set', key),
    hasTtl && event('g', 'expire', key),
    !view.has() && event('x', 'expired', key),
  ];
}

const set: Rule = (view) => (reply) => {
  const { isGet, condition, expected, expiry } = assignmentOf(view.args);
  const conditions = { NX: !view.existed(), XX: view.existed(), IFEQ: reply === expected };
  const holds = isGet ? condition === undefined || conditions[condition] : reply !== null;
  return holds ? assigned(view, expiry !== null && 'time' in expiry) : [];
};

const mset: Rule = (view) => (reply) =>
  reply === 0 ? [] : view.keys.map((key) => event('$', 'set', key));

const getex: Rule = (view) => {
  const hadTtl = view.expiryOf() !== null;
  return (reply) => {
    if (reply === null || view.args.length === 1) return [];
    if (!view.has()) return [event('g', 'del', view.key)];
    if (view.expiryOf() !== null) return [event('g', 'expire', view.key)];
    return [hadTtl && event('g', 'persist', view.key)];
  };
};

const expire: Rule = (view) => (reply) => [
  reply === 1 && event('g', view.has() ? 'expire' : 'del', view.key),
];

const rename: Rule =
  ({ args: [from = '', to = ''] }) =>
  (reply) =>
    reply === 0 || from === to
      ? []
      : [event('n', 'new', to), event('g', 'rename_from', from), event('g', 'rename_to', to)];

const copy: Rule =
  ({ args: [, to = ''] }) =>
  (reply) =>
    reply === 0 ? [] : [event('n', 'new', to), event('g', 'copy_to', to)];

const letterOf = (side: string): string => side.charAt(0).toLowerCase();

function move(sidesOf: (args: Words) => Words): Rule {
  return ({ args }) =>
    (reply) => {
      const [source = '', target = ''] = args;
      const [from = '', to = ''] = sidesOf(args);
      if (reply === null) return [];
      return [
        event('l', `${letterOf(to)}push`, target),
        event('l', `${letterOf(from)}pop`, source),
      ];
    };
}

/**
 * Which end LMPOP or ZMPOP pops from: the word after the keys. `countAt` is the position of the key count.
 */
function endOf({ args, keys }: View, countAt: number): string {
  return args[countAt + 1 + keys.length]?.toLowerCase() ?? '';
}

const smove: Rule = (view) => {
  const [source = '', target = '', member = ''] = view.args;
  const wasThere = view.find('set', target)?.has(member) ?? false;
  return (reply) =>
    reply === 0 || source === target
      ? []
      : [event('s', 'srem', source), !wasThere && event('s', 'sadd', target)];
};

function zaddName({ args }: View): string {
  const firstScore = args.findIndex((word, at) => at > 0 && !/^(nx|xx|gt|lt|ch|incr)$/i.test(word));
  return args.slice(1, firstScore).some((word) => /^incr$/i.test(word)) ? 'zincr' : 'zadd';
}

const xadd: Rule = (view) => {
  const lengthOf = () => view.find('stream')?.entries.length ?? 0;
  const before = lengthOf();
  return (reply) =>
    reply === null
      ? []
      : [event('t', 'xadd', view.key), lengthOf() <= before && event('t', 'xtrim', view.key)];
};

/** Creates the rules for commands whose event is named after the command. */
function named(names: string, kind: EventClass, rule: (kind: EventClass, name: string) => Rule) {
  return Object.fromEntries(
    names.split(' ').map((name) => [name, rule(kind, name.replace('|', '-'))]),
  );
}

const table: Readonly<Record<string, Rule>> = {
  set,
  'setex psetex': (view) => () => assigned(view, true),
  'getset setnx mset msetnx': mset,
  getex,
  'incr decr incrby decrby': always('$', 'incrby'),
  ...named('append incrbyfloat', '$', always),
  setrange: when('$', 'setrange', (_, { args }) => args[2] !== ''),
  setbit: ifChanged('$', 'setbit', (view) => view.find('string')),

  'del unlink getdel': ifChanged('g', 'del', (view, key) => view.has(key)),
  'expire pexpire expireat pexpireat': expire,
  persist: ifCounted('g', 'persist'),
  'rename renamenx': rename,
  copy,
  sort,

  'hset hmset': always('h', 'hset'),
  hsetnx: ifCounted('h', 'hset'),
  hdel: ifCounted('h', 'hdel'),
  ...named('hincrby hincrbyfloat', 'h', always),

  'lpush lpushx': ifCounted('l', 'lpush'),
  'rpush rpushx': ifCounted('l', 'rpush'),
  'lpop blpop': ifChanged('l', 'lpop', listLength),
  'rpop brpop': ifChanged('l', 'rpop', listLength),
  lmpop: ifChanged('l', (view) => `${letterOf(endOf(view, 0))}pop`, listLength),
  blmpop: ifChanged('l', (view) => `${letterOf(endOf(view, 1))}pop`, listLength),
  'lmove blmove': move((args) => args.slice(2)),
  'rpoplpush brpoplpush': move(() => ['right', 'left']),
  ...named('linsert lrem', 'l', ifCounted),
  lset: always('l', 'lset'),
  ltrim: when('l', 'ltrim', (_, view) => view.existed()),

  ...named('sadd srem', 's', ifCounted),
  smove,
  spop: ifChanged('s', 'spop', (view) => view.find('set')?.size),
  ...named('sunionstore sinterstore sdiffstore', 's', storing),

  zadd: ifChanged('z', zaddName, scores),
  zincrby: ifChanged('z', 'zincr', scores),
  ...named('zrem zremrangebyrank zremrangebyscore zremrangebylex', 'z', ifCounted),
  'zpopmin bzpopmin': ifChanged('z', 'zpopmin', sortedSetSize),
  'zpopmax bzpopmax': ifChanged('z', 'zpopmax', sortedSetSize),
  zmpop: ifChanged('z', (view) => `zpop${endOf(view, 0)}`, sortedSetSize),
  bzmpop: ifChanged('z', (view) => `zpop${endOf(view, 1)}`, sortedSetSize),
  ...named('zunionstore zinterstore zdiffstore zrangestore', 'z', storing),

  xadd,
  ...named('xtrim xdel xgroup|destroy xgroup|createconsumer', 't', ifCounted),
  ...named('xsetid xgroup|create xgroup|setid', 't', always),
  'xgroup|delconsumer': ifChanged('t', 'xgroup-delconsumer', consumerCount),
  'xreadgroup xclaim xautoclaim': ifChanged('t', 'xgroup-createconsumer', consumerCount),
};

const rules: ReadonlyMap<string, Rule> = new Map(
  Object.entries(table).flatMap(([names, rule]) =>
    names.split(' ').map((name) => [name, rule] as const),
  ),
);
