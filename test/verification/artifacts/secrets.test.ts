// What counts as a secret, and what masking leaves as it is.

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
  ['http://host:80/users/a@b.example', 'http://host:80/users/a@b.example'],
  ['["http://host:80","a@b.example"]', '["http://host:80","a@b.example"]'],
])('%s becomes %s', (text, masked) => {
  expect(new Secrets({}).mask(text)).toBe(masked);
});

test('a secret is found when it is escaped, or cut off at the end of a line', () => {
  const secret = 'a"b\\c d/é-0123456789';
  const secrets = new Secrets({ TOKEN: secret });
  const forms = [
    JSON.stringify(secret),
    JSON.stringify(JSON.stringify(secret)),
    encodeURIComponent(secret),
    `${secret.slice(0, 12)}…`,
    `${secret.slice(0, 12)}\n`,
  ];
  for (const form of forms) expect(secrets.mask(form)).toMatch(/^["\\]*REDACTED\d?["\\…\n]*$/);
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

test('JSON keeps its numbers, and different secrets stay different', () => {
  const secrets = new Secrets({ A_TOKEN: '123456', B_TOKEN: 'first"one', C_TOKEN: 'second' });
  expect(secrets.maskJson('[12345678901234567890,"first\\"one","second","first\\"one"]')).toBe(
    '[12345678901234567890,"REDACTED","REDACTED2","REDACTED"]',
  );
});

test.each(['x://a:', 'x://a:b,', '://', 'a', '"\\', 'password'])(
  'a megabyte of %s stays as it is',
  (piece) => {
    const text = piece.repeat(1e6 / piece.length);
    expect(new Secrets({ text, TOKEN: value }).mask(text) === text).toBe(true);
    expect(maskPasswords(text) === text).toBe(true);
  },
);
