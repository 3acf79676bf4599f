// The process of a Redis gateway: `--port PORT --home CLUSTER_DIRECTORY --node redis.gateway`. It reads and
// confirms faults.json exactly as a node does.

import { basename, dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { nodeId } from '../core/model/ids.ts';
import { openClientWithFacts } from '../database/client/open-client.ts';
import { systemClock as clock } from '../database/node/clock.ts';
import { FaultPlayer } from '../database/node/fault-player.ts';
import { lossesIn } from '../database/node/loss-counter.ts';
import { gatewayClient } from '../foundation/faults/losses.ts';
import { followJumps } from '../foundation/home/clock-file.ts';
import { admits } from '../foundation/home/other-users.ts';
import { mapUncaughtErrors } from '../foundation/stack-traces.ts';
import { GatewayFaults } from './faults.ts';
import { jumps, type Store } from './keyspace.ts';
import { RedisServer } from './server.ts';
import { Gateway } from './session.ts';
import { storageLimits } from './storage/changes.ts';

const tickMs = 500;
const sweepMs = 10_000;

mapUncaughtErrors();
const text = { type: 'string' } as const;
const { values } = parseArgs({ options: { port: text, home: text, node: text } });
const { port = '', home = '', node = '' } = values;

jumps.aheadMs = followJumps(home, Date.now);
const cluster = { cluster: basename(home), home: dirname(home), name: gatewayClient };
const { db, kind } = await openClientWithFacts(cluster);
/** By default, a transaction of etcd has at most 128 operations. */
const etcdLimits = { ...storageLimits, sharedKeysMax: 128 };
/** Has no `incr`, which on etcd would add to a value that has expired but is not deleted yet. */
const etcdStore: Store = {
  get: db.get.bind(db),
  put: db.put.bind(db),
  del: db.del.bind(db),
  scan: db.scan.bind(db),
  watch: db.watch.bind(db),
  transaction: db.transaction.bind(db),
};
const gateway = kind === 'etcd' ? new Gateway(etcdStore, etcdLimits) : new Gateway(db);
const server = new RedisServer(gateway, new GatewayFaults(node, lossesIn(home)), (socket) =>
  admits({ root: home }, socket),
);
const faults = new FaultPlayer({
  home,
  self: nodeId(node),
  clock,
  transport: server,
  log,
  whenInEffect: setImmediate,
});
await server.start(Number(port));
server.listener.on('error', ({ message }) => log(message));
process.on('SIGUSR2', () => faults.onSignal());
process.once('SIGTERM', () => process.exit());
faults.read();
log(`listening at 127.0.0.1:${port}`);
setInterval(() => faults.onTick(), tickMs);
setInterval(() => server.listen(), tickMs);
setInterval(() => void gateway.database.logs.sweep(), sweepMs);

function log(line: string): void {
  console.log(`${new Date().toISOString()} ${line}`);
}
