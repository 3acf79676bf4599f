// Every cluster reserves a block of 40 ports. Node i initially has the three ports from base + 3(i −
// 1), and serves its metrics at base + 30 + (i − 1). Nodes that join later take free ports of the
// block, or of a further block, so the ports of a member are always read from its addresses.

import { connect, createServer } from 'node:net';
import { basename, dirname } from 'node:path';
import type { Addresses } from '../../core/model/control-row.ts';
import { type Advice, advice, DsysError, dsys } from '../../foundation/errors.ts';
import { homeDirectory } from '../../foundation/home/home.ts';
import { nodeOfCommand } from '../../foundation/running-programs.ts';
import { portsPerNode } from '../../foundation/wire/cluster-file.ts';
import { type Occupant, occupantText, portOccupant } from './port-occupant.ts';
import { highestPort, lowestPort, reserveRandomPorts } from './reservations.ts';

export const defaultBasePort = 7400;
const nodesPerBlock = 10;
/** The ports of a block that are for nodes. The rest are for metrics. */
const nodePortsPerBlock = nodesPerBlock * portsPerNode;
const blockPortsMin = nodePortsPerBlock + nodesPerBlock;

/** The hint for a new cluster whose ports are in use. */
export const useOtherPorts = advice`use other ports: ${dsys`up --base-port N`}`;

export interface PortBlock {
  readonly basePort: number;
  readonly nodes: number;
}

interface NodePorts {
  readonly peer: number;
  readonly client: number;
  readonly bulk: number;
}

/** Initial ports of a node; numbers start at 1. */
export function nodePorts(basePort: number, number: number): NodePorts {
  const peer = basePort + portsPerNode * (number - 1);
  return { peer, client: peer + 1, bulk: peer + 2 };
}

/** Addresses of a node with this first port. */
export function addressesAt(port: number): Addresses {
  const address = (offset: number): string => `tcp://127.0.0.1:${port + offset}`;
  return { peer: address(0), client: address(1), bulk: address(2) };
}

/**
 * First of the ports for metrics, for cluster.json. Absent if the nodes need all ports of the block;
 * then each serves its metrics at any free port.
 */
export function metricsPorts(basePort: number, nodes: number): { metricsPort?: number } {
  return nodes > nodesPerBlock ? {} : { metricsPort: basePort + nodePortsPerBlock };
}

export function portsOfAddresses({ peer, client, bulk }: Addresses): number[] {
  return [peer, client, bulk].map((address) => Number(/:(\d+)$/.exec(address)?.[1] ?? 0));
}

/** All blocks that contain one of these ports. */
export function blocksOf(basePort: number, ports: readonly number[]): PortBlock[] {
  const outside = ports.filter((port) => port < basePort || port >= basePort + nodePortsPerBlock);
  const others = [...outside].sort((a, b) => a - b);
  const blocks: PortBlock[] = [{ basePort, nodes: nodesPerBlock }];
  for (const port of others) {
    const last = blocks.at(-1);
    if (last === undefined || port < last.basePort || port >= last.basePort + nodePortsPerBlock)
      blocks.push({ basePort: port, nodes: nodesPerBlock });
  }
  return blocks;
}

/** First of three free ports in the block, or null. `taken` ports belong to members. */
export async function freePlace(
  basePort: number,
  taken: readonly number[],
): Promise<number | null> {
  for (let number = 1; number <= nodesPerBlock; number++) {
    const { peer, client, bulk } = nodePorts(basePort, number);
    const ports = [peer, client, bulk];
    if (ports.some((port) => taken.includes(port))) continue;
    if ((await busyPorts(ports)).length === 0) return peer;
  }
  return null;
}

/** Number of ports that a cluster of this size reserves. */
export function blockSize(nodes: number): number {
  return Math.max(blockPortsMin, portsPerNode * nodes);
}

export function blocksOverlap(a: PortBlock, b: PortBlock): boolean {
  return (
    a.basePort < b.basePort + blockSize(b.nodes) && b.basePort < a.basePort + blockSize(a.nodes)
  );
}

/** All ports of the block, including those reserved for later nodes. */
export function blockPorts(basePort: number, nodes: number): number[] {
  return portsFrom(basePort, blockSize(nodes));
}

export function portsFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, offset) => first + offset);
}

/** The ports that are in use on the loopback interface. */
export async function busyPorts(ports: readonly number[]): Promise<number[]> {
  const free = await Promise.all(ports.map(isFree));
  return ports.filter((_, index) => free[index] !== true);
}

