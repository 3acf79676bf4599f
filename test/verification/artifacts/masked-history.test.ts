// A masked history has no secrets, and gets the verdict that it had.

import { describe, expect, test } from 'vitest';
import { maskHistory } from '../../../src/verification/artifacts/masked-history.ts';
import { Secrets } from '../../../src/verification/artifacts/secrets.ts';
import { checkText } from '../../../src/verification/checkers/check.ts';
import { stepBudget } from '../../../src/verification/checkers/result.ts';

function check(history: string): string {
  const result = checkText(history, { budget: stepBudget(1e6) });
  return 'verdict' in result ? result.verdict : JSON.stringify(result);
}

/** One operation after the other, each as `[f, value]`. A read returns its value. */
function intervals(...operations: readonly (readonly [string, unknown])[]): string {
  const lines = operations.map(([f, value], at) => {
    const times = { client: 0, f, key: 'basket', call: 2 * at, return: 2 * at + 1 };
    const parts = f === 'read' ? { out: { ok: true, value } } : { value, out: { ok: true } };
    return JSON.stringify({ ...times, ...parts });
  });
  return lines.join('\n');
}

const edn = (read: string) => `[
  {:process 0 :type :invoke :f :write :value "s3cret-1"}
  {:process 0 :type :ok :f :write :value "s3cret-1"} ; s3cret-1
  {:process :nemesis :type :info :f :start-partition}
  {:process 1 :type :invoke :f :read :value nil :time 1234567}
  {:process 1 :type :ok :f :read :value "${read}"}]`;

const histories: Readonly<Record<string, (read: string) => string>> = {
  'JSON lines': (read) => intervals(['write', 's3cret-1'], ['read', read]),
  'a JSON array over several lines': (read) => {
    const steps = [
      [['append', 'basket', 's3cret-1']],
      [['r', 'basket', [read]]],
      [['append', 'basket', 'second']],
    ];
    const events = steps.flatMap((value) =>
      ['invoke', 'ok'].map((type) => ({ type, process: 0, f: 'txn', value })),
    );
    return JSON.stringify(events, null, 1);
  },
  EDN: edn,
  'a log of Jepsen': (read) =>
    [
      "INFO  jepsen.db - connecting with { password: 's3cret-1' }",
      'INFO  jepsen.util - 0\t:invoke\t:write\t:s3cret-1',
      'INFO  jepsen.util - 0\t:ok\t:write\t:s3cret-1',
      'INFO  jepsen.util - 1\t:invoke\t:read\tnil',
      `INFO  jepsen.util - 1\t:ok\t:read\t:${read}`,
    ].join('\n'),
  'a secret that is appended in parts': (read) =>
    intervals(['append', 's3c'], ['append', 'ret-1'], ['read', read]),
  'a password that later appends continue': (read) =>
    intervals(['append', 'password=s3cret'], ['append', '-1'], ['read', `password=${read}`]),
  'a password in a list': (read) =>
    intervals(['write', { passwords: ['s3cret-1'] }], ['read', { passwords: [read] }]),
  'a password in an object': (read) =>
    intervals(['write', { password: 's3cret-1' }], ['read', { password: read }]),
};

describe.each(Object.entries(histories))('%s', (_, create) => {
  test.each([
    ['s3cret-1', 'valid'],
    ['s3cret-2', 'invalid'],
  ])('that reads %s stays %s, whichever of its words is a secret', (read, verdict) => {
    const history = create(read);
    expect(check(history)).toBe(verdict);
    for (const word of new Set(history.match(/\w{6,}/g)))
      for (const secret of [word, `${word}-token`]) {
        const secrets = new Secrets({ A_TOKEN: 's3cret-1', B_TOKEN: secret });
        const masked = maskHistory(history, secrets);
        expect(check(masked), masked).toBe(verdict);
        expect(masked).not.toContain('s3cret-1');
      }
  });
});

test('field names and numbers stay, and different secrets stay different', () => {
  const secrets = new Secrets({ A_TOKEN: '123456', B_TOKEN: 'first"one', C_TOKEN: 'client' });
  const line = (a: string, b: string) => `{"client":12345678901234567890,"value":["${a}","${b}"]}`;
  expect(maskHistory(line('first\\"one', '123456'), secrets)).toBe(line('REDACTED', 'REDACTED2'));
});

test.each([
  ['REDACTED', 's3cretvalue'],
  ['a-REDACTED', 'a-s3cretvalue'],
  ['REDACTED2', 's3cretvalue2'],
  ['s3cretvalue2', 'otherSecret'],
])('%s and %s stay different', (first, second) => {
  const history = intervals(['write', first], ['write', second], ['read', first]);
  for (const text of [history, history.replaceAll('RED', '\\u0052ED')]) {
    const secrets = new Secrets({ A_TOKEN: 's3cretvalue', B_TOKEN: 'otherSecret' });
    const masked = maskHistory(text, secrets);
    expect(check(masked), masked).toBe('invalid');
    expect(masked).not.toMatch(/s3cretvalue|otherSecret/);
  }
});

test('a list under a secret name is masked', () => {
  const history = (value: string) => intervals(['write', { passwords: [value] }]);
  expect(maskHistory(history('lit14aaaa'), new Secrets({}))).toBe(history('REDACTED'));
});
