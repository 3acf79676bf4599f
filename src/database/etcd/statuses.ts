// What commands ask about an etcd cluster. It is shown like a cluster with one partition, which has the same
// leader as the control group.

import { viewOfRow } from '../../core/calls/replica-query.ts';
import {
  type ControlRow,
  featureLevelOfThisBuild,
  type Member,
} from '../../core/model/control-row.ts';
import {
  controlGroup,
  groupId,
  incarnation,
  type LogIndex,
  logIndex,
  type NodeId,
  storageId,
  term,
} from '../../core/model/ids.ts';
import type { NodeQuery, ReplicaQuery } from '../../core/model/operation.ts';
import type { GroupStatus, NodeStatus, ReplicaHash } from '../../core/model/status.ts';
import { DsysError, ignoreFailure } from '../../foundation/errors.ts';
import type { Success } from '../client/dispatch/call.ts';
import { listLeases } from './lease-list.ts';
import { unlessExpired } from './leases.ts';
import type { Locks } from './lock-keys.ts';
import { namesOf, serversOf } from './members.ts';
import {
  ClusterService,
  type Member as EtcdMember,
  HashKVRequest,
  KVService,
  MaintenanceService,
  MemberListRequest,
  RangeRequest,
  StatusRequest,
  StatusResponse,
} from './rpc.ts';
import { withoutPermission } from './rpc-failures.ts';
import type { EtcdCall, SendOptions, Servers } from './servers.ts';
import { keyBytes, lockRange, revisionIn, versionOf } from './values.ts';

const groups = [controlGroup, groupId(1)];
const isLocal = { isLocal: true };

/** The additional status fields of etcd servers. */
export interface EtcdStatus extends NodeStatus {
  /** True if this user lacks the permission to count the keys. */
  readonly hidesKeys?: boolean;
  /** True if this client has logged in, so the cluster has users. */
  readonly hasUsers?: boolean;
}

export interface EtcdHash extends ReplicaHash {
  /** The hash excludes compacted revisions, so two hashes are comparable only if this field is equal. */
  readonly compactedTo: LogIndex;
}

interface View {
  readonly node: NodeId;
  readonly members: readonly Member[];
  readonly group: Omit<GroupStatus, 'group' | 'keys'>;
  /** True if this user may only list the members. The group then has no leader and no indexes. */
  readonly isPartial: boolean;
  /** A server has exceeded its quota. etcd then refuses all puts until the alarm is disarmed. */
  readonly isFull: boolean;
}

export class Statuses {
  readonly #servers: Servers;
  readonly #locks: Locks;

  constructor(servers: Servers, locks: Locks) {
    this.#servers = servers;
    this.#locks = locks;
  }

