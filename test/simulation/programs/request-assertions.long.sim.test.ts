// A failed assertion in a request handler fails the run if that request gets the status 500.

import assert from 'node:assert/strict';
import http from 'node:http';
import { describe, expect, test } from 'vitest';
import { type Program, simulate } from '../../../src/simulation/programs/simulate.ts';
import { failure, out } from './outcomes.ts';

const ignore = (): void => undefined;
const web: Program = () => http.createServer((_, response) => response.end('hello')).listen(80);
const get = (url = 'http://web') => fetch(url).then((response) => response.text());

describe('an assertion belongs to its own request', () => {
  const serving = (status: number) => {
    const api: Program = ({ sleep }) =>
      http
        .createServer((request, response) => {
          request.resume().on('end', async () => {
            // Both requests go on in the same millisecond.
            await sleep(100 - performance.now());
            try {
              assert.equal(request.url, '/down', 'negative balance');
              response.writeHead(500).end();
            } catch {
              if (status === 500) await get();
              response.writeHead(status).end();
            }
          });
        })
        .listen(80);
    return { out, seeds: 6, faults: [], programs: { web, api } };
  };

  test('which fails only after a rollback', async () => {
    const { message } = await failure(serving(500), () => get('http://api/pay'));
    expect(message).toContain('negative balance');
  });

  test('also if a fault has led to it', async () => {
    const api: Program = ({ sleep }) =>
      http
        .createServer((_, response) => {
          void get()
            .catch(() => assert.fail('money is lost'))
            .catch(() => sleep(50).then(() => response.writeHead(500)))
            .then(() => response.end());
        })
        .listen(80);
    const options = { seeds: 8, faults: ['reset'], programs: { web, api } } as const;
    const { message } = await failure(options, () => get('http://api').catch(ignore));
    expect(message).toContain('money is lost');
  });

  test('and not to another one that fails at the same time', async () => {
    const both = () => Promise.all(['pay', 'down'].map((path) => get(`http://api/${path}`)));
    expect((await simulate(serving(400), both)).undecided).toBe(0);
  });
});
