// Loads what the real psql, sqlite3, etcdctl and Consul export, and opens the exports of dsys in LibreOffice.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { handOver, isRoot, nobody } from '../../src/foundation/nobody.ts';
import { Lab } from '../commands/lab.ts';

type Pairs = Readonly<Record<string, string>>;

const oneLine = {
  'a/name': 'Jörg, "J"',
  'a/path': 'C:\\new\t\\N',
  'a/quoted': '"dark"',
  'a/empty': '',
};
const pairs = { ...oneLine, note: 'line one\nline two' };
const rows = Object.entries(pairs).map(([key, value]) => `('${key}', '${value}')`);
const id = '9007199254740993';
const schema = `CREATE TABLE kv (key text, value text); INSERT INTO kv VALUES ${rows.join()};
  CREATE TABLE users (id bigint, name text, age int); INSERT INTO users VALUES (${id}, 'Smith, Al', NULL);`;

let lab: Lab;
const postgres = mkdtempSync(join(tmpdir(), 'dsys-exports-'));
const servers: (Promise<unknown> & { kill(signal: 'SIGINT'): boolean })[] = [];
const port = (offset: number) => lab.basePort + 40 + offset;
const url = (offset: number) => `http://127.0.0.1:${port(offset)}`;

async function run(program: string, ...words: string[]): Promise<string> {
  const env = {
    PGHOST: postgres,
    PGUSER: 'postgres',
    ETCDCTL_ENDPOINTS: url(0),
    CONSUL_HTTP_ADDR: url(2),
  };
  return (await execa(program, words, { env, cwd: lab.home, input: '', stripFinalNewline: false }))
    .stdout;
}

async function startPostgres(): Promise<void> {
  const [debian] = (await lab.shell('ls -d /usr/lib/postgresql/*/bin/')).stdout.split('\n');
  if (isRoot()) handOver(postgres);
  const options = { cwd: postgres, ...(isRoot() && nobody) };
  await execa(options)`${debian ?? ''}initdb -D data -U postgres -E UTF8 --locale=C --no-sync`;
  const flags = ['-D', 'data', '-h', '', '-k', postgres];
  servers.push(execa(`${debian}postgres`, flags, { ...options, reject: false }));
  await vi.waitFor(() => run('psql', '-Xc', schema), 120_000);
}

async function startEtcdAndConsul(): Promise<void> {
  const start = execa({ cwd: lab.home, reject: false });
  const ports = `ports { http = ${port(2)}, server = ${port(3)}, serf_lan = ${port(4)} }`;
  const offline = 'disable_update_check = true, ports { dns = -1, grpc = -1, serf_wan = -1 }';
  servers.push(
    start`etcd --listen-client-urls ${url(0)} --advertise-client-urls ${url(0)}
      --listen-peer-urls ${url(1)}`,
    start`consul agent -dev -bind 127.0.0.1 -hcl ${ports} -hcl ${offline}`,
  );
  for (const [key, value] of Object.entries(pairs)) {
    await vi.waitFor(() => run('etcdctl', 'put', key, value), 120_000);
    await vi.waitFor(() => run('consul', 'kv', 'put', key, value), 120_000);
  }
}

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '1', '--partitions', '4')).code).toBe(0);
  await Promise.all([startPostgres(), startEtcdAndConsul(), run('sqlite3', 'db', schema)]);
});
afterAll(async () => {
  for (const server of servers) server.kill('SIGINT');
  await Promise.all(servers);
  rmSync(postgres, { recursive: true });
  await lab.close();
});

async function load(content: string, flags: readonly string[]): Promise<Pairs> {
  await lab.succeed(['reset', '--yes']);
  const { code, stderr } = await lab.run(['copy', '-', 'lab', ...flags], content);
  expect(code, stderr).toBe(0);
  const entries = (await lab.json(['scan', '--timeout', '1m'])).json.at('entries') as Pairs[];
  return Object.fromEntries(entries.map(({ key, value }) => [key, value]));
}

