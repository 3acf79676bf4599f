// The configuration file of `dsys run`: what it means, and what is said about mistakes.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { serverNodes, startOrder } from '../../../src/cluster/services/layout.ts';
import { parseConfig } from '../../../src/foundation/home/settings.ts';
import { parseJsonFile } from '../../../src/foundation/wire/json-file.ts';
import { readServerFacts } from '../../../src/foundation/wire/server-facts.ts';
import {
  fileKeys,
  readServerConfig,
  serviceKeys,
} from '../../../src/harness/servers/config-file.ts';
import { pathKeys } from '../../../src/harness/servers/path-config.ts';

const directory = mkdtempSync(join(tmpdir(), 'dsys-config-'));
afterAll(() => rmSync(directory, { recursive: true }));

async function read(text: string | Buffer, settings = {}) {
  writeFileSync(join(directory, 'dsys.yaml'), text);
  return (await readServerConfig(join(directory, 'dsys.yaml'), settings)).servers;
}

const db = (...lines: string[]) =>
  `services:\n  db:\n${lines.map((line) => `    ${line}\n`).join('')}`;
const commandOf = async (text: string) => (await read(db(`command: ${text}`))).services[0]?.command;
const stored = (value: unknown) => parseJsonFile(JSON.stringify(value), { path: 'f', hint: '' });

const example = `services:
  db:
    count: 3
    ports: [client, peer]          # a comment
    init: ./prepare {dir}
    command: ./server --port {port.client} --advertise {address.peer} --join {db.addresses.peer}
    ready: ./ping {port.client}
    stopSignal: SIGINT
  app:
    dependsOn: [db]
    command: node app.js
    env: { DATABASE: "{db1.address.client}" }
setup: ./create-schema {db1.address.client}
`;

test('the services start in the order of their dependencies', async () => {
  const servers = await read(example);
  expect(serverNodes(servers)).toEqual(['db1', 'db2', 'db3', 'app1']);
  expect(startOrder(servers).map((group) => group.map(({ name }) => name))).toEqual([
    ['db'],
    ['app'],
  ]);
  expect(servers).toMatchObject({
    directory,
    setup: [['./create-schema', '{db1.address.client}']],
    services: [
      {
        init: [['./prepare', '{dir}']],
        readyCommand: ['./ping', '{port.client}'],
        stopSignal: 'SIGINT',
      },
      { isPortOptional: true, env: { DATABASE: '{db1.address.client}' } },
    ],
  });
});

test('a file as Windows saves it means the same', async () => {
  const clean = await read(example);
  const text = `\ufeff${example.replaceAll('\n', ' \r\n')}`;
  expect(await read(text)).toEqual(clean);
  expect(await read(Buffer.from(text, 'utf16le'))).toEqual(clean);
});

test('cluster.json keeps all of it', async () => {
  const servers = await read(`${example}  \nurl: x://{db.addresses}\nsettings: { a: 1 }\n`);
  expect(readServerFacts(stored(servers), 4)).toEqual(servers);
});

test('the single command in the cluster.json of an earlier release is one service', () => {
  const old = { command: ['x', '{peer-port}'], directory: '/', env: {}, readyPath: '/up' };
  expect(readServerFacts(stored(old), 2).services).toMatchObject([
    { name: 'node', count: 2, ports: ['client', 'peer'], command: old.command, readyPath: '/up' },
  ]);
});

test('other commands take only the name from it', async () => {
  expect(await parseConfig(example, 'f')).toEqual({ name: 'servers', hasServices: true });
  expect(await parseConfig(`name: shop\n${example}`, 'f')).toMatchObject({ name: 'shop' });
});

