// Tests that each service keeps its promise, and that the weak ones keep no more than that.

import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import { type Message, messageOf, parseMessage } from '../../../src/harness/maelstrom/protocol.ts';
import { createServices, type Service } from '../../../src/harness/maelstrom/services.ts';

const open = (name: string) => createServices(seededRandom(1)).get(name) as Service;
const numbers = Array.from({ length: 200 }, (_, at) => at + 1);

/** What a node reads after each write of n1. */
function readsOf(store: Service, reader: string): number[] {
  return numbers.map((value) => {
    store({ type: 'write', key: 'k', value }, 'n1');
    return Number(store({ type: 'read', key: 'k' }, reader).value ?? 0);
  });
}

it.each(['lin-kv', 'seq-kv'])('%s compares values, and has the codes of the protocol', (name) => {
  const store = open(name);
  const cas = { type: 'cas', key: 1, from: { b: 2, a: 1 }, to: { a: 1, b: 2 } };
  const requests = [
    ...[{ type: 'read', key: 1 }, cas, { ...cas, create_if_not_exists: true }],
    ...[{ ...cas, to: null }, cas, { type: 'read', key: 1 }, { type: 'read', key: '1' }],
    ...[{ type: 'read' }, { type: 'delete', key: 1 }],
  ];
  const answers = requests.map((each) => store(JSON.parse(JSON.stringify(each)), 'n1'));
  expect(answers.map(({ type, code }) => code ?? type).join(' ')).toBe(
    '20 20 cas_ok cas_ok 22 read_ok 20 12 10',
  );
});

it('lin-kv returns the latest write', () => {
  expect(readsOf(open('lin-kv'), 'n2')).toEqual(numbers);
});

it('seq-kv returns old values, but never goes back, and shows a writer the present', () => {
  const reads = readsOf(open('seq-kv'), 'n2');
  expect(reads).not.toEqual(numbers);
  expect(reads).toEqual(reads.toSorted((a, b) => a - b));
  expect(readsOf(open('seq-kv'), 'n1')).toEqual(numbers);
});

it('seq-kv keeps the order of writes to different keys', () => {
  const store = open('seq-kv');
  const read = (key: string) => Number(store({ type: 'read', key }, 'n2').value ?? 0);
  for (const value of numbers) {
    for (const key of ['first', 'second']) store({ type: 'write', key, value }, 'n1');
    expect(read('second')).toBeLessThanOrEqual(read('first'));
  }
});

it('seq-kv may confirm an old value to a cas that changes nothing, but never overwrites a newer one', () => {
  const store = open('seq-kv');
  const types = numbers.map((value) => {
    store({ type: 'write', key: 'k', value }, 'n1');
    const cas = { type: 'cas', key: 'k', from: value - 1 };
    expect(store({ ...cas, to: -1 }, `other${value}`).type).toBe('error');
    return store({ ...cas, to: value - 1 }, 'n2').type;
  });
  expect(new Set(types)).toEqual(new Set(['cas_ok', 'error']));
});

it('lww-kv creates a key by cas, except as in Maelstrom', () => {
  const cas = { type: 'cas', key: 1, from: 0, to: 1, create_if_not_exists: true };
  const strict = createServices(seededRandom(1), { isMaelstrom: true }).get('lww-kv') as Service;
  expect([open('lww-kv')(cas, 'n1').type, strict(cas, 'n1').code]).toEqual(['cas_ok', 20]);
});

it('lww-kv may miss a write of the reader, and has the last one in the end', () => {
  const store = open('lww-kv');
  expect(readsOf(store, 'n1')).not.toEqual(numbers);
  const later = numbers.map(() => store({ type: 'read', key: 'k' }, 'n1').value);
  expect(new Set(later.slice(100))).toEqual(new Set([200]));
});

it('lin-tso counts', () => {
  const store = open('lin-tso');
  expect(['n1', 'n2', 'n1'].map((node) => store({ type: 'ts' }, node).ts)).toEqual([0, 1, 2]);
});

it('numbers with 64 bits keep all their digits', () => {
  const store = open('lin-kv');
  const value = '[18446744073709551615,"\\"18446744073709551615",0.1234567890123456]';
  const line = `{"src":"n1","dest":"lin-kv","body":{"type":"write","key":1,"value":${value}}}\r`;
  store((parseMessage(line) as Message).body, 'n1');
  expect(messageOf('lin-kv', 'n1', store({ type: 'read', key: 1 }, 'n1')).line).toContain(value);
});
