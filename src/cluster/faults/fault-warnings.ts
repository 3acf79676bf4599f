// Finds out whether faults miss what they are meant to hit, from the sockets and processes of the nodes and
// from what the proxy has seen. Nothing is cached, and nothing is sent to the nodes.

import { isDeepStrictEqual } from 'node:util';
import { byNumber, type NodeId } from '../../core/model/ids.ts';
import { describeEffect } from '../../foundation/faults/description.ts';
import { isStreamEffect } from '../../foundation/faults/fault.ts';
import type { ActiveFault } from '../../foundation/faults/file.ts';
import { isNetworkEffect } from '../../foundation/faults/kinds.ts';
import { directionsOf } from '../../foundation/faults/proxy/rules.ts';
import { listSome } from '../../foundation/phrases.ts';
import type { Cluster } from '../cluster.ts';
import { listSockets, type OpenSocket, type PortPair } from '../ports/port-occupant.ts';
import { liveProcess, nodesByPid } from '../processes/node-process.ts';
import { ProcessTree, recordedProcess } from '../processes/processes.ts';
import {
  type Call,
  ownPorts,
  type ProxyState,
  proxyName,
  readProxyState,
} from '../processes/proxy-process.ts';
import { serviceOf, upstreamOf } from '../services/layout.ts';
import { hasLeaderAddress } from '../services/leader-address.ts';
import { faultsIfReadable, lostBy } from './faults.ts';
import { isProbeConnection } from './probe-connections.ts';
import type { FaultWarning } from './warning.ts';

/**
 * Returns warnings about active faults that miss their target. Call this before ending a fault, because most
 * warnings disappear with the fault. The faults in `started` have just begun, so they get no warning for not
 * having matched any traffic. If `earlier` is given, a direct client connection is reported only if it is in
 * that list.
 */
export function faultWarnings(
  cluster: Cluster,
  started: readonly ActiveFault[] = [],
  earlier?: readonly PortPair[],
): readonly FaultWarning[] {
  const faults = faultsIfReadable(cluster);
  const state = readProxyState(cluster.paths);
  const facts = { cluster, faults };
  return [
    ...(cluster.file.servers ? [...socketWarnings(facts, earlier), ...pauseWarnings(cluster)] : []),
    ...faults.flatMap((fault) => {
      const idle = idleWarnings(cluster, fault, state);
      const isNew = started.some(({ id }) => id === fault.id);
      return idle.length > 0 || isNew ? idle : unmatchedWarnings(cluster, fault, state);
    }),
    ...(state === null ? [] : proxyWarnings(facts, state)),
  ];
}

/** Does the warning mean that its faults have not tested what they were meant to? */
export function missesTarget({ kind }: FaultWarning): boolean {
  return ['bypass', 'udp', 'no-links', 'no-traffic'].includes(kind);
}

const marks: Readonly<Record<FaultWarning['kind'], string>> = {
  bypass: 'bypassed',
  udp: 'uses UDP',
  'no-links': 'no links',
  'no-traffic': 'no traffic',
  'unknown-caller': 'unknown caller',
  'not-paused': 'not fully paused',
  'port-lost': 'port lost',
  unchecked: 'unchecked',
};

/** Returns a node's warnings in short form for tables, such as `bypassed, uses UDP`. Empty if it has none. */
export function warningMark(warnings: readonly FaultWarning[], node: string): string {
  const own = warnings.filter(({ nodes }) => nodes.includes(node));
  return [...new Set(own.map(({ kind }) => marks[kind]))].join(', ');
}

interface Facts {
  readonly cluster: Cluster;
  readonly faults: readonly ActiveFault[];
}

/** `from` is null for a client. */
interface Link {
  readonly from: NodeId | null;
  readonly to: NodeId;
}

/** Does the fault affect this link? Either direction counts, because responses travel back. */
function affects(cluster: Cluster, { effect }: ActiveFault, link: Link): boolean {
  const callers = link.from === null ? [] : [link.from];
  const parties = { callee: link.to, callers, isClient: isOfClient(cluster, link) };
  return isNetworkEffect(effect) && directionsOf(effect, parties).length > 0;
}

/** Does this link count as a client connection? That includes links between nodes of different services. */
function isOfClient(cluster: Cluster, { from, to }: Link): boolean {
  return from === null || serviceOf(cluster, from) !== serviceOf(cluster, to);
}

function faultsOn({ cluster, faults }: Facts, links: readonly Link[]): readonly string[] {
  return faults
    .filter((fault) => links.some((link) => affects(cluster, fault, link)))
    .map(({ id }) => id);
}

