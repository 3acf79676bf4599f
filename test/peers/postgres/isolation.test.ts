// Each isolation level of the simulated PostgreSQL shows exactly the anomalies that its manual allows (table
// 13.1). A missing anomaly would let a broken service pass, and an extra one would make a correct one fail.

import { expect, test } from 'vitest';
import { simulate, type World } from '../../../src/simulation/programs/simulate.ts';
import type { Operation, Outcome } from '../../../src/verification/checkers/history/history.ts';
import { stepBudget } from '../../../src/verification/checkers/result.ts';
import { isolationNamed } from '../../../src/verification/checkers/transactions/anomalies.ts';
import { checkTransactions } from '../../../src/verification/checkers/transactions/isolation.ts';
import { out } from '../../simulation/programs/outcomes.ts';
import { ask, connect, connectMany, once, withSchema } from './simulated.ts';

type Client = Awaited<ReturnType<typeof connect>>;
type Step = readonly ['append', number, number] | readonly ['r', number, readonly number[] | null];
type Result = Pick<Operation, 'outcome' | 'output'>;

const seeds = 10;
const clients = 5;
const transactionsPerClient = 16;
const keys = [0, 1, 2, 3, 4, 5, 6, 7];
const hotKeys = 2;

const schema = withSchema(`CREATE TABLE lists (key int PRIMARY KEY, list int[]);
  INSERT INTO lists SELECT key, '{}' FROM generate_series(0, ${keys.length - 1}) key`);
/** A serialization failure and a deadlock. The server has rolled back, and the connection still works. */
const conflicts = ['40001', '40P01'];

const randomBelow = (limit: number): number => Math.floor(Math.random() * limit);

/** The clients of one run. Inside a run, `Math.random` follows the seed. */
class Workload {
  readonly history: Operation[] = [];
  readonly #level: string;
  readonly #broken = new WeakSet<Client>();
  #events = 0;
  #elements = 0;

  constructor(level: string) {
    this.#level = level;
  }

  async run({ heal, sleep }: World): Promise<readonly Operation[]> {
    await Promise.all(Array.from({ length: clients }, (_, at) => this.#runClient(`c${at}`, sleep)));
    await heal();
    await sleep(1000);
    // The last read shows the order of all appends, and which unknown transactions were committed.
    const reads = keys.map((key): Step => ['r', key, null]);
    await this.#record('last', await connect(), reads, 'COMMIT');
    return this.history;
  }

  async #runClient(name: string, sleep: World['sleep']): Promise<void> {
    const timeouts = { query_timeout: 5000, connectionTimeoutMillis: 5000 };
    let client: Client | null = null;
    for (let count = 0; count < transactionsPerClient; count++) {
      client ??= await connect(timeouts).catch(() => sleep(500).then(() => null));
      if (client === null) continue;
      // Without rollbacks, there would be few aborted writes that a dirty read could return.
      await this.#record(
        name,
        client,
        this.#generateSteps(),
        randomBelow(10) ? 'COMMIT' : 'ROLLBACK',
      );
      if (this.#broken.has(client)) client = null;
    }
  }

  #generateSteps(): readonly Step[] {
    // Lost updates and write skew are rare among random steps, but common between two of these.
    if (randomBelow(4) === 0)
      return [
        ['r', randomBelow(hotKeys), null],
        ['append', randomBelow(hotKeys), ++this.#elements],
      ];
    return Array.from({ length: 2 + randomBelow(3) }, (): Step => {
      const key = hotKeys + randomBelow(keys.length - hotKeys);
      return randomBelow(3) === 0 ? ['append', key, ++this.#elements] : ['r', key, null];
    });
  }

  async #record(name: string, client: Client, input: readonly Step[], end: string): Promise<void> {
    const call = ++this.#events;
    const result = await this.#transact(client, input, end);
    const returned = result.outcome === 'unknown' ? null : ++this.#events;
    const position = {
      id: call,
      line: call,
      call,
      return: returned,
      times: [call, returned],
    } as const;
    this.history.push({ client: name, f: 'txn', key: null, input, ...result, ...position });
  }

  /** Only a COMMIT without a clear response leaves the outcome unknown. */
  async #transact(client: Client, steps: readonly Step[], end: string): Promise<Result> {
    let isCommitting = false;
    try {
      await client.query(`BEGIN ISOLATION LEVEL ${this.#level}`);
      const output: Step[] = [];
      for (const step of steps) output.push(await runStep(client, step));
      isCommitting = end === 'COMMIT';
      await client.query(end);
      return isCommitting ? { outcome: 'ok', output } : { outcome: 'fail', output: null };
    } catch (error) {
      const isConflict = conflicts.includes(Object(error).code);
      if (!isConflict || (await ask(client, 'ROLLBACK')) !== '') {
        this.#broken.add(client);
        client.connection.stream.destroy();
      }
      return { outcome: isCommitting && !isConflict ? 'unknown' : 'fail', output: null };
    }
  }
}

