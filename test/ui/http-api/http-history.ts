// Reads and writes over HTTP under kills and splits, and checks the history that the callers saw.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { eventually, type Lab } from '../../commands/lab.ts';
import type { clientOf } from '../../commands/served.ts';

const faults = [
  ['kill node1', 'start all --timeout 3m'],
  ['isolate node2', 'heal'],
  ['split node1 node2 node3', 'heal'],
  ['clients lose --times 20', 'heal'],
  ['kill node2,node3', 'start all --timeout 3m'],
];

export async function expectLinearizable(
  lab: Lab,
  { send, call }: ReturnType<typeof clientOf>,
  levels: string[],
) {
  const history: object[] = [];
  /** The status of each write to a key of its own, which no later write can hide. */
  const statuses = new Map<string, number | undefined>();
  let clock = 0;
  let ended = 0;
  let succeeded = 0;
  let isOver = false;
  const caller = async (client: number) => {
    for (let step = client; !isOver; step++) {
      const begun = ++clock;
      const isRead = step % 3 === 0;
      const isOwn = step % 3 === 1;
      const value = `${begun}`;
      const key = isOwn ? `own${begun}` : `shared${step % 4}`;
      const query = `timeout=500ms&consistency=${levels[client % levels.length]}`;
      const { status, text } = await send(
        `${isRead ? 'GET' : 'PUT'} kv/${key}?${query}`,
        isRead ? '' : value,
      );
      const operation = { id: begun, client, key, call: begun, return: ++clock };
      ended += 1;
      if (status === 200) succeeded += 1;
      if (isOwn) statuses.set(key, status);
      else if (isRead && (status === 200 || status === 404))
        history.push({
          ...operation,
          f: 'read',
          out: { ok: true, value: status === 200 ? text : null },
        });
      else if (!isRead && status === 200)
        history.push({ ...operation, f: 'write', value, out: { ok: true } });
      else if (!isRead && status === 504)
        history.push({ ...operation, f: 'write', value, return: null, out: null });
    }
  };
  await lab.succeed(['record', 'on']);
  const callers = Promise.all([0, 1, 2, 3, 4, 5].map(caller));
  try {
    for (const [fault = '', remedy = ''] of faults) {
      await lab.succeed(fault.split(' '));
      const during = ended + 24;
      await eventually(() => ended >= during);
      await lab.succeed(remedy.split(' '));
      const after = succeeded + 60;
      await eventually(() => succeeded >= after);
    }
  } finally {
    isOver = true;
    await callers;
  }
  await lab.succeed(['record', 'off']);
  const file = join(lab.home, 'history.jsonl');
  writeFileSync(file, history.map((each) => JSON.stringify(each)).join('\n'));
  for (const words of [['check'], ['check', file]]) await lab.succeed(words);
  const { entries } = await call('scan', { prefix: 'own', timeout: '1m' });
  const stored = new Set(entries.map(({ key }: { key: string }) => key));
  expect(
    [...statuses].filter(([key, status]) => status !== 504 && stored.has(key) !== (status === 200)),
  ).toEqual([]);
  expect([...statuses.values()]).toContain(504);
}
