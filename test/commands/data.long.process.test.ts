// Tests what put, incr and del say when the user has probably meant something else, and the commands that
// clean up: del --prefix and down --all.

import { execFile, spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually, Lab } from './lab.ts';

let lab: Lab;
const patiently = ['--timeout', '1m'];
const run = (line: string, input = '') => lab.run([...line.split(' '), ...patiently], input);
const keys = async (prefix: string) => (await run(`scan -q --prefix ${prefix}`)).stdout;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--nodes', '1', '--partitions', '4')).code).toBe(0);
});

afterAll(() => lab.close());

test.each([
  ['all', 'put level 1', 'all'],
  ['all', 'incr level', 'all'],
  ['all', 'get level --consistency quorum', 'quorum'],
  ['one', 'scan', 'one'],
  ['one', 'incr level', 'quorum'],
  ['one', 'put level 1 --ttl 1h', 'quorum'],
  ['one', 'del unused --if-version 0', 'quorum'],
])('with DSYS_CONSISTENCY=%s, %s reports %s', async (level, line, consistency) => {
  const { code, stdout } = await lab.shell(
    `DSYS_CONSISTENCY=${level} dsys ${line} --json --timeout 1m`,
  );
  expect({ code, ...JSON.parse(stdout) }).toMatchObject({ code: 0, consistency });
});

test('an invalid DSYS_CONSISTENCY fails only the commands that use it', async () => {
  expect(await lab.shell('DSYS_CONSISTENCY=most dsys get level')).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('DSYS_CONSISTENCY is "most"'),
  });
  expect((await lab.shell('DSYS_CONSISTENCY=most dsys reset --yes')).code).toBe(0);
});

test('Enter at the prompt of put asks again', async () => {
  const running = lab.startOnTerminal(['put', 'name', ...patiently]);
  let screen = '';
  running.stdout.on('data', (chunk) => (screen += chunk));
  await eventually(() => screen.includes('value of name'));
  running.stdin.write('\r');
  await eventually(
    () => screen.includes("put name ''") || running.nodeChildProcess.exitCode !== null,
  );
  running.stdin.write('Alice\r');
  await running;
  expect((await run('get name')).stdout).toBe('Alice');
});

test.each([
  ['5\n', /has the value "5\\n"\n.*without the newline: .*dsys put n 5\n$/],
  [' 5', /has the value " 5"\n.*without spaces: .*dsys put n 5\n$/],
  ['five', /has the value "five"\n.*must be integers/],
])('incr shows the value %j', async (value, text) => {
  await run('put n', value);
  expect(await run('incr n')).toMatchObject({ code: 1, stderr: expect.stringMatching(text) });
});

test('a command that fails before the pipe changes nothing', async () => {
  await run('put config important');
  for (const line of ['put config', 'put config -', 'txn', 'txn -'])
    expect((await run(line, '')).code).toBe(64);
  expect((await run('txn', 'check config=other\nput config new')).code).toBe(64);
  expect((await run('get config')).stdout).toBe('important');
  await lab.succeed(['put', 'config', '', ...patiently]);
  expect(await run('get config')).toMatchObject({ code: 0, stdout: '' });
});

test('an error names the flag, and not the option of the library', async () => {
  expect((await run('put a b --if-version 0 -c one')).stderr).toContain(
    '--if-version needs quorum',
  );
  expect((await run('put a b --ttl 1h -c one')).stderr).toContain('--ttl needs quorum');
});

test.runIf(process.platform === 'linux')('an argument must be UTF-8', async () => {
  const put = (key: string) => lab.shell(`dsys put $'${key}' A --timeout 1m`);
  expect((await put('m\\xfcller')).stderr).toContain('argument 2 is not UTF-8');
  expect((await put('m\\xef\\xbf\\xbdller')).code).toBe(0);
});

test.runIf(process.platform === 'linux')('txn with flags refuses only its own input', async () => {
  // The shell function `dsys` would be a parent that shares the pipe.
  const entry = fileURLToPath(new URL('../../bin/dsys.js', import.meta.url));
  const txn = `'${process.execPath}' '${entry}' txn --timeout 1m --put`;
  const shell = (line: string) => lab.shell(`${line}; true`);
  expect((await shell(`echo 'check s 9' | ${txn} s=4`)).stderr).toContain('stdin and flags');
  // Each of these pipes stays open and silent until dsys has exited.
  const slow = await shell(`${txn} s=4 < <(exec tail -f /dev/null 2>&1)`);
  expect(slow.stderr).toContain('stdin and flags');
  await shell(`mkfifo '${lab.home}/held'; exec 3<>'${lab.home}/held'; ${txn} loop3=x <&3`);
  // npx starts a shell, and both pass their stdin on.
  const launch = `'${process.execPath}' -e '
    process.title = "npm exec dsys";
    child_process.spawnSync("sh", ["-c", process.argv[1] + "; true"], {
      stdio: "inherit", env: { ...process.env, npm_lifecycle_script: "dsys" } })' "${txn}`;
  expect((await shell(`echo 'check s 9' | ${launch} s=4"`)).stderr).toContain('stdin and flags');
  // Node.js gives a child a socket instead of a pipe.
  const env = { DSYS_HOME: lab.home };
  const words = [entry, 'txn', '--timeout', '1m', '--put'];
  const fed = spawnSync(process.execPath, [...words, 's=4'], { env, input: 'check s 9' });
  expect(String(fed.stderr)).toContain('stdin and flags');
  await promisify(execFile)(process.execPath, [...words, 'loop4=x'], { env });
  await shell(`printf '1\\n2\\n' | while read n; do ${txn} loop$n=x; done`);
  await shell(`printf '5\\n6\\n' | while read n; do ${launch} loop$n=x"; done`);
  expect(await keys('loop')).toBe('loop1\nloop2\nloop3\nloop4\nloop5\nloop6\n');
});

