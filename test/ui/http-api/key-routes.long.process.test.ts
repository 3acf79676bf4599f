// `/v1/kv/KEY`, and the limits of the server, on a cluster of one node.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import { createInterface } from 'node:readline';
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { eventually, Lab } from '../../commands/lab.ts';
import { startServer } from '../../commands/served.ts';

const lab = await Lab.open();
await lab.up('--nodes', '1', '--partitions', '4');
const { child, url, token, call, begin, open, send } = await startServer(lab);
const timeout = '1m';
const megabyte = Buffer.from(Array.from({ length: 1 << 20 }, (_, at) => at % 251));

afterAll(async () => {
  child.kill();
  await child;
  await lab.close();
});

test.each([
  'a/b//c/',
  '/a',
  '.',
  '..',
  'a/../b',
  '100%',
  '%2F',
  'a b+c',
  '?#&=',
  '😀',
  '--help',
  'é'.repeat(2048),
])('a key comes back unchanged (%#)', async (key) => {
  const path = encodeURIComponent(key);
  expect(await send(`PUT kv/${path}`, key)).toMatchObject({ status: 200 });
  expect(await call('get', { key, timeout })).toMatchObject({ value: key });
  for (const other of [path.replaceAll('%2F', '/').replace('%2B', '+'), `?key=${path}`])
    expect(await send(`GET kv/${other}`)).toMatchObject({ status: 200, text: key });
  expect(await send(`DELETE kv/${path}`)).toMatchObject({ status: 200 });
  expect(await send(`GET kv/${path}`)).toMatchObject({ status: 404 });
});

test.each([
  megabyte,
  ...['', '-', '\ufeff\0\r\n', '😀'.repeat(1 << 18), '<html>'].map((text) => Buffer.from(text)),
])('a value comes back unchanged, in a form that no browser renders (%#)', async (value) => {
  await send('PUT kv/page.html', value, { 'content-type': 'text/html' });
  const { bytes, headers } = await send('GET kv/page.html');
  expect(bytes.equals(value)).toBe(true);
  expect(headers).toMatchObject({
    'content-type': 'application/octet-stream',
    'x-content-type-options': 'nosniff',
  });
  expect(await send('HEAD kv/page.html')).toMatchObject({
    text: '',
    headers: { 'content-length': `${value.length}` },
  });
});

// The statuses are those of GET, of a write, and of a write to a key that has no value.
test.each([
  ['if-match', '"V"', 200, 200, 412],
  ['if-match', 'V', 200, 200, 412],
  ['if-match', '"1", "V"', 200, 200, 412],
  ['if-match', '*', 200, 200, 412],
  ['if-match', '"V0"', 412, 412, 412],
  ['if-match', '"0"', 412, 412, 412],
  ['if-match', 'W/"V"', 412, 412, 412],
  ['if-match', '', 412, 412, 412],
  ['if-none-match', '*', 304, 412, 200],
  ['if-none-match', '"1", W/"V"', 304, 412, 200],
  ['if-none-match', '"V0"', 200, 200, 200],
  ['if-none-match', '', 200, 400, 400],
])('%s: %s', async (header, tags, read, write, create) => {
  for (const method of ['PUT', 'DELETE']) {
    const { etag = '' } = (await send('PUT kv/c', 'old')).headers;
    const headers = { [header]: tags.replace('V', JSON.parse(etag)) };
    expect((await send('GET kv/c', '', headers)).status).toBe(read);
    expect((await send(`${method} kv/c`, '', headers)).status).toBe(write);
    expect((await send('GET kv/c')).headers.etag === etag).toBe(write !== 200);
    await send('DELETE kv/c');
    expect((await send(`${method} kv/c`, '', headers)).status).toBe(create);
  }
});

