// Opens the database that the nodes of a dsys cluster serve.

import { clientId, logIndex, nodeId } from '../../core/model/ids.ts';
import { type Bounds, limits } from '../../core/model/limits.ts';
import type { HealthFacts } from '../status/health.ts';
import type { ClusterAccess } from './cluster-access.ts';
import { Database } from './database.ts';
import { Dispatcher } from './dispatch/dispatcher.ts';
import { Session } from './dispatch/node-connection.ts';
import { RoutingTable } from './dispatch/routing.ts';
import { VotingEngine } from './pbft/voting-engine.ts';
import { type ClientPlatform, withJumps } from './platform/platform.ts';

export interface ClusterDatabaseOptions {
  readonly access: ClusterAccess;
  readonly platform: ClientPlatform;
  /** A prefix for the random client id. */
  readonly name?: string | undefined;
  /** True if independent callers use the client, each through `Database.forCaller`. */
  readonly isShared?: boolean;
  /** These limits must match those of the nodes. */
  readonly bounds?: Pick<Bounds, 'sessionResultsMax' | 'scanEntriesMax'>;
}

export function openDatabase({
  access,
  platform: machine,
  name,
  isShared,
  bounds = limits,
}: ClusterDatabaseOptions): Database {
  const platform = access.aheadMs === undefined ? machine : withJumps(machine, access.aheadMs);
  if (access.pbft) return openVoting({ access, platform, bounds });
  const { nodes, partitions } = access;
  const newId = () => clientId((name === undefined ? '' : `${name}/`) + platform.uniqueId());
  const id = newId();
  const routing = new RoutingTable({ nodes: nodes.map(({ node }) => nodeId(node)), partitions });
  const session = new Session({
    clientId: id,
    nextClientId: isShared ? newId : undefined,
    wallMs: platform.wallMs,
    openMax: bounds.sessionResultsMax,
  });
  const engine = new Dispatcher({ ...access, platform, routing, session });
  return new Database({
    engine,
    platform,
    routing,
    id,
    scanEntriesMax: bounds.scanEntriesMax,
    readFacts: () => knownFacts(access),
    readLabels: access.readLabels,
  });
}

/** Opens a PBFT cluster. Only the nodes in `access` count as members, because a node may lie about them. */
function openVoting({
  access,
  platform,
  bounds = limits,
}: Omit<ClusterDatabaseOptions, 'name'>): Database {
  const names = access.nodes.map(({ node }) => nodeId(node));
  const members = new RoutingTable({ nodes: names, partitions: 1 });
  members.learnMembers(logIndex(Number.MAX_SAFE_INTEGER), names);
  const { wallMs } = platform;
  const session = new Session({ clientId: clientId('queries'), wallMs, openMax: 1 });
  const queries = new Dispatcher({ ...access, platform, routing: members, session });
  const openMax = bounds.sessionResultsMax;
  const engine = new VotingEngine({ ...access, platform, queries, openMax });
  const routing = new RoutingTable({ nodes: names, partitions: 1 });
  const { scanEntriesMax } = bounds;
  return new Database({
    engine,
    platform,
    routing,
    id: engine.id,
    scanEntriesMax,
    readFacts: () => knownFacts(access),
  });
}

function knownFacts({ pbft, partitions, readFacts }: ClusterAccess): Partial<HealthFacts> {
  return {
    algorithm: pbft ? 'pbft' : 'raft',
    effects: readFacts?.().faults.map(({ effect }) => effect) ?? [],
    lostDisks: readFacts?.().diskLoss?.lost,
    ...(partitions !== null && { partitions }),
  };
}
