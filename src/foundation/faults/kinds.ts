// The table of all kinds of faults. The lists of faults in commands and options, the schemas of fault files,
// and the table in the manual are derived from it. See docs/internals/adding-a-fault.md.

import {
  clientWays,
  containingCharsMax,
  corruptions,
  type Effect,
  type Fault,
  type FaultKind,
  lossesMax,
  type MembershipFault,
  messageKinds,
} from './fault.ts';
import {
  delayMsMax,
  type Fields,
  flag,
  groups,
  isTrue,
  member,
  nodes,
  object,
  oneOf,
  optional,
  orNull,
  share,
  stream,
  textLike,
  whole,
  zone,
} from './field-checks.ts';

/** Where a fault can be injected. */
export type FaultPlace =
  /** A command injects it into a running cluster of dsys nodes. */
  | 'command'
  /** `dsys workload --faults` injects it at random. */
  | 'workload'
  /**
   * Commands and workloads can also inject it into etcd and into a user's servers, which run behind a
   * proxy.
   */
  | 'proxy'
  /** `dsys test --faults`, live or simulated. */
  | 'test'
  /** Only `dsys test --simulate` injects it, and only if the user asks for it by name. */
  | 'simulated-test'
  /** `dsys sim` generates it. */
  | 'sim'
  /** `simulate` of `dsys/sim`. */
  | 'simulate';

export interface FaultRow {
  /**
   * The name that users see, if it differs from the row's key. The key cannot change, because files, JSON
   * output and traces contain it.
   */
  readonly name?: string;
  /** For the manual. */
  readonly description: string;
  readonly target: 'process' | 'network' | 'clock' | 'disk' | 'members';
  readonly places: readonly FaultPlace[];
  /** The schema of the fault in a plan of `dsys sim`. */
  readonly fields?: Fields;
  /** The fields that the fault has only in faults.json, or that accept other values there. */
  readonly liveFields?: Fields;
}

const replicationFactorMax = 9;

const instant = { at: whole(0) };
const lasting = { ...instant, for: whole(1) };
const atNode = { node: member };
const onLink = { from: member, to: member };
const onLinks = { from: nodes(1), to: nodes(0), oneWay: flag };

