// How calls to outside hosts and mails become rows, and what is named instead.

import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { netChanges } from '../../../src/verification/effects/changes.ts';
import { OutsideEffects } from '../../../src/verification/requests/runs/outside-effects.ts';
import type { OutsideCall, RequestsOptions } from '../../../src/verification/requests/types.ts';

interface Sent extends RequestInit {
  readonly path?: string;
  readonly status?: number;
  readonly isReplayed?: boolean;
}

async function observe(calls: readonly Sent[], options: RequestsOptions = {}) {
  const effects = new OutsideEffects({ ignore: [], ...options }, () => 0);
  for (const { path = '/', status = 200, isReplayed = false, ...init } of calls) {
    const request = new Request(`https://a.test${path}`, { method: 'POST', ...init });
    const { method, url, headers } = request;
    const body = Buffer.from(await request.arrayBuffer());
    effects.onCall('a.test', { method, url, headers: new Map(headers), body, status, isReplayed });
  }
  const { writes, exclusions, reusedKey } = await effects.take();
  return {
    rows: netChanges(writes).map(({ values }) => values),
    named: exclusions.map(({ name, reason }) => `${reason} ${name}`),
    reusedKey,
  };
}

function toForm(amount = '5'): FormData {
  const form = new FormData();
  form.set('amount', amount);
  return form;
}

const json = '{"amount":"5"}';
const encoded = (encoding: string, body: Buffer): Sent => ({
  body,
  headers: { 'content-encoding': encoding },
});

describe('the body of a call', () => {
  it.each<[string, Sent]>([
    ['JSON without its type', { body: json }],
    ['JSON with a byte order mark', { body: `\uFEFF${json}` }],
    ['a form', { body: new URLSearchParams('amount=5') }],
    ['a multipart form', { body: toForm() }],
    ['gzip', encoded('GZIP', gzipSync(json))],
    ['deflate', encoded('deflate', deflateSync(json))],
    ['raw deflate', encoded('deflate', deflateRawSync(json))],
    ['two encodings', encoded('gzip, br', brotliCompressSync(gzipSync(json)))],
    ['a wrong encoding', encoded('gzip', Buffer.from(json))],
    [
      'UTF-16',
      {
        body: Buffer.from(json, 'utf16le'),
        headers: { 'content-type': 'text/json; charset="utf-16le"' },
      },
    ],
  ])('is decoded from %s', async (_, call) => {
    expect((await observe([call])).rows).toEqual([{ POST: '/', body: json }]);
    const effectOf = ({ body }: OutsideCall) => body.amount;
    expect((await observe([call], { effectOf })).rows).toEqual([{ effect: '5' }]);
  });

  it('keeps repeated fields, files, binary data and broken forms apart', async () => {
    const withFile = (byte: number) => {
      const body = new FormData();
      body.set('file', new Blob([Uint8Array.of(byte)]), 'a.bin');
      return { body };
    };
    const headers = { 'content-type': 'multipart/form-data; boundary=x' };
    const form = { 'content-type': 'application/x-www-form-urlencoded; charset=iso-8859-1' };
    const { rows } = await observe([
      ...['a=1,2', 'a=1&a=2'].map((text) => ({ body: new URLSearchParams(text) })),
      ...['n=%E9', 'n=%FC'].map((body) => ({ body, headers: form })),
      ...[0xfe, 0xff].flatMap((byte) => [withFile(byte), { body: Uint8Array.of(byte) }]),
      ...['one', 'two'].map((body) => ({ body, headers })),
    ]);
    expect(new Set(rows.map(({ body }) => body)).size).toBe(10);
  });
});

describe('a call', () => {
  const grant = (type: string) => ({ body: new URLSearchParams({ grant_type: type }) });

  it.each<[string, Sent]>([
    ['safe-call GET a.test/users/*', { method: 'GET', path: '/users/7' }],
    ['refused-call POST a.test/', { status: 402 }],
    ['refused-call POST a.test/moved', { status: 307, path: '/moved' }],
    ['replayed-call POST a.test/', { isReplayed: true }],
    ['token-call POST a.test/', grant('client_credentials')],
    ['token-call POST a.test/', grant('urn:ietf:params:oauth:grant-type:jwt-bearer')],
    ['token-call POST a.test/', { body: '{"grant_type": "refresh_token"}' }],
  ])('without an effect is named: %s', async (name, call) => {
    expect(await observe([call])).toMatchObject({ rows: [], named: [name] });
  });

  it.each<[string, Sent]>([
    ['another grant type', grant('promotional')],
    ['a nested grant type', { body: '{"user":{"grant_type":"password"}}' }],
    ['a redirect to its result', { status: 303 }],
  ])('counts with %s, and its headers are named', async (_, call) => {
    const { rows, named } = await observe([call]);
    expect([rows.length, named]).toEqual([
      1,
      ['envelope the order and the headers of calls to a.test'],
    ]);
  });

  it('is ignored by a pattern, as the report prints its path', async () => {
    const calls = [{ path: '/orders/7' }, { path: '/users/7' }];
    expect((await observe(calls, { ignore: ['a.test/orders/*'] })).rows).toEqual([
      { POST: '/users/7' },
    ]);
  });

  it('replaces an earlier PUT, or undoes it', async () => {
    const put = (body: string) => ({ method: 'PUT', body });
    const { rows, named } = await observe([put('old'), put('new')]);
    expect(rows).toEqual([{ PUT: '/', body: 'new' }]);
    expect(named).toContain('replaced-call PUT a.test/');
    expect((await observe([put('old'), { method: 'DELETE' }])).rows).toEqual([]);
    expect((await observe([{ method: 'DELETE' }, { method: 'DELETE' }])).rows).toHaveLength(1);
  });
});

