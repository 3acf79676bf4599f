// `npm run bench [-- NAME … FLAGS]`: runs the timed benchmarks, or the named ones, one after the other, and
// lists the goals that they missed. Exits with 1 if something is wrong, and otherwise with 2 if a goal was
// missed. With --json, stdout has only the results.

import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type Outcome, readFlags } from './lib/runner.ts';
import { compareWithEtcd, type Results } from './peers/beside-etcd.ts';

type Benchmarks = Map<string, readonly [program: string, ...flags: string[]]>;

const million = ['--keys', '1000000'];
const shorterBulk = [
  ...['peers/bulk/main', '--keys', '200000', '--rounds', '1', '--no-goals'],
  ...['--only', 'scan,export,snapshot,restore,reset'],
] as [string, ...string[]];

/** The program and its flags, by the name of the benchmark. These are in docs/reference/performance.md. */
const timed: Benchmarks = new Map([
  ['peers', ['peers/peers', '--seconds', '24']],
  ['bulk', ['peers/bulk/main', ...million]],
  ['bulk-long-keys', [...shorterBulk, '--shape', 'long-keys']],
  ['bulk-mixed-values', [...shorterBulk, '--shape', 'mixed-values']],
  ['bulk-five-nodes', [...shorterBulk, '--nodes', '5']],
  ['commands', ['database/commands']],
  ['sim', ['simulation/cluster-seeds', '--rounds', '40']],
  ['check', ['harness/checker']],
  ['put', ['database/put']],
  ['transactions', ['database/transactions']],
  ['watching', ['database/watching']],
  ['key-pages', ['database/key-pages']],
  ['failover', ['database/failover']],
  ['recovery', ['database/recovery']],
  ['recovery-million', ['database/recovery', ...million]],
  ['idle', ['database/idle']],
  ['idle-9', ['database/idle', '--nodes', '9']],
  ['leases', ['database/leases']],
  ['increments', ['peers/increments']],
  ['elastic', ['database/elastic']],
  ['resize', ['database/resize']],
  ['resize-1', ['database/resize', '--keys', '1']],
  ['grow', ['database/grow']],
  ['regions', ['database/regions']],
  ['snapshots', ['database/snapshots', '--rounds', '10', ...million]],
  ['rolling', ['database/rolling']],
  ['programs', ['harness/maelstrom-network']],
  ['viewer', ['harness/viewer']],
  ['proxy', ['harness/proxy']],
  ['launcher', ['harness/launcher']],
  ['http', ['database/http']],
  ['redis', ['database/redis']],
  ['redis-pipelines', ['database/redis-pipelines', '--seconds', '1']],
  ['services', ['simulation/services', '--rounds', '500']],
  ['postgres', ['simulation/postgres', '--rounds', '200']],
  ['requests', ['simulation/requests', '--rounds', '20']],
  ['live-requests', ['harness/live-requests']],
]);

/** These compare two builds, or count the bugs that are found. They run only by name. */
const others: Benchmarks = new Map([
  ['rates', ['database/rates']],
  ['search-speed', ['simulation/search-speed']],
  ['simulate', ['correctness/simulated-samples']],
  ['classic-bugs', ['correctness/classic-bugs']],
  ['packages', ['correctness/packages']],
  ['samples', ['correctness/live-samples']],
  ['recipes', ['correctness/recipes']],
]);

const benchmarks: Benchmarks = new Map([...timed, ...others]);

type Verdict = Pick<Outcome, 'broken' | 'missed'>;

/** With --json a benchmark writes its text to stderr, where the user sees it. */
function run([program, ...flags]: readonly string[]): Verdict {
  const path = fileURLToPath(new URL(`${program}.js`, import.meta.url));
  const { stdout, status, signal } = spawnSync(process.execPath, [path, ...flags, '--json'], {
    stdio: ['ignore', 'pipe', 'inherit'],
    encoding: 'utf8',
    maxBuffer: 64 << 20,
  });
  if (stdout !== '') return JSON.parse(stdout) as Verdict;
  return { broken: [`ended without a result (${signal ?? `exit code ${status}`})`], missed: [] };
}

function runAll(names: readonly string[], flags: readonly string[]): number {
  const asJson = flags.includes('--json');
  const text = asJson ? process.stderr : process.stdout;
  const results: Record<string, Verdict> = {};
  const broken: string[] = [];
  const missed: string[] = [];
  for (const name of names) {
    text.write(`\n== ${name}\n`);
    const verdict = run([...(benchmarks.get(name) ?? []), ...flags]);
    results[name] = verdict;
    broken.push(...verdict.broken.map((what) => `BROKEN: ${name}: ${what}`));
    missed.push(...verdict.missed.map((what) => `MISSED: ${name}: ${what}`));
  }
  if (['peers', 'bulk'].every((name) => 'rows' in (results[name] ?? {}))) {
    const { table, chart } = compareWithEtcd(results as unknown as Results);
    text.write(`\n== beside etcd\n${table}\n`);
    if (process.env.DSYS_WRITE_DOCS) writeFileSync('docs/images/etcd.svg', chart);
  }
  const counts = `benchmarks: ${names.length}, errors: ${broken.length}, missed goals: ${missed.length}`;
  text.write(`\n== summary\n${[...broken, ...missed, counts].join('\n')}\n`);
  if (asJson) process.stdout.write(`${JSON.stringify({ schema: 1, results, broken, missed })}\n`);
  return broken.length > 0 ? 1 : missed.length > 0 ? 2 : 0;
}

const words = process.argv.slice(2);
const flagsAt = words.findIndex((word) => word.startsWith('-'));
const wanted = flagsAt < 0 ? words : words.slice(0, flagsAt);
const flags = words.slice(wanted.length);
const known = [...benchmarks.keys()];

/** Each benchmark reads the flags for itself, so without this, all of them would report the same mistake. */
function findMistake(): string | null {
  const unknown = wanted.find((name) => !known.includes(name));
  if (unknown !== undefined) return `there is no benchmark ${unknown}`;
  try {
    readFlags({ seconds: 1, rounds: 1, nodes: 1, seed: '1' }, flags);
    return null;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

const mistake = findMistake();
if (mistake === null)
  process.exitCode = runAll(wanted.length > 0 ? wanted : [...timed.keys()], flags);
else {
  const usage = `docs/internals/benchmarks.md lists the flags. The benchmarks are ${known.join(', ')}`;
  process.stderr.write(`${mistake}\n${usage}\n`);
  process.exitCode = 1;
}
