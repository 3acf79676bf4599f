// Payload: a post is drafted and published.

import { execSync } from 'node:child_process';
import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

const postgres = { setup: () => execSync('node setup.mjs') };
const programs = { api: { file: './app.mjs', env: { NODE_ENV: 'production' } } };

await simulate({ postgres, programs, requests: true }, async () => {
  const send = clientOf('http://api:8080');
  const { doc } = await send('POST', '/api/posts?draft=true', { title: 'Hello', tags: ['news'] });
  await send('PATCH', `/api/posts/${doc.id}`, { _status: 'published' });
});