  async response(call: EtcdCall, { kind }: Exclude<NodeQuery, ReplicaQuery>): Promise<Success> {
    switch (kind) {
      case 'status':
        return { kind, status: await this.#status(call) };
      case 'hashes':
        return { kind, hashes: [await this.#hash(call)] };
      case 'topology': {
        const { group, members } = await this.#view(call);
        const route = { replicas: group.voters, leader: group.leader };
        const topology = {
          members: members.filter(({ addresses }) => addresses.client !== ''),
          partitions: 1,
          groups: groups.map(() => route),
        };
        return { kind, topology };
      }
      case 'control': {
        const [{ group, members }, own, others] = await Promise.all([
          this.#view(call),
          this.#locks.list(call).catch(withoutPermission([])),
          listLeases(this.#servers, call).catch(withoutPermission(null)),
        ]);
        const locks = [...own, ...(others?.locks ?? [])].sort((a, b) => (a.name < b.name ? -1 : 1));
        const state = { kind, index: group.commitIndex, row: this.#controlRow(members), locks };
        return { ...state, ...(others && { leases: others.leases }) };
      }
      case 'records':
        return { kind, records: { until: 0, text: '' } };
    }
  }

  /** A server shows what it has applied, but not its log. */
  async replica(call: EtcdCall, query: ReplicaQuery): Promise<Success> {
    const range = RangeRequest.fromPartial({ key: keyBytes(query.ofKey), serializable: true });
    const [{ group, isPartial }, { response }] = await Promise.all([
      this.#view(call),
      this.#servers.ask(call, [KVService.range, range], isLocal),
    ]);
    if (isPartial) throw statusNeedsRoot();
    const found = unlessExpired(response.kvs[0]);
    const row = found === undefined ? null : { value: found.value, version: versionOf(found) };
    return { kind: 'replica', view: viewOfRow(row, group, query) };
  }

  async #status(call: EtcdCall): Promise<EtcdStatus> {
    const { node, group, isPartial, isFull } = await this.#view(call);
    if (isPartial) throw statusNeedsRoot();
    // Counting may need a login, and a login needs a leader.
    const counted = await (group.leader === null
      ? this.#countKeys(call, { ...isLocal, isOptional: true }).catch(ignoreFailure)
      : this.#countKeys(call, isLocal).catch(withoutPermission(null)));
    const keys = counted ?? 0;
    return {
      node,
      incarnation: incarnation(0),
      uptimeMs: 0,
      groups: groups.map((each) => ({ ...group, keys, group: each })),
      peers: [],
      keys,
      ...(counted === null && { hidesKeys: true }),
      ...(this.#servers.isLoggedIn && { hasUsers: true }),
      leads: group.role === 'leader' ? 1 : 0,
      pendingOneWrites: 0,
      conflicts: 0,
      localHealth: 0,
      transactions: [],
      counters: {},
      ...(isFull && { isFull }),
    };
  }

  /** What one server knows of itself and the others. */
  async #view(call: EtcdCall): Promise<View> {
    const [listed, status] = await Promise.all([
      this.#servers.ask(call, [ClusterService.memberList, MemberListRequest.create()], isLocal),
      this.#servers
        .ask(call, [MaintenanceService.status, StatusRequest.create()], isLocal)
        .catch(withoutPermission(null)),
    ]);
    const { members, header } = listed.response;
    const { response, via } = status ?? {
      ...listed,
      response: StatusResponse.fromPartial({ header }),
    };
    const names = namesOf(members);
    const leader = names.get(response.leader) ?? null;
    const own = members.find(({ ID }) => ID === response.header?.memberId);
    const node = names.get(own?.ID ?? 0n) ?? via;
    const follows = own?.isLearner ? 'learner' : 'follower';
    const namesWhere = (isLearner: boolean) =>
      members.flatMap((each) => (each.isLearner === isLearner ? (names.get(each.ID) ?? []) : []));
    return {
      node,
      isPartial: status === null,
      isFull: response.errors.some((alarm) => alarm.includes('NOSPACE')),
      members: members.map((each) => memberOf(each, names.get(each.ID) ?? via)),
      group: {
        role: leader === node ? 'leader' : follows,
        term: term(Number(response.raftTerm)),
        leader,
        lastIndex: logIndex(Number(response.raftIndex)),
        commitIndex: logIndex(Number(response.raftIndex)),
        appliedIndex: logIndex(Number(response.raftAppliedIndex)),
        voters: namesWhere(false),
        learners: namesWhere(true),
      },
    };
  }

  /** Counts the keys, except those that represent locks. */
  async #countKeys(call: EtcdCall, how: SendOptions): Promise<number> {
    const count = async (range: { readonly key: Buffer; readonly rangeEnd: Buffer }) => {
      const request = RangeRequest.fromPartial({ ...range, countOnly: true, serializable: true });
      const { response } = await this.#servers.ask(call, [KVService.range, request], how);
      return Number(response.count);
    };
    const all = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };
    const [keys, locks] = await Promise.all([count(all), count(lockRange)]);
    return keys - locks;
  }

  async #hash(call: EtcdCall): Promise<EtcdHash> {
    const request = HashKVRequest.create();
    const { response } = await this.#servers.ask(
      call,
      [MaintenanceService.hashKv, request],
      isLocal,
    );
    return {
      group: groupId(1),
      appliedIndex: revisionIn(response.header),
      hash: response.hash.toString(16).padStart(16, '0'),
      compactedTo: logIndex(Number(response.compactRevision)),
    };
  }

  /**
   * Describes the etcd cluster as the state of a dsys control group. Members that this client does not know
   * are left out, or they would appear to be joining.
   */
  #controlRow(members: readonly Member[]): ControlRow {
    const known = members.filter(({ node }) => this.#servers.nodes.includes(node));
    const nodes = known.map(({ node }) => node);
    return {
      kind: 'control',
      members: known,
      incarnations: [],
      departures: [],
      removed: [],
      featureLevel: featureLevelOfThisBuild,
      settings: {
        replicationFactor: nodes.length,
        partitions: 1,
        resolver: 'lww',
        deadNodeTimeoutMs: 0,
      },
      epoch: 0,
      placement: groups.map(() => nodes),
    };
  }
}

function statusNeedsRoot(): DsysError {
  return new DsysError({
    code: 'unauthorized',
    message:
      'this release of etcd shows the status of its servers only to users with the role root',
    hint: 'use such a user, or etcd 3.5.32, 3.6.12 or newer; commands for keys work without it',
    details: { reason: 'permission denied' },
  });
}

function memberOf(member: EtcdMember, node: NodeId): Member {
  const [server] = serversOf(member);
  const address = server === undefined ? '' : `tcp://${server}`;
  return {
    node,
    storageId: storageId(member.ID.toString(16)),
    addresses: { peer: address, client: address, bulk: address },
    publicKey: '',
    zone: '',
  };
}
