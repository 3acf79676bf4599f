// Who is at the other end of a connection. test/peers/other-users.test.ts tries the servers as a second user.

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { isRoot, nobody } from '../../src/foundation/nobody.ts';
import { isFromOwner, usersFromLsof } from '../../src/foundation/peer-user.ts';

/** Returns the server's end of the connection that `open` makes. */
async function accept(open: (port: number) => unknown): Promise<Socket> {
  const server = createServer({ pauseOnConnect: true });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const accepted = once(server, 'connection');
  await open((server.address() as AddressInfo).port);
  const [socket] = await accepted;
  server.close();
  onTestFinished(() => void socket.destroy());
  return socket;
}

/** A client of the user nobody, which then runs this command. */
function asNobody(port: number, command: string) {
  const script = `exec 3<>/dev/tcp/127.0.0.1/${port}; ${command}`;
  return spawn('bash', ['--norc', '-c', script], { ...nobody, cwd: '/', stdio: 'ignore' });
}

it.each(['127.0.0.1', '::ffff:127.0.0.1'])('the owner is recognized at %s', async (host) => {
  const socket = await accept((port) => connect(port, host).on('error', () => undefined));
  expect(await isFromOwner(socket)).toBe(true);
});

it('the owner is recognized after it has finished sending', async () => {
  const send = (port: number) =>
    connect(port, '127.0.0.1')
      .on('error', () => undefined)
      .end('x');
  expect(await isFromOwner(await accept((port) => once(send(port), 'finish')))).toBe(true);
});

describe.runIf(isRoot())('another user', () => {
  it('is refused, unless it counts as the owner', async () => {
    const socket = await accept((port) => asNobody(port, 'read <&3'));
    expect([await isFromOwner(socket), await isFromOwner(socket, [nobody.uid])]).toEqual([
      false,
      true,
    ]);
  });

  it('is refused after closing its socket, which the kernel then shows as that of root', async () => {
    const socket = await accept((port) => once(asNobody(port, 'echo x >&3'), 'exit'));
    expect(await isFromOwner(socket)).toBe(false);
  });
});

it.skipIf(spawnSync('lsof', ['-v']).error)('lsof finds the owner too', async () => {
  const socket = await accept((port) => connect(port, '127.0.0.1').on('error', () => undefined));
  expect(await isFromOwner(socket, [], usersFromLsof)).toBe(true);
});