function nodesOf({ file }: Cluster): readonly NodeId[] {
  return file.members.map(({ node }) => node);
}

/** Returns the links to this node from clients and from all nodes. */
function linksTo(cluster: Cluster, to: NodeId): readonly Link[] {
  return [null, ...nodesOf(cluster)].map((from) => ({ from, to }));
}

function sorted(nodes: readonly (string | null)[]): readonly string[] {
  return [...new Set(nodes.filter((node) => node !== null))].sort(byNumber);
}

// Traffic that does not pass through the proxy.

type Socket = OpenSocket<NodeId | typeof proxyName>;

export interface Bypass extends Link {
  readonly port: number;
  readonly ends: PortPair;
}

/**
 * The start of the ephemeral port range, which Linux and macOS use for sockets that only send, such as for
 * DNS.
 */
const firstEphemeralPort = 32_768;
const examplesMax = 3;
const peerAddresses = '{peers}, {members} or {peer-address}';

/** Creates the warning for bypasses between nodes that the caller has found. Undefined if there are none. */
export function warningAbout(
  cluster: Cluster,
  bypasses: readonly Bypass[],
): FaultWarning | undefined {
  return bypassWarnings({ cluster, faults: [] }, bypasses, peerAddresses)[0];
}

/** The connections that clients have opened to the nodes' own ports. */
export function directClients(cluster: Cluster): readonly PortPair[] {
  const { sockets } = listSockets(ownersIn(cluster), ['tcp']);
  return bypassesIn(cluster, sockets).flatMap(({ from, ends }) => (from === null ? [ends] : []));
}

function ownersIn(cluster: Cluster): ReadonlyMap<number, NonNullable<Socket['owner']>> {
  const owners = new Map<number, NonNullable<Socket['owner']>>(nodesByPid(cluster));
  const proxy = owners.size === 0 ? null : liveProcess(cluster.paths, proxyName);
  return proxy === null ? owners : owners.set(proxy.pid, proxyName);
}

function socketWarnings(facts: Facts, earlier?: readonly PortPair[]): readonly FaultWarning[] {
  const { cluster } = facts;
  const owners = ownersIn(cluster);
  if (owners.size === 0) return [];
  const { sockets, problem } = listSockets(owners, ['tcp', 'udp']);
  const bypasses = bypassesIn(cluster, sockets);
  const ofNodes = bypasses.filter(({ from }) => from !== null);
  const suspected = bypasses.filter(
    (link) =>
      link.from === null && !isProbeConnection(link.ends) && faultsOn(facts, [link]).length > 0,
  );
  // Report a direct client connection only if it appears in two listings. The readiness checks of dsys also
  // connect directly, but only for a moment.
  const lasting = suspected.length === 0 ? [] : (earlier ?? directClients(cluster));
  const ofClients = suspected.filter(({ ends }) => lasting.includes(ends));
  return [
    ...bypassWarnings(facts, ofNodes, peerAddresses),
    ...bypassWarnings(facts, ofClients, '{address}'),
    ...udpWarnings(facts, sockets),
    ...(problem === null ? [] : [uncheckedWarning(facts, problem)]),
  ];
}

/** Connections that a node has accepted from another node, or at its client port from a client. */
function bypassesIn(cluster: Cluster, sockets: readonly Socket[]): readonly Bypass[] {
  const tcp = sockets.filter(({ protocol }) => protocol === 'tcp');
  const byEnds = new Map(tcp.map((socket) => [`${socket.local}>${socket.remote}`, socket]));
  return nodesOf(cluster).flatMap((to) => {
    const own = tcp.filter(({ owner }) => owner === to);
    const listening = new Set(own.filter(({ remote }) => remote === 0).map(({ local }) => local));
    const { client } = ownPorts(cluster, to);
    return own.flatMap(({ local: port, remote }): Bypass[] => {
      const ends: PortPair = `${remote}>${port}`;
      const from = listening.has(port) ? byEnds.get(ends)?.owner : undefined;
      if (from === undefined || from === to || from === proxyName) return [];
      return from === null && port !== client ? [] : [{ from, to, port, ends }];
    });
  });
}

