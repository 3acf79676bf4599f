// The operations of the workloads on a store, with the client library.

import { pick, type Random } from '../../core/model/random.ts';
import type { Db, Transaction } from '../../database/client/api.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { ListStep, Operations, Register } from './operations.ts';

export type Consistency = 'one' | 'quorum' | 'all';

interface StoreClient {
  readonly db: Db;
  readonly consistency: Consistency;
  readonly random: Random;
  /** The nodes to which a request may be sent directly. */
  readonly nodes: readonly string[];
  /** Called with the node that responded to a single-key read or write. */
  readonly onResponse?: (node: string) => void;
}

const viaShare = 0.25;
/**
 * A sum proves nothing after an addition with an unknown outcome. So the client keeps asking for the
 * outcome, for longer than any fault lasts.
 */
const untilKnown = { timeoutMs: 30_000 };

export function storeOperations(client: StoreClient): Operations {
  const { db, consistency } = client;
  return {
    register: register(client),
    append: { transact: (steps) => transact(db, steps) },
    bank: bank(db),
    lock: { increment: (key, lock) => incrementWithLock(db, key, lock) },
    counter: {
      add: (key, delta) => noted(client, db.incr(key, delta, untilKnown)),
      read: async (key) => Number((await noted(client, db.get(key, { consistency }))).text ?? 0),
    },
    // Every element has a key of its own.
    set: {
      add: (key, element) => noted(client, db.put(`${key}${element}`, '', { consistency })),
      async read(prefix) {
        const elements: number[] = [];
        for await (const { key } of db.scan({ prefix, timeoutMs: 30_000 }))
          elements.push(Number(key.slice(prefix.length)));
        return elements;
      },
    },
  };
}

/**
 * Reports which node responded. It returns the original promise, so it does not change the order of events
 * in a simulation.
 */
function noted<Result extends { readonly via: string }>(
  { onResponse }: StoreClient,
  response: Promise<Result>,
): Promise<Result> {
  response.then(
    ({ via }) => onResponse?.(via),
    () => undefined,
  );
  return response;
}

function register(client: StoreClient): Register {
  const { db, consistency, random, nodes } = client;
  // The cas is implemented as a write on the condition that the version has not changed since the last read.
  // That is the same as comparing values, because the workload writes each value only once.
  let ifVersion = 0;
  const cas = {
    async read(key: string) {
      const { text, version } = await noted(client, db.get(key, { consistency }));
      ifVersion = text === null ? 0 : (version?.index ?? 0);
      return text;
    },
    swap: (key: string, _: unknown, value: string) =>
      noted(client, db.put(key, value, { consistency, ifVersion })),
  };
  return {
    async read(key) {
      // Send some reads through a random node, which may be behind the others.
      const via = nodes.length > 0 && random.chance(viaShare) ? { via: pick(random, nodes) } : {};
      return (await noted(client, db.get(key, { consistency, ...via }))).text;
    },
    write: (key, value) => noted(client, db.put(key, value, { consistency })),
    cas: consistency === 'one' ? undefined : cas,
  };
}

async function transact(db: Db, steps: readonly ListStep[]): Promise<readonly ListStep[]> {
  const [[f, key] = []] = steps;
  // Run a single read without a transaction, to check that plain reads are consistent with transactions.
  if (f === 'r' && key !== undefined && steps.length === 1)
    return [[f, key, await readList(db, key)]];
  return db.transaction(async (tx) => {
    const done: ListStep[] = [];
    for (const step of steps) done.push(await listStep(tx, step));
    return done;
  });
}

async function listStep(tx: Transaction, step: ListStep): Promise<ListStep> {
  const [f, key, element] = step;
  const list = await readList(tx, key);
  if (f === 'r') return [f, key, list];
  tx.put(key, JSON.stringify([...list, element]));
  return step;
}

async function readList(source: Transaction | Db, key: string): Promise<readonly number[]> {
  const { text } = await source.get(key);
  return text === null ? [] : (JSON.parse(text) as number[]);
}

function bank(db: Db): Operations['bank'] {
  return {
    create(key, balances) {
      const puts = Object.entries(balances).map(([account, balance]) => {
        return { put: `${key}${account}`, value: String(balance) };
      });
      return db.batch(puts, { timeoutMs: 10_000 });
    },
    read: (key, accounts) =>
      db.transaction(async (tx) => {
        const values = await Promise.all(accounts.map((account) => tx.get(`${key}${account}`)));
        return Object.fromEntries(
          accounts.map((account, at) => [account, Number(values[at]?.text)]),
        );
      }),
    transfer: (key, { from, to, amount }) =>
      db.transaction(async (tx) => {
        const balance = Number((await tx.get(`${key}${from}`)).text);
        if (balance < amount || from === to) return;
        await tx.incr(`${key}${from}`, -amount);
        await tx.incr(`${key}${to}`, amount);
      }),
  };
}

/** Whether or not the lock was granted, the counter has not changed. */
function failBeforeWrite(cause: unknown): never {
  throw cause instanceof DsysError ? cause.with({ outcome: 'failed' }) : cause;
}

async function incrementWithLock(db: Db, key: string, lock: string): Promise<void> {
  const held = await db.lock(lock, { ttlMs: 1000, waitMs: 2000 }).catch(failBeforeWrite);
  try {
    // The client itself refuses a lock object that was lost. Pass only the token, to test the nodes.
    const fence = { name: held.name, token: held.token };
    const { text } = await db.get(key, { fence });
    await db.put(key, String(Number(text ?? 0) + 1), { fence, ...untilKnown });
  } finally {
    // Ignore a failed release. If the lock was lost, the fence has protected the counter.
    await held.release().catch(() => undefined);
  }
}
