// An adapter's connections while a run looks for traffic that bypasses its faults. Their calls can overlap.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readCluster } from '../../../../src/cluster/cluster.ts';
import { directClients, faultWarnings } from '../../../../src/cluster/faults/fault-warnings.ts';
import { clusterPaths } from '../../../../src/foundation/home/home.ts';
import { withAdapter } from '../../../../src/harness/servers/adapters/adapter-thread.ts';
import { AdapterConnection } from '../../../../src/harness/servers/adapters/connection.ts';
import { serversOf } from '../../../../src/harness/servers/endpoints.ts';
import { startCluster } from '../../../../src/harness/testing/testing.ts';
import { server } from '../../proxy/test-server.ts';

/** A write hangs until the next read, and then fails. A read returns the number of its client. */
const source = `let opened = 0;
  let failWrite;
  const write = () => new Promise((_, reject) => (failWrite = reject));
  function read({ number }) {
    failWrite?.(new Error('too late'));
    return String(number);
  }
  export default {
    open: () => ({ number: ++opened }),
    timeoutMs: 60_000,
    workloads: { register: { read, write } },
  };`;

async function withConnection(work: (connection: AdapterConnection) => Promise<void>) {
  await using running = await startCluster({ command: server, nodes: 1, timeoutMs: 200_000 });
  const cluster = readCluster(clusterPaths('test', running.home));
  const adapter = { path: join(running.home, 'adapter.mjs'), project: running.home };
  writeFileSync(adapter.path, source);
  await withAdapter({ ...serversOf(cluster), adapter }, async (loaded) => {
    await work(new AdapterConnection(loaded, cluster, 'node1'));
    expect(loaded.thread.bug).toBeNull();
  });
}

const read = (connection: AdapterConnection) => connection.call('register.read', ['key']);

test('a late error of one client does not close the next one', () =>
  withConnection(async (connection) => {
    expect(await read(connection)).toBe('1');
    const late = connection.call('register.write', ['key', 'value']).catch((error) => error);
    await connection.close();
    expect(await read(connection)).toBe('2');
    expect(await late).toMatchObject({ message: 'too late', outcome: 'unknown' });
    expect(await read(connection)).toBe('2');
  }));

test('a client that is closed while it connects gets no call', () =>
  withConnection(async (connection) => {
    const first = read(connection).catch((error) => error);
    await connection.close();
    expect(await first).toMatchObject({ outcome: 'failed' });
    expect(await read(connection)).toBe('2');
  }));

/** All clients share the socket of the first, like a pool that never closes its connections. */
const pooling = `import { once } from 'node:events';
  import { connect } from 'node:net';
  let socket;
  const ask = (result) => () => (socket.write('a'), once(socket, 'data').then(() => result));
  export default {
    open: ({ address }) => void (socket ??= connect(address.split(':')[1], '127.0.0.1')),
    isLeader: ask(true),
    timeoutMs: 60_000,
    workloads: { register: { read: ask(null), write: ask(null) } },
  };`;

test('the pooled connection of a probe bypasses a fault only once a workload uses it', async () => {
  const echo = `require('net').createServer((c) => c.on('error', () => {}).pipe(c)).listen({port})`;
  const command = [process.execPath, '-e', echo];
  await using running = await startCluster({ command, nodes: 1, timeoutMs: 200_000 });
  const cluster = readCluster(clusterPaths('test', running.home));
  const adapter = { path: join(running.home, 'adapter.mjs'), project: running.home };
  writeFileSync(adapter.path, pooling);
  await running.clients('refuse', 'node1');
  const bypasses = () => faultWarnings(cluster).filter(({ kind }) => kind === 'bypass');
  await withAdapter({ ...serversOf(cluster), adapter }, async (loaded) => {
    await new AdapterConnection(loaded, cluster, 'node1', { isDirect: true }).call('isLeader');
    expect(directClients(cluster)).toHaveLength(1);
    expect(bypasses()).toEqual([]);
    await read(new AdapterConnection(loaded, cluster, 'node1'));
    expect(bypasses()).toHaveLength(1);
    await expect(running.stop()).rejects.toThrow('bypass the proxy');
  });
});
