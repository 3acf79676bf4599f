// The corpus of `requests`: small bugs, each with a corrected twin in service.cjs. The simulator and real
// processes must both report each bug, and must pass each twin.

import { doubts } from './doubts.ts';
import { neighbors } from './neighbors.ts';

export interface Entry {
  readonly bug: string;
  /** The bug must have this id, by default among its failures. */
  readonly id: string;
  readonly among?: 'failures' | 'doubts' | 'warnings';
  /** The requests of an inner list are sent at once. The default is the request that the id names. */
  readonly path?: readonly (string | readonly string[])[];
  /** The ids of all warnings that the twin gets. */
  readonly twinWarnings?: readonly string[];
  /** These statements follow schema.sql. */
  readonly setup?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly hasWorker?: boolean;
  /** A parameter of a redirect, and its value after a failure. Only the user can tell dsys about it. */
  readonly failureQuery?: readonly [string, string];
  readonly accept?: readonly string[];
  /** Limits the search of the bug, but not that of its twin. */
  readonly budgetMs?: number | undefined;
  readonly whyOnlyLive?: string;
}

export const table: readonly Entry[] = [
  ...neighbors,
  ...doubts,
  { bug: 'a lost update', id: 'POST /withdraw: race: accounts.credits' },
  {
    bug: 'a lost update of a column that a GET also changes',
    id: 'GET /lookup + POST /print, POST /print: race: accounts.credits',
    path: ['GET /lookup', 'POST /print'],
  },
  {
    bug: 'a lost update behind a server with one worker',
    id: 'POST /withdraw: no-race',
    among: 'doubts',
    env: { ONE_WORKER: '1' },
    whyOnlyLive: 'the number of workers is a setting of a real server',
  },
  {
    bug: 'a mutex that each request creates for itself',
    id: 'POST /spend: race: accounts.credits',
  },
  { bug: 'a voucher that one user redeems twice', id: 'POST /redeem: two-winners' },
  {
    bug: 'a voucher that two users redeem',
    id: 'POST /redeem, POST /redeem + POST /redeem: two-winners',
    path: ['POST /redeem?user=ann', 'POST /redeem?user=bob'],
  },
  { bug: 'a single-use code that gives two tokens', id: 'POST /token: two-winners' },
  { bug: 'a lost extension by half an hour', id: 'POST /extend: race: accounts.expires' },
  { bug: 'a slot that is booked twice', id: 'POST /slots: race: slots.ends' },
  {
    bug: 'a lost entry of a JSON object with generated keys',
    id: 'POST /cart: race: accounts.cart',
  },
  { bug: 'a lost id in a comma-separated text', id: 'POST /photos: race: accounts.photos' },
  { bug: 'a race within one statement', id: 'POST /invoices: race: invoices.number' },
  {
    bug: 'a get-or-create that fails in a race',
    id: 'POST /ensure: race-error',
    among: 'warnings',
  },
  {
    bug: 'two failed logins that count as one',
    id: 'POST /login, POST /login + POST /login: race: accounts.failures',
    path: [['POST /login?password=a', 'POST /login?password=b'], 'POST /login?password=correct'],
  },
  {
    bug: 'a GET that credits a bonus twice, in a table that a POST also fills',
    id: 'GET /bonus: race: payments',
    path: ['POST /deposit', 'GET /bonus'],
  },
  {
    bug: 'two edits that overwrite each other',
    id: 'PATCH /profile + PATCH /profile: race: accounts.photos, accounts.title',
    path: [['PATCH /profile?title=owner', 'PATCH /profile?photos=none']],
  },
  {
    bug: 'a payment that is stored before a refusal',
    id: 'POST /buy: refusal-writes: payments',
    among: 'warnings',
  },
  {
    bug: 'a refused sign-up that leaves a team without members',
    id: 'POST /signup: partial, refusal-writes: teams',
    among: 'warnings',
  },
  { bug: 'a refusal that leaves its transaction open', id: 'POST /claim: open-transaction' },
  {
    bug: 'two writes without a transaction, whose retry is refused',
    id: 'POST /teams: half-done: members',
  },
  {
    bug: 'two writes without a transaction, whose retry repeats the first',
    id: 'POST /transfer: half-done: payments',
  },
  {
    bug: 'a failed attempt that leaves no permissions',
    id: 'PUT /permissions: partial: permissions',
    among: 'warnings',
  },
  { bug: 'a swallowed error of the only write', id: 'POST /save: no-effect: accounts' },
  {
    bug: 'a swallowed error of a form that has its outcome in a redirect',
    id: 'POST /settings: no-effect: accounts',
    failureQuery: ['status', 'failed'],
  },
  {
    bug: 'a swallowed error in the third of four similar INSERTs',
    id: 'POST /folders: lost: folders',
  },
  { bug: 'a swallowed error of a read', id: 'POST /payout: wrong: payments.amount' },
  {
    bug: 'a swallowed error of a REVOKE',
    id: 'POST /demote: lost: pg_catalog',
    setup: 'CREATE ROLE authors; CREATE ROLE ann IN ROLE authors',
  },
  { bug: 'a write that is repeated after a lost response', id: 'POST /charge: wrong: payments' },
  { bug: 'a cache that is filled before the commit', id: 'POST /join: half-done: teams' },
  { bug: 'a broken link between random ids of 19 digits', id: 'POST /link: wrong: teams.id' },
  {
    bug: 'a get-or-create whose loser refers to its own random id of 19 digits',
    id: 'POST /enroll: race: members.team',
  },
  {
    bug: 'the same with ids that begin with the time',
    id: 'POST /enroll: race: members.team',
    env: { TIMED_IDS: '1' },
  },
  {
    bug: 'a check that locks the rows which it does not find',
    id: 'POST /book: race, two-winners: slots',
  },
  {
    bug: 'a lost row of a table that a GET fills too',
    id: 'POST /visit: lost: jobs',
    among: 'doubts',
    path: ['GET /orders', 'POST /visit'],
  },
  {
    bug: 'a retry that forgets its tenant, which a superuser does not notice',
    id: 'POST /rename: row-security: accounts',
    among: 'doubts',
    env: { ROLE: 'web' },
    setup: `CREATE ROLE web; GRANT ALL ON accounts TO web;
      ALTER TABLE accounts ENABLE ROW LEVEL SECURITY;
      CREATE POLICY tenant ON accounts USING (id::text = current_setting('app.account', true))`,
  },
  { bug: 'a worker that loses a job', id: 'POST /orders: no-effect: invoices', hasWorker: true },
];
