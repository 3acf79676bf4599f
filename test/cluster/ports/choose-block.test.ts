// Tests which port block a new cluster gets if the first one is in use.

import { type AddressInfo, createServer, type Server } from 'node:net';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { chooseBlock } from '../../../src/cluster/ports/port-blocks.ts';
import { type Occupant, portOccupant } from '../../../src/cluster/ports/port-occupant.ts';

vi.mock('../../../src/cluster/ports/port-occupant.ts', async (original) => ({
  ...(await original<object>()),
  portOccupant: vi.fn(),
}));

let server: Server;
let port: number;

beforeEach(async () => {
  server = createServer();
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  port = (server.address() as AddressInfo).port;
});
afterEach(() => new Promise((resolve) => server.close(resolve)));

function choose(occupant: Occupant | null): Promise<number> {
  vi.mocked(portOccupant).mockResolvedValue(occupant);
  return chooseBlock(1, [], port);
}

it('skips ports of a node from an unknown cluster', async () => {
  const command = 'node /opt/dsys/bin/node.cjs --home /home/b/.dsys/lab --node node1';
  expect(await choose({ pid: 7, command })).toBeGreaterThan(port);
});

it('skips ports of a process that only another user may inspect, because it may be a node', async () => {
  expect(await choose(null)).toBeGreaterThan(port);
});

it('fails for other programs, because the user may want to know about them', async () => {
  await expect(choose({ pid: 7, command: 'etcd' })).rejects.toMatchObject({
    code: 'port-busy',
    message: expect.stringContaining('pid 7 (etcd)'),
  });
});