/** Add new rows at the end: `dsys sim` numbers its faults by their rows, and seeds depend on the numbers. */
export const faultTable = {
  kill: {
    description: 'a node dies, and starts again',
    target: 'process',
    places: ['command', 'workload', 'proxy', 'test', 'sim', 'simulate'],
    fields: { ...lasting, ...atNode },
  },
  'power-cut': {
    description: 'the same, and its unsynced data is lost',
    target: 'process',
    places: ['command', 'workload', 'simulated-test', 'sim', 'simulate'],
    fields: { ...lasting, ...atNode, tornBytes: whole(0), stateBatches: whole(0) },
  },
  restart: {
    description: 'a node shuts down cleanly, and starts again',
    target: 'process',
    places: ['command', 'workload', 'proxy', 'test', 'sim'],
    fields: { ...lasting, ...atNode },
  },
  pause: {
    description: 'a process is suspended',
    target: 'process',
    places: ['command', 'workload', 'proxy', 'test', 'sim', 'simulate'],
    fields: { ...lasting, ...atNode },
  },
  partition: {
    name: 'split',
    description: 'groups of nodes cannot reach each other',
    target: 'network',
    places: ['command', 'workload', 'proxy', 'test', 'sim', 'simulate'],
    fields: { ...lasting, groups, oneWay: flag, breaks: flag },
  },
  isolate: {
    description: 'a node cannot reach the others, but its clients can reach it',
    target: 'network',
    places: ['command', 'workload', 'proxy', 'test', 'sim'],
    fields: { ...lasting, ...atNode, breaks: flag },
  },
  slow: {
    description: 'messages are delayed',
    target: 'network',
    places: ['command', 'workload', 'proxy', 'test', 'sim', 'simulate'],
    fields: {
      ...lasting,
      ...onLinks,
      delayMs: whole(0, delayMsMax),
      jitterMs: whole(0, delayMsMax),
    },
    liveFields: { stream },
  },
  flaky: {
    description: 'some messages are lost',
    target: 'network',
    places: ['command', 'workload', 'proxy', 'test', 'sim'],
    fields: { ...lasting, ...onLinks, share },
    liveFields: { stream },
  },
  dup: {
    description: 'some messages arrive twice',
    target: 'network',
    places: ['command', 'workload', 'test', 'sim'],
    fields: { ...lasting, ...onLinks, share },
  },
  reorder: {
    description: 'some messages arrive after later ones',
    target: 'network',
    places: ['command', 'workload', 'test', 'sim'],
    fields: { ...lasting, ...onLinks, share, windowMs: whole(1, delayMsMax) },
  },
  drop: {
    description: 'all messages of one kind are lost',
    target: 'network',
    places: ['command', 'sim'],
    fields: { ...lasting, ...onLinks, message: oneOf(...messageKinds) },
  },
  clients: {
    description: 'a node refuses, ignores or delays its clients',
    target: 'network',
    places: ['command', 'workload', 'proxy', 'test', 'sim'],
    fields: {
      ...lasting,
      ...atNode,
      how: oneOf('refuse', 'reset', 'ignore', 'slow', 'lose'),
      delayMs: whole(0, delayMsMax),
      first: orNull(whole(1)),
    },
    liveFields: { how: oneOf(...clientWays), after: optional(isTrue), stream },
  },
  corrupt: {
    description: 'a node lies to other nodes or to clients',
    target: 'network',
    places: ['command'],
    fields: { ...lasting, ...atNode, how: oneOf(...corruptions) },
  },
  skew: {
    description: 'a clock is wrong for a while',
    target: 'clock',
    places: ['command', 'workload', 'sim', 'simulate'],
    fields: { ...lasting, ...atNode, ms: whole(Number.MIN_SAFE_INTEGER) },
  },
  'clock-jump': {
    description: 'a clock jumps, and stays wrong',
    target: 'clock',
    places: ['sim'],
    fields: { ...instant, ...atNode, ms: whole(Number.MIN_SAFE_INTEGER) },
  },
  'disk-slow': {
    description: 'writes to a disk take longer',
    target: 'disk',
    places: ['command', 'workload', 'sim'],
    fields: { ...lasting, ...atNode, delayMs: whole(0, delayMsMax) },
  },
  'disk-full': {
    description: 'writes fail because the disk is full',
    target: 'disk',
    places: ['command', 'workload', 'simulated-test', 'sim', 'simulate'],
    fields: { ...lasting, ...atNode },
  },
  'disk-failing': {
    name: 'disk-error',
    description: 'a disk returns I/O errors',
    target: 'disk',
    places: ['simulated-test', 'sim', 'simulate'],
    fields: { ...lasting, ...atNode },
  },
  'bit-flip': {
    description: 'a bit of synced data is flipped',
    target: 'disk',
    places: ['sim'],
    fields: { ...lasting, ...atNode, where: oneOf('log', 'state'), block: whole(0), bit: whole(0) },
  },
  wipe: {
    description: 'a data directory is emptied',
    target: 'disk',
    places: ['sim'],
    fields: { ...lasting, ...atNode },
  },
  restore: {
    description: 'a data directory is replaced by an old copy',
    target: 'disk',
    places: ['sim'],
    fields: { ...lasting, ...atNode },
  },
  'foreign-frame': {
    description: 'a node gets a message from another cluster',
    target: 'network',
    places: ['sim'],
    fields: { ...instant, ...onLink, stranger: oneOf('cluster', 'storage') },
  },
  'garbage-frame': {
    description: 'a node gets a damaged message',
    target: 'network',
    places: ['sim'],
    fields: { ...instant, ...onLink, content: oneOf('noise', 'flipped') },
  },
  join: {
    description: 'a node is added',
    target: 'members',
    places: ['command', 'sim'],
    fields: { ...instant, ...atNode, zone, others: optional(nodes(1)) },
  },
  leave: {
    description: 'a node is removed',
    target: 'members',
    places: ['command', 'sim'],
    fields: { ...instant, ...atNode, force: flag, others: optional(nodes(1)) },
  },
  replace: {
    description: 'a node is replaced by an empty one',
    target: 'members',
    places: ['command', 'sim'],
    fields: { ...instant, ...atNode },
  },
  configure: {
    description: 'the settings of the cluster change',
    target: 'members',
    places: ['command', 'sim'],
    fields: {
      ...instant,
      replicationFactor: orNull(whole(1, replicationFactorMax)),
      deadNodeTimeoutMs: orNull(whole(1)),
      leaders: optional(oneOf('together', 'spread')),
    },
  },
  revive: {
    description: 'a removed node starts again with its old data',
    target: 'members',
    places: ['sim'],
    fields: { ...instant, ...atNode },
  },
  lose: {
    description: 'a request or its response is lost',
    target: 'network',
    places: ['command', 'proxy', 'simulate'],
    liveFields: {
      nodes: nodes(0),
      key: textLike(/^.{1,4096}$/s, 'a pattern of up to 4096 characters'),
      operation: orNull(textLike(/^\w+$/, 'the name of an operation')),
      times: whole(1, lossesMax),
      before: flag,
      tally: textLike(/^[\w-]+$/, 'the name of a file'),
      containing: optional(
        textLike(new RegExp(`^.{1,${containingCharsMax}}$`, 's'), 'a text that is not empty'),
      ),
      links: optional(object(onLinks)),
    },
  },
  crash: {
    description: 'a program dies, and starts again',
    target: 'process',
    places: ['simulate'],
  },
  delay: {
    description: 'one message is held back',
    target: 'network',
    places: ['simulate'],
  },
  slice: {
    description: 'a message arrives in pieces',
    target: 'network',
    places: ['simulate'],
  },
  reset: {
    description: 'a connection breaks',
    target: 'network',
    places: ['simulate'],
  },
  'half-open': {
    description: 'one side of a connection is closed, and the other is not told',
    target: 'network',
    places: ['simulate'],
  },
  refuse: {
    description: 'connections between two programs are refused',
    target: 'network',
    places: ['simulate'],
  },
  terminate: {
    description: 'a backend of PostgreSQL is terminated',
    target: 'process',
    places: ['simulate'],
  },
  'slow-commit': {
    description: 'a backend of PostgreSQL pauses before it commits',
    target: 'process',
    places: ['simulate'],
  },
  failover: {
    description: 'a replica replaces Redis, and lacks its latest writes',
    target: 'process',
    places: ['simulate'],
  },
  'http-error': {
    description: 'an outside host responds with 429 or 503',
    target: 'process',
    places: ['simulate'],
  },
  deploy: {
    description: 'a program gets SIGTERM and starts again, one instance after the other',
    target: 'process',
    places: ['simulate'],
  },
} as const satisfies Record<string, FaultRow> & Record<FaultKind, FaultRow & { fields: Fields }>;

