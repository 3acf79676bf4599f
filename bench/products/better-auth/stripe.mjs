// A mock of the parts of Stripe that a checkout needs.

import Stripe from 'stripe';

const price = { id: 'price_pro', recurring: { interval: 'month', usage_type: 'licensed' } };
const period = { current_period_start: 1_700_000_000, current_period_end: 1_702_592_000 };
const items = { data: [{ price, quantity: 1, ...period }] };
const subscription = { id: 'sub_1', status: 'active', cancel_at_period_end: false, items };

export async function stripe(request) {
  const { pathname } = new URL(request.url);
  if (pathname === `/v1/prices/${price.id}`) return Response.json(price);
  if (pathname === `/v1/subscriptions/${subscription.id}`) return Response.json(subscription);
  if (request.method === 'GET') return Response.json({ data: [], has_more: false });
  const metadata = {};
  for (const [name, value] of await request.formData()) {
    if (name.startsWith('metadata[')) metadata[name.slice('metadata['.length, -1)] = value;
  }
  return Response.json({ id: crypto.randomUUID(), metadata });
}

/** Sends the webhook that follows the payment of a checkout session. */
export function completeCheckout(url, session) {
  const object = { ...session, mode: 'subscription', subscription: subscription.id };
  const payload = JSON.stringify({ type: 'checkout.session.completed', data: { object } });
  const signature = Stripe.webhooks.generateTestHeaderString({ payload, secret: 'test-secret' });
  const headers = { 'content-type': 'application/json', 'stripe-signature': signature };
  return fetch(url, { method: 'POST', headers, body: payload });
}
