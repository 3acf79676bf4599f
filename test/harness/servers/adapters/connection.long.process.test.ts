// Calls of one connection can overlap, as they do when a run looks for traffic that bypasses its faults.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { clusterPaths } from '../../../../src/foundation/home/home.ts';
import { readCluster } from '../../../../src/harness/cluster/cluster.ts';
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
