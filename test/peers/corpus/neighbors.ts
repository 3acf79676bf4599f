// The entries of the corpus for neighbors.cjs. No path sends two requests at once.

import type { Entry } from './table.ts';

export const neighborTables = `
  CREATE TABLE carts (id int PRIMARY KEY, state text DEFAULT 'open', quantity int DEFAULT 1);
  CREATE TABLE sales (id serial PRIMARY KEY, quantity int, price int, currency text);
  CREATE TABLE offers (id int PRIMARY KEY, price int DEFAULT 80, currency text DEFAULT 'EUR');
  CREATE VIEW current_offer AS TABLE offers;
  CREATE TABLE users (id int PRIMARY KEY, name text DEFAULT 'Ann', balance int DEFAULT 0, plan text,
    password text DEFAULT 'old', email text DEFAULT 'ann@a.test', is_verified boolean DEFAULT false);
  CREATE TABLE sessions (token text PRIMARY KEY);
  CREATE TABLE projects (id int PRIMARY KEY, open_tasks int DEFAULT 0, seats int DEFAULT 3);
  CREATE TABLE tasks (id serial PRIMARY KEY, project int, is_done boolean DEFAULT false);
  INSERT INTO carts (id) VALUES (1);
  INSERT INTO offers (id) VALUES (1);
  INSERT INTO users (id) VALUES (1);
  INSERT INTO projects (id) VALUES (1);`;

/** Each has the bug, its path, and the end of its id. The id begins with the first and the last request. */
const rows = [
  [
    'a cart that changes after its checkout has read it',
    'set-quantity checkout',
    'race: sales.quantity',
  ],
  ['a price and a currency of two different offers', 'set-offer quote', 'race: sales.price'],
  [
    'an offer that changes between two reads of a view',
    'set-offer quote-by-view',
    'race: sales.price',
  ],
  ['a save of the whole row that undoes a top-up', 'top-up set-name', 'race: users.balance'],
  ['a task whose project is deleted', 'add-task delete-project', 'race: tasks'],
  ['a cancellation that misses the payment to refund', 'pay cancel', 'race: users.balance'],
  ['a session that outlives the reset of its password', 'sign-in reset-password', 'race: sessions'],
  [
    'a new address that counts as verified',
    'verify-address set-address',
    'race: users.is_verified',
  ],
  ['a counter that differs from its rows', 'open-task close-tasks', 'race: tasks.is_done'],
  ['two routes that lock in opposite orders', 'set-plan end-plan', 'race-error'],
  [
    'a race with a request that needs one in between',
    'quote grant-role set-price',
    'race: sales.price',
  ],
  [
    'a race with a request that is not the nearest',
    'top-up set-address set-name',
    'race: users.balance',
  ],
] as const;

export const neighbors: readonly Entry[] = rows.map(([bug, routes, ending]) => {
  const path = routes.split(' ').map((route) => `POST /${route}`);
  return {
    bug,
    path,
    setup: neighborTables,
    among: ending === 'race-error' ? 'warnings' : 'failures',
    id: `${[path[0], path.at(-1)].sort().join(' + ')}: ${ending}`,
  };
});