async function runStep(client: Client, step: Step): Promise<Step> {
  const [f, key, element] = step;
  if (f === 'r') {
    const { rows } = await client.query('SELECT list FROM lists WHERE key = $1', [key]);
    return ['r', key, rows[0].list];
  }
  await client.query('UPDATE lists SET list = list || $2::int WHERE key = $1', [key, element]);
  return step;
}

/** Serializability forbids every anomaly, so its check names all that occur. */
function findAnomalies(operations: readonly Operation[]): readonly string[] {
  const isolation = isolationNamed('serializable') ?? expect.unreachable();
  const options = { word: 'append', allowUnwritten: false, allowIndependent: true } as const;
  const result = checkTransactions({
    operations,
    isolation,
    budget: stepBudget(100_000),
    ...options,
  });
  const { anomalies = [] } = result;
  expect(result.verdict, result.why).toBe(anomalies.length === 0 ? 'valid' : 'invalid');
  // G-nonadjacent is a read skew among four or more transactions. Too few runs have one to require it.
  return anomalies.map(({ name }) => (name === 'G-nonadjacent' ? 'G-single' : name));
}

/**
 * `internal` is a non-repeatable read, G-single is read skew, and G2 is write skew. Dirty
 * writes and reads (G0, G1a, G1b, G1c) are in no list.
 */
const withoutSnapshot = ['G-single', 'G2', 'internal', 'lost-update'];

test.each([
  ['READ UNCOMMITTED', withoutSnapshot],
  ['READ COMMITTED', withoutSnapshot],
  ['REPEATABLE READ', ['G2']],
  ['SERIALIZABLE', []],
])('under faults, %s shows exactly %j', async (level, allowed) => {
  const histories: (readonly Operation[])[] = [];
  await simulate({ ...schema, out, seeds }, async (world) => {
    histories.push(await new Workload(level).run(world));
  });
  const count = (outcome: Outcome) =>
    histories.flat().filter((each) => each.outcome === outcome).length;
  expect([...new Set(histories.flatMap(findAnomalies))].sort()).toEqual(allowed);
  expect(count('ok')).toBeGreaterThan(300);
  expect(count('fail')).toBeGreaterThan(50);
  expect(count('unknown')).toBeGreaterThan(0);
});

test('only the levels below REPEATABLE READ show phantoms, and none shows an uncommitted row', async () => {
  const seen: Record<string, string> = {};
  await once(schema, async () => {
    const [reader, writer] = await connectMany(2);
    const count = () => ask(reader, 'SELECT count(*) FROM lists WHERE key >= 100');
    for (const level of ['READ UNCOMMITTED', 'READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE']) {
      await reader.query(`BEGIN ISOLATION LEVEL ${level}`);
      const before = await count();
      await writer.query('BEGIN; INSERT INTO lists VALUES (100)');
      const uncommitted = await count();
      await writer.query('COMMIT');
      seen[level] = `${before} ${uncommitted} ${await count()}`;
      await reader.query('COMMIT; DELETE FROM lists WHERE key = 100');
    }
  });
  expect(seen).toEqual({
    'READ UNCOMMITTED': '0 0 1',
    'READ COMMITTED': '0 0 1',
    'REPEATABLE READ': '0 0 0',
    SERIALIZABLE: '0 0 0',
  });
});
