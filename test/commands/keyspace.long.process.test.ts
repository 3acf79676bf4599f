// Ranges, cursors, held keys and JSON transactions in the commands and over HTTP.

import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { eventually, Lab } from './lab.ts';
import { startServer } from './served.ts';

let lab: Lab;
let server: Awaited<ReturnType<typeof startServer>>;
const call = (verb: string, fields: object) => server.call(verb, { timeout: '1m', ...fields });
const run = async (...words: string[]) =>
  (await lab.succeed([...words, '--timeout', '1m'])).stdout.trim();
const fill = (...keys: string[]) =>
  call('txn', { steps: keys.map((put) => ({ put, value: 'v' })) });
const firstLine = async (input: NodeJS.ReadableStream) =>
  JSON.parse((await once(createInterface(input), 'line'))[0]);

beforeAll(async () => {
  lab = await Lab.open();
  await lab.up();
  server = await startServer(lab);
});
beforeEach(() => lab.succeed(['reset', '--yes']));
afterAll(() => lab.close());

test('ranges leave out the keys of the Redis gateway, in both directions and with a cursor', async () => {
  await fill('a', 'b', 'c', `~dsys-redis/logs/${'x'.repeat(16)}`, 'é');
  expect(await run('scan', '-q', '--reverse', '--after', 'a')).toBe('é\nc\nb');
  expect(await run('scan', '--count')).toBe('4');
  expect(await call('scan', { count: true, before: 'c' })).toEqual({
    status: 200,
    schema: 1,
    count: 2,
  });
  const { entries, cursor } = await call('scan', {});
  expect(entries).toHaveLength(4);
  expect(await run('del', '--after', 'b', '--before', 'd')).toBe('deleted 1 key after b, before d');
  const changes = await server.open('POST watch', JSON.stringify({ from: cursor, limit: 1 }));
  expect(changes.headers['dsys-cursor']).toBe(cursor);
  expect(await firstLine(changes)).toMatchObject({ key: 'c', value: null });
  expect(await call('del', { after: 'a' })).toMatchObject({ keys: 2 });
  expect(await run('scan', '--count', '--prefix', '~dsys-redis/')).toBe('1');
});

test('a held key ends with its command or its connection, and so do the other keys of its lease', async () => {
  const command = lab.start([
    'put',
    'a',
    '1',
    '--hold',
    '--ttl',
    '1h',
    '--json',
    '--timeout',
    '1m',
  ]);
  const { lease } = await firstLine(command.stdout);
  const response = await server.open(
    'POST put',
    JSON.stringify({ key: 'b', value: '1', hold: true, ttl: '1h', timeout: '1m' }),
  );
  expect(await firstLine(response)).toMatchObject({ outcome: 'ok', key: 'b' });
  await run('put', 'c', '1', '--lease', `${lease}`);
  await run('put', 'c', '2', '--ttl', 'keep');
  await call('txn', { steps: [{ put: 'd', value: '1', lease }] });
  command.kill('SIGINT');
  await command;
  await eventually(async () => (await run('scan', '-q')) === 'b');
  response.destroy();
  await eventually(async () => (await run('scan', '-q')) === '');
  expect(await call('put', { key: 'e', value: '1', lease })).toMatchObject({
    status: 422,
    error: { code: 'lease-lost' },
  });
});

test('the TTL of an increment applies only when it creates the key', async () => {
  await run('incr', 'n', '--ttl', '1h');
  const { expiresAt } = await call('get', { key: 'n' });
  await call('incr', { key: 'n', ttl: '2h' });
  await server.send('PUT kv/n?ttl=keep', '7');
  expect(await call('get', { key: 'n' })).toMatchObject({
    value: '7',
    expiresAt: expiresAt ?? 'set',
  });
});

test.each(['HTTP', 'stdin'])(
  'a transaction as JSON over %s keeps keys, bytes and digits',
  async (way) => {
    const send = async (steps: string) =>
      JSON.parse(
        way === 'HTTP'
          ? String(
              Buffer.concat(
                await (
                  await server.open('POST txn', `{"timeout":"1m","steps":${steps}}`)
                ).toArray(),
              ),
            )
          : (await lab.run(['txn', '--json', '--timeout', '1m'], `{"steps":${steps}}`)).stdout,
      );
    const written = await send(
      '[{"put":"a=b","value":"AP8=","encoding":"base64"},{"put":"o","value":{"id":12345678901234567890,"p":1.50}},{"incr":"n","by":3}]',
    );
    expect(written).toMatchObject({ outcome: 'ok', sums: [3] });
    expect((await send('[{"get":"a=b"},{"get":"o"}]')).reads).toMatchObject([
      { value: 'AP8=', encoding: 'base64', version: written.versions[0] },
      { value: '{"id":12345678901234567890,"p":1.50}', version: written.versions[1] },
    ]);
    expect((await send('[{"del":"o","ifVersion":0}]')).error.code).toBe('condition-failed');
    for (const wrong of [
      '"ttl":5',
      '"ifVersion":null',
      '"lease":null',
      '"encoding":"hex"',
      '"ttlMs":5,"lease":1',
    ])
      expect((await send(`[{"del":"n"},{"put":"x","value":"1",${wrong}}]`)).error.code, wrong).toBe(
        'invalid-argument',
      );
    for (const steps of [
      '[{"del":"n","ifVersion":9,"ifVersion":0}]',
      '[{"del":"n*"}]',
      '[{"get":"o"}],"steps":[{"del":"n"}]',
    ])
      expect((await send(steps)).error.message, steps).toMatch(/twice|wildcard|\*/);
    expect(await run('scan', '-q')).toBe('a=b\nn\no');
  },
);
