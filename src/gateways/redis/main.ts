// The process of a Redis gateway: `--port PORT --home CLUSTER_DIRECTORY --node redis.gateway`.

import { basename, dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { connect } from '../../client/connect.ts';
import { serveRedis } from './server.ts';
import { Gateway } from './session.ts';

const text = { type: 'string' } as const;
const { values } = parseArgs({ options: { port: text, home: text, node: text } });
const { port = '', home = '' } = values;

const db = await connect({ cluster: basename(home), home: dirname(home), name: 'redis' });
const server = await serveRedis(new Gateway(db), Number(port));
console.log(`${new Date().toISOString()} listening at 127.0.0.1:${port}`);
process.once('SIGTERM', () => {
  server.close();
  process.exit();
});