test.each(['', '"1", '])(
  'of concurrent writes with the same ETag, one succeeds (%#)',
  async (others) => {
    const headers = { 'if-match': others + (await send('PUT kv/race', '')).headers.etag };
    await call('pause', { target: 'all' });
    const all = Array.from({ length: 20 }, () => send('PUT kv/race', 'x', headers));
    await call('resume', { target: 'all' });
    expect((await Promise.all(all)).map(({ status }) => status).sort()).toEqual([
      200,
      ...Array(19).fill(412),
    ]);
  },
);

test('a value expires', async () => {
  await send('PUT kv/session?ttl=1h', 'ann');
  expect((await send('GET kv/session')).headers).toHaveProperty('dsys-expires-at');
  await call('advance', { time: '1h', timeout });
  expect((await send('GET kv/session')).status).toBe(404);
});

test.each([
  ['GET kv/a', { authorization: '' }, 401, /token/],
  ['GET kv/a', { host: 'other.example' }, 403, /foreign/],
  ['PUT kv/a', { origin: 'http://other.example' }, 403, /foreign/],
  ['POST kv/a', {}, 405, /PUT/],
  ['GET kv', {}, 400, /v1\/scan/],
  ['GET kv/100%', {}, 400, /%25/],
  ['GET kv/a?consistancy=all', {}, 400, /did you mean consistency/],
  ['GET kv/a?consistency=most', {}, 400, /one, quorum or all/],
  ['GET kv/a?timeout=soon', {}, 400, /--timeout: /],
  ['GET kv/a?ttl=1h', {}, 400, /no field/],
  ['GET kv/a%00', {}, 400, /null character/],
  ['PUT kv/a?ttl=366d', {}, 400, /--ttl: /],
  ['PUT kv/a?ttl=1h&ttl=2h', {}, 400, /one text/],
  ['PUT kv/a?fence=jobs', {}, 400, /not a fence/],
  ['PUT kv/a?context=[]', {}, 400, /JSON object/],
  ['DELETE kv/none*', {}, 400, /not a wildcard/],
  ['GET kv/?key=caf%E9', {}, 400, /UTF-8/],
  ['PUT kv/a', { 'content-range': 'bytes 0-0/5' }, 400, /whole value/],
  ['GET kv/a?via=node9', {}, 400, /node-not-found/],
  ['GET get?key=a&via=node9', {}, 400, /node-not-found/],
  ['POST put?key=a&value=1&if-version=7', {}, 412, /condition-failed/],
  ['POST txn', {}, 400, /no steps/],
  ['POST txn?put=a%3D%3Db', {}, 400, /several =/],
  ['PUT kv/a', { 'content-encoding': 'gzip' }, 415, /uncompressed/],
  ['DELETE kv/a?prefix=a', {}, 400, /no field/],
  ['PUT kv/a?consistency=ONE', { 'if-match': '*' }, 400, /quorum or all/],
])('%s is refused (%#)', async (target, headers, status, text) => {
  expect(await send(target, '', headers)).toMatchObject({
    status,
    text: expect.stringMatching(text),
  });
});

test.each(['19.90', '0.12345678901234567890', '1e400', '-0'])(
  '%s keeps its digits',
  async (text) => {
    await open('POST put', `{"key":"price","value":${text},"timeout":"1m"}`);
    expect((await send('GET kv/price')).text).toBe(text);
  },
);

test('a transaction gets a key that it writes only if the field get comes first', async () => {
  await send('PUT kv/swap', 'old');
  for (const write of [{ put: 'swap=lost' }, { del: 'swap' }])
    expect(await call('txn', { ...write, get: 'swap', timeout })).toMatchObject({
      status: 400,
      error: { hint: expect.stringContaining('name get first') },
    });
  const { reads } = await call('txn', { get: 'swap', put: 'swap=new', timeout });
  expect([reads[0].value, (await send('GET kv/swap')).text]).toEqual(['old', 'new']);
});

