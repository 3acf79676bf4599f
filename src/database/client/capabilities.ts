// Lists what each kind of cluster does not support. The library and the commands check this before they
// send or change anything, and fail with `unsupported`. A Raft cluster of dsys nodes supports everything
// that needs no proxy.

import type { Consistency, Operation } from '../../core/model/operation.ts';
import { type Advice, advice, DsysError, dsys } from '../../foundation/errors.ts';
import { faultTable, findKind, kindsIn } from '../../foundation/faults/kinds.ts';
import { type CallRequest, isWrite } from './dispatch/call.ts';

/**
 * `attached`: etcd servers that dsys did not start; they have the capabilities of etcd. `servers`: a user's
 * program, of which dsys knows only the processes and the connections.
 */
export type ClusterKind = 'raft' | 'pbft' | 'etcd' | 'attached' | 'servers';

const names: Readonly<Record<ClusterKind, string>> = {
  raft: 'this cluster',
  pbft: 'a PBFT cluster',
  etcd: 'an etcd cluster',
  attached: 'an etcd cluster that was attached',
  servers: 'a cluster of your own servers',
};

/** The text that follows "does not support" in the error, optionally with a hint about what works instead. */
type Missing = string | readonly [what: string, instead: Advice];

const quorum = 'use quorum, which is the default';
const locks = 'locks, leases and elections';
const mayLie = 'changes of its members, because their number decides how many may lie';
const versions = 'use ifVersion to replace only the value that you have read';

const unknownProtocol = 'this, because dsys does not know their protocol';
const inside = [
  'faults of single messages, clocks or disks',
  'use kill, pause, split, isolate, slow, flaky or clients',
] as const;
const uncounted = [
  'counting requests, because its proxy sees only bytes',
  'use --duration or --connections instead of --times, or lose with --containing',
] as const;
const noStreams = [
  'faults of byte streams, because it has no proxy',
  advice`they work on your own servers (${dsys`run --help`}) and on etcd`,
] as const;

const missing = {
  store: {
    servers: [unknownProtocol, advice`use their own client, at the addresses in ${dsys`status`}`],
  },
  roles: {
    servers: [
      'roles, because dsys does not know which of them leads',
      'name a node, or add a client adapter with isLeader (docs/guide/adapters.md)',
    ],
  },
  workloads: { servers: [unknownProtocol, 'add a client adapter (docs/guide/adapters.md)'] },
  convergence: { servers: [unknownProtocol, 'wait for all-up, or add a client adapter'] },
  registers: {
    servers: [unknownProtocol, 'add a client adapter with a register (docs/guide/adapters.md)'],
  },
  transactions: { pbft: 'transactions' },
  'range deletes': { pbft: 'deleting a range at once' },
  watching: { pbft: 'watching keys' },
  conflicts: { pbft: 'conflicts, because it orders all writes' },
  siblings: { pbft: 'concurrent values', etcd: 'concurrent values' },
  contexts: {
    pbft: ['a context', versions],
    etcd: ['a context, because it has no concurrent values', versions],
  },
  locks: { pbft: locks },
  fences: { pbft: [locks, 'leave out the fence'] },
  expiry: { pbft: ['values that expire', 'leave out the TTL'] },
  'time jumps': {
    pbft: 'jumps of time, because nothing in it expires',
    etcd: 'jumps of time, because its servers use the clock of the machine',
  },
  'reads at one': { pbft: ['consistency one', quorum] },
  'writes at one': {
    pbft: ['consistency one', quorum],
    etcd: ['writes at consistency one', quorum],
  },
  all: { pbft: ['consistency all', quorum], etcd: ['consistency all', quorum] },
  levels: { pbft: ['other levels than quorum', advice`measure this one: ${dsys`bench`}`] },
  'single nodes': {
    pbft: ['requests to a single node', 'do not name a node: all nodes are asked'],
  },
  members: {
    pbft: mayLie,
    etcd: ['changes of its members with dsys', 'use etcdctl member'],
  },
  rescue: {
    pbft: [
      'a rescue from single disks, because any one node may have lied',
      [
        'while a quorum is running, leave out --from; ',
        advice`otherwise restore an earlier snapshot, which ${dsys`snapshot ls`} lists`,
      ],
    ],
    etcd: [
      'a rescue from single disks, because only etcd can read its files',
      'start etcd with --force-new-cluster on a copy of one data directory (docs/guide/recovery.md)',
    ],
  },
  redis: { pbft: 'Redis clients, because their commands need transactions' },
  'network faults': {
    attached: [
      'faults, because others started its servers',
      advice`start a local one: ${dsys`up --engine etcd --name other`}`,
    ],
  },
  'inner faults': { etcd: inside, servers: inside },
  'stream faults': { raft: noStreams, pbft: noStreams },
  'counted faults': { etcd: uncounted, servers: uncounted },
  'unsynced writes': {
    etcd: 'losing what is not synced',
    servers: [
      'power cuts, because it was started without them',
      advice`start it with ${dsys`run --power-cuts`}, or with the option powerCuts of startCluster`,
    ],
  },
  memory: { etcd: 'this, because its servers do not remember what they do' },
  metrics: { etcd: 'this, because its servers serve their metrics at their own addresses' },
  emptying: {
    attached: [
      'deleting all keys, because they may belong to others',
      advice`delete your own keys: ${dsys`del KEY`}`,
    ],
  },
  processes: {
    attached: [
      'starting and stopping its servers, because others started them',
      advice`use the tools that started them; ${dsys`rm`} only forgets the address`,
    ],
  },
} as const satisfies Record<string, Partial<Record<ClusterKind, Missing>>>;

