// The options `hosts` and `reliable`, and the warnings about calls that get no faults.

import assert from 'node:assert/strict';
import dns from 'node:dns';
import { readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  type HostHandler,
  type Program,
  simulate,
} from '../../../src/simulation/programs/simulate.ts';
import { failure, out, outcomes } from './outcomes.ts';

const once = { out, seeds: 1, faults: [] };
const hosts = { 'pay.test': () => new Response() };
const call = () =>
  fetch('https://pay.test/a').then(
    ({ status }) => status,
    () => 'broken',
  );

async function warningsOf(test: Program, options = {}): Promise<string> {
  const stderr = vi.spyOn(process.stderr, 'write');
  onTestFinished(() => stderr.mockRestore());
  await simulate({ ...once, ...options }, (world) => world.sleep(1).then(() => test(world)));
  return stderr.mock.calls.join('');
}

describe('an outside host', () => {
  it.each(['http', 'https'])('gets the whole request over %s', async (scheme) => {
    const echo: HostHandler = async (request) =>
      Response.json([request.method, request.url, request.headers.get('a'), await request.text()], {
        status: 201,
        headers: [
          ['set-cookie', 'a=1'],
          ['set-cookie', 'b=2'],
        ],
      });
    await simulate({ ...once, hosts: { 'pay.test': echo } }, async () => {
      const url = `${scheme}://pay.test/a?b=1`;
      const response = await fetch(url, { method: 'PUT', headers: { a: '1' }, body: 'é' });
      expect(await response.json()).toEqual(['PUT', url, '1', 'é']);
      expect([response.status, response.headers.getSetCookie()]).toEqual([201, ['a=1', 'b=2']]);
    });
  });

  it('responds with 429 or 503 instead of its handler, or loses its response', async () => {
    let calls = 0;
    const counting = { 'pay.test': () => new Response(String(++calls)) };
    const seen = await outcomes(
      { hosts: counting, faults: ['http-error', 'reset'] },
      async ({ sleep }) => {
        calls = 0;
        return `${await call().finally(() => sleep(50))} ${calls}`;
      },
    );
    expect(seen).toEqual(['200 1', '429 0', '503 0', 'broken 0', 'broken 1']);
  });

  it('never crashes, even if a fault breaks its webhook', async () => {
    const calling = {
      ...hosts,
      'hook.test': () => fetch('http://pay.test/').then(() => new Response()),
    };
    const { coverage, undecided } = await simulate({ out, seeds: 40, hosts: calling }, () =>
      fetch('http://hook.test/').catch(() => null),
    );
    expect(undecided).toBe(0);
    expect(Object.values(coverage.points).flatMap((point) => point.possibleFaults)).not.toContain(
      'crash',
    );
  });

  const used = new Response('a');
  const reuse = () => used;
  it.each<[RegExp, () => unknown]>([
    [/not valid JSON/, () => JSON.parse('x')],
    [/must return a new Response for GET \/a, not { id: 1 }/, () => ({ id: 1 })],
    [/not undefined/, async () => undefined],
    [/one that was read before/, () => used.text().then(reuse, reuse)],
  ])('fails the test with %s and its line', async (text, handler) => {
    const options = {
      out,
      seeds: 1,
      expectedErrors: [/./],
      hosts: { 'pay.test': handler as HostHandler },
    };
    const { message } = await simulate(options, call).catch((error) => error);
    const [, line] = message.match(`✖ pay.test .*${text.source}.*hosts.long.sim.test.ts:(\\d+)`);
    expect(readFileSync(import.meta.filename, 'utf8').split('\n')[line - 1]).toContain(text.source);
  });

  it('is found by a dns.Resolver', () =>
    simulate({ ...once, hosts }, async ({ sleep }) => {
      await sleep(1);
      const found = await new Promise((resolve) =>
        new dns.Resolver().resolve4('pay.test', (_, all) => resolve(all)),
      );
      expect(found).toEqual([(await dns.promises.lookup('pay.test')).address]);
      await assert.rejects(new dns.promises.Resolver().resolve6('pay.test'), { code: 'ENODATA' });
      await assert.rejects(new dns.promises.Resolver().resolve4('other.test'), {
        code: 'ENOTFOUND',
      });
    }));

  it.each([
    [{ hosts: { 'https://pay.test': call } }, 'the name of another host'],
    [{ hosts: { 'pay.test': [] } }, 'a function from Request to Response'],
    [{ hosts, programs: { 'pay.test': call } }, 'must be free'],
    [{ programs: { mail: call }, reliable: ['mial'] }, 'did you mean mail'],
    [{ programs: { api: { file: '', instances: 0 } } }, 'instances of api'],
  ])('rejects %j', async (options, text) => {
    expect((await failure(options as never, call)).message).toContain(text);
  });
});

it('a reliable program gets faults only on its connections', async () => {
  const mail: Program = ({ dir }) => call().then(() => writeFileSync(`${dir}/a`, 'a'));
  const kinds = async (reliable: string[]) =>
    Object.keys(
      Object(
        (await simulate({ out, hosts, programs: { mail }, reliable })).evidence.faults?.effective,
      ),
    );
  const spared = await kinds(['mail']);
  expect(spared).toContain('reset');
  expect((await kinds([])).filter((kind) => !spared.includes(kind)).sort()).toEqual([
    'crash',
    'disk-error',
    'disk-full',
    'pause',
    'power-cut',
    'skew',
  ]);
});

describe('simulate warns of', () => {
  it('an unknown host, with the line that adds it', async () => {
    expect(await warningsOf(call)).toContain(
      "hosts: { 'pay.test': (request) => Response.json({}) }",
    );
  });

  it('a port that an outside host does not have', async () => {
    expect(
      await warningsOf(() => fetch('http://pay.test:9200/').catch(String), { hosts }),
    ).toContain('pay.test:9200 is closed');
  });

  it('a mock of fetch', async () => {
    const mock = vi.spyOn(globalThis, 'fetch').mockImplementation(async () => new Response());
    onTestFinished(() => mock.mockRestore());
    expect(await warningsOf(call)).toContain('mocked calls get no faults');
  });
});
