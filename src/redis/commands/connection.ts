// Commands about the connection and the server, which need no cluster.

import { patternOf } from '../../foundation/wire/key-pattern.ts';
import {
  allWith,
  type Client,
  type Commands,
  keyless,
  Options,
  oneOf,
  type SharedState,
} from '../command.ts';
import type { Keyspace } from '../keyspace.ts';
import { assertFlags, notificationsParameter } from '../notifications.ts';
import { atLeast, integerOf } from '../numbers.ts';
import {
  mapOf,
  ok,
  type Protocol,
  RedisError,
  type Reply,
  redisVersion,
  syntaxError,
  Unsupported,
  type Words,
  wrongArity,
} from '../resp.ts';
import { pairsOf } from '../values.ts';
import { assertDatabase } from './keys.ts';

const hello = keyless(-1, (_, [version, ...words], client) => {
  const protocol = version === undefined ? client.protocol : protocolOf(version);
  let { name } = client;
  for (const options = new Options(words); options.left > 0;) {
    if (options.take('AUTH', 2)) authenticate([options.word(), options.word()]);
    else if (options.take('SETNAME', 1)) name = clientName(options.word());
    else throw new RedisError(`ERR Syntax error in HELLO option '${options.word()}'`);
  }
  Object.assign(client, { name, protocol });
  return mapOf({
    server: 'redis',
    version: redisVersion,
    proto: protocol,
    id: client.id,
    mode: 'standalone',
    role: client.isReadOnly ? 'replica' : 'master',
    modules: [],
  });
});

function protocolOf(text: string): Protocol {
  if (!/^\d+$/.test(text))
    throw new RedisError('ERR Protocol version is not an integer or out of range');
  if (text === '2' || text === '3') return text === '3' ? 3 : 2;
  throw new RedisError('NOPROTO unsupported protocol version');
}

/** There is no password, because the server checks who has connected. Every client is the user `default`. */
function authenticate(words: Words): Reply {
  if (words.length === 1)
    throw new RedisError(
      'ERR AUTH <password> called without any password configured for the default user. ' +
        'Are you sure your configuration is correct?',
    );
  if (words.length !== 2) throw syntaxError();
  if (words[0] === 'default') return ok;
  throw new RedisError('WRONGPASS invalid username-password pair or user is disabled.');
}

function clientName(name: string): string {
  if (/^[!-~]*$/.test(name)) return name;
  throw new RedisError('ERR Client names cannot contain spaces, newlines or special characters.');
}

function text(verbatim: string): Reply {
  return { verbatim, format: 'txt' };
}

function lineOf(client: Client): string {
  const facts = Object.entries(client.facts()).map((fact) => fact.join('='));
  return `${facts.join(' ')}\n`;
}

/** A filter of CLIENT LIST and CLIENT KILL. */
function filterOf(word: string, value: string): (client: Client) => boolean {
  const name = oneOf(word, 'TYPE', 'ID', 'ADDR', 'LADDR', 'USER').toLowerCase();
  if (name === 'id') atLeast(1, value, 'client-id should be greater than 0');
  if (name !== 'type') return (client) => String(client.facts()[name]) === value;
  if (!/^(normal|pubsub|master|replica|slave)$/i.test(value))
    throw new RedisError(`ERR Unknown client type '${value}'`);
  return (client) =>
    value.toLowerCase() === (client.shared.channels.has(client) ? 'pubsub' : 'normal');
}

const listClients = keyless(-2, (_, [, name, ...values], { shared }) => {
  if (name !== undefined && values.length === 0) throw syntaxError();
  const all = [...shared.clients];
  const clients =
    name === undefined ? all : values.flatMap((value) => all.filter(filterOf(name, value)));
  return text(clients.map(lineOf).join(''));
});

