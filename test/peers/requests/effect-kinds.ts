// The kinds of effects from which effects.test.ts generates services. Each kind has tables and hosts of its
// own, so that a line of the report can be attributed to it.

import { randomUUID } from 'node:crypto';
import net from 'node:net';
import { brotliCompressSync, gzipSync } from 'node:zlib';
import type pg from 'pg';

export const rightAmount = 250;
export const wrongAmount = 975;

export interface Content {
  /** The value that matters. */
  readonly amount: number;
  /** A fixed word, or a token or time that differs between runs. Some kinds have no place for it. */
  readonly label: string;
}

export interface Kind {
  readonly name: string;
  readonly schema?: string;
  readonly httpHost?: string;
  readonly mailHost?: string;
  /** Repeating it is not a defect. */
  readonly isIdempotent?: boolean;
  /** It does not use the amount, so it cannot be altered. */
  readonly isConstant?: boolean;
  /** If present, an entry of `notCompared` with such a name may take the place of a finding. */
  readonly entry?: RegExp;
  /** The same, but only if the amount is altered. */
  readonly entryIfAltered?: RegExp;
  /** An idempotent statement that follows the effect, and never has a defect. */
  readonly followedBy?: string;
  /** With a key, it is safe to call this again after an error. */
  perform(pool: pg.Pool, content: Content, key?: string): Promise<unknown>;
}

const uniqueViolation = '23505';

/** The statements of one query are one transaction, so a key that exists already cancels the rest. */
function statement(
  name: string,
  toSql: (content: Content) => string,
  traits: Partial<Kind> = {},
): Kind {
  const perform: Kind['perform'] = (pool, content, key) =>
    key === undefined || traits.isIdempotent
      ? pool.query(toSql(content))
      : pool
          .query(`INSERT INTO used_keys VALUES ('${key}'); ${toSql(content)}`)
          .catch((error) => error.code === uniqueViolation || Promise.reject(error));
  return { name, perform, ...traits };
}

const table = (name: string) =>
  `CREATE TABLE ${name} (id serial PRIMARY KEY, amount int, label text);
   INSERT INTO ${name} (amount) VALUES (${rightAmount}), (${wrongAmount});`;

const partitionedTable = (name: string) =>
  `CREATE TABLE ${name} (year int, amount int, label text) PARTITION BY LIST (year);
   CREATE TABLE ${name}_old PARTITION OF ${name} FOR VALUES IN (1);
   CREATE TABLE ${name}_new PARTITION OF ${name} FOR VALUES IN (2);
   INSERT INTO ${name} VALUES (1, 1, 'old'), (2, 2, 'new');`;

const rows = [
  statement(
    'an inserted row',
    ({ amount, label }) => `INSERT INTO payments (amount, label) VALUES (${amount}, '${label}')`,
    { schema: table('payments') },
  ),
  statement(
    'an updated row',
    ({ amount, label }) =>
      `UPDATE accounts SET amount = amount + ${amount}, label = '${label}' WHERE id = 1`,
    { schema: table('accounts') },
  ),
  statement('a deleted row', ({ amount }) => `DELETE FROM vouchers WHERE amount = ${amount}`, {
    schema: table('vouchers'),
    isIdempotent: true,
  }),
  statement(
    'a function in FROM',
    ({ amount, label }) => `SELECT * FROM debit(${amount}, '${label}')`,
    {
      schema: `${table('balances')}
        CREATE FUNCTION debit(int, text) RETURNS int LANGUAGE sql AS
          'UPDATE balances SET amount = amount - $1, label = $2 WHERE id = 1 RETURNING id';`,
    },
  ),
  statement(
    'a write after SET',
    ({ amount, label }) =>
      `SET search_path = public; INSERT INTO fees (amount, label) VALUES (${amount}, '${label}')`,
    { schema: table('fees') },
  ),
  statement(
    'a trigger',
    ({ amount, label }) => `INSERT INTO new_refunds VALUES (${amount}, '${label}')`,
    {
      schema: `${table('refunds')}
        CREATE VIEW new_refunds AS SELECT 0 AS amount, '' AS label;
        CREATE FUNCTION refund() RETURNS trigger LANGUAGE plpgsql AS
          'BEGIN INSERT INTO refunds (amount, label) VALUES (NEW.amount, NEW.label); RETURN NEW; END';
        CREATE TRIGGER refund INSTEAD OF INSERT ON new_refunds FOR EACH ROW EXECUTE FUNCTION refund();`,
    },
  ),
  statement(
    'a row of a partition',
    ({ amount, label }) => `INSERT INTO sales VALUES (2, ${amount}, '${label}')`,
    { schema: partitionedTable('sales') },
  ),
  statement(
    'a row before TRUNCATE of another partition',
    ({ amount, label }) => `INSERT INTO costs VALUES (2, ${amount}, '${label}')`,
    { schema: partitionedTable('costs'), followedBy: 'TRUNCATE costs_old' },
  ),
  statement(
    'TRUNCATE of a partition',
    ({ amount }) => `TRUNCATE visits_${amount === rightAmount ? 'old' : 'new'}`,
    { schema: partitionedTable('visits'), isIdempotent: true },
  ),
];

