// Integers beyond 2^53 stay exact wherever they enter, or are refused by name.

import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseScript, runScript } from '../../../src/cluster/data/txn.ts';
import { parseExactJson } from '../../../src/foundation/input/exact-json.ts';
import { readJson } from '../../../src/ui/http-api/local-server.ts';
import { checkText } from '../../../src/verification/checkers/check.ts';
import { parseEdn } from '../../../src/verification/checkers/history/file-rows.ts';
import { stepBudget } from '../../../src/verification/checkers/result.ts';
import { parseScenario } from '../../../src/verification/scenarios/scenario.ts';
import { inCluster } from '../../database/client/simulated.ts';

/** As numbers, these are equal. */
const even = '9007199254740992';
const odd = '9007199254740993';

describe('JSON', () => {
  it('keeps the digits of every integer of 64 bits', async () => {
    await fc.assert(
      fc.property(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n }), (integer) => {
        const parsed = parseExactJson(`[${integer},"\\"${integer}"]`) as unknown[];
        expect(parsed.map(String)).toEqual([`${integer}`, `"${integer}`]);
      }),
      { seed: 1 },
    );
  });

  it('treats fractions, exponents and invalid numbers as JSON.parse does', () => {
    const text = `[0.${odd},${odd}.5,1e-${odd},${odd}e1]`;
    expect(parseExactJson(text)).toEqual(JSON.parse(text));
    expect(() => parseExactJson(`0${odd}`)).toThrow(SyntaxError);
  });

  it('keeps the digits of an integer with a decimal point, as EDN does', () => {
    expect(parseExactJson(`${odd}.0`)).toBe(odd);
    expect(parseEdn(`${odd}.0`)).toMatchObject([{ value: odd }]);
  });

  it('is exact in the body of an HTTP request', async () => {
    const request = Readable.from([Buffer.from(`{"value":${odd},"n":1}`)]) as IncomingMessage;
    request.headers = { 'transfer-encoding': 'chunked' };
    expect(await readJson(request, 100)).toEqual({ value: odd, n: 1 });
  });
});

const check = (text: string) => checkText(text, { budget: stepBudget(10_000) });

/** One process, which calls each `[f, input, output]` in turn. */
const edn = (...calls: readonly (readonly [string, string, string?])[]): string =>
  calls
    .flatMap(([f, input, output = input]) => [
      `{:process 0 :type :invoke :f :${f} :value ${input}}`,
      `{:process 0 :type :ok :f :${f} :value ${output}}`,
    ])
    .join('\n');

describe('a history', () => {
  it.each<[string, (read: string) => string]>([
    ['register', (read) => edn(['write', odd], ['read', 'nil', read])],
    ['set', (read) => edn(['add', odd], ['read', 'nil', `[${read}]`])],
    ['echo', (read) => edn(['echo', odd, read])],
    [
      'list-append',
      (read) => edn(['txn', `[[:append 1 ${odd}]]`], ['txn', '[[:r 1 nil]]', `[[:r 1 [${read}]]]`]),
    ],
    [
      'rw-register',
      (read) => edn(['txn', `[[:w 1 ${odd}]]`], ['txn', '[[:r 1 nil]]', `[[:r 1 ${read}]]`]),
    ],
  ])('of a %s tells neighboring values apart', (_, history) => {
    expect(check(history(odd))).toMatchObject({ verdict: 'valid' });
    expect(check(history(even))).toMatchObject({ verdict: 'invalid' });
  });

  it.each([
    [odd, edn(['add', odd], ['read', 'nil', even])],
    [
      'a larger sum',
      edn(
        ['add', '9007199254740991'],
        ['add', '2'],
        ['add', '-2'],
        ['read', 'nil', '9007199254740990'],
      ),
    ],
    [odd, edn(['read', 'nil', `{0 ${odd}}`], ['read', 'nil', `{0 ${even}}`])],
  ])('is refused if the checker would have to calculate with %s', (found, history) => {
    expect(check(history)).toMatchObject({ expected: expect.stringContaining('2^53'), found });
  });

  it('has timestamps that are exact to the nanosecond', () => {
    const at = (ns: number) => 1_700_000_000_000_000_000n + BigInt(ns);
    const staleRead = (call: number) =>
      `{"f":"write","key":"k","value":1,"call":${at(0)},"return":${at(2)},"out":{"ok":true}}\n` +
      `{"f":"read","key":"k","call":${at(call)},"return":${at(5)},"out":{"ok":true,"value":null}}\n` +
      `{"f":"read","key":"k","call":${at(6)},"return":${at(7)},"out":{"ok":true,"value":1}}`;
    expect(check(staleRead(1))).toMatchObject({ verdict: 'valid' });
    expect(check(staleRead(3))).toMatchObject({ verdict: 'invalid' });
  });

  it('of etcd has leases and timestamps of 64 bits', () => {
    const lease = '"LeaseID":7587869753016397059';
    const put = `{"Type":"put-operation","Put":{"Key":"k","Value":{"Value":"v"},${lease}}}`;
    const history = (revision: number) =>
      [
        [`"leaseGrant","LeaseGrant":{${lease}}`, '"LeaseGrant":{},"Revision":1'],
        [`"txn","Txn":{"OperationsOnSuccess":[${put}]}`, '"Txn":{"Results":[{}]},"Revision":2'],
        [`"leaseRevoke","LeaseRevoke":{${lease}}`, `"LeaseRevoke":{},"Revision":${revision}`],
        ['"range","Range":{"Start":"k"}', `"Range":{"KVs":[],"Count":0},"Revision":${revision}`],
      ]
        .map(([input, output], at) => {
          const times = `"Call":170000000000000${at}001,"Return":170000000000000${at}501`;
          return `{"ClientId":0,"Input":{"Type":${input}},"Output":{${output}},${times}}`;
        })
        .join('\n');
    expect(check(history(3))).toMatchObject({ verdict: 'valid' });
    expect(check(history(2))).toMatchObject({ verdict: 'invalid' });
  });
});

describe('an increment', () => {
  it('is refused with its own digits in scenarios and transactions', async () => {
    await expect(parseScenario(`steps:\n- { incr: k, value: ${odd} }`, 'f')).rejects.toThrow(odd);
    await inCluster(async (db) => {
      await expect(runScript(db, parseScript(`incr k ${odd}`), {})).rejects.toThrow(odd);
    });
  });

  it('does not round a stored value, even if the sum is small enough', () =>
    inCluster(async (db) => {
      await db.put('k', odd);
      await expect(db.transaction((tx) => tx.incr('k', -10))).rejects.toThrow('2^53');
      await expect(db.incr('k', -10)).rejects.toMatchObject({ code: 'not-a-number' });
      expect((await db.get('k')).text).toBe(odd);
    }));
});
