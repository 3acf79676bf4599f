// Six mistakes that programs make with a store, for `simulate` of dsys/sim. Each function returns the
// options and the test: with the mistake, or corrected if `isRight` is true.
//
//   await simulate(...payment(false));

import assert from 'node:assert/strict';

/** Repeats work that has failed for a reason that may pass. */
async function retried(work) {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (!error.retryable && error.outcome !== 'unknown') throw error;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}

async function read(db, key) {
  return (await retried(() => db.get(key))).text;
}

/** An error does not mean that nothing has happened. */
export function payment(isRight) {
  const payOnce = async (tx) => {
    if ((await tx.get('paid:1')).found) return;
    tx.put('paid:1', 'yes');
    await tx.incr('payments');
  };
  const test = async ({ connect }) => {
    const db = await connect();
    await retried(() => (isRight ? db.transaction(payOnce) : db.incr('payments')));
    assert.equal(await read(db, 'payments'), '1', 'the order was paid twice');
  };
  return [{}, test];
}

/** Both programs add their name to a list. In the end it must have both. */
function guestList(join) {
  const test = async ({ connect, finished }) => {
    await finished();
    const guests = await read(await connect(), 'guests');
    assert.ok(/ann/.test(guests) && /bob/.test(guests), `only ${guests} is on the list`);
  };
  return [{ programs: { ann: join, bob: join } }, test];
}

/** A program can lose its lock between any two lines. Only the store can tell. */
export function lock(isRight) {
  return guestList(async ({ connect, name }) => {
    const db = await connect();
    const held = await db.lock('list', { ttlMs: 1000 });
    const options = isRight ? { fence: held } : {};
    const { text } = await db.get('guests', options);
    await db.put('guests', `${text ?? ''} ${name}`.trim(), options);
    await held.release();
  });
}

/** Others can write between a read and a write, even if they usually come much later. */
export function readModifyWrite(isRight) {
  return guestList(async ({ connect, name, sleep }) => {
    const db = await connect();
    if (name === 'bob') await sleep(250);
    for (;;) {
      const { text, version } = await db.get('guests');
      const options = isRight ? { ifVersion: version?.index ?? 0 } : {};
      try {
        return await db.put('guests', `${text ?? ''} ${name}`.trim(), options);
      } catch (error) {
        if (error.code !== 'condition-failed') throw error;
      }
    }
  });
}

/** What changes between the first read and the start of the watch is never seen. */
export function watch(isRight) {
  let known;
  const server = async ({ connect }) => {
    const db = await connect();
    const early = isRight ? db.watch({ key: 'mode' }) : null;
    await early?.ready;
    known = await read(db, 'mode');
    for await (const { text } of early ?? db.watch({ key: 'mode' })) known = text;
  };
  const test = async ({ connect, sleep, heal }) => {
    const db = await connect();
    await sleep(250);
    await retried(() => db.put('mode', 'closed'));
    await heal();
    for (let waited = 0; known !== 'closed' && waited < 30_000; waited += 100) await sleep(100);
    assert.equal(known, 'closed', 'the server has missed the change');
  };
  const setup = () => {
    known = null;
  };
  return [{ setup, programs: { server } }, test];
}

/** The time of day can go backwards. Durations need a monotonic clock. */
export function cache(isRight) {
  const now = () => (isRight ? performance.now() : Date.now());
  const test = async ({ connect, sleep }) => {
    const db = await connect();
    let cached = null;
    const price = async () => {
      if (cached === null || now() >= cached.until)
        cached = { until: now() + 500, text: await read(db, 'price') };
      return cached.text;
    };
    await price();
    await retried(() => db.put('price', '12'));
    await sleep(600);
    assert.equal(await price(), '12', 'the price is older than 500 ms');
  };
  return [{}, test];
}

/** A job that is taken off the queue before it is done dies with its worker. */
export function queue(isRight) {
  const jobs = ['job:1', 'job:2'];
  const setup = async ({ connect }) => {
    await (await connect()).batch(jobs.map((put) => ({ put, value: 'send mail' })));
  };
  const worker = async ({ connect }) => {
    const db = await connect();
    for await (const { key } of db.scan({ prefix: 'job:' })) {
      if (!isRight) await retried(() => db.del(key));
      await retried(() => db.put(`done:${key}`, 'yes'));
      if (isRight) await retried(() => db.del(key));
    }
  };
  const test = async ({ connect, finished }) => {
    await finished('worker');
    const db = await connect();
    for (const job of jobs) assert.equal(await read(db, `done:${job}`), 'yes', `${job} is lost`);
  };
  return [{ setup, programs: { worker } }, test];
}