const schemaChange = (name: string, toSql: (amount: number) => string, schema = '') =>
  statement(name, ({ amount }) => toSql(amount), { schema, isIdempotent: true });

const schemaChanges = [
  schemaChange('a new schema', (amount) => `CREATE SCHEMA IF NOT EXISTS tenant_${amount}`),
  schemaChange(
    'a new table',
    (amount) => `CREATE TABLE IF NOT EXISTS notes (title varchar(${amount}))`,
  ),
  schemaChange(
    'a new index',
    (amount) => `CREATE INDEX IF NOT EXISTS high_bids ON bids (id) WHERE amount > ${amount}`,
    table('bids'),
  ),
  schemaChange(
    'a new column',
    (amount) => `ALTER TABLE plans ADD COLUMN IF NOT EXISTS quota int DEFAULT ${amount}`,
    table('plans'),
  ),
  schemaChange(
    'a new function',
    (amount) => `CREATE OR REPLACE FUNCTION price() RETURNS int LANGUAGE sql AS 'SELECT ${amount}'`,
  ),
  schemaChange(
    'a grant',
    (amount) => `GRANT ${amount === rightAmount ? 'SELECT' : 'ALL'} ON salaries TO PUBLIC`,
    table('salaries'),
  ),
];

const largeObjects = [
  statement(
    'a new large object',
    ({ amount, label }) => `SELECT lo_from_bytea(0, '${amount} ${label}')`,
    { entry: /large objects/ },
  ),
  statement(
    'a write to a large object',
    ({ amount, label }) => `SELECT lo_put(7000, 0, '${amount} ${label}')`,
    { schema: 'SELECT lo_create(7000);', isIdempotent: true, entry: /large objects/ },
  ),
];

/** The last statement of the schema makes the view stale, so that a refresh changes it. */
const refresh = (name: string, view: string, option = '') =>
  statement(name, () => `REFRESH MATERIALIZED VIEW ${option} ${view}`, {
    schema: `${table(`${view}_source`)}
      CREATE MATERIALIZED VIEW ${view} AS SELECT id, amount FROM ${view}_source;
      CREATE UNIQUE INDEX ON ${view} (id);
      UPDATE ${view}_source SET amount = amount + 1;`,
    isIdempotent: true,
    isConstant: true,
    entry: new RegExp(`\\b${view}\\b`),
  });

const materializedViews = [
  refresh('a refreshed view', 'totals'),
  refresh('a concurrently refreshed view', 'rankings', 'CONCURRENTLY'),
];

const logicalMessage = (name: string, prefix: string, isTransactional: boolean) =>
  statement(
    name,
    (content) =>
      `SELECT pg_logical_emit_message(${isTransactional}, '${prefix}', '${JSON.stringify(content)}')`,
  );

const logicalMessages = [
  logicalMessage('a transactional message', 'outbox', true),
  logicalMessage('a non-transactional message', 'audit', false),
];

interface Call {
  readonly query?: URLSearchParams;
  readonly headers?: Record<string, string>;
  readonly body?: string | Uint8Array | URLSearchParams | FormData;
}

function call(name: string, httpHost: string, encode: (content: Content) => Call): Kind {
  const perform: Kind['perform'] = (_, content, key) => {
    const { query, headers, body = null } = encode(content);
    return fetch(`http://${httpHost}/orders${query ? `?${query}` : ''}`, {
      method: 'POST',
      headers: { ...headers, ...(key && { 'Idempotency-Key': key }) },
      body,
    }).then((response) => response.text());
  };
  return { name, httpHost, perform };
}

const json = { 'Content-Type': 'application/json' };
const toForm = ({ amount, label }: Content) => new URLSearchParams({ amount: `${amount}`, label });

const calls = [
  call('a call with JSON', 'json.test', (content) => ({
    headers: json,
    body: JSON.stringify(content),
  })),
  call('a call with a form', 'form.test', (content) => ({ body: toForm(content) })),
  call('a call with a multipart form', 'upload.test', (content) => {
    const body = new FormData();
    for (const [name, value] of toForm(content)) body.append(name, value);
    return { body };
  }),
  call('a call with gzip', 'gzip.test', (content) => ({
    headers: { ...json, 'Content-Encoding': 'gzip' },
    body: gzipSync(JSON.stringify(content)),
  })),
  call('a call with Brotli', 'brotli.test', (content) => ({
    headers: { ...json, 'Content-Encoding': 'br' },
    body: brotliCompressSync(JSON.stringify(content)),
  })),
  call('a call with a query', 'query.test', (content) => ({ query: toForm(content) })),
  call('a call with a grant_type that is not OAuth', 'funding.test', (content) => ({
    headers: json,
    body: JSON.stringify({ grant_type: 'research', ...content }),
  })),
  {
    ...call('a call with a header', 'meter.test', ({ amount, label }) => ({
      headers: { ...json, 'X-Amount': `${amount}` },
      body: JSON.stringify({ label }),
    })),
    entryIfAltered: /^(?=.*headers).*meter\.test/,
  },
];

