// Serves Auth.js with an OAuth provider and with login links by mail.

import { Auth } from '@auth/core';
import Nodemailer from '@auth/core/providers/nodemailer';
import PostgresAdapter from '@auth/pg-adapter';
import { serve } from '@hono/node-server';
import pg from 'pg';

const oauth = {
  id: 'oauth',
  name: 'OAuth',
  type: 'oauth',
  clientId: 'test-client',
  clientSecret: 'test-secret',
  authorization: 'https://oauth.test/authorize',
  token: 'https://oauth.test/token',
  userinfo: 'https://oauth.test/user',
};
const config = {
  basePath: '/auth',
  secret: 'test-secret',
  trustHost: true,
  adapter: PostgresAdapter(new pg.Pool()),
  providers: [oauth, Nodemailer({ server: 'smtp://mail.test:587', from: 'app@mail.test' })],
};

serve({ port: 8080, fetch: (request) => Auth(request, config) });