const user = (number: string, age: string) => ({
  [id]: `{"id":${number},"name":"Smith, Al","age":${age}}`,
});

test.each<[command: string, flags: string, expected: Pairs]>([
  ['psql -X --csv -c "TABLE kv"', '', pairs],
  ['psql -XAtc "SELECT row_to_json(kv) FROM kv"', '', pairs],
  ['psql -XAtc "SELECT json_agg(kv) FROM kv"', '', pairs],
  ['psql -XAtc "SELECT json_object_agg(key, value) FROM kv"', '--format json', pairs],
  ['psql -Xc "\\copy kv to stdout"', '--format postgres', pairs],
  ['psql -Xc "\\copy kv to stdout (header)"', '--format postgres', pairs],
  ['psql -X --csv -c "TABLE users"', '--key id', user(`"${id}"`, '""')],
  [
    'psql -Xc "\\copy users to stdout (header)"',
    '--key id --format postgres',
    user(`"${id}"`, 'null'),
  ],
  ['psql -XAtc "SELECT row_to_json(users) FROM users"', '--key id', user(id, 'null')],
  ['sqlite3 -csv db "SELECT * FROM kv"', '--no-header', pairs],
  ['sqlite3 -json db "SELECT * FROM kv"', '', pairs],
  ['etcdctl get --prefix a/', '--format etcd --allow etcd-text', oneLine],
  ['etcdctl get --prefix "" -w json', '--format etcd', pairs],
  ['etcdctl get missing -w json', '', {}],
  ['consul kv export', '--format consul', pairs],
])('%s loads, with the flags "%s"', async (command, flags, expected) => {
  const content = await run('sh', '-c', command);
  expect(await load(content, flags === '' ? [] : flags.split(' '))).toEqual(expected);
  if (flags === '') return;
  const { error } = JSON.parse((await lab.run(['copy', '-', 'lab', '--json'], content)).stdout);
  expect(error.hint).toContain(flags.startsWith('--key') ? '--key' : flags.split(' --allow')[0]);
});

test.each([
  ['csv', ','],
  ['tsv', '\t'],
])(
  'LibreOffice evaluates no cell of %s, and what it saves loads back',
  async (format, separator) => {
    const texts = [
      '=1+2',
      '+1+2',
      '-1+2',
      '@SUM(1)',
      ' =1+2',
      '="a"&"b"',
      "'=1",
      'x,=1+2',
      'x;=1+2',
    ];
    // LibreOffice changes control characters when it saves a file.
    const controls = ['\t=1+2', '\r=1+2', '\n=1+2', '\0=1+2', 'x\n=1+2', 'x\t=1+2'];
    const twice = (cells: string[]) => Object.fromEntries(cells.map((cell) => [cell, cell]));
    const others = Object.fromEntries(controls.map((cell, at) => [cell + at, cell]));
    await load(JSON.stringify({ ...twice(texts), ...others }), ['--format', 'json']);
    const path = join(lab.home, `cells.${format}`);
    await lab.succeed(['copy', 'lab', path, '--yes']);
    writeFileSync(path, `control${separator}=40+2\n`, { flag: 'a' });
    // These options select the separator, quotes, UTF-8, trimming of spaces and evaluation of formulas.
    const filter = `--infilter=CSV:${separator.charCodeAt(0)},34,76,1,,0,false,true,,,true,,true`;
    const flags = [`-env:UserInstallation=file://${lab.home}/office`, '--headless', filter];
    for (const type of ['fods', 'csv:Text - txt - csv (StarCalc):44,34,76'])
      await run('soffice', ...flags, '--convert-to', type, '--outdir', format, path);
    const saved = (name: string) => readFileSync(join(lab.home, format, name), 'utf8');
    expect(saved('cells.fods').match(/table:formula="[^"]*"/g)).toEqual([
      'table:formula="of:=40+2"',
    ]);
    expect(await load(saved('cells.csv'), [])).toMatchObject({ ...twice(texts), control: '42' });
  },
);