test('a condition in the body of a DELETE is not ignored', async () => {
  await send('PUT kv/kept', 'x');
  const body = '{"if-version":1}';
  expect((await send('DELETE kv/kept', body, { 'content-length': body.length })).status).toBe(400);
  expect((await send('GET kv/kept')).text).toBe('x');
});

test('HEAD works wherever GET does, and a target may be a whole URL', async () => {
  expect((await fetch(`${url}/openapi.json`, { method: 'HEAD' })).status).toBe(200);
  for (const path of ['locks', 'watch']) expect((await open(`HEAD ${path}`)).statusCode).toBe(200);
  await send('PUT kv/whole', 'x');
  const statusAt = async (origin: string) => {
    const headers = { authorization: `Bearer ${token}` };
    const sent = get(url, { path: `${origin}/v1/kv/whole?timeout=1m`, headers });
    return (await once(sent, 'response'))[0].resume().statusCode;
  };
  expect([await statusAt(url), await statusAt('http://other.example')]).toEqual([200, 403]);
});

test.each([
  [1, 200],
  [2 ** 21, 413],
])('a client that announces %i bytes is asked for them only if they fit', async (bytes, status) => {
  const headers = { expect: '100-continue', 'content-length': bytes };
  const request = begin('PUT kv/asked?timeout=1m', headers);
  const onContinue = vi.fn(() => request.end('x'));
  request.on('continue', onContinue).on('error', () => undefined);
  expect((await once(request, 'response'))[0].statusCode).toBe(status);
  expect(onContinue).toHaveBeenCalledTimes(status === 200 ? 1 : 0);
  request.destroy();
});

interface Schema {
  readonly type: string | string[];
  readonly properties?: Record<string, Schema>;
  readonly items?: Schema;
}

function expectEveryField(value: never, { type, properties = {}, items }: Schema): void {
  const found = Array.isArray(value) ? 'array' : Number.isInteger(value) ? 'integer' : typeof value;
  expect([type].flat()).toContain(found);
  if (items !== undefined) expectEveryField(value[0], items);
  for (const [name, field] of Object.entries(properties)) expectEveryField(value[name], field);
}

test.each([
  ['put', { key: 'typed:n', value: 1 }],
  ['incr', { key: 'typed:n' }],
  ['del', { key: 'typed:n' }],
  ['get', { key: 'typed:a' }],
  ['scan', { prefix: 'typed:a' }],
  ['txn', { get: 'typed:a' }],
])('the result of %s has the fields of its description', async (verb, fields) => {
  await send('PUT kv/typed:a?ttl=1d', Buffer.of(255));
  const { paths } = JSON.parse(await (await fetch(`${url}/openapi.json`)).text());
  const { schema } = paths[`/v1/${verb}`].post.responses[200].content['application/json'];
  expectEveryField((await call(verb, { ...fields, timeout })) as never, schema.allOf[1]);
});

test('the description has the routes', async () => {
  const { paths } = JSON.parse(await (await fetch(`${url}/openapi.json`)).text());
  expect(Object.keys(paths['/v1/kv/{key}'])).toEqual(['get', 'put', 'delete']);
  expect(paths['/v1/kv/{key}'].put.parameters).toContainEqual(
    expect.objectContaining({ name: 'ttl' }),
  );
});