export function serveSmtp(): void {
  net
    .createServer((socket) => {
      let received = '';
      let terminator = '\r\n';
      socket.on('error', () => undefined).write('220 ready\r\n');
      socket.on('data', (bytes) => {
        received += bytes;
        if (!received.endsWith(terminator)) return;
        const beginsData = received === 'DATA\r\n';
        socket.write(beginsData ? '354 go on\r\n' : '250 ok\r\n');
        terminator = beginsData ? '\r\n.\r\n' : '\r\n';
        received = '';
      });
    })
    .listen(25);
}

/** As with a mail library, each attempt has its own date, message id and boundary. */
function mail(name: string, mailHost: string, compose: (content: Content) => string[]): Kind {
  const perform: Kind['perform'] = async (_, content) => {
    const lines = [
      'From: shop@example.test',
      'To: ann@example.test',
      `Date: ${new Date().toUTCString()}`,
      `Message-ID: <${randomUUID()}@example.test>`,
      'MIME-Version: 1.0',
      ...compose(content),
      '.',
    ];
    const commands = [
      'HELO api',
      'MAIL FROM:<shop@example.test>',
      'RCPT TO:<ann@example.test>',
      'DATA',
      lines.join('\r\n'),
    ];
    const socket = net.connect(25, mailHost);
    for await (const _reply of socket) {
      if (commands.length === 0) return;
      socket.write(`${commands.shift()}\r\n`);
    }
    throw new Error(`${mailHost} closed the connection`);
  };
  return { name, mailHost, perform };
}

const subject = 'Subject: Your order';
const toText = ({ amount, label }: Content) => `Your order ${label} costs ${amount} € in total.`;
const toBase64 = (text: string) => Buffer.from(text).toString('base64');
const splitLines = (text: string, length: number) =>
  text.match(new RegExp(`.{1,${length}}`, 'g')) ?? [];

/** The lines are short, so that soft line breaks fall inside the label. */
function toQuotedPrintable(text: string): string[] {
  const lines = splitLines(text, 16).map((line) =>
    line.replace(/[^ -<>-~]/g, (character) => encodeURIComponent(character).replaceAll('%', '=')),
  );
  return lines.join('=\n').split('\n');
}

const transferEncodings = {
  '8bit': (text: string) => [text],
  'quoted-printable': toQuotedPrintable,
  base64: (text: string) => splitLines(toBase64(text), 76),
};

const part = (type: string, encoding: keyof typeof transferEncodings, text: string) => [
  `Content-Type: ${type}; charset=utf-8`,
  `Content-Transfer-Encoding: ${encoding}`,
  '',
  ...transferEncodings[encoding](text),
];

function multipart(subtype: string, parts: readonly string[][]): string[] {
  const boundary = randomUUID();
  return [
    `Content-Type: multipart/${subtype}; boundary="${boundary}"`,
    '',
    ...parts.flatMap((lines) => [`--${boundary}`, ...lines]),
    `--${boundary}--`,
  ];
}

const thanks = part('text/plain', '8bit', 'Thank you.');

const mails = [
  ...(['8bit', 'quoted-printable', 'base64'] as const).map((encoding) =>
    mail(`a mail in ${encoding}`, `smtp-${encoding}.test`, (content) => [
      subject,
      ...part('text/plain', encoding, toText(content)),
    ]),
  ),
  mail('a mail with text and HTML', 'smtp-html.test', (content) => [
    subject,
    ...multipart('alternative', [
      part('text/plain', 'quoted-printable', toText(content)),
      part('text/html', 'base64', `<p>${toText(content)}</p>`),
    ]),
  ]),
  mail('a mail with a folded subject', 'smtp-folded.test', ({ amount, label }) => [
    `${subject} ${label}`,
    ` costs ${amount} euros`,
    ...thanks,
  ]),
  mail('a mail with an encoded subject', 'smtp-encoded.test', (content) => {
    const words = splitLines(toText(content), 30).map((text) => `=?UTF-8?B?${toBase64(text)}?=`);
    return [`Subject: ${words.join('\r\n ')}`, ...thanks];
  }),
  // A file may be compared as a whole, so the label stays out of it.
  mail('a mail with an attachment', 'smtp-attachment.test', ({ amount, label }) => [
    subject,
    ...multipart('mixed', [
      part('text/plain', '8bit', `The invoice of ${label} is attached.`),
      [
        'Content-Disposition: attachment; filename="invoice.csv"',
        ...part('text/csv', 'base64', `total,${amount}`),
      ],
    ]),
  ]),
];

export const kinds: readonly Kind[] = [
  ...rows,
  ...schemaChanges,
  ...largeObjects,
  ...materializedViews,
  ...logicalMessages,
  ...calls,
  ...mails,
];