type Table = typeof faultTable;
type Kind = keyof Table;

export type KindIn<Place extends FaultPlace> = {
  [Each in Kind]: Place extends Table[Each]['places'][number] ? Each : never;
}[Kind];

type KindWithTarget<Target extends FaultRow['target']> = {
  [Each in Kind]: Table[Each]['target'] extends Target ? Each : never;
}[Kind];

export type NameIn<Place extends FaultPlace> = {
  [Each in Kind]: Table[Each] extends { name: infer Name } ? Name : Each;
}[KindIn<Place>];

const rows: ReadonlyMap<string, FaultRow> = new Map(Object.entries(faultTable));

function kindsWhere(accepts: (row: FaultRow) => boolean): readonly string[] {
  return [...rows].filter(([, row]) => accepts(row)).map(([kind]) => kind);
}

/** The kinds of faults that can be injected in `place`, in the order of the table. */
export function kindsIn<Place extends FaultPlace>(place: Place): readonly KindIn<Place>[] {
  return kindsWhere(({ places }) => places.includes(place)) as readonly KindIn<Place>[];
}

export function namesIn<Place extends FaultPlace>(place: Place): readonly NameIn<Place>[] {
  return kindsIn(place).map((kind) => faultName(kind) as NameIn<Place>);
}

/**
 * The name that users see. For example, `partition` is shown as `split`, because a partition is also a
 * share of the keys.
 */
export function faultName(kind: string): string {
  return rows.get(kind)?.name ?? kind;
}

/** The kind that a user means by this word. Jepsen and Maelstrom call a split by its key, `partition`. */
export function findKind(word: string): Kind | undefined {
  return [...rows].find(([kind, { name }]) => word === kind || word === name)?.[0] as
    | Kind
    | undefined;
}

/** The kinds that a plan of `dsys sim` can have. */
export const faultKinds = kindsWhere(({ fields }) => fields !== undefined) as readonly FaultKind[];

export const membershipFaultKinds = kindsWhere(
  ({ target }) => target === 'members',
) as readonly KindWithTarget<'members'>[];

export function isMembershipFault(fault: Fault): fault is MembershipFault {
  return rows.get(fault.kind)?.target === 'members';
}

type LiveKind = Exclude<KindIn<'command'>, KindWithTarget<'process' | 'members'>>;

/** The kinds that faults.json can have. Processes and members are changed directly, without that file. */
export const liveKinds = kindsWhere(
  ({ places, target }) =>
    places.includes('command') && target !== 'process' && target !== 'members',
) as readonly LiveKind[];

/** An effect that nodes and proxies read from faults.json. */
export type LiveEffect = Extract<Effect, { kind: LiveKind }>;

/** An effect on the messages that a node sends or receives. */
export type NetworkEffect = Extract<LiveEffect, { kind: KindWithTarget<'network'> }>;

const networkKinds = new Set<string>(
  liveKinds.filter((kind) => faultTable[kind].target === 'network'),
);

export function isNetworkEffect<Some extends Effect>(effect: Some): effect is Some & NetworkEffect {
  return networkKinds.has(effect.kind);
}
