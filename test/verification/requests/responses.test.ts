// What dsys reads from a response: the few values of a large body, and the places that can report a failure.

import { expect, it } from 'vitest';
import { leavesOfReply } from '../../../src/verification/requests/runs/http-exchange.ts';
import { shortenBody } from '../../../src/verification/requests/runs/large-body.ts';
import { insert, type Script, search } from './scripted-service.ts';

function respond(text: string, hasDetails = true) {
  const isRedirect = text.startsWith('/');
  const body = Buffer.from(isRedirect ? '' : text);
  const headers = new Map(isRedirect ? [['location', text]] : []);
  return leavesOfReply({ status: isRedirect ? 303 : 200, headers, body, bytes: body }, hasDetails);
}

const page = (token: string, content: string) =>
  `${'<nav>Shop</nav>'.repeat(20)}<input value="${token}"><code>${token}</code>${content}`;
const saved = (token: string) =>
  page(token, `<p>Saved as ${token}</p><li>green tea</li><b>Items: 2</b>`);
const redirect = (token: string) => `/orders?token=${token}&status=saved`;
const list = (ok: boolean) => JSON.stringify({ items: Array(300).fill(1), ok });

it.each<[string, (token: string) => string, string, string | null]>([
  ['an error in its query', redirect, '/orders?token=xyz&status=error', 'status'],
  ['another token in its query', redirect, redirect('xyz'), null],
  ['a further message', saved, `${saved('x7z')}<p>Error</p>`, 'body'],
  ['another message', saved, saved('xyz').replace('Saved', 'Not saved'), 'body'],
  ['another class', saved, saved('xyz').replace('<p>', '<p class="failed">'), 'body'],
  ['other tokens', saved, saved('xyz'), null],
  ['less data', saved, page('xyz', '<p>Saved as xyz</p><b>Items: 1</b>'), null],
  ['other stored words', saved, saved('xyz').replace('green tea', 'Tea'), null],
  ['a flag after a long list', () => list(true), list(false), 'ok'],
])('checks a response without an effect that has %s', async (_, usual, afterFault, name) => {
  const first: Script['first'] = (variant) => [
    respond(usual(variant ? 'def' : 'abc')),
    insert('orders', { item: 'green tea' }),
  ];
  const script: Script = { first, second: first, fault: [[respond(afterFault)]] };
  const { ids, doubts } = await search(script, { confirm: script });
  expect(ids).toEqual(name === null ? ['POST /orders: no-effect: orders'] : []);
  expect(/unusual-response: (\w+)/.exec(doubts.join())?.[1] ?? null).toBe(name);
});

it.each([saved, redirect])('lets a simulated path go on whatever a page or query says', (usual) => {
  expect(respond(usual('abc'), false)).toEqual(respond(usual('def'), false));
});

const item = { id: 1, text: 'a "]}, \\' };
const items = Array(100_000).fill(item);

it.each([
  [
    { items, ok: false },
    { items: { 0: item }, ok: false },
  ],
  [{ data: { items, more: items }, errors: ['down'] }, { errors: ['down'] }],
  [{ file: '"é'.repeat(1 << 20), ok: false }, { ok: false }],
  [items, { 0: item }],
])('keeps the top-level values of large JSON, case %#', (value, kept) => {
  const text = shortenBody(Buffer.from(JSON.stringify(value)));
  expect(text.length).toBeLessThan(1.1 * 2 ** 20);
  const withoutArrays = (json: string) =>
    JSON.parse(json, (_, each) => (Array.isArray(each) ? { ...each } : each));
  expect(withoutArrays(text)).toMatchObject(withoutArrays(JSON.stringify(kept)));
});