function bypassWarnings(
  facts: Facts,
  bypasses: readonly Bypass[],
  addresses: string,
): readonly FaultWarning[] {
  if (bypasses.length === 0) return [];
  const links = bypasses.map(
    ({ from, to, port }) => `${from ?? 'a client'} to ${to} at port ${port}`,
  );
  const canRedirect = bypasses.some(
    ({ from }) => from && !serviceOf(facts.cluster, from)?.redirects,
  );
  const advertise = `make the servers advertise and use ${addresses} instead of their own ports`;
  return [
    {
      kind: 'bypass',
      nodes: sorted(bypasses.flatMap(({ from, to }) => [from, to])),
      faults: faultsOn(facts, bypasses),
      message: `connections bypass the proxy, so network faults do not affect them: ${examples(links)}`,
      hint: canRedirect
        ? `give the service \`redirect: true\` in dsys.yaml, or ${advertise}`
        : advertise,
    },
  ];
}

function udpWarnings(facts: Facts, sockets: readonly Socket[]): readonly FaultWarning[] {
  const { cluster } = facts;
  const bound = nodesOf(cluster).flatMap((node) => {
    if (serviceOf(cluster, node)?.ignoresUdp) return [];
    const own = sockets.filter(({ owner, remote }) => owner === node && remote === 0);
    const isChosen = (port: number): boolean =>
      port < firstEphemeralPort ||
      own.some(({ protocol, local }) => protocol === 'tcp' && local === port);
    return own
      .filter(({ protocol, local }) => protocol === 'udp' && isChosen(local))
      .map(({ local }) => ({ node, text: `${node} at port ${local}` }));
  });
  if (bound.length === 0) return [];
  const places = bound.map(({ text }) => text);
  return [
    {
      kind: 'udp',
      nodes: sorted(bound.map(({ node }) => node)),
      faults: faultsOn(
        facts,
        bound.flatMap(({ node }) => linksTo(cluster, node)),
      ),
      message: `the proxy forwards only TCP, but nodes listen for UDP: ${examples(places)}`,
      hint: 'make the servers use TCP, or set `ignoreUdp: true` if no data travels over UDP',
    },
  ];
}

function uncheckedWarning({ cluster, faults }: Facts, problem: string): FaultWarning {
  return {
    kind: 'unchecked',
    nodes: cluster.nodes,
    faults: faults.map(({ id }) => id),
    message: `cannot check whether connections bypass the proxy: ${problem}`,
    hint: 'run the servers as the same user as dsys; outside of Linux, lsof must work',
  };
}

function examples(texts: readonly string[]): string {
  return listSome([...new Set(texts)].sort(), examplesMax);
}

// Faults that have nothing to hit.

function idleWarnings(
  cluster: Cluster,
  fault: ActiveFault,
  state: ProxyState | null,
): readonly FaultWarning[] {
  const { id, effect } = fault;
  const name = `${id} ${describeEffect(effect)}`;
  if (effect.kind === 'clients')
    return state === null ? [] : clientlessWarnings(cluster, { id, name, ...effect }, state.calls);
  if (!isNetworkEffect(effect) || effect.kind === 'corrupt') return [];
  if (effect.kind === 'lose' && effect.links === undefined) return [];
  const links = nodesOf(cluster)
    .flatMap((node) => linksTo(cluster, node))
    .filter((link) => affects(cluster, fault, link));
  const isUsed = ({ from, to }: Link, call: Call): boolean =>
    call.to === to &&
    (typeof call.from === 'object' ? call.from.node === from : call.from === 'peers');
  const hint = 'it affects only links between nodes; for clients, use a clients fault';
  if (links.length === 0) {
    const message = `${name} has no effect: there is no link that it could affect`;
    return [{ kind: 'no-links', nodes: cluster.nodes, faults: [id], message, hint }];
  }
  // Warn about unused links only for a user's own servers. The members of `--engine etcd` always connect to
  // each other through the proxy.
  if (state === null || !cluster.file.servers) return [];
  if (links.some((link) => state.calls.some((call) => isUsed(link, call)))) return [];
  const message = `${name} has had no effect so far: no connection on its links has passed through the proxy`;
  return [
    { kind: 'no-traffic', nodes: sorted(links.map(({ to }) => to)), faults: [id], message, hint },
  ];
}

/**
 * Warns about a stream fault that has had no effect although its connections exist. They may have carried too
 * few bytes, or not the text that the fault looks for.
 */
function unmatchedWarnings(
  cluster: Cluster,
  fault: ActiveFault,
  state: ProxyState | null,
): readonly FaultWarning[] {
  const { id, effect } = fault;
  if (!isStreamEffect(effect) || state === null) return [];
  const hasMatched =
    effect.kind === 'lose'
      ? lostBy(cluster, effect) > 0
      : state.matched.some((each) => isDeepStrictEqual(each, effect));
  if (hasMatched) return [];
  const [reason, hint] =
    effect.kind === 'lose'
      ? [
          'no request contained the text',
          'check its spelling and case; it is not found in encrypted traffic',
        ]
      : [
          'it has not changed any connection',
          'check its direction, its size and its choice of connections',
        ];
  const links = nodesOf(cluster).flatMap((node) => linksTo(cluster, node));
  const nodes = sorted(links.filter((link) => affects(cluster, fault, link)).map(({ to }) => to));
  const message = `${id} ${describeEffect(effect)} has had no effect so far: ${reason}`;
  return [{ kind: 'no-traffic', nodes, faults: [id], message, hint }];
}

