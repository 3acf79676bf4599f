// `dsys serve`: the commands over HTTP.

import { once } from 'node:events';
import { get } from 'node:http';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { eventually, Lab } from './lab.ts';
import { startServer } from './served.ts';

const lab = await Lab.open();
const server = await startServer(lab);
const { url, call, request } = server;
const timeout = '60s';

beforeAll(async () =>
  expect(await call('up', { 'base-port': lab.basePort, timeout })).toMatchObject({ status: 200 }),
);

afterAll(async () => {
  server.child.kill('SIGINT');
  const { exitCode } = await server.child;
  await lab.close();
  expect(exitCode).toBe(0);
});

test.each([
  ['--help', '-'],
  ['a b; $(true) ü', ''],
  ['--json', `\0\n${'é'.repeat(400_000)}\n`],
])('the key %s and its value stay text', async (key, value) => {
  expect(await call('put', { key, value, timeout })).toMatchObject({
    status: 200,
    outcome: 'ok',
    key,
  });
  const found = await request(`get?${new URLSearchParams({ key, timeout })}`, { method: 'GET' });
  expect(await found.json()).toMatchObject({ schema: 1, key, value });
});

test('lists, numbers and failures arrive as on the command line', async () => {
  expect(await call('txn', { put: ['a=1', 'b=2'], timeout })).toMatchObject({ committed: true });
  expect(await call('incr', { key: 'b', delta: -5, timeout })).toMatchObject({ value: -3 });
  expect(await call('txn', { check: 'a=2', del: 'a', timeout })).toMatchObject({
    status: 412,
    committed: false,
  });
  const missing = await request(`get?key=none&timeout=${timeout}`);
  expect([missing.status, missing.headers.get('dsys-exit-code')]).toEqual([404, '4']);
});

test.each([
  ['kil', {}, 404, /did you mean \/v1\/kill/],
  ['run', { server: 'true' }, 404, /nothing is served/],
  ['lock', { name: 'a', command: 'true' }, 400, /no field/],
  ['check', { file: 'package.json' }, 400, /no field/],
  ['status', { name: 'other' }, 400, /no field/],
  ['put', { key: 'a' }, 400, /value is missing/],
  ['put', { key: 'a', value: { b: 1 } }, 400, /must be one text/],
  ['put', { key: 'a', value: 'b', ttl: 'soon' }, 400, /not a valid duration/],
  ['put', { key: 'a', value: 'b'.repeat(9 << 20) }, 400, /more than/],
  ['put', { key: 'a', value: '\ud800' }, 400, /half a Unicode/],
  ['del', { key: 'user:*', timeout }, 400, /not a wildcard/],
  ['txn', { del: 'user:*', timeout }, 400, /not a wildcard/],
  ['txn', { del: 'x', put: 'x=2', timeout }, 400, /which comes first/],
  ['get', { key: '\0' }, 400, /null character/],
  ['kill', { node: 'node1' }, 400, /the fields of kill are: target, /],
  ['isolate', {}, 400, /node is missing.*the fields of isolate are: node, /],
  ['get', ['a'], 400, /JSON object/],
  ['reset', { yes: 'no' }, 400, /true or false/],
])('a wrong request for %s is refused (%#)', async (verb, fields, status, text) => {
  const answer = await call(verb, fields);
  expect(answer.status).toBe(status);
  expect(JSON.stringify(answer.error)).toMatch(text);
});

test('a repeated field is refused, however it is written', async () => {
  const body = '{"check":"a=wrong", "\\u0063heck":"none=", "put":"d=1"}';
  const response = await request('txn', { method: 'POST', body });
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining('twice')]);
});

test('a request needs the token, a local Host and Origin, and POST for a change', async () => {
  const statusWith = async (headers: Record<string, string>, path = 'faults') => {
    const sent = get(`${url}/v1/${path}`, {
      headers: { authorization: `Bearer ${server.token}`, ...headers },
    });
    return (await once(sent, 'response'))[0].resume().statusCode;
  };
  expect(await statusWith({ origin: url })).toBe(200);
  expect(await statusWith({ authorization: 'Bearer wrong' })).toBe(401);
  expect(await statusWith({ origin: 'http://other.example' })).toBe(403);
  expect(await statusWith({ host: 'other.example' })).toBe(403);
  expect(await statusWith({ host: 'localhost.other.example' })).toBe(403);
  expect(await statusWith({ host: 'LocalHost:1', origin: 'http://localhost:1' })).toBe(200);
  expect(await statusWith({ origin: 'http://127.0.0.1:1' })).toBe(403);
  expect(await statusWith({}, 'heal')).toBe(405);
});

test('the description has the fields of each command', async () => {
  const { paths } = JSON.parse(await (await fetch(`${url}/openapi.json`)).text());
  expect(paths['/v1/put'].post.requestBody.content['application/json'].schema).toMatchObject({
    required: ['key', 'value'],
    properties: { consistency: { enum: ['one', 'quorum', 'all'] } },
  });
  expect(Object.keys(paths['/v1/status'])).toEqual(['post', 'get']);
});

test('the description allows numbers and single values, and names streams and headers', async () => {
  const { paths, components } = JSON.parse(await (await fetch(`${url}/openapi.json`)).text());
  const fieldsOf = (verb: string) =>
    paths[`/v1/${verb}`].post.requestBody.content['application/json'].schema.properties;
  expect(fieldsOf('up').nodes.type).toContain('number');
  expect(fieldsOf('kill').target.anyOf).toMatchObject([
    { type: ['string', 'number'] },
    { type: 'array' },
  ]);
  const { responses } = paths['/v1/events'].get;
  expect(Object.keys(responses[200].content)).toEqual(['application/json', 'application/x-ndjson']);
  expect(responses).toHaveProperty('405');
  expect(components.responses[422].headers).toHaveProperty('dsys-exit-code');
});

test('the value of a flag may name a flag', async () => {
  await call('put', { key: '--json:1', value: 'x', timeout: '200s' });
  const answer = await server.request('scan?prefix=--json&timeout=200s', { method: 'GET' });
  expect([answer.status, await answer.text()]).toEqual([200, expect.stringContaining('--json:1')]);
});

test('up leaves the default cluster of the terminal alone', async () => {
  const other = await startServer(lab, '--name', 'other');
  onTestFinished(() => void other.child.kill());
  const fields = { nodes: 1, 'base-port': await randomBlock(), timeout: '200s' };
  expect(await other.call('up', fields)).toMatchObject({ status: 200 });
  expect((await lab.json(['status'])).json.at('cluster', 'name')).toBe('lab');
  await other.call('down', { timeout: '200s' });
});

test('two servers share a cluster, and a lock ends with its connection or its server', async () => {
  const other = await startServer(lab);
  await Promise.all([
    call('slow', { link: ['node1', '1ms'] }),
    other.call('slow', { link: ['node2', '1ms'] }),
  ]);
  expect((await other.call('heal')).ended).toHaveLength(2);
  const hold = async (from: typeof request) => {
    const reader = (await from('lock?name=job&ttl=3s')).body?.getReader();
    expect(JSON.parse(new TextDecoder().decode((await reader?.read())?.value))).toMatchObject({
      outcome: 'ok',
    });
    return reader;
  };
  await (await hold(request))?.cancel();
  await hold(other.request);
  other.child.kill('SIGKILL');
  await eventually(async () => (await call('locks')).locks?.length === 0);
});