/**
 * Returns the first port of the first free block. Blocks of other clusters, even those of other users, are
 * skipped. If a program other than dsys uses a port, this rejects instead, because the user may want to know.
 */
export async function chooseBlock(
  nodes: number,
  taken: readonly PortBlock[],
  first = defaultBasePort,
): Promise<number> {
  const step = blockSize(nodes);
  for (let basePort = first; basePort + step < 65_536; basePort += step) {
    if (taken.some((other) => blocksOverlap({ basePort, nodes }, other))) continue;
    const [busy] = await busyPorts(blockPorts(basePort, nodes));
    if (busy === undefined) return basePort;
    const occupant = await portOccupant(busy);
    if (occupant !== null && nodeOfCommand(occupant.command) === null)
      await assertPortsFree([busy]);
  }
  throw new DsysError({
    code: 'port-busy',
    message: `no free block of ${step} ports at or above ${first}`,
    hint: [
      advice`delete unused clusters (${dsys`ls`}, ${dsys`rm NAME`}), `,
      advice`or use other ports: ${dsys`up --base-port 20000`}`,
    ],
  });
}

const triesMax = 50;

/**
 * The first port of a random free block, below the range that the system uses for outgoing
 * connections. The block is reserved until this process ends, or `releasePorts` is called for the
 * directory `owner`.
 */
export async function randomBlock(
  size = blockPortsMin,
  { owner = '', taken = [] }: { owner?: string; taken?: readonly PortBlock[] } = {},
): Promise<number> {
  for (let tries = 0; tries < triesMax; tries++) {
    // Reserve first, because the check binds each port for a moment, which could make another node fail.
    const reservation = await reserveRandomPorts(size, owner);
    if (reservation === null) continue;
    const { first } = reservation;
    // Also avoid the port right after a block, which may belong to a Redis gateway.
    const overlaps = ({ basePort, nodes }: PortBlock): boolean =>
      first <= basePort + blockSize(nodes) && basePort < first + size;
    if (!taken.some(overlaps) && (await busyPorts(portsFrom(first, size))).length === 0)
      return first;
    reservation.release();
  }
  throw new DsysError({
    code: 'port-busy',
    message: `no block of ${size} free ports between ${lowestPort} and ${highestPort}`,
    hint: 'end other clusters, then try again',
  });
}

/**
 * Rejects with `port-busy` and the pid and command of the process that listens. `alternative` is
 * what the user can do instead of stopping it.
 */
export async function assertPortsFree(
  ports: readonly number[],
  alternative: Advice = '',
): Promise<void> {
  const [port] = await busyPorts(ports);
  if (port === undefined) return;
  const occupant = await portOccupant(port);
  const stop = howToStop(occupant);
  throw new DsysError({
    code: 'port-busy',
    message: `port ${port} is in use by ${occupantText(occupant)}`,
    hint: alternative === '' ? stop : advice`${stop}, or ${alternative}`,
    details: { port, pid: occupant?.pid ?? null, command: occupant?.command ?? null },
  });
}

/**
 * Says how to free the port. If a dsys node holds it, killing it is not suggested, because its cluster
 * would reuse the port.
 */
function howToStop(occupant: Occupant | null): Advice {
  if (occupant === null) return 'stop it';
  const owner = nodeOfCommand(occupant.command);
  if (owner === null) return `stop it (kill ${occupant.pid})`;
  const home = dirname(owner.clusterRoot);
  const name = basename(owner.clusterRoot);
  const place = home === homeDirectory() ? '' : `DSYS_HOME='${home}' `;
  return advice`stop its cluster: ${place}${dsys`down --name ${name}`}`;
}

async function isFree(port: number): Promise<boolean> {
  return (await canBind(port)) && !(await isAnswered(port));
}

function canBind(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => {
      server.close(() => resolve(true));
    });
  });
}

/**
 * Does any program accept connections on this port? Trying to bind the port is not enough: on macOS, binding
 * 127.0.0.1 succeeds even if another program listens on all addresses, and would steal its clients. A TCP
 * socket can connect to itself on an unused port, which does not count.
 */
export function isAnswered(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ port, host: '127.0.0.1' });
    socket.once('error', () => resolve(false));
    socket.once('connect', () => {
      resolve(socket.localPort !== port);
      socket.destroy();
    });
  });
}
