// The members of an etcd cluster: their names in dsys, and the addresses at which they may be reached.

import { logIndex, type NodeId, nodeId } from '../../core/model/ids.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { isNodeName } from '../../foundation/wire/schema.ts';
import { newCall } from '../client/dispatch/call.ts';
import type { EtcdAccess, EtcdAddress } from './address.ts';
import {
  ClusterService,
  KVService,
  MaintenanceService,
  type Member,
  MemberListRequest,
  RangeRequest,
  StatusRequest,
} from './rpc.ts';
import { hasReason, withoutPermission } from './rpc-failures.ts';
import { type EtcdCall, type EtcdMember, expectSupported, Servers } from './servers.ts';
import { lockRange } from './values.ts';

/** How long the first response may take. */
const contactMs = 5000;
/** How long to wait for the other addresses after the first one has responded. */
const othersMs = 250;
/** How long to wait for the addresses that members advertise, if the result will be stored. */
const publishedMs = 1000;
const isLocal = { isLocal: true };
const askMembers = [ClusterService.memberList, MemberListRequest.create()] as const;
const askStatus = [MaintenanceService.status, StatusRequest.create()] as const;

export interface EtcdCluster {
  /** The cluster id in hexadecimal, or null if it is not known. */
  readonly clusterId: string | null;
  /** The members that serve clients and vote. */
  readonly members: readonly EtcdMember[];
}

/**
 * Maps member ids to node names. A member whose name is missing, invalid or not unique is named by its id.
 */
export function namesOf(members: readonly Member[]): ReadonlyMap<bigint, NodeId> {
  const isUnique = (name: string) => members.filter((each) => each.name === name).length === 1;
  return new Map(
    members.map(({ name, ID }) => {
      const isUsable = isNodeName(name) && isUnique(name);
      return [ID, nodeId(isUsable ? name : ID.toString(16))];
    }),
  );
}

export function serversOf({ clientURLs }: Member): readonly string[] {
  return clientURLs.map((url) => url.replace(/^https?:\/\//, ''));
}

/**
 * Asks the servers in `address` for the list of members, and rejects if none responds. Set `isForLong` if the
 * result will be stored: it then takes the time to test which of the members' addresses are reachable.
 */
export async function findMembers(
  address: EtcdAddress,
  { isForLong = false } = {},
): Promise<EtcdCluster> {
  const servers = serversAt(address, address.servers);
  const startedAt = monotonicMs();
  try {
    const [{ response }, status] = await Promise.all([
      servers.ask(newContact(contactMs), askMembers, isLocal),
      servers.ask(newContact(contactMs), askStatus, isLocal).catch(withoutPermission(null)),
    ]);
    if (status !== null) expectSupported(status.response.version);
    if (address.login === null) await expectNoUsers(servers);
    const { clusterId } = servers;
    const members = response.members.filter(
      ({ isLearner, clientURLs }) => !isLearner && clientURLs.length > 0,
    );
    const firstMs = monotonicMs() - startedAt;
    const answered = await whoAnswers(servers, firstMs + othersMs);
    if (isForLong) {
      const published = serversAt(address, members.flatMap(serversOf), clusterId);
      const answers = await whoAnswers(published, firstMs + publishedMs);
      for (const [server, id] of answers) answered.set(server, id);
      published.close();
    }
    const names = namesOf(response.members);
    const found = members.map((member) => {
      const isDirect = (server: string) => answered.get(server) === member.ID;
      const published = serversOf(member);
      const known = [...published, ...address.servers].filter(isDirect);
      const untried = [...published, ...address.servers].filter((server) => !answered.has(server));
      const [server = '', ...others] = new Set([...known, ...untried, ...published]);
      return { node: names.get(member.ID) ?? '', server, others, isReached: known.length > 0 };
    });
    // Put reachable members first, because new clients begin with the first one.
    const sorted = found.sort((a, b) => Number(b.isReached) - Number(a.isReached));
    return { clusterId, members: sorted.map(({ isReached, ...member }) => member) };
  } finally {
    servers.close();
  }
}

/**
 * Throws if the cluster requires a login. Old servers list their members without one, but would refuse
 * everything else.
 */
async function expectNoUsers(servers: Servers): Promise<void> {
  const request = RangeRequest.fromPartial({ ...lockRange, countOnly: true, serializable: true });
  await servers
    .ask(newContact(contactMs), [KVService.range, request], isLocal)
    .catch((error: unknown) => {
      if (hasReason(error, /user name is empty/)) throw error;
    });
}

/** Treats each address as a member of its own, so that it can be queried individually. */
function serversAt(
  access: EtcdAccess,
  servers: readonly string[],
  clusterId: string | null = null,
) {
  const members = [...new Set(servers)].map((server) => ({ node: server, server }));
  return new Servers(access, members, clusterId);
}

/**
 * Maps each address to the id of the member that responds there. Omits addresses that do not respond in
 * time.
 */
async function whoAnswers(servers: Servers, timeoutMs: number): Promise<Map<string, bigint>> {
  const asked = servers.nodes.map(async (node) => {
    const how = { isLocal: true, isOptional: true };
    const { response } = await servers.ask(newContact(timeoutMs, node), askMembers, how);
    return [node, response.header?.memberId ?? 0n] as const;
  });
  const answers = await Promise.allSettled(asked);
  return new Map(answers.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : [])));
}

function newContact(timeoutMs: number, via: NodeId | null = null): EtcdCall {
  const operation = { kind: 'topology' } as const;
  const options = { operation, consistency: 'one', group: null, via, timeoutMs } as const;
  const settle = { resolve: () => undefined, reject: () => undefined };
  const call = newCall(options, settle, monotonicMs());
  return { ...call, hasEnded: false, revisionBefore: logIndex(0), unanswered: 0 };
}