test('the JSON Schema and the reference have the same keys as the parser', () => {
  const textOf = (path: string) =>
    readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');
  const schema = JSON.parse(textOf('templates/dsys.schema.json'));
  expect(Object.keys(schema.properties).sort()).toEqual([...fileKeys].sort());
  expect(Object.keys(schema.definitions.service.properties).sort()).toEqual(
    [...serviceKeys].sort(),
  );
  expect(Object.keys(schema.properties.requests.properties).sort()).toEqual([...pathKeys].sort());
  for (const key of pathKeys) expect(textOf('docs/reference/requests.md')).toContain(`\`${key}\``);
  for (const key of [...fileKeys, ...serviceKeys])
    expect(textOf('docs/reference/configuration.md')).toContain(`\n### \`${key}\`\n`);
});

describe('commands', () => {
  test.each([
    [`./a 'b c' "d 'e'" f\\ g ''`, ['./a', 'b c', "d 'e'", 'f g', '']],
    [
      `./a --x='{"port":1}' $HOME '&&' \${port}`,
      ['./a', '--x={"port":1}', '$HOME', '&&', `\${port}`],
    ],
    ['>-\n      ./a \\\n      --b', ['./a', '--b']],
    ['>\n      ./a b\n        c \\\n        d\n      e #f', ['./a', 'b', 'c', 'd', 'e', '#f']],
    ["|\n      # it's a comment\n      ./a \\\n        b\\\n      c # d\n", ['./a', 'bc']],
    ['|\n      ./a\n        --b c\n      -d', ['./a', '--b', 'c', '-d']],
    ["|\n      sh -ec '\n      a # b\n      c'", ['sh', '-ec', '\na # b\nc']],
    ['[./a, 1.10, "b c"]', ['./a', '1.10', 'b c']],
  ])('%s is split', async (text, words) => {
    expect(await commandOf(text)).toEqual(words);
  });

  test('a service without `ports` must listen if it uses its port', async () => {
    for (const line of ['env: { PORT: "{port}" }', 'ready: ./b {port.client}', 'ready: GET /'])
      expect((await read(db('command: ./a', line))).services[0]?.isPortOptional).toBeUndefined();
  });

  test('`path` finds the highest version, after PATH', async () => {
    for (const version of ['9.6', '15'])
      mkdirSync(join(directory, `v/${version}/bin`), { recursive: true });
    writeFileSync(join(directory, 'v/9.6/bin/only-here'), '', { mode: 0o700 });
    const { env } = await read(`path: [v/*/bin, nowhere/*]\n${db('command: only-here')}`);
    const found = ['v/15/bin', 'v/9.6/bin'].map((each) => join(directory, each));
    expect(env.PATH).toBe([process.env.PATH, ...found].join(delimiter));
  });

  test('a missing program gets the hint of its service', async () => {
    await expect(
      read(db('command: ./a', 'init: no-such-program', 'install: apt install it')),
    ).rejects.toMatchObject({
      code: 'start-failed',
      message: 'no-such-program is not installed, or not on PATH',
      hint: 'apt install it',
    });
  });
});

describe('settings', () => {
  const text = `settings:\n  size: 2\n  mode: [fast, safe]\n${db('count: "{settings.size}"', 'command: ./a')}`;

  test('have defaults that can be changed', async () => {
    expect((await read(text)).settings).toEqual({ size: '2', mode: 'fast' });
    expect(await read(text, { size: '5', mode: 'safe' })).toMatchObject({
      services: [{ count: 5 }],
    });
  });

  test('are named if they give a wrong number of nodes', async () => {
    await expect(read(text, { size: '0' })).rejects.toThrow(
      /^the setting size is a number of nodes/,
    );
  });

  test.each([
    [{ mode: 'save' }, 'did you mean safe?'],
    [{ sise: '1' }, 'did you mean size?'],
  ])('refuse %o', async (settings, hint) => {
    await expect(read(text, settings)).rejects.toMatchObject({ code: 'usage', hint });
  });
});

