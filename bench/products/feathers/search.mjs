// Creates, edits and deletes a message.

import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

const postgres = { setup: './schema.sql' };
const programs = { api: { file: './app.mjs' } };

await simulate({ postgres, programs, requests: true }, async () => {
  const send = clientOf('http://api:8080');
  const { id } = await send('POST', '/messages', { text: 'Hello' });
  await send('PATCH', `/messages/${id}`, { text: 'Goodbye' });
  await send('DELETE', `/messages/${id}`);
});
