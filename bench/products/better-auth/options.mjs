// The configuration of better-auth, which the server and the migration share.

import { stripe } from '@better-auth/stripe';
import { organization } from 'better-auth/plugins';
import pg from 'pg';
import Stripe from 'stripe';

// Without these listeners, a broken connection ends the process before better-auth can handle it.
const database = new pg.Pool({ connectionString: process.env.DATABASE_URL });
database.on('error', console.error);
database.on('connect', (client) => client.on('error', console.error));

export const options = {
  baseURL: 'http://api:8080',
  secret: 'a-secret-that-only-this-benchmark-uses',
  telemetry: { enabled: false },
  database,
  emailAndPassword: { enabled: true },
  plugins: [
    organization(),
    stripe({
      stripeClient: new Stripe('test-key', { telemetry: false }),
      stripeWebhookSecret: 'test-secret',
      createCustomerOnSignUp: true,
      subscription: { enabled: true, plans: [{ name: 'pro', priceId: 'price_pro' }] },
    }),
  ],
};