test('`when` replaces the keys of the file for one value of a setting', async () => {
  const variant =
    'when:\n  mode=b:\n    url: b://{leader.address}\n    services: { x: { command: ./x } }\n';
  const text = `settings: { mode: [a, b] }\nurl: a://\nsetup: ./s\n${variant}${db('command: ./a')}`;
  expect(await read(text)).toMatchObject({ url: 'a://', services: [{ name: 'db' }] });
  expect(await read(text, { mode: 'b' })).toMatchObject({
    url: 'b://{leader.address}',
    services: [{ name: 'x' }],
    setup: [['./s']],
  });
});

test('an application starts last, must listen, and survives cluster.json', async () => {
  const services =
    'services:\n  shop: { command: ./a, application: true }\n  db: { command: ./b }\n';
  const servers = await read(`${services}appEnv: { DB: "{url}" }\n`);
  expect(servers.services[0]).toMatchObject({ dependsOn: ['db'], isPortOptional: undefined });
  expect(readServerFacts(stored(servers), 2)).toEqual(servers);
});

test('True and FALSE are booleans', async () => {
  const { services } = await read(db('command: ./a', 'ignoreUdp: True', 'redirect: FALSE'));
  expect(services).toMatchObject([{ ignoresUdp: true, redirects: undefined }]);
});

const withMode = `settings: { mode: [a, b] }\n${db('command: ./a')}when:\n`;
const app = (...lines: string[]) =>
  db('ports: [client]', 'command: ./a') + db(...lines).replace(/.*\n.*db/, '  app');

