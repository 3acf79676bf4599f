// However a test with the option `postgres` ends, it leaves no process, directory or shared memory.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { fileWith } from './simulated.ts';

const root = process.cwd();
const script = fileWith(
  `import { simulate } from '${root}/dist/lib/simulation/programs/simulate.js';
  import pg from '${root}/node_modules/pg/lib/index.js';
  const [moment] = process.argv.slice(2);
  const query = async (url, sql) => {
    const client = new pg.Client(url);
    await client.connect();
    await client.query(sql);
    await client.end();
  };
  const endless = (at) => (moment === at ? 'DO $$ BEGIN LOOP END LOOP; END $$' : 'SELECT 1');
  const setup = (url) => query(url, endless('setup'));
  await simulate({ postgres: { setup }, faults: [], seeds: 2 }, (world) =>
    query(world.postgresUrl, endless('run')));`,
  'search.mjs',
);

/** The processes that work in this directory, with their command lines. */
function processesIn(directory: string): ReadonlyMap<string, string> {
  const found = readdirSync('/proc').flatMap((pid) => {
    try {
      const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8');
      const places = `${readlinkSync(`/proc/${pid}/cwd`)} ${command}`;
      return places.includes(directory) ? [[pid, command] as const] : [];
    } catch {
      return [];
    }
  });
  return new Map(found);
}

function start(moment: string) {
  const directory = mkdtempSync('/tmp/dsys-');
  chmodSync(directory, 0o755);
  const env = { ...process.env, TMPDIR: directory, DSYS_HOME: join(script, '../home') };
  const child = spawn(process.execPath, [script, moment], {
    env,
    stdio: 'inherit',
    detached: true,
  });
  onTestFinished(() => {
    child.kill('SIGKILL');
    rmSync(directory, { recursive: true, force: true });
  });
  const leftovers = () => [...readdirSync(directory), ...processesIn(directory).values()];
  return { child, directory, leftovers };
}

const patiently = { timeout: 200_000, interval: 20 };

test('nothing is left when several searches at once have ended', async () => {
  const ends = [start('never'), start('never')].map(async ({ child, leftovers }) => [
    await once(child, 'exit'),
    leftovers(),
  ]);
  expect(await Promise.all(ends)).toEqual(Array(2).fill([[0, null], []]));
});

test.each([
  ['SIGKILL', 'initdb', /initdb/],
  ['SIGKILL', 'setup', /\[local\] DO/],
  ['SIGKILL', 'run', /\[local\] DO/],
  ['SIGINT', 'run', /\[local\] DO/],
] as const)('nothing is left after %s during the %s', async (signal, moment, busy) => {
  const { child, directory, leftovers } = start(moment);
  const pids = await vi.waitFor(() => {
    const processes = processesIn(directory);
    expect([...processes.values()].join()).toMatch(busy);
    return [...processes.keys()];
  }, patiently);
  // As a terminal does, signal the whole process group.
  process.kill(-Number(child.pid), signal);
  await vi.waitFor(() => expect(leftovers()).toEqual([]), patiently);
  const segments = readFileSync('/proc/sysvipc/shm', 'utf8').trim().split('\n');
  const creators = segments.map((line) => line.trim().split(/ +/)[4] ?? '');
  expect(creators.filter((pid) => pids.includes(pid))).toEqual([]);
});
