// Faults on real servers, observed through their own clients. Needs PostgreSQL (Debian's layout, or on PATH),
// redis-server, redis-cli and lsof. As root, PostgreSQL runs as the user nobody.

import { once } from 'node:events';
import { chmodSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { execa } from 'execa';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { listSockets } from '../../src/cluster/ports/port-occupant.ts';
import { processFacts } from '../../src/cluster/processes/processes.ts';
import { startCluster, type TestCluster } from '../../src/harness/testing/testing.ts';
import { eventually } from '../commands/lab.ts';

const timeoutMs = 200_000;
const portOf = (address = ''): string => address.split(':')[1] ?? '';

describe('PostgreSQL with two replicas', () => {
  const debian = '/usr/lib/postgresql';
  const bin = existsSync(debian) ? join(debian, readdirSync(debian).at(-1) ?? '', 'bin') : '';
  const asUser =
    process.getuid?.() === 0 ? ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'] : [];
  /** The replicas share the peer address of node1, so the proxy must tell their processes apart. */
  const script = `
    PATH="$1:$PATH"; cd "$2"; primary=\${DSYS_MEMBERS%%,*}
    case "$DSYS_NODE $(ls -d $DSYS_NODE 2>&-)" in
      'node1 ') initdb --no-sync --auth trust --username dsys node1 ;;
      *' ') while ! pg_basebackup --no-sync --write-recovery-conf --checkpoint fast --pgdata $DSYS_NODE \\
              --dbname "postgres://dsys@\${primary#*=}?application_name=$DSYS_NODE"; do sleep 0.2; done ;;
    esac
    exec postgres -D $DSYS_NODE -p $DSYS_PORT -h 127.0.0.1 -k '' -F \\
      --wal_keep_size=256MB --dynamic_shared_memory_type=mmap`;
  let cluster: TestCluster;
  let directory: string;

  const psqlArguments = (node: number) => [
    `postgres://dsys@${cluster.addresses[node - 1]}/postgres`,
    '-XAtq',
  ];
  const query = async (node: number, sql: string) =>
    (await execa(join(bin, 'psql'), [...psqlArguments(node), '-c', sql], { reject: false })).stdout;
  const has = async (node: number, note: string) =>
    (await query(node, `select count(*) from notes where note = '${note}'`)) === '1';
  const insert = (note: string) => `insert into notes values ('${note}');`;

  /** An open connection to the primary, and the process that serves it. */
  async function openSession() {
    const psql = execa(join(bin, 'psql'), psqlArguments(1), { reject: false });
    onTestFinished(() => void psql.kill('SIGKILL'));
    const lines: string[] = [];
    createInterface({ input: psql.stdout }).on('line', (line) => lines.push(line));
    const send = (sql: string) => psql.stdin.write(`${sql}\n`);
    send('select pg_backend_pid();');
    await eventually(() => lines.length > 0);
    return { psql, send, backend: Number(lines.shift()), lines };
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'dsys-postgres-'));
    chmodSync(directory, 0o777);
    const command = [...asUser, 'sh', '-c', script, 'sh', bin, directory];
    cluster = await startCluster({ command, timeoutMs });
    await eventually(
      async () => (await query(1, 'select count(*) from pg_stat_replication')) === '2',
    );
    await query(1, 'create table notes (note text)');
  });
  afterEach(() => cluster.heal());
  afterAll(async () => {
    // Only a server that stops in order removes its shared memory.
    const env = { DSYS_HOME: cluster.home };
    await execa(process.execPath, ['bin/dsys.js', 'down', '--timeout', '200s'], { env });
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  test('a split holds back only the replica that it cuts off', async () => {
    await cluster.split('node3');
    await query(1, insert('split'));
    await eventually(() => has(2, 'split'));
    expect([await has(3, 'split'), await cluster.warnings()]).toEqual([false, []]);
    await cluster.heal();
    await eventually(() => has(3, 'split'));
  });

  test('a paused primary answers nothing on an open connection', async () => {
    const { send, backend, lines } = await openSession();
    await cluster.pause('node1');
    send(`${insert('pause')} select 'done';`);
    expect([await has(2, 'pause'), await has(3, 'pause'), lines]).toEqual([false, false, []]);
    expect(processFacts(backend).condition).toBe('paused');
    await cluster.start();
    await eventually(async () => lines.includes('done') && (await has(2, 'pause')));
  });

  test('a killed primary commits nothing, and starts again', async () => {
    const { psql, send, backend } = await openSession();
    // A backend that computes does not notice the death of its parent.
    send(`do $$ begin ${insert('kill')} loop end loop; end $$;`);
    const writing = `select backend_xid is not null from pg_stat_activity where pid = ${backend}`;
    await eventually(async () => (await query(1, writing)) === 't');
    await cluster.kill('node1');
    expect(processFacts(backend).condition).toBe('gone');
    expect((await psql).stderr).toContain('connection to server was lost');
    await cluster.start();
    await eventually(() => has(1, 'pause'));
    expect(await has(1, 'kill')).toBe(false);
  });
});

describe('Redis Cluster', () => {
  const announcing = `--cluster-announce-ip 127.0.0.1 --cluster-announce-port \${DSYS_ADDRESS#*:} \\
    --cluster-announce-bus-port \${DSYS_PEER_ADDRESS#*:}`;
  const redis = async (address: string | undefined, ...words: string[]) =>
    (await execa('redis-cli', ['-p', portOf(address), ...words])).stdout;

  async function open(flags: string): Promise<TestCluster> {
    const line = `exec redis-server --bind 127.0.0.1 --port {port} --dir {dir} --cluster-enabled yes \\
      --cluster-node-timeout 2000 ${flags}`;
    const cluster = await startCluster({ command: ['sh', '-c', line], timeoutMs });
    onTestFinished(() => cluster.stop());
    await execa('redis-cli', ['--cluster', 'create', ...cluster.addresses, '--cluster-yes']);
    return cluster;
  }

  test('with its default settings bypasses the proxy, and a split says so', async () => {
    const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
    onTestFinished(() => emitWarning.mockRestore());
    const cluster = await open('--cluster-port {peer-port}');
    await eventually(async () => (await cluster.warnings())[0]?.nodes.length === 3);
    await cluster.split('node1');
    expect(emitWarning).toHaveBeenCalledWith(
      expect.stringContaining('bypass the proxy'),
      expect.anything(),
    );
    expect(await cluster.warnings()).toContainEqual(
      expect.objectContaining({ kind: 'bypass', faults: ['f1'] }),
    );
  });

  test('that announces the addresses of the proxy notices a split, without a warning', async () => {
    const cluster = await open(`--cluster-port {peer-port} ${announcing}`);
    await cluster.split('node1');
    const failed = new RegExp(`${cluster.addresses[0]}@\\S+ master,fail `);
    await eventually(async () =>
      failed.test(await redis(cluster.addresses[1], 'cluster', 'nodes')),
    );
    expect(await cluster.warnings()).toEqual([]);
  });
});

test('lsof lists sockets as /proc does', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  expect(listSockets(new Map([[process.pid, 'me']]), ['tcp', 'udp'], 'darwin')).toEqual({
    sockets: expect.arrayContaining([{ protocol: 'tcp', local: port, remote: 0, owner: 'me' }]),
    problem: null,
  });
});
