// What counts as a secret, and what masking leaves as it is.

import { inspect } from 'node:util';
import { expect, test } from 'vitest';
import { maskPasswords } from '../../../src/foundation/errors.ts';
import { Secrets } from '../../../src/verification/artifacts/secrets.ts';

const value = 'tr0ub4dor-3';

test.each([
  { PGPASSWORD: value },
  { MYSQL_PWD: value },
  { DB_PASS: value },
  { GITHUB_TOKEN: value },
  { STRIPE_API_KEY: value },
  { npm_config__auth: value },
  { passwords: ['other', value] },
  { keys: [{ secretKey: value }] },
  { DATABASE_URL: `postgres://app:${value}@db/shop` },
  { command: ['redis-server', '--requirepass', value] },
  { command: ['server', `--api-key=${value}`] },
  { files: { 'redis.conf': `port 1\nrequirepass "${value}"\n` } },
])('%j has a secret', (configuration) => {
  expect(new Secrets(configuration).mask(`a ${value} b`)).toBe('a REDACTED b');
});

test.each(['PWD', 'OLDPWD', 'GIT_AUTHOR_NAME', 'SSH_AUTH_SOCK', 'TOKEN_FILE', 'KEYBOARD', 'key'])(
  '%s is no secret',
  (name) => {
    expect(new Secrets({ [name]: value }).mask(value)).toBe(value);
  },
);

test.each([
  ['redis://:pw@host', 'redis://:REDACTED@host'],
  ['x://u:p@ss@host/a@b', 'x://u:REDACTED@host/a@b'],
  ['x://u:ab/cd@host', 'x://u:REDACTED@host'],
  ['x://u:a@h,y://u:b@h', 'x://u:REDACTED@h,y://u:REDACTED2@h'],
  ['x://u:short…', 'x://u:REDACTED…'],
  ['host=h password=pw user=u', 'host=h password=REDACTED user=u'],
  ['{"password":"pw"}', '{"password":"REDACTED"}'],
  ["{ user: 'shop', password: 'a b' }", "{ user: 'shop', password: 'REDACTED' }"],
  ['{ password: "it\'s", n: 1 }', '{ password: "REDACTED", n: 1 }'],
  ["{'apiKey': b'made-up', 'n': 1}", "{'apiKey': b'REDACTED', 'n': 1}"],
  ['{"client_secret": "a\\"b c d"}', '{"client_secret": "REDACTED"}'],
  ['"{\\"password\\":\\"pw\\"}"', '"{\\"password\\":\\"REDACTED\\"}"'],
  ["Map(1) { 'token' => 'made-up' }", "Map(1) { 'token' => 'REDACTED' }"],
  ['{:password=>"pw"}', '{:password=>"REDACTED"}'],
  ['{User:shop Password:pw}', '{User:shop Password:REDACTED}'],
  ['Login(password=pw, user=u)', 'Login(password=REDACTED, user=u)'],
  ['db:\n  password: pw\n', 'db:\n  password: REDACTED\n'],
  ['Authorization: Bearer made-up', 'Authorization: Bearer REDACTED'],
  ["{ password: 'was cu…", "{ password: 'REDACTED…"],
  [
    '{"passwords":["a","",null,"b"],"c":["d"]}',
    '{"passwords":["REDACTED","",null,"REDACTED2"],"c":["d"]}',
  ],
  ["apiKeys: [\n  'made-up',\n  'other-1'\n]", "apiKeys: [\n  'REDACTED',\n  'REDACTED2'\n]"],
  [
    '{\\"tokens\\":[\\"made-up\\",\\"other-1\\"]}',
    '{\\"tokens\\":[\\"REDACTED\\",\\"REDACTED2\\"]}',
  ],
  ['run --password lit19aaaa now', 'run --password REDACTED now'],
  ["run --user u --token 'a b c d'", "run --user u --token 'REDACTED'"],
  ['["--password","pw","x"]', '["--password","REDACTED","x"]'],
  ['--password --token-file /a/b/c/d', '--password --token-file /a/b/c/d'],
  ['--password is required', '--password is required'],
  ['{ token: 1234567, password: null }', '{ token: 1234567, password: null }'],
  ["{ password: '', user: 'u' }", "{ password: '', user: 'u' }"],
  ['wrong password: please try again', 'wrong password: please try again'],
  ['http://host:80/users/a@b.example', 'http://host:80/users/a@b.example'],
  ['["http://host:80","a@b.example"]', '["http://host:80","a@b.example"]'],
])('%s becomes %s', (text, masked) => {
  expect(new Secrets({}).mask(text)).toBe(masked);
});