export type Capability = keyof typeof missing;

/** What dsys can do with a user's own servers. All other capabilities require a key-value store. */
const ofServers: readonly Capability[] = ['processes', 'network faults', 'stream faults'];

function missingIn(kind: ClusterKind, capability: Capability): Missing | undefined {
  const found: Partial<Record<ClusterKind, Missing>> = missing[capability];
  if (kind === 'servers' && !ofServers.includes(capability))
    return found.servers ?? missing.store.servers;
  return found[kind] ?? (kind === 'attached' ? found.etcd : undefined);
}

export function can(kind: ClusterKind, capability: Capability): boolean {
  return missingIn(kind, capability) === undefined;
}

/** Throws `unsupported`. */
export function expectCapability(kind: ClusterKind, capability: Capability): void {
  const found = missingIn(kind, capability);
  if (found === undefined) return;
  const [what, instead = elsewhere] = typeof found === 'string' ? [found] : found;
  throw unsupported(kind, what, instead);
}

const elsewhere = advice`create a cluster with Raft: ${dsys`up --consensus raft --name other`}`;

export function unsupported(kind: ClusterKind, what: string, instead: Advice): DsysError {
  return new DsysError({
    code: 'unsupported',
    message: `${names[kind]} does not support ${what}`,
    hint: instead,
  });
}

/** The capability that a fault needs. `fault` is its kind or its name. */
export function capabilityFor(fault: string): Capability {
  const kind = kindsIn('proxy').find((each) => each === findKind(fault));
  if (kind === undefined) return 'inner faults';
  return faultTable[kind].target === 'process' ? 'processes' : 'network faults';
}

const capabilities: Readonly<Partial<Record<Operation['kind'], Capability>>> = {
  transact: 'transactions',
  'delete-range': 'range deletes',
  watch: 'watching',
  conflicts: 'conflicts',
  'lease-begin': 'locks',
  'lease-renew': 'locks',
  'lease-end': 'locks',
  'lock-ask': 'locks',
  observe: 'locks',
  join: 'members',
  leave: 'members',
  configure: 'members',
  'hand-in': 'writes at one',
};

/** Throws `unsupported` if the cluster can never do what is asked. */
export function expectOperation(kind: ClusterKind, asked: CallRequest): void {
  const { operation, consistency = 'quorum', via, fence } = asked;
  const level: Readonly<Partial<Record<Consistency, Capability>>> = {
    one: isWrite(asked) ? 'writes at one' : 'reads at one',
    all: 'all',
  };
  const needed = [
    capabilities[operation.kind],
    level[consistency],
    via ? 'single nodes' : undefined,
    fence === undefined ? undefined : 'fences',
    'ttlMs' in operation || 'keepsTtl' in operation ? 'expiry' : undefined,
    'lease' in operation ? 'locks' : undefined,
    'context' in operation && operation.context !== null ? 'contexts' : undefined,
  ] as const;
  for (const capability of needed) if (capability !== undefined) expectCapability(kind, capability);
}