/** Warns if a client fault has no clients to hit. Nodes of the same service do not count as clients. */
function clientlessWarnings(
  cluster: Cluster,
  { id, name, node, how }: Readonly<{ id: string; name: string; node: NodeId; how: string }>,
  calls: readonly Call[],
): readonly FaultWarning[] {
  if (!cluster.file.servers || !cluster.nodes.includes(node)) return [];
  const own = calls.filter(({ to }) => to === node);
  const isClient = ({ from }: Call): boolean =>
    typeof from === 'object'
      ? isOfClient(cluster, { from: from.node, to: node })
      : from === 'clients';
  if (own.some(isClient)) return [];
  const { client } = ownPorts(cluster, node);
  const callers = sorted(
    own.map(({ from, target }) =>
      typeof from === 'object' && from.node !== node && target === client ? from.node : null,
    ),
  );
  // A fault on all nodes has hit if clients use any of them. A closed port does not see who is refused.
  const isInService = ({ to }: Call) => serviceOf(cluster, to) === serviceOf(cluster, node);
  const mayHaveHit = how === 'refuse' || calls.some((call) => isInService(call) && isClient(call));
  if (callers.length === 0 && mayHaveHit) return [];
  const [reason, hint] =
    callers.length === 0
      ? [`no client has connected to ${node}`, 'let the clients connect through the proxy']
      : [
          `only nodes have connected to ${node} (${callers.join(', ')})`,
          'between the nodes of one service, use split, slow or flaky',
        ];
  return [
    {
      kind: 'no-traffic',
      nodes: [node],
      faults: [id],
      message: `${name} has had no effect so far: ${reason}`,
      hint,
    },
  ];
}

// What the proxy and the signals could not do.

/**
 * May a connection to a shared address of this node come from another node? One with `redirect` uses
 * addresses of its own instead, except for that of the leader.
 */
function mayBeCalledByNode(cluster: Cluster, callee: string): boolean {
  const others = cluster.nodes.filter((node) => node !== callee);
  const isRedirected = (node: string) => serviceOf(cluster, node)?.redirects;
  const hasOwnAddresses = upstreamOf(cluster, callee) === null && others.every(isRedirected);
  return !hasOwnAddresses || hasLeaderAddress(cluster.file.servers);
}

function proxyWarnings(facts: Facts, { guesses, lostRoutes }: ProxyState): readonly FaultWarning[] {
  const doubtful = guesses.filter(({ to }) => mayBeCalledByNode(facts.cluster, to));
  const guessed = doubtful.map(({ to, asClient, reason }): FaultWarning => {
    const guess = asClient ? 'a client, so it may have crossed a cut' : 'a node on the worst link';
    return {
      kind: 'unknown-caller',
      nodes: [to],
      faults: faultsOn(facts, linksTo(facts.cluster, to)),
      message: `the caller of a connection to ${to} is unknown (${reason}) and was treated as ${guess}`,
      hint: 'the addresses in {peers} need no lookup',
    };
  });
  const lost = lostRoutes.map(({ to, port }): FaultWarning => {
    const message = `the proxy cannot listen on port ${port}, an address of ${to}`;
    const hint = 'stop the program that has taken the port';
    return { kind: 'port-lost', nodes: [to], faults: [], message, hint };
  });
  return [...guessed, ...lost];
}

function pauseWarnings({ paths, nodes }: Cluster): readonly FaultWarning[] {
  return nodes.flatMap((node): FaultWarning[] => {
    const record = liveProcess(paths, node);
    if (record === null || recordedProcess(record).condition !== 'paused') return [];
    const members = new ProcessTree(record).members();
    const pids = members
      .filter(({ isPaused, isBlocked }) => !isPaused && !isBlocked)
      .map(({ pid }) => pid);
    if (pids.length === 0) return [];
    const message = `${node} is paused, but some of its processes still run: pid ${pids.join(', ')}`;
    const hint = 'run the servers as the same user as dsys, and pause them only with dsys';
    return [{ kind: 'not-paused', nodes: [node], faults: [], message, hint }];
  });
}