test('a secret is found when it is escaped, or where a text was cut', () => {
  const secret = 'a"b\\c d/é-0123456789';
  const secrets = new Secrets({ TOKEN: secret });
  const forms = [
    JSON.stringify(secret),
    JSON.stringify(JSON.stringify(secret)),
    encodeURIComponent(secret),
    `${secret.slice(0, 12)}…`,
    `${secret.slice(0, 12)} … ${secret.slice(-8)}`,
  ];
  for (const form of forms) expect(secrets.mask(form)).toMatch(/^(["\\… ]|REDACTED\d?)+$/);
});

test.each(['REGION=X', "REGION: 'X',", '{"REGION":"X"}', "{'REGION': 'X'}"])(
  'an ordinary variable is masked in %s, but not without its name',
  (form) => {
    const text = `${form.replace('X', 'eu-west')} eu-west`;
    expect(new Secrets({}, { REGION: 'eu-west' }).mask(text)).toBe(
      `${form.replace('X', 'REDACTED')} eu-west`,
    );
  },
);

test.each(['\x1b', '\\u001b', '\\\\u001b', '\\x1B', ' '])(
  'color codes that begin with %j hide no value, and stay',
  (start) => {
    const log = (password: string, apiKey: string, REGION: string) =>
      inspect({ user: 'u', password, 'api-key': apiKey, REGION }, { colors: true })
        .concat(` \x1b[1;34mtoken\x1b[0m=\x1b[2m${apiKey}\x1b[0m`)
        .replaceAll('\x1b', start);
    const secrets = new Secrets({}, { REGION: 'eu-west' });
    expect(secrets.mask(log('hunter2hunter2', 'sk_live_12345', 'eu-west'))).toBe(
      log('REDACTED2', 'REDACTED3', 'REDACTED'),
    );
  },
);

test.each([`envD a'b"c\\d!é`, `envD a'b"c\\d\`\x01`])(
  '%j is found in a form and inspected',
  (secret) => {
    const secrets = new Secrets({}, { MY_SECRET: secret });
    const forms = [
      new URLSearchParams({ q: secret }).toString(),
      inspect(secret),
      inspect(`${secret}\``),
      inspect(JSON.stringify(secret)),
      JSON.stringify(inspect(secret)),
    ];
    for (const form of forms)
      expect(secrets.mask(form)).toMatch(/^[q="'`\\]+REDACTED\d*["'`\\]+$|^q=REDACTED$/);
  },
);

test.each(['\x1b[1m: ', ' [1', '--token ', 'tokens:[', 'tokens:["a",', '\\'])(
  'a megabyte of %j is masked in time',
  (piece) => {
    const text = piece.repeat(1e6 / piece.length);
    expect(new Secrets({}).mask(`${text} password=pw`)).toMatch(/REDACTED\d*$/);
  },
);

test('a text that only begins like a secret stays', () => {
  const text = 'invalid\nis invalid';
  expect(new Secrets({ TOKEN: 'invalid-token' }).mask(text)).toBe(text);
});

test.each(['x://a:', 'x://a:b,', '://', 'a', '"\\', 'password', 'token: a ', '… '])(
  'a megabyte of %s stays as it is',
  (piece) => {
    const text = piece.repeat(1e6 / piece.length);
    expect(new Secrets({ text, TOKEN: value }).mask(text) === text).toBe(true);
    expect(maskPasswords(text) === text).toBe(true);
  },
);
