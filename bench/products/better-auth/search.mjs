// better-auth: a user signs up, creates an organization, invites a member and pays for a plan.

import { getMigrations } from 'better-auth/db/migration';
import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';
import { completeCheckout, stripe } from './stripe.mjs';

async function setup() {
  const { options } = await import('./options.mjs');
  await (await getMigrations(options)).runMigrations();
  await options.database.end();
}

const origin = 'http://api:8080';

async function signUp(name) {
  const send = clientOf(`${origin}/api/auth/`, { origin });
  await send('POST', 'sign-up/email', {
    name,
    email: `${name}@mail.test`,
    password: 'test-password',
  });
  return send;
}

const postgres = { setup };
const programs = { api: { file: './app.mjs' } };
const hosts = { 'api.stripe.com': stripe };

await simulate({ postgres, programs, hosts, requests: true }, async () => {
  const ann = await signUp('ann');
  const { id } = await ann('POST', 'organization/create', { name: 'Acme', slug: 'acme' });
  const member = { organizationId: id, email: 'bob@mail.test', role: 'member' };
  await ann('POST', 'organization/invite-member', member);
  const session = await ann('POST', 'subscription/upgrade', { plan: 'pro' });
  await completeCheckout(`${origin}/api/auth/stripe/webhook`, session);
});
