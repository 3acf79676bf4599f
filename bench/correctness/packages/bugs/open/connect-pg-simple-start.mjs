// A store that creates its own table saves a session once the faults have ended.

import assert from 'node:assert/strict';
import { promisify } from 'node:util';
import connectPg from 'connect-pg-simple';
import session from 'express-session';
import { becomesTrue, ignore } from '../../waiting.mjs';

const Store = connectPg(session);

export const options = { postgres: true, faults: ['reset'] };

export async function test({ postgresUrl: conString, heal }) {
  const store = new Store({ conString, createTableIfMissing: true, errorLog: ignore });
  const set = promisify(store.set).bind(store);
  const saves = () => set('ann', { cookie: { maxAge: 86_400_000 } }).then(() => true, ignore);
  await saves();
  await heal();
  assert.ok(await becomesTrue(saves, 60_000), 'the store saves no session');
}
