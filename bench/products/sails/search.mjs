// Creates a post with a tag, and replaces its tags.

import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

const postgres = { setup: './schema.sql' };
const programs = { api: { file: './app.cjs' } };

await simulate({ postgres, programs, requests: true }, async () => {
  const send = clientOf('http://api:8080');
  const post = await send('POST', '/post', { name: 'Hello', tags: [1] });
  await send('PUT', `/post/${post.id}/tags`, [2]);
});