function killClients(space: Keyspace, options: Options, caller: Client): number {
  let clients = [...caller.shared.clients];
  let skipsCaller = true;
  while (options.left > 0) {
    if (options.take('SKIPME')) skipsCaller = oneOf(options.word(), 'YES', 'NO') === 'YES';
    else clients = clients.filter(filterOf(options.word(), options.word()));
  }
  if (skipsCaller) clients = clients.filter((client) => client !== caller);
  for (const client of clients) space.afterCommit.push(() => client.end());
  return clients.length;
}

const kill = keyless(-3, (space, [, ...words], client) => {
  if (words.length > 1) return killClients(space, new Options(words), client);
  if (killClients(space, new Options(['ADDR', ...words, 'SKIPME', 'NO']), client) > 0) return ok;
  throw new RedisError('ERR No such client');
});

const unblock = keyless(-3, (_, [, word, reason = 'timeout'], { shared }) => {
  if (!/^(timeout|error)$/i.test(reason))
    throw new RedisError('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  const id = integerOf(word);
  const client = [...shared.clients].find((each) => each.id === id);
  const error = new RedisError('UNBLOCKED client unblocked via CLIENT UNBLOCK');
  return client?.unblock(/error/i.test(reason) ? error : undefined) ? 1 : 0;
});

/**
 * The Redis configuration parameters that hold for the gateway too. Some programs refuse to work without
 * them.
 */
const parameters: Readonly<Record<string, string>> = {
  appendfsync: 'always',
  appendonly: 'yes',
  bind: '127.0.0.1',
  'cluster-enabled': 'no',
  databases: '1',
  'io-threads': '1',
  'lazyfree-lazy-user-del': 'yes',
  maxclients: '10000',
  maxmemory: '0',
  'maxmemory-clients': '0',
  'maxmemory-eviction-tenacity': '10',
  'maxmemory-policy': 'noeviction',
  'maxmemory-samples': '5',
  'min-replicas-to-write': '0',
  'proto-max-bulk-len': String(16 << 20),
  replicaof: '',
  requirepass: '',
  save: '',
  slaveof: '',
  timeout: '0',
  'tls-port': '0',
};
/** Parameters that CONFIG GET returns only for their exact name, not for a pattern. */
const hiddenParameters: Readonly<Record<string, string>> = { 'key-load-delay': '0' };

/**
 * Parameters that only tune the memory layout of Redis. They have no effect here, so any value is accepted.
 */
const tuning = new Map<string, string>([
  ...['listpack', 'ziplist'].flatMap((layout): [string, string][] => [
    [`hash-max-${layout}-entries`, '512'],
    [`hash-max-${layout}-value`, '64'],
    [`zset-max-${layout}-entries`, '128'],
    [`zset-max-${layout}-value`, '64'],
    [`list-max-${layout}-size`, '-2'],
  ]),
  ['list-compress-depth', '0'],
  ['set-max-intset-entries', '512'],
]);

/**
 * Looks up parameters for CONFIG GET. An exact name keeps the caller's spelling; a pattern returns all
 * matching names.
 */
function parametersNamed(names: Words, shared: SharedState): Map<string, string> {
  const flags: [string, string] = [notificationsParameter, shared.notifications.flags];
  const visible = [...Object.entries(parameters), flags, ...tuning, ...shared.parameters];
  const all = new Map([...visible, ...Object.entries(hiddenParameters)]);
  const found = new Map<string, string>();
  for (const name of names) {
    const value = all.get(name.toLowerCase());
    const { matches } = patternOf(name.toLowerCase());
    if (value !== undefined) found.set(name, value);
    else for (const pair of visible) if (matches(pair[0])) found.set(...pair);
  }
  return found;
}

const setParameters = keyless(-4, (_, [, ...words], { shared }) => {
  if (words.length % 2 !== 0) throw syntaxError();
  const pairs = pairsOf(words).map(([name, value]) => [name.toLowerCase(), value] as const);
  for (const [name, value] of pairs)
    if (name === notificationsParameter) assertFlags(value);
    else if (!tuning.has(name) && parameters[name] !== value)
      throw new Unsupported(
        `ERR CONFIG SET failed (possibly related to argument '${name}') - dsys cannot change it`,
      );
  for (const [name, value] of pairs)
    if (name === notificationsParameter) shared.notifications.configure(value);
    else shared.parameters.set(name, value);
  return ok;
});

/**
 * The sections of INFO, with the fields that clients read. For example, `loading:0` means that the server
 * is ready.
 */
function sectionsFor({ shared: { clients, scripts }, isReadOnly }: Client) {
  return {
    Server: {
      redis_version: redisVersion,
      redis_mode: 'standalone',
      process_id: process.pid,
      uptime_in_seconds: Math.floor(process.uptime()),
    },
    Clients: {
      connected_clients: clients.size,
      blocked_clients: [...clients].filter(({ isBlocked }) => isBlocked).length,
    },
    Memory: {
      used_memory: process.memoryUsage.rss(),
      number_of_cached_scripts: scripts.count,
      maxmemory: 0,
      maxmemory_policy: 'noeviction',
    },
    Persistence: { loading: 0, aof_enabled: 1 },
    Replication: { role: isReadOnly ? 'slave' : 'master', connected_slaves: 0 },
    Cluster: { cluster_enabled: 0 },
  };
}

const info = keyless(-1, (_, words, client) => {
  const names = words.map((word) => word.toLowerCase());
  const wantsAll =
    names.length === 0 || ['all', 'default', 'everything'].some((name) => names.includes(name));
  const sections = Object.entries(sectionsFor(client))
    .filter(([title]) => wantsAll || names.includes(title.toLowerCase()))
    .flatMap(([title, facts]) => [
      `# ${title}`,
      ...Object.entries(facts).map((fact) => fact.join(':')),
      '',
    ]);
  return text(sections.join('\r\n'));
});

const notForScripts: Commands = {
  hello,
  auth: keyless(-2, (_, words) => authenticate(words)),
  quit: keyless(-1, (_, __, client) => {
    client.end();
    return ok;
  }),
  reset: keyless(1, (_, __, client) => {
    client.shared.channels.forget(client);
    Object.assign(client, { name: '', protocol: 2 });
    return { status: 'RESET' };
  }),
  // These five commands are implemented in session.ts, which has the state of the transaction.
  multi: keyless(1, () => ok),
  exec: keyless(1, () => ok),
  discard: keyless(1, () => ok),
  watch: keyless(-2, () => ok, { keys: [1, -1, 1] }),
  unwatch: keyless(1, () => ok),
  'client|id': keyless(2, (_, __, { id }) => id),
  'client|getname': keyless(2, (_, __, { name }) => name || null),
  'client|setname': keyless(3, (_, [, name], client) => {
    client.name = clientName(name);
    return ok;
  }),
  'client|setinfo': keyless(4, () => ok),
  // Clients use this to ask for a notice before the server moves. The gateway never moves.
  'client|maint_notifications': keyless(-3, () => ok),
  'client|info': keyless(2, (_, __, client) => text(lineOf(client))),
  'client|list': listClients,
  'client|kill': { ...kill, kind: 'setting' },
  'client|unblock': { ...unblock, kind: 'setting' },
  'config|get': keyless(-3, (_, [, ...names], { shared }) => ({
    pairs: [...parametersNamed(names, shared)],
  })),
  'config|set': { ...setParameters, kind: 'setting' },
};

export const connectionCommands: Commands = {
  ...allWith({ isNotForScripts: true }, notForScripts),
  info,
  ping: keyless(-1, (_, [message, extra], client) => {
    if (extra !== undefined) throw wrongArity('ping');
    if (client.protocol === 2 && client.shared.channels.has(client)) return ['pong', message ?? ''];
    return message ?? { status: 'PONG' };
  }),
  echo: keyless(2, (_, [message]) => message),
  time: keyless(1, ({ now }) => [Math.floor(now / 1000), (now % 1000) * 1000].map(String), {
    kind: 'setting',
  }),
  select: keyless(2, (_, [number]) => {
    assertDatabase(number);
    return ok;
  }),
};