test.each([
  ['', 1, 'services', ''],
  ['nodes: 3\n', 1, '`services` is missing', ''],
  [`setp: x\n${db('command: ./a')}`, 1, 'unknown word "setp"', 'did you mean setup?'],
  [db('comand: ./a'), 3, 'unknown word "comand"', 'did you mean command?'],
  [db('count: 2'), 2, 'has no `command`', ''],
  [db('command: ./a', 'count: 0'), 4, 'from 1 to 30', ''],
  [db('command: ./a', 'ports: [5432]'), 4, 'dsys chooses the port', 'name it'],
  [db('command: ./a', 'ports: [a, a]'), 4, 'the same name', ''],
  [db('command: ./a', 'stopSignal: SIGINTT'), 4, 'SIGINTT', 'did you mean SIGINT?'],
  [
    db('ports: [client]', 'command: ./a {port.clint}'),
    4,
    '{port.clint}',
    'did you mean {port.client}?',
  ],
  [db('command: ./a {dirr}'), 3, '{dirr}', 'did you mean {dir}?'],
  [db('command: [./a, {port}]'), 3, '{port} needs quotes', 'write "{port}"'],
  [db('command: ./a && ./b'), 3, 'do not run in a shell', 'sh -c'],
  [db('command: |', '  ./a', '  ./b'), 3, 'a second command begins with ./b', 'sh -ec'],
  [db('command: |', '  ./a \\\\', '  ./b'), 3, 'a second command begins with ./b', ''],
  [db('command: ./a', 'init: |', '  touch a', '    touch b'), 4, 'a second command', 'list item'],
  [db('command: ./a', 'init:', '  - ./b', '  - "./c\\n./d"'), 6, 'a second command', ''],
  [db('command: ./a', 'ready: >', '  ./b', '', '  ./c'), 4, 'a second command', ''],
  [`${db('command: ./a')}setup: |\n  ./b\n  ./c\n`, 4, 'a second command', ''],
  [db('command: |', '  ./a \\', '  b \\ ', '  --c'), 5, 'followed by a space', 'remove the space'],
  [db('command: ./a \\', '  b'), 3, 'followed by a space', 'remove the backslash'],
  ['recipes: [postgress]', 1, '"postgress"', 'did you mean postgres?'],
  [db('command: X=1 ./a'), 3, 'not a program', '`env`'],
  [db(`command: ./a 'b`), 3, "unmatched '", ''],
  [db(`command: sh -c 'cd {dir}'`), 3, 'shell script', '"$DSYS_DIR"'],
  [db('command: ./a', 'init: [./b, "{dir}"]'), 4, 'not a command', 'one step'],
  [db('command: ./a', 'files: { ../x: y }'), 4, 'not a file in the directory', ''],
  [db('command: ./a', 'sockets: { clint: a }'), 4, '"clint"', 'did you mean client?'],
  [db('command: ./a', 'sockets: { client: ../a }'), 4, 'not a file in the directory', ''],
  [db('command: ./a', 'sockets: { client: a }', 'allowRoot: false'), 4, '`sockets`', '{password}'],
  [db('command: ./a', 'dependsOn: db'), 4, 'db → db', ''],
  [db('command: ./a', 'application: true'), 1, 'every service is an application', ''],
  [`${db('command: ./a')}appEnv: { A: "{urll}" }\n`, 4, '{urll}', 'did you mean {url}?'],
  [`${withMode}  mode: {}\n`, 6, 'expected NAME=VALUE', ''],
  [`${withMode}  mod=a: {}\n`, 6, '"mod"', 'did you mean mode?'],
  [`${withMode}  mode=third: {}\n`, 6, '"third"', 'a, b'],
  [`${withMode}  mode=b:\n    adapter: x\n`, 7, '"adapter"', 'services'],
  [`${withMode}  mode=a:\n    setup: ./b {db2.address}\n`, 7, '{db2.address}', '{db1.address}'],
  [db('upstream: localhost'), 3, 'expected HOST:PORT', ''],
  [db('upstream: localhost:1', 'init: ./a'), 4, 'cannot have `init`', ''],
  [app('command: ./b', 'dependsOn: [bd]'), 7, '"bd"', 'db'],
  [
    app('command: ./b', 'env:', '  A: "{db2.address}"'),
    8,
    '{db2.address}',
    'did you mean {db1.address}?',
  ],
  [app('command: ./b {db1.port}'), 6, 'would bypass the proxy', 'use {db1.proxy-port}'],
  [app('command: ./b {db1.port}'), 6, 'would bypass the proxy', '`redirect: true`'],
  [
    db('command: ./a', 'count: 30', 'ports: [a, b]', 'redirect: true'),
    1,
    'needs 1740 ports',
    'fewer',
  ],
  [`${db('command: ./a {port}')}setup: ./b {address}\n`, 4, 'has no value here', '{db1.address}'],
  [`${db('command: ./a')}adapter: nowhere.mjs\n`, 4, 'does not exist', ''],
  [db('command: ./a').replace('db', 'leader'), 2, 'another meaning', ''],
  [
    'services:\n  a: { command: ./a, dependsOn: b }\n  b: { command: ./b, dependsOn: c }\n  c: { command: ./c, dependsOn: b }',
    3,
    'b → c → b',
    '',
  ],
])('%j is refused at line %i: %s', async (text, line, message, hint) => {
  await expect(read(text)).rejects.toMatchObject({
    code: 'config-invalid',
    message: expect.stringContaining(message),
    hint: expect.stringContaining(hint),
    details: { line },
  });
});

