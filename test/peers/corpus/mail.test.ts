// The bugs that send a mail twice, and their corrected twins, in the simulator.

import { describe, expect, it } from 'vitest';
import {
  check,
  logEvent,
  poll,
  type Route,
  type Sql,
  sendMail,
  smtp,
} from '../requests/library.ts';

const options = { reliable: ['smtp'] };
const readers = ['ann', 'bob', 'eve'];

describe('a request that mails unless a flag is set', () => {
  const run = (isFixed: boolean) => {
    const lend: Route = ({ transaction }) =>
      transaction(async (sql) => {
        const { views } = await sql(
          `SELECT views FROM books WHERE id = 1 ${isFixed ? 'FOR UPDATE' : ''}`,
        );
        if (views === 0) await sendMail();
        await sql('UPDATE books SET views = 1 WHERE id = 1');
      });
    return check({ lend }, { ...options, programs: { smtp } });
  };

  it('is reported', async () => {
    expect((await run(false)).ids).toEqual(['POST /lend: race: smtp']);
  });

  it('has a twin that passes', async () => {
    expect((await run(true)).failures).toEqual([]);
  });
});

describe('a job that mails all readers again at each retry', () => {
  const run = (jobs: readonly string[]) => {
    const enqueue = async (sql: Sql) => {
      for (const job of jobs) await logEvent(sql, job);
    };
    const worker = poll(async ({ sql }) => {
      const job = await sql('SELECT id, kind FROM events ORDER BY id');
      if (job === undefined) return;
      for (const reader of String(job.kind).split(',')) await sendMail(`Hello ${reader}`);
      await sql('DELETE FROM events WHERE id = $1', job.id);
    }, 5000);
    const lend: Route = ({ transaction }) => transaction(enqueue);
    return check({ lend }, { ...options, programs: { smtp, worker } });
  };

  it('is reported', async () => {
    expect((await run([readers.join()])).ids).toEqual(['POST /lend: wrong: smtp']);
  });

  it('has a twin with a job for each reader, which passes', async () => {
    expect((await run(readers)).failures).toEqual([]);
  });
});
