// Waline: a page is viewed twice, and gets a comment.

import assert from 'node:assert/strict';
import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

const env = {
  PG_HOST: 'postgres',
  PG_DB: 'postgres',
  PG_USER: 'postgres',
  PG_PASSWORD: 'postgres',
  AKISMET_KEY: 'false',
  OAUTH_URL: 'http://oauth.test',
};
const postgres = { setup: './schema.sql' };
const programs = { api: { file: './app.cjs', env } };
const hosts = { 'oauth.test': () => Response.json({ services: [] }) };

async function post(path, content) {
  const { errno, errmsg } = await clientOf('http://api:8080')('POST', path, content);
  assert.equal(errno, 0, JSON.stringify(errmsg));
}

await simulate({ postgres, programs, hosts, requests: true }, async () => {
  await post('/api/article', { path: '/hello' });
  await post('/api/article', { path: '/hello' });
  await post('/api/comment', {
    url: '/hello',
    comment: 'Thanks!',
    nick: 'Ann',
    mail: 'ann@mail.test',
    link: '',
  });
});
