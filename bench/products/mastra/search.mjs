// Mastra: a workflow starts, waits for an approval and is resumed.

import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

process.env.MASTRA_TELEMETRY_DISABLED = '1';

async function setup(connectionString) {
  const { PostgresStore } = await import('@mastra/pg');
  const storage = new PostgresStore({ id: 'main', connectionString });
  await storage.init();
  await storage.close();
}

const programs = { api: { file: './app.mjs' } };

await simulate({ postgres: { setup }, programs, requests: true }, async () => {
  const send = clientOf('http://api:8080');
  await send('POST', '/refunds/7', { amount: 20 });
  await send('POST', '/refunds/7/approve');
});
