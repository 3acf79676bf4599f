// Strapi: a user registers, and an article with a unique title is created.

import { execSync } from 'node:child_process';
import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

const postgres = { setup: () => execSync('mkdir -p public/uploads && node app.cjs setup') };
const programs = { api: { file: './app.cjs' } };
const ann = { username: 'ann', email: 'ann@mail.test', password: 'test-password' };

await simulate({ postgres, programs, requests: true }, async () => {
  const send = clientOf('http://api:8080');
  await send('POST', '/api/auth/local/register', ann);
  await send('POST', '/api/articles', { data: { title: 'Hello' } });
});
