// Generates services with one route, which performs up to three effects. A service is correct unless it is
// given a defect, and that defect shows only after a connection has been reset.

import { randomBytes, randomUUID } from 'node:crypto';
import * as fc from 'fast-check';
import type { SimulateOptions } from '../../../src/simulation/programs/simulate.ts';
import { withSchema } from '../postgres/simulated.ts';
import { type Kind, kinds, rightAmount, serveSmtp, wrongAmount } from './effect-kinds.ts';
import { type Context, serve } from './library.ts';

const labels = {
  'a fixed label': () => 'standard',
  'a UUID': () => randomUUID(),
  'a token': () => randomBytes(18).toString('base64url'),
  'a time': () => new Date().toISOString(),
};

const defects = ['swallowed', 'skipped', 'repeated', 'altered'] as const;
export type Defect = (typeof defects)[number];

export interface Effect {
  readonly kind: Kind;
  readonly label: keyof typeof labels;
}

export interface Service {
  readonly effects: readonly Effect[];
  /** The one of `effects` that has the defect. */
  readonly target: Effect;
  /** It is null in the correct twin. */
  readonly defect: Defect | null;
}

const pairs = kinds.flatMap((kind) =>
  defects
    .filter((defect) => !(defect === 'repeated' && kind.isIdempotent))
    .filter((defect) => !(defect === 'altered' && kind.isConstant))
    .map((defect) => ({ kind, defect })),
);

/** Every pair of a kind and a defect occurs once before any occurs again. */
export async function generateServices(seed: number, count: number): Promise<Service[]> {
  const label = fc.constantFrom(...(Object.keys(labels) as Effect['label'][]));
  const effect = fc.record({ kind: fc.constantFrom(...kinds), label });
  const others = fc.uniqueArray(effect, { maxLength: 2, selector: ({ kind }) => kind });
  const surroundings = fc.record({ label, others, position: fc.nat(2) });
  const shuffled = fc.shuffledSubarray(pairs, { minLength: pairs.length });
  const rounds = Math.ceil(count / pairs.length);
  const order = (await fc.sample(fc.noBias(shuffled), { seed, numRuns: rounds })).flat();
  const drawn = await fc.sample(fc.noBias(surroundings), { seed, numRuns: count });
  return drawn.map(({ label, others, position }, at) => {
    const { kind, defect } = order[at] as (typeof pairs)[number];
    const target = { kind, label };
    const effects = others.filter((other) => other.kind !== kind).toSpliced(position, 0, target);
    return { effects, target, defect };
  });
}

const commonSchema = `
  CREATE TABLE orders (id int PRIMARY KEY, amount int, is_placed boolean);
  INSERT INTO orders VALUES (1, ${rightAmount}, false);
  CREATE TABLE used_keys (key text PRIMARY KEY);`;

export function toOptions(service: Service): SimulateOptions {
  const used = service.effects.map(({ kind }) => kind);
  const httpHosts = used.flatMap(({ httpHost }) => httpHost ?? []);
  const mailHosts = used.flatMap(({ mailHost }) => mailHost ?? []);
  return {
    ...withSchema([commonSchema, ...used.flatMap(({ schema }) => schema ?? [])].join('\n')),
    programs: {
      api: serve({ orders: (context) => placeOrder(service, context) }),
      ...Object.fromEntries(mailHosts.map((host) => [host, serveSmtp])),
    },
    hosts: Object.fromEntries(httpHosts.map((host) => [host, () => Response.json({})])),
    faults: ['reset'],
    requests: {
      // Otherwise the missing key of a skipped effect would be a finding, even if the effect is not compared.
      ignore: ['used_keys'],
      // There is no background work to wait for.
      settleMs: 1000,
    },
  };
}

/** The row of the order gives every request one effect that is compared, so that it is tested. */
async function placeOrder({ effects, target, defect }: Service, context: Context): Promise<void> {
  for (const effect of effects) {
    const { followedBy } = effect.kind;
    await perform(effect, effect === target ? defect : null, context);
    if (followedBy) await retry(() => context.sql(followedBy));
  }
  await retry(() => context.sql('UPDATE orders SET is_placed = true'));
}

/**
 * A skipped or altered effect follows a failed read. If it followed a failed attempt, that attempt might
 * have taken effect too, and the number of effects would reveal the defect without any look at the amount.
 */
async function perform(
  { kind, label }: Effect,
  defect: Defect | null,
  { pool, sql }: Context,
): Promise<unknown> {
  const content = { amount: rightAmount, label: labels[label]() };
  const attempt = () => kind.perform(pool, content);
  if (defect === 'swallowed') return attempt().catch(() => undefined);
  if (defect === 'repeated') return retry(attempt);
  if (defect !== null) {
    const order = await sql('SELECT amount FROM orders').catch(() => undefined);
    if (order === undefined && defect === 'skipped') return;
    content.amount = order?.amount ?? wrongAmount;
  }
  const key = randomUUID();
  return retry(() => kind.perform(pool, content, key));
}

/** dsys resets a connection up to twelve times in a row. */
function retry(work: () => Promise<unknown>, attempts = 20): Promise<unknown> {
  return attempts === 1 ? work() : work().catch(() => retry(work, attempts - 1));
}