test.runIf(process.platform === 'linux')('txn FILE and put refuse unused input', async () => {
  const dsys = `'${process.execPath}' '${fileURLToPath(new URL('../../bin/dsys.js', import.meta.url))}'`;
  const file = `'${lab.home}/steps'`;
  const shell = (line: string) => lab.shell(`${line}; true`);
  await shell(`echo 'incr unused:n' > ${file}`);
  const txn = `${dsys} txn --timeout 1m`;
  const put = `${dsys} put --timeout 1m`;
  expect((await shell(`echo 'check s 9' | ${txn} ${file}`)).stderr).toContain('stdin and a file');
  expect((await shell(`echo piped | ${put} unused:a b`)).stderr).toContain('two values');
  expect(await keys('unused:')).toBe('');
  await shell(`printf '1\\n2\\n' | while read n; do ${txn} ${file}; ${put} unused:$n x; done`);
  await shell(`${txn} /dev/stdin < ${file}; cat ${file} | ${txn} /dev/stdin`);
  expect(await keys('unused:')).toBe('unused:1\nunused:2\nunused:n\n');
  expect((await run('get unused:n')).stdout).toBe('4');
});

test('txn refuses flags whose order would matter', async () => {
  for (const flags of ['--del o --put o=2', '--put o=1 --get o', '--del o --get o'])
    expect((await run(`txn ${flags}`)).stderr).toContain('which comes first');
  expect((await run('txn --put o=1 --put o=2 --check o=')).code).toBe(0);
  expect(JSON.parse((await run('txn --get o --put o=3 --json')).stdout).reads).toMatchObject([
    { value: '2' },
  ]);
  expect((await run('get o')).stdout).toBe('3');
});

test('a write at one has no version yet', async () => {
  expect((await run('put fast x -c one')).stdout).toContain('version unmerged one');
  expect(JSON.parse((await run('put fast x -c one --json')).stdout).version.index).toBe(-1);
});

test('elect refuses a timeout that it would ignore', async () => {
  expect(await run('elect job')).toMatchObject({
    code: 64,
    stderr: expect.stringContaining('need --candidate'),
  });
});

test('del says that * is not a wildcard, and reads no other key first', async () => {
  for (const key of ['k:1', 'k:2', 'k']) await run(`put ${key} x`);
  for (const line of ['del k:*', 'del --prefix k:*'])
    expect(await run(line)).toMatchObject({
      code: 64,
      stderr: expect.stringMatching(/not a wildcard.*\n.*dsys del --prefix k:\n$/),
    });
  for (const line of ['del *', 'del --prefix *', 'txn --del k:*'])
    expect((await run(line)).stderr).toContain('not a wildcard');
  await run('put route:* x');
  expect((await run('del route:*')).code).toBe(0);
  for (const key of ['k:2', 'missing'])
    expect(await run(`del ${key}`)).toMatchObject({ code: 0, stderr: '' });
});

test('del --prefix deletes only the keys with that prefix, which must not be empty', async () => {
  for (const line of ['del --prefix=', 'del', 'del k --prefix k'])
    expect((await run(line)).code).toBe(64);
  expect((await run('del --prefix k:')).stdout).toBe('deleted 1 key with the prefix k:\n');
  expect(await keys('k')).toBe('k\n');
});

test('a workload says how to delete its keys, and which faults it never tested', async () => {
  // A single node has no link that a split could cut.
  const words = 'workload register --faults pause,split --duration 4s --seed 1'.split(' ');
  const { code, stdout } = await lab.run(words);
  const reason = 'these faults never took effect, so they were not tested: split';
  expect([code, stdout]).toEqual([2, expect.stringContaining(reason)]);
  expect(await lab.run(['check'])).toMatchObject({
    code: 2,
    stdout: expect.stringContaining(reason),
  });
  expect(await keys('1-register/')).not.toBe('');
  await lab.shell(`${/delete them: (?:npx )?(.*)/.exec(stdout)?.[1]}`);
  expect(await keys('1-register/')).toBe('');
});

test('use says what overrides it', async () => {
  expect((await lab.succeed(['use', 'lab'])).stdout).toBe('using cluster lab\n');
  const { stdout } = await lab.shell('DSYS_CLUSTER=other dsys use lab');
  expect(stdout).toContain('other commands use cluster other (DSYS_CLUSTER)');
});

test('down --all stops every cluster', async () => {
  const elsewhere = await Lab.open();
  const ports = ['--base-port', String(elsewhere.basePort)];
  expect((await run(`up --name other --nodes 1 --partitions 1 ${ports.join(' ')}`)).code).toBe(0);
  expect((await run('down --all node1')).code).toBe(64);
  expect((await run('down --all')).stdout).toBe('stopped cluster lab\nstopped cluster other\n');
  expect(lab.pids()).toEqual([]);
  await elsewhere.close();
});