describe('two calls with one key', () => {
  const keyed = (body: FormData, status = 200) => ({
    body,
    status,
    headers: { 'idempotency-key': 'k' },
  });

  it('count once, although their boundaries differ', async () => {
    const { rows, reusedKey } = await observe([keyed(toForm()), keyed(toForm())]);
    expect([rows.length, reusedKey]).toEqual([1, null]);
  });

  it('must have one body, unless the host or the user says otherwise', async () => {
    const calls = [keyed(toForm('5')), keyed(toForm('6'))];
    expect((await observe(calls)).reusedKey).toBe('POST a.test/ differs in body.amount');
    expect((await observe([keyed(toForm('5')), keyed(toForm('6'), 400)])).reusedKey).toBe(null);
    const inQuery = ['/?t=1', '/?t=2'].map((path) => ({ ...keyed(toForm()), path }));
    expect((await observe(inQuery)).reusedKey).toContain('differs in query.t');
    expect((await observe(calls, { effectOf: () => 'paid' })).reusedKey).toBe(null);
    expect((await observe(calls, { ignore: ['a.test.body'] })).reusedKey).toBe(null);
  });
});

describe('effectOf', () => {
  it('can drop a call, keep the default, and make a GET count', async () => {
    const effectOf = ({ method, body, headers }: OutsideCall) =>
      method === 'GET' ? { to: headers['x-to'] } : body.query ? null : undefined;
    const calls = [
      { body: '{"query":1}' },
      { body: json },
      { method: 'GET', headers: { 'X-To': 'ann' } },
    ];
    const { rows, named } = await observe(calls, { effectOf });
    expect(rows).toEqual([{ POST: '/', body: json }, { to: 'ann' }]);
    expect(named).toEqual(
      expect.arrayContaining(['no-effect POST a.test/', 'described GET a.test/']),
    );
  });

  it('can say that several calls make one object', async () => {
    const effectOf = ({ url, body }: OutsideCall) =>
      url.endsWith('remove') ? { deletes: 'a' } : { replaces: 'a', body };
    const uploads = [
      { path: '/?upload=1', body: 'old' },
      { path: '/?upload=2', body: 'new' },
    ];
    expect((await observe(uploads, { effectOf })).rows).toEqual([{ replaces: 'a', body: 'new' }]);
    expect((await observe([...uploads, { path: '/remove' }], { effectOf })).rows).toEqual([]);
  });

  it.each([
    ['returns a Boolean', () => false],
    ['returns a Promise', async () => null],
    ['returns a URLSearchParams', () => new URLSearchParams()],
    ['returns a Map', () => ({ items: [new Map()] })],
    ['returns NaN', () => ({ amount: Number('five') })],
    ['returns an object without values', () => ({ amount: undefined })],
    ['replaces must be a string', () => ({ replaces: undefined })],
    ['Cannot read properties', ({ body }: OutsideCall) => body.a.b],
  ])('is an error if it %s', async (text, effectOf) => {
    await expect(observe([{}], { effectOf })).rejects.toMatchObject({
      code: 'invalid-argument',
      message: expect.stringMatching(`^requests.effectOf failed for POST a.test/: .*${text}`),
    });
  });
});

describe('a mail', () => {
  async function receive(...lines: string[]) {
    const effects = new OutsideEffects({ ignore: [] }, () => 0);
    effects.onMail('smtp', {
      to: ['ann@a.test'],
      bytes: Buffer.from(lines.join('\r\n'), 'latin1'),
    });
    return (await effects.take()).writes[0]?.after;
  }
  const base64 = Buffer.from('für 7\n').toString('base64');
  const latin1 = 'Content-Type: text/plain; charset=iso-8859-1';

  it.each([
    ['Base64', ['Subject: Bill 7', 'Content-Transfer-Encoding: base64', '', base64]],
    ['a folded subject and Latin-1', ['Subject: Bill', ' 7', latin1, '', 'für 7', '']],
    [
      'an encoded subject and quoted-printable',
      [
        'Subject: =?UTF-8?Q?Bill_7?=',
        'Content-Transfer-Encoding: quoted-printable',
        '',
        'f=C3=BC=',
        'r 7',
        '',
      ],
    ],
  ])('is decoded from %s', async (_, lines) => {
    expect(await receive(...lines)).toEqual({
      to: 'ann@a.test',
      subject: 'Bill 7',
      body: 'für 7\n',
    });
  });

  it('has its parts without their boundary', async () => {
    const part = (type: string, text: string) => ['--5f3a', `Content-Type: ${type}`, '', text];
    const row = await receive(
      'From: Shop <shop@a.test>',
      'Content-Type: multipart/mixed; boundary=5f3a',
      '',
      ...part('text/html', '<p>Bill 7</p>'),
      ...part('text/csv; name=bill.csv', 'total,70'),
      '--5f3a--',
    );
    expect(row).toMatchObject({
      from: 'shop@a.test',
      html: expect.stringContaining('Bill 7'),
      attachments: expect.stringMatching(/bill.csv.*total,70/),
    });
    expect(JSON.stringify(row)).not.toContain('5f3a');
  });
});
