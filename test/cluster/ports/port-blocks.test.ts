// Tests port blocks and how the process that uses a port is found. Uses sockets with ports chosen
// by the system.

import { type AddressInfo, createServer, type Server } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  addressesAt,
  assertPortsFree,
  blockPorts,
  blockSize,
  blocksOverlap,
  busyPorts,
  metricsPorts,
  nodePorts,
} from '../../../src/cluster/ports/port-blocks.ts';
import { listeningInodes, portOccupant } from '../../../src/cluster/ports/port-occupant.ts';
import { metricsPortOf } from '../../../src/foundation/wire/cluster-file.ts';

let server: Server;
let port: number;

beforeEach(async () => {
  server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  port = (server.address() as AddressInfo).port;
});

afterEach(async () => {
  await new Promise((resolve) => server.close(resolve));
});

describe('a port block', () => {
  it('has 40 ports, or three per node if that is more', () => {
    expect(blockSize(3)).toBe(40);
    expect(blockSize(14)).toBe(42);
    expect(blockPorts(7400, 3)).toHaveLength(40);
  });

  it('contains three ports for each node', () => {
    expect(nodePorts(7400, 1)).toEqual({ peer: 7400, client: 7401, bulk: 7402 });
    expect(nodePorts(7400, 3)).toEqual({ peer: 7406, client: 7407, bulk: 7408 });
  });

  it('has a port for the metrics of each of its first ten nodes', () => {
    const portOf = (number: number, nodes = 3): number | null =>
      metricsPortOf(
        { basePort: 7400, ...metricsPorts(7400, nodes) },
        { addresses: addressesAt(nodePorts(7400, number).peer) },
      );
    expect([1, 3, 10].map((number) => portOf(number))).toEqual([7430, 7432, 7439]);
    expect([portOf(11), portOf(31), portOf(1, 11)]).toEqual([null, null, null]);
    // In a cluster from before, these ports may belong to the next cluster.
    expect(metricsPortOf({ basePort: 7400 }, { addresses: addressesAt(7400) })).toBe(null);
  });

  it('overlaps another block only if they share a port', () => {
    const block = (basePort: number) => ({ basePort, nodes: 3 });
    expect(blocksOverlap(block(7400), block(7440))).toBe(false);
    expect(blocksOverlap(block(7400), block(7439))).toBe(true);
    expect(blocksOverlap(block(7439), block(7400))).toBe(true);
  });
});

describe('a port in use', () => {
  it('is found together with the process and its command', async () => {
    expect(await busyPorts([port])).toEqual([port]);
    const occupant = await portOccupant(port);
    expect(occupant?.pid).toBe(process.pid);
    expect(occupant?.command).not.toBe('');
  });

  it('is reported as port-busy with pid, command and a hint', async () => {
    const failure = await assertPortsFree([port]).catch((cause: unknown) => cause);
    expect(failure).toMatchObject({
      code: 'port-busy',
      exitCode: 5,
      details: { port, pid: process.pid },
    });
    expect(String(failure)).toContain(`pid ${process.pid}`);
  });

  it('is free again after the socket was closed', async () => {
    await new Promise((resolve) => server.close(resolve));
    expect(await busyPorts([port])).toEqual([]);
    server = createServer();
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  });
});

describe('/proc/net/tcp', () => {
  const table = [
    '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode',
    '   0: 0100007F:1CE8 00000000:0000 0A 00000000:00000000 00:00000000 00000000  0 0 4242 1 0 100',
    '   1: 0100007F:1CE8 0100007F:9999 01 00000000:00000000 00:00000000 00000000  0 0 4243 1 0 100',
  ].join('\n');

  it('contains the inode of the listening socket', () => {
    expect(listeningInodes(table, 7400)).toEqual(['4242']);
    expect(listeningInodes(table, 7401)).toEqual([]);
  });
});
