// Programs with a bug that needs a fault, their corrected twins, and the usual ways in which code hides an
// error.

import { mkdtempSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { join } from 'node:path';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { type Program, simulate } from '../../../src/simulation/programs/simulate.ts';
import { failure, out } from './outcomes.ts';

/** Each is the body of `async function work()`. */
const bugs: Record<string, (isFixed: boolean) => string> = {
  'an assertion about the clock': (isFixed) => `
    const now = () => ${isFixed ? 'performance.now()' : 'Date.now()'};
    await charge();
    const before = now();
    await sleep(100);
    assert.ok(now() >= before, 'the bug');`,
  'an assertion after a repeated request': (isFixed) => `
    const order = randomUUID();
    const pay = () => charge(order, ${isFixed ? "'key'" : 'randomUUID()'});
    assert.equal(await pay().catch(pay), '1', 'the bug');`,
  'an assertion right after a failed request': (isFixed) => `
    let balance = 10 - 1;
    const isPaid = await charge().then(() => true, () => false);
    ${isFixed ? 'if (!isPaid) balance += 1;' : ''}
    assert.equal(balance + Number(isPaid), 10, 'the bug');`,
  'a TypeError in an error handler': (isFixed) => `
    await charge().catch((error) => {
      if (error.response${isFixed ? '?' : ''}.bug === 409) return;
      throw error;
    });`,
  'a failed check right after a failed request': (isFixed) => `
    let isLocked = true;
    await charge().then(() => (isLocked = false), () => (isLocked = ${!isFixed}));
    if (isLocked) throw new Error('the bug');`,
  'a timeout because a message came in pieces': (isFixed) => `
    const socket = net.connect(${isFixed ? 82 : 81}, 'bank');
    socket.write('ping\\n');
    await new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(new RequestTimeout('the bug')), 2000);
      socket.on('data', resolve).on('error', reject).on('close', () => reject(new Error('closed')));
      socket.on('close', () => clearTimeout(timer));
    }).finally(() => socket.destroy());`,
};

const hidingPlaces: Record<string, string> = {
  'not hidden': 'await work();',
  'exit code': 'work().catch(() => process.exit(1));',
  'exit code after a cleanup': `
    try { await work(); } catch { await sleep(50); process.exitCode = 1; }`,
  'a listener that exits': `
    process.on('uncaughtException', () => process.exit(1));
    await work();`,
  wrapped: `await work().catch((cause) => { throw new RequestTimeout('failed', { cause }); });`,
  replaced: `try { await work(); } catch (error) { throw new RequestTimeout(error.message); }`,
  renamed: `
    await work().catch((error) => {
      throw Object.defineProperties(error, { name: { value: 'TimeoutError' }, code: { value: 'ETIMEDOUT' } });
    });`,
  'caught and logged by a framework': `
    const server = http.createServer((_, response) =>
      work().then(
        () => response.end(),
        (error) => {
          console.error(error.stack);
          response.writeHead(500).end();
          if (error.name !== 'AssertionError') process.exit(1);
        },
      ),
    );
    server.listen(80, () => fetch('http://localhost').then(() => server.close().closeAllConnections()));`,
  'in a retry': `
    async function retry() {
      let last;
      for (let attempt = 0; attempt < 2; attempt++) {
        try { return await (attempt === 0 ? fetch('http://bank/nothing').then(fail) : work()); }
        catch (error) { last = error; await sleep(20); }
      }
      throw new Error('gave up: ' + last.message);
    }
    const fail = () => Promise.reject(new Error('try again'));
    await retry();`,
  'after a crash': `
    if (fs.existsSync(process.env.DSYS_DIR + '/started')) work().catch(() => process.exit(1));
    else {
      fs.writeFileSync(process.env.DSYS_DIR + '/started', '');
      await sleep(60_000);
    }`,
};

/** These replace or drop the fault's error, or exit after a condition, so a pass needs `expectedErrors`. */
const ownErrorPlaces = [
  'exit code after a cleanup',
  'replaced',
  'caught and logged by a framework',
  'in a retry',
];

const preamble = `import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
class RequestTimeout extends Error {}
const charge = (order, key) => fetch('http://bank/' + order + '?' + key).then((response) =>
  response.ok ? response.text() : charge(order, key));
`;

/** Counts the keys of each order. Port 81 takes each chunk for a whole message, and port 82 does not. */
const bank: Program = () => {
  const keys = new Set<string>();
  const respond = ({ url = '' }, response: http.ServerResponse) => {
    const order = url.split('?')[0] ?? '';
    response.end(String([...keys.add(url)].filter((key) => key.startsWith(order)).length));
  };
  http.createServer(respond).listen(80);
  for (const port of [81, 82])
    net
      .createServer((socket) => {
        let text = '';
        socket.on('error', () => undefined);
        socket.on('data', (chunk) => {
          text = `${port === 82 ? text : ''}${chunk}`;
          if (text === 'ping\n') socket.write('pong\n');
        });
      })
      .listen(port);
};

function simulation(bug: string, place: string, isFixed: boolean) {
  const file = join(mkdtempSync(join(out, 'program-')), 'app.mjs');
  const work = `async function work() {${bugs[bug]?.(isFixed)}\n}\n`;
  writeFileSync(file, `${preamble}${work}${hidingPlaces[place]}\n`);
  const run: Program = async ({ crash, sleep, finished }) => {
    if (place === 'after a crash') await sleep(10).then(() => crash('app'));
    await finished('app');
    await sleep(3000);
  };
  return [{ out, programs: { bank, app: { file } } }, run] as const;
}

const table = Object.keys(bugs).flatMap((bug) =>
  Object.keys(hidingPlaces).map((place) => ({ bug, place })),
);

/** `every`: it takes each that many rows of the table. */
export function testHiddenBugs({ every, seeds }: { every: number; seeds: number }): void {
  const rows = table.filter((_, at) => at % every === 0);
  test.each(rows)('$bug fails: $place', async ({ bug, place }) => {
    const [options, run] = simulation(bug, place, false);
    const { details, message } = await failure({ ...options, seeds: 500 }, run);
    expect(details.verdict, message).toBe('invalid');
    expect(message).toMatch(/the bug|reading 'bug'|app exited with code 1/);
    expect(message).toMatch(/ s ! /);
  });

  test.each(rows)('the twin of $bug passes: $place', async ({ bug, place }) => {
    const [options, run] = simulation(bug, place, true);
    const result = await simulate({ ...options, seeds }, run).catch(({ details, message }) => {
      const hasOwnErrors = bug.startsWith('a timeout') || ownErrorPlaces.includes(place);
      expect([details.verdict, hasOwnErrors], message).toEqual(['unknown', true]);
      const expectedErrors = runInNewContext(String(/expectedErrors: (.*)/.exec(message)?.[1]));
      return simulate({ ...options, seeds, expectedErrors }, run);
    });
    expect(result).toMatchObject({ seeds, undecided: 0 });
  });
}