describe('the file of another tool is refused with a dsys.yaml that', () => {
  const suggestionIn = ({ hint }: { hint: string }) => hint.slice(hint.indexOf('services:'));

  test('has an upstream for each container with a published port', async () => {
    const compose = `version: '3'
services:
  db: { image: postgres, ports: ['127.0.0.1:5433:5432'] }
  cache: { image: redis, ports: ['53:53/udp', { target: 6379, published: 6380 }] }
  worker: { build: ., ports: [80] }
`;
    const suggestion = await read(compose).then(String, suggestionIn);
    expect(suggestion).toMatch(
      /db:\s+upstream: 127.0.0.1:5433\s+cache:\s+upstream: 127.0.0.1:6380\s+# left out.*53\/udp/,
    );
    expect(serverNodes(await read(suggestion))).toEqual(['db1', 'cache1']);
  });

  test.each([
    ['db', `"\${DSYS_TEST_UNSET:-5433}:5432"`, { db: '127.0.0.1:5433' }],
    ['db', `"\${FROM_FILE}:5432"`, { db: '127.0.0.1:5434' }],
    ['db', '"[::1]:5433:5432", "0.0.0.0:81:80"', { db: '[::1]:5433', 'db-80': '127.0.0.1:81' }],
    ['db', '{ host_ip: 127.0.0.2, published: "5433", target: 1 }', { db: '127.0.0.2:5433' }],
    ['db', `"\${DSYS_TEST_UNSET:-\${FROM_FILE:-1}}:5432"`, { db: '127.0.0.1:5434' }],
    ['Rabbit.MQ', '"70-71:80-81", "5672:5672"', { 'Rabbit-MQ': '127.0.0.1:5672' }],
    ['leader', '"81:80"', { 'leader-2': '127.0.0.1:81' }],
  ])('is valid for the container %s with the ports %s', async (name, ports, upstreams) => {
    writeFileSync(join(directory, '.env'), '\uFEFFFIRST: 5434\r\nBARE\r\nFROM_FILE=$FIRST\r\n');
    const compose = `services:\n  ${name}: { image: any, ports: [${ports}] }`;
    const { services } = await read(await read(compose).then(String, suggestionIn));
    const found = services.map((each) => [each.name, each.upstreams?.join()]);
    expect(Object.fromEntries(found)).toEqual(upstreams);
  });

  test.each([
    [`include: [a.yaml]\n`, 'not read: include'],
    [db('extends: a', 'ports: ["1:1"]'), 'does not read extends: "db"'],
    [db('image: a', 'profiles: [b]', 'ports: ["1:1"]'), 'only with a profile: "db"'],
    [db('image: library/redis:7'), /no port: "db".*--recipe redis$/s],
  ])('names what it leaves out of %j', async (compose, note) => {
    const hint = await read(compose).then(String, (error) => error.hint);
    expect(hint).toMatch(note);
    expect(hint).not.toContain('upstream:');
  });

  test('is not printed if another file can change the ports', async () => {
    const file = join(directory, 'compose.yaml');
    writeFileSync(file, db('image: a', 'ports: ["1:1"]'));
    writeFileSync(join(directory, 'compose.override.yml'), '');
    await expect(readServerConfig(file, {})).rejects.toMatchObject({
      hint: expect.stringMatching(/^dsys does not read compose.override.yml.*--config$/),
    });
  });

  test('runs a line of a Procfile in a shell if it needs one, and `release` first', async () => {
    const file = join(directory, 'Procfile');
    const scripts = [`node app.js -p \${PORT:-3000}`, 'A=1 node a.js', 'node a.js && node b.js'];
    const lines = scripts.map((script, at) => `${'abc'[at]}: ${script}`);
    writeFileSync(file, [...lines, 'release: node migrate.js'].join('\n'));
    const { services } = await read(await readServerConfig(file, {}).then(String, suggestionIn));
    expect(services.map(({ command }) => command)).toEqual(
      scripts.map((each) => ['sh', '-c', each]),
    );
    expect(services.map(({ env }) => env)).toEqual([{ PORT: '{port}' }, {}, {}]);
    const release = [['sh', '-c', 'node migrate.js']];
    expect(startOrder({ services }).map((group) => group.map(({ init }) => init))).toEqual([
      [release],
      [[], []],
    ]);
  });

  test('has a command for each line of a Procfile', async () => {
    const file = join(directory, 'Procfile');
    writeFileSync(
      file,
      '\uFEFFweb: node app.js -p $PORT\r\n# idle: no\r\njobs: node -e "a: 1"\r\n',
    );
    const suggestion = await readServerConfig(file, {}).then(String, suggestionIn);
    expect(suggestion).toMatch(/# .*`recipes`.*`application: true`/);
    const { services } = await read(suggestion);
    expect(services.map(({ command }) => command)).toEqual([
      ['node', 'app.js', '-p', '{port}'],
      ['node', '-e', 'a: 1'],
    ]);
  });
});
