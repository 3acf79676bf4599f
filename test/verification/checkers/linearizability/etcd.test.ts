// Checks histories of a small imitation of etcd. Some clients get no response, although their request
// may have taken effect.

import { describe, expect, it } from 'vitest';
import { checkText } from '../../../../src/verification/checkers/check.ts';
import { type CheckerResult, stepBudget } from '../../../../src/verification/checkers/result.ts';

interface Call {
  readonly ClientId: number;
  readonly Input: object;
  readonly Call: number;
  readonly Output: object;
  readonly Return: number;
}

const put = (key: string, value: string): object => ({
  Type: 'txn',
  Txn: {
    OperationsOnSuccess: [{ Type: 'put-operation', Put: { Key: key, Value: { Value: value } } }],
  },
});
const list = { Type: 'range', Range: { Start: 'a', End: 'z', Limit: 0, Revision: 0 } };
const lost = { Error: 'timeout' };

class Store {
  revision = 1;
  readonly keys = new Map<string, readonly [value: string, revision: number]>();

  put(key: string, value: string): object {
    this.revision++;
    this.keys.set(key, [value, this.revision]);
    return { Txn: { Failure: false, Results: [{ Deleted: 0 }] }, Revision: this.revision };
  }

  list(): object {
    const rows = [...this.keys].sort(([a], [b]) => (a < b ? -1 : 1));
    const pairs = rows.map(([key, [value, revision]]) => ({
      Key: key,
      Value: { Value: value },
      ModRevision: revision,
    }));
    return { Range: { KVs: pairs, Count: pairs.length }, Revision: this.revision };
  }
}

function check(calls: readonly Call[], questions = 300): CheckerResult {
  const text = calls.map((each) => JSON.stringify(each)).join('\n');
  const result = checkText(text, { budget: stepBudget(questions) });
  if ('kind' in result) throw new Error(JSON.stringify(result));
  return result;
}

/** Each client has one call open at a time. Every tenth put gets no response, and half of them act. */
function recorded(count: number): readonly Call[] {
  const store = new Store();
  const clients = 8;
  return Array.from({ length: count }, (_, at) => {
    const times = { ClientId: at % clients, Call: at * 10, Return: (at + clients - 1) * 10 + 5 };
    const key = 'bcdefghi'[(at * 7 + (at >> 3)) % 8] ?? '';
    if (at % 3 === 0) return { ...times, Input: list, Output: store.list() };
    const isLost = at % 10 === 1;
    const answer = isLost && at % 20 === 1 ? lost : store.put(key, `${at}`);
    return { ...times, Input: put(key, `${at}`), Output: isLost ? lost : answer };
  });
}

describe('etcd', () => {
  it('finds the effects of thousands of requests, of which hundreds got no response', () => {
    const calls = recorded(3000);
    expect(calls.filter(({ Output }) => Output === lost).length).toBe(200);
    expect(check(calls)).toMatchObject({ verdict: 'valid', operations: 3000 });
  });

  it('a response with an older revision than an earlier one is a violation', () => {
    const calls = recorded(300);
    const old = { Input: list, Output: new Store().list(), ClientId: 9, Call: 9000, Return: 9001 };
    const { verdict, why, witness = [] } = check([...calls, old]);
    expect(verdict).toBe('invalid');
    expect(why).toBe(
      'no possible state explains the response to client 9: range "a" → 0 keys, revision 1',
    );
    expect(witness.length).toBe(2);
  });

  it('a lost write that was never read may not have taken effect', () => {
    const store = new Store();
    const calls = [
      { ClientId: 1, Input: put('b', '1'), Call: 0, Output: lost, Return: 1 },
      { ClientId: 2, Input: put('c', '2'), Call: 2, Output: store.put('c', '2'), Return: 3 },
      { ClientId: 2, Input: list, Call: 4, Output: store.list(), Return: 5 },
    ];
    expect(check(calls).verdict).toBe('valid');
    store.put('b', '1');
    const late = { ClientId: 2, Input: list, Call: 6, Output: store.list(), Return: 7 };
    expect(check([...calls, late]).verdict).toBe('valid');
    store.put('b', '1');
    const twice = { ClientId: 2, Input: list, Call: 8, Output: store.list(), Return: 9 };
    expect(check([...calls, late, twice]).verdict).not.toBe('valid');
  });
});
