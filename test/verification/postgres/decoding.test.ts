// The lines of test_decoding, for the cases in which they say less than a whole write.

import { expect, it } from 'vitest';
import { netChanges } from '../../../src/verification/effects/changes.ts';
import type { Table } from '../../../src/verification/postgres/catalog.ts';
import { parseDecodedLines } from '../../../src/verification/postgres/decoding.ts';

const table: Table = { table: 't', kind: 'table', columns: [], keyColumns: ['id'] };

function parse(...lines: string[]) {
  return parseDecodedLines([...lines, 'COMMIT 7 (at 1970-01-01 00:00:01+00)'], {
    tables: new Map([
      ['public.t', table],
      ['public.keyless', { ...table, table: 'keyless', keyColumns: [] }],
    ]),
    prefix: '',
    findTime: (position) => position,
  });
}

it('a row without its old values continues from its latest version', () => {
  const { writes } = parse(
    "table public.t: INSERT: id[integer]:1 n[integer]:1 big[text]:'long'",
    'table public.t: UPDATE: id[integer]:1 n[integer]:2 big[text]:unchanged-toast-datum',
    'table public.t: INSERT: id[integer]:2 n[integer]:1',
    'table public.t: DELETE: id[integer]:2',
    'table public.t: UPDATE: id[integer]:3 n[integer]:5',
  );
  expect(netChanges(writes)).toMatchObject([
    { kind: 'insert', values: { id: '1', n: '2', big: 'long' } },
    { kind: 'update', key: { id: '3' }, values: { n: '5' } },
  ]);
});

it('a message is a row with the time of its position, whatever its bytes are', () => {
  const toLine = (content: string) => {
    const text = `message: transactional: 0 prefix: out, sz: 2 content:${content}`;
    return `message 0 42 ${Buffer.from(text, 'latin1').toString('base64')}`;
  };
  const { writes } = parse(toLine('ok'), toLine('\0\xfe'), toLine('\0\xff'));
  expect(writes[0]).toMatchObject({ after: { prefix: 'out', content: 'ok' }, atMs: 42 });
  expect(new Set(writes.map(({ after }) => after?.content)).size).toBe(3);
});

it('a table that no longer exists is named', () => {
  expect(parse('table public.gone: INSERT: id[integer]:1').exclusions).toMatchObject([
    { name: 'the dropped or renamed table gone' },
  ]);
});

it('a deleted row of which the log has nothing is named', () => {
  expect(parse('table public.keyless: DELETE: (no-tuple-data)').exclusions).toMatchObject([
    { name: 'which rows of keyless are updated or deleted' },
  ]);
});
