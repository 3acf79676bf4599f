// What runs beside a planned watch: a scan that is followed by a watch, chains of writes that a watch must
// deliver in order, or a lease. Their own keys begin with `x`, and their values say what is expected of them.

import { pick, type Random } from '../../../core/model/random.ts';
import type { Db, Lease, ScanOptions } from '../../../database/client/api.ts';
import { Violation } from '../outcome.ts';
import { textOf } from '../plans/generate-operations.ts';
import type { PlannedOperation } from '../plans/plan.ts';
import type { OperationContext } from './operation-context.ts';
import { allowingErrors, beginWatch, follow } from './watch-run.ts';

/** A value `chain NAME STEP PARTS` is written after the earlier steps of that chain have been seen. */
export const chainValue = /^chain (\S+) (\d+) (\d+)$/;
/** A value `lease ID` must live as long as that lease. With the id 0, it has none, and must live on. */
export const leaseValue = /^lease (\d+)$/;

const timeoutMs = 3000;

export async function runKeyspace(
  planned: PlannedOperation,
  given: OperationContext,
): Promise<void> {
  const random = given.random.stream('keyspace');
  const opened: Db[] = [];
  const openDb = () => {
    opened.push(given.openDb());
    return opened.at(-1) as Db;
  };
  const context = { ...given, random, openDb };
  const run = pick(random, [listThenWatch, listThenWatch, watchChains, watchChains, holdKeys]);
  await allowingErrors(() => run(`x${planned.id}/`, context, planned));
  await Promise.all(opened.map((db) => db.close()));
}

/** Half of the scans have keys of their own, which change between the pages. */
async function listThenWatch(
  own: string,
  context: OperationContext,
  planned: PlannedOperation,
): Promise<void> {
  const { db, random, recorder, sleep } = context;
  const prefix = random.chance(0.5) ? own : planned.key;
  const keys = prefix === own ? Array.from({ length: 24 }, (_, at) => own + at) : context.keys;
  if (prefix === own)
    await Promise.all(keys.slice(8).map((key) => db.put(key, 'old', { timeoutMs })));
  const options: ScanOptions = {
    prefix,
    ...(random.chance(0.3) && { after: pick(random, keys) }),
    ...(random.chance(0.3) && { before: pick(random, keys) }),
    ...(random.chance(0.4) && { reverse: true }),
    ...(random.chance(0.2) && { limit: random.between(1, 20) }),
  };
  const scan = db.scan({ ...options, timeoutMs });
  const entries = [];
  for await (const { key, value, version } of scan) {
    entries.push({ key, index: version.index, text: textOf(value) });
    const other = pick(random, keys);
    if (prefix !== own) await sleep(random.between(0, 50));
    else
      await (random.chance(0.3) ? db.del(other, { timeoutMs }) : db.put(other, key, { timeoutMs }));
  }
  recorder.scans.push({ options, cursor: scan.cursor, entries });
  await follow(beginWatch(prefix, scan.cursor, context), context);
}

/** The watch follows two independent chains, or begins when they have ended. */
async function watchChains(prefix: string, context: OperationContext): Promise<void> {
  const { db, random } = context;
  const start = db.scan({ prefix, timeoutMs });
  for await (const _ of start);
  const recorded = beginWatch(prefix, start.cursor, context);
  const chains = Promise.all(
    ['a', 'b'].map((name) =>
      allowingErrors(() => writeChain(prefix + name, context, random.stream(name))),
    ),
  );
  if (random.chance(0.4)) await chains;
  await allowingErrors(async () => {
    for (let part = 0; part < 3; part++) await follow(recorded, context);
  });
  await chains;
}

async function writeChain(
  name: string,
  { openDb }: OperationContext,
  random: Random,
): Promise<void> {
  let db = openDb();
  let other = openDb();
  const steps = random.between(4, 10);
  for (let step = 1; step <= steps; step++) {
    const first = random.below(6);
    const keys = Array.from({ length: pick(random, [1, 1, 3]) }, (_, at) => name + (first + at));
    const value = `chain ${name} ${step} ${keys.length}`;
    if (keys.length === 1) await db.put(name + first, value, { timeoutMs });
    else await db.transaction((tx) => keys.map((key) => tx.put(key, value)), { timeoutMs });
    if (random.chance(0.7)) continue;
    await other.get(name + first, { timeoutMs });
    [db, other] = [other, db];
  }
}

/** Another client overwrites some of the keys. The holder then releases the lease, or disappears. */
async function holdKeys(prefix: string, context: OperationContext): Promise<void> {
  const { db, random, recorder, sleep, now } = context;
  const holder = context.openDb();
  const signal = new AbortController().signal;
  const lease = await holder.lease({ ttlMs: random.between(1000, 3000), signal });
  const hold = recorder.beginHold(lease.id, lease.lost, now);
  try {
    await bindKeys(prefix, lease, { ...context, db: holder });
    const { found, version } = await db.get(`${prefix}1`, { timeoutMs });
    const keep = { ttlMs: 'keep', ifVersion: version?.index ?? 0, timeoutMs } as const;
    if (found) await db.put(`${prefix}1`, `lease ${lease.id}`, keep);
    await db.put(`${prefix}2`, 'lease 0', { timeoutMs });
    await db.incr(`${prefix}n`, 1, { ttlMs: 2000, timeoutMs });
    await sleep(random.between(0, 4000));
    if (random.chance(0.5)) return;
    hold.end();
    await lease.release();
    for await (const { key, text } of db.scan({ prefix, timeoutMs }))
      if (text === `lease ${lease.id}`)
        recorder.flaws.push(
          new Violation('leases', `${key} was read after its lease was released`),
        );
  } finally {
    hold.end();
  }
  await deleteRange(prefix, context);
}

async function bindKeys(
  prefix: string,
  lease: Lease,
  { db, recorder }: OperationContext,
): Promise<void> {
  const value = `lease ${lease.id}`;
  await db.put(`${prefix}0`, value, { lease, timeoutMs });
  const keys = [1, 2, 3, 4].map((number) => prefix + number);
  const { versions } = await db.batch(
    keys.map((put) => ({ put, value, lease })),
    { timeoutMs },
  );
  for (const [at, key] of keys.entries()) {
    const { found, version } = await db.get(key, { timeoutMs });
    const index = versions[at]?.index ?? version?.index;
    if (!found || index === version?.index) continue;
    const facts = `a batch reported the version ${index} of ${key}, which has ${version?.index}`;
    recorder.flaws.push(new Violation('transaction-outcome', facts));
  }
}

/** Uses all options of a count and a range delete. */
async function deleteRange(prefix: string, { db, recorder }: OperationContext): Promise<void> {
  const [via = ''] = (await db.topology()).members.map(({ node }) => node);
  const signal = new AbortController().signal;
  await using fence = await db.lock(prefix, { ttlMs: 2000, waitMs: 0 });
  const range = { prefix, after: `${prefix}1`, before: `${prefix}n` };
  const options = { ...range, via, fence, signal, timeoutMs, consistency: 'quorum' } as const;
  const counts = [await db.count(options), await db.deleteRange({ ...options, onDeleted() {} })];
  if (counts.some((count) => count !== 1))
    recorder.flaws.push(
      new Violation('range-delete', `${prefix} has one key, not ${counts.join(' or ')}`),
    );
}
