// Medusa: a visitor registers a login, and then becomes a customer.

import { execSync } from 'node:child_process';
import { simulate } from 'dsys/sim';
import { clientOf } from '../client.mjs';

process.env.MEDUSA_DISABLE_TELEMETRY = 'true';
process.env.NODE_ENV = 'production';

const postgres = {
  setup: () => execSync('npx medusa db:migrate --skip-scripts && npx medusa exec seed.cjs'),
};
const programs = { api: { file: './app.cjs', env: { NODE_ENV: 'production' } } };
const origin = 'http://api:8080';
const email = 'ann@mail.test';

await simulate({ postgres, programs, requests: true }, async () => {
  const login = { email, password: 'test-password' };
  const { token } = await clientOf(origin)('POST', '/auth/customer/emailpass/register', login);
  const headers = { authorization: `Bearer ${token}`, 'x-publishable-api-key': 'pk_test' };
  await clientOf(origin, headers)('POST', '/store/customers', { email });
});