test('data commands start no process, and each holder of a lock has its own name', async () => {
  // Field 11 of this file counts the page faults of the children that have ended.
  const childFaults = () =>
    readFileSync(`/proc/${child.pid}/stat`, 'utf8').split(') ')[1]?.split(' ')[8];
  const before = childFaults();
  const lines = async (target: string) => {
    const input = await open(target);
    onTestFinished(() => void input.destroy());
    const all = createInterface({ input })
      .on('error', () => undefined)
      [Symbol.asyncIterator]();
    return async () => JSON.parse((await all.next()).value ?? 'null');
  };
  const change = await lines('GET watch?prefix=w&limit=1');
  for (const target of [
    'put?key=w&value=1',
    'incr?key=w',
    'get?key=w',
    'txn?get=w',
    'scan?prefix=w',
    'del?key=w',
  ])
    expect(await send(`POST ${target}`)).toMatchObject({ status: 200 });
  expect([await change(), await change()]).toMatchObject([{ key: 'w', value: '1' }, null]);
  const first = await (await lines('POST lock?name=a&ttl=5m'))();
  const second = await (await lines('POST elect?name=b&candidate=me&ttl=5m'))();
  expect(first.holder).not.toBe(second.holder);
  expect(await (await lines('POST lock?name=a&timeout=10ms'))()).toHaveProperty('error');
  expect(childFaults()).toBe(before);
  await call('faults');
  expect(childFaults()).not.toBe(before);
});

describe('limits', () => {
  test.each([{ 'content-length': 2 ** 40 }, {}])(
    'a large body is refused before its end (%#)',
    async (headers) => {
      const request = begin('PUT kv/large', headers);
      request.write(Buffer.alloc('content-length' in headers ? 1 : megabyte.length + 1));
      expect((await once(request, 'response'))[0].statusCode).toBe(413);
      request.destroy();
    },
  );

  test('a body that is cut off writes nothing', async () => {
    const request = begin('PUT kv/cut', { 'content-length': 10 });
    request.write('half', () => request.destroy());
    await once(request, 'error');
    expect((await send('GET kv/cut')).status).toBe(404);
  });

  test('a scan that is too large for the server is complete, and can be read in pages', async () => {
    for (let at = 0; at < 10; at++) await send(`PUT kv/big${at}`, megabyte);
    expect((await call('scan', { prefix: 'big', timeout })).count).toBe(10);
    const { entries } = await call('scan', { prefix: 'big', after: 'big3', limit: 1, timeout });
    expect(entries.map(({ key }: { key: string }) => key)).toEqual(['big4']);
  });

  test('too many requests are refused, and leave room for the command that ends the fault', async () => {
    await call('pause', { target: 'all' });
    const all = Array.from({ length: 1025 }, () => send('POST incr?key=many&timeout=4m'));
    expect(await Promise.race(all)).toMatchObject({
      status: 503,
      text: expect.stringContaining('overloaded'),
    });
    expect(await call('resume', { target: 'all' })).toMatchObject({ status: 200 });
    await Promise.all(all);
    expect((await send('GET kv/many')).text).toBe('1024');
  });

  test('too many bytes are refused, and count only while their callers are connected', async () => {
    const body = Buffer.alloc(8 << 20, ' ');
    const all = Array.from({ length: 17 }, () => begin('POST put').on('error', () => undefined));
    for (const request of all) request.write(body);
    expect((await Promise.race(all.map((each) => once(each, 'response'))))[0].statusCode).toBe(503);
    expect((await send('PUT kv/small', 'x')).status).toBe(200);
    for (const request of all) request.destroy();
    await eventually(async () => (await send('POST locks', body)).status === 200);
  });

  test('a watcher that stops reading is disconnected, and one that reads gets everything', async () => {
    const stalled = await open('GET watch?key=flood');
    const reading = (await open('GET watch?key=flood&limit=20')).toArray();
    for (let at = 0; at < 20; at++) await send('PUT kv/flood', megabyte);
    expect(String(Buffer.concat(await reading)).match(/"key":"flood"/g)).toHaveLength(20);
    // State 01 is ESTABLISHED. Reading from the connection would let the watcher catch up.
    const [server, own] = [stalled.socket.remotePort, stalled.socket.localPort].map(
      (port) => `0100007F:${port?.toString(16).toUpperCase().padStart(4, '0')}`,
    );
    await eventually(() => !readFileSync('/proc/net/tcp', 'utf8').includes(`${server} ${own} 01`));
    await expect(stalled.toArray()).rejects.toMatchObject({ code: 'ECONNRESET' });
  });
});
