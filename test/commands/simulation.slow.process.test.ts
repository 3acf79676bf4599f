// Tests `dsys sim` and `dsys replay` as users run them: seeds on several processes, traces and
// files.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { pause, waitUntil } from '../../src/cluster/wait-until.ts';
import { formatPlanFile, type PlanFile } from '../../src/simulation/cluster/plans/plan-file.ts';
import { hopeless } from '../simulation/cluster/hopeless.ts';
import { Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
});

afterAll(() => lab.close());

const short = ['--duration', '2000ms'];
const keep = (name: string, file: PlanFile): string => {
  const path = join(lab.home, name);
  writeFileSync(path, formatPlanFile(file));
  return path;
};
const neverEnds: PlanFile = {
  schema: 1,
  story: 'two of three disks are wiped',
  failure: { kind: 'liveness', invariant: 'progress', message: '' },
  plan: hopeless,
};

describe('dsys sim', () => {
  it('shows the settings and the verdict', async () => {
    const { code, stdout, stderr } = await lab.run(['sim', '--seed', '1', ...short]);
    expect([code, stderr]).toEqual([0, '']);
    expect(stdout).toMatch(/^SEED 1 {2}\d nodes/);
    const order = ['FAULTS', 'BOUNDS', 'PASSED  seed 1', '× real time', 'trace '];
    const places = order.map((words) => stdout.indexOf(words));
    expect(places).toEqual([...places].sort((a, b) => a - b));
    expect(places).not.toContain(-1);
  });

  it('prints one JSON value with --json', async () => {
    const { code, json } = await lab.json(['sim', '--seed', '1', '--seeds', '2', ...short]);
    expect(code).toBe(0);
    expect(json.value).toMatchObject({
      schema: 1,
      seeds: 2,
      firstSeed: '1',
      failures: [],
      ticks: expect.any(Number),
      traceHash: expect.stringMatching(/^[0-9a-f]{16}$/),
    });
    expect(json.at('ticks')).toBeGreaterThanOrEqual(400);
    expect(json.at('coverage', 'rare leader change')).toBeGreaterThan(0);
    expect(json.at('uncovered')).toContain('rare name that joined again');
  });

  it('writes the same trace for the same seed', async () => {
    const traceOf = async (name: string): Promise<[unknown, Buffer]> => {
      const path = join(lab.home, name);
      const { json } = await lab.json(['sim', '--seed', 'twice', '--trace', path, ...short]);
      return [json.at('traceHash'), readFileSync(path)];
    };
    const [hash, trace] = await traceOf('a');
    const [hashAgain, again] = await traceOf('b');
    expect(hashAgain).toBe(hash);
    expect(trace.length).toBeGreaterThan(10_000);
    expect(again.equals(trace)).toBe(true);
  });

  it('has the same result with one process and with several', async () => {
    const run = async (workers: string) => {
      const argv = ['sim', '--seed', '40', '--seeds', '4', '--workers', workers, ...short];
      const { json } = await lab.json(argv);
      return [json.at('traceHash'), json.at('ticks'), json.at('coverage')];
    };
    expect(await run('3')).toEqual(await run('1'));
  });

  it('selects a random first seed and prints it', async () => {
    const { stdout, stderr } = await lab.run(['sim', '--seeds', '2', '--duration', '500ms']);
    const [, seed] = /^first seed (\d+)$/m.exec(stderr) ?? [];
    expect(seed).toBeDefined();
    expect(stdout).toContain(`2 seeds from ${seed}`);
  });

  it('selects a new seed each time', async () => {
    const seedOf = async () =>
      (await lab.json(['sim', '--duration', '200ms'])).json.at('firstSeed');
    expect(await seedOf()).not.toBe(await seedOf());
  });

  it('simulates the requested number of nodes', async () => {
    for (const nodes of ['2', '4', '7']) {
      const { code, stdout } = await lab.run(['sim', '--seed', '1', '--nodes', nodes, ...short]);
      expect([code, stdout.includes(`SEED 1  ${nodes} nodes`)]).toEqual([0, true]);
    }
  });
});

describe('the worker processes of dsys sim', () => {
  const many = ['sim', '--seed', '1', '--seeds', '500', '--workers', '2', '--out'];

  const startMany = async () => {
    const running = lab.start([...many, lab.home]);
    const pid = running.pid ?? 0;
    const ask = () => (childrenOf(pid).length === 2 ? childrenOf(pid) : null);
    const lanes = await waitUntil({ ask, everyMs: 20, timeoutMs: 200_000 });
    expect(lanes).toHaveLength(2);
    // Wait until they have started to work.
    await pause(500);
    return { running, lanes: lanes ?? [] };
  };
  const allGone = (pids: readonly number[]) =>
    waitUntil({
      ask: () => (pids.some(isAlive) ? null : true),
      everyMs: 20,
      timeoutMs: 200_000,
    });

  it('exit after Ctrl-C', async () => {
    const { running, lanes } = await startMany();
    running.kill('SIGINT');
    expect((await running).exitCode).toBe(130);
    expect(await allGone(lanes)).toBe(true);
  });

  it('exit when the main process is killed', async () => {
    const { running, lanes } = await startMany();
    running.kill('SIGKILL');
    await running;
    expect(await allGone(lanes)).toBe(true);
  });

  it('cause an error with the seed if one of them is killed, and the others exit', async () => {
    const { running, lanes } = await startMany();
    process.kill(lanes[0] ?? 0, 'SIGKILL');
    const { exitCode, stderr } = await running;
    expect(exitCode).toBe(70);
    expect(stderr).toMatch(/a worker process exited \(SIGKILL\) while running \d+/);
    expect(await allGone(lanes)).toBe(true);
  });
});

describe('dsys replay', () => {
  it('reports that a plan still fails, how, and which events happened', async () => {
    const { code, stdout } = await lab.run(['replay', keep('never-ends.json', neverEnds)]);
    expect(code).toBe(1);
    expect(stdout).toContain('ABOUT two of three disks are wiped');
    expect(stdout).toContain('liveness, progress');
    expect(stdout).toContain('node2 refuses to start: storage-wiped');
    expect(stdout).toMatch(/FAILED {2}\S+ still fails in the same way/);
  });

  it('prints the same as JSON', async () => {
    const { code, json } = await lab.json(['replay', keep('never-ends.json', neverEnds)]);
    expect(code).toBe(1);
    expect(json.value).toMatchObject({
      schema: 1,
      seed: 'hopeless',
      verdict: 'fails-as-before',
      failure: { kind: 'liveness', invariant: 'progress', story: expect.any(Array) },
      before: { kind: 'liveness', invariant: 'progress' },
      traceHash: expect.stringMatching(/^[0-9a-f]{16}$/),
    });
  });

  it('distinguishes a different failure from the recorded one', async () => {
    const failure = { kind: 'crash', invariant: 'assertion', message: 'Error: x' } as const;
    const path = keep('other.json', { ...neverEnds, failure });
    const { code, json } = await lab.json(['replay', path]);
    expect([code, json.at('verdict')]).toEqual([1, 'fails-otherwise']);
  });

  it('reports that a plan passes now, and writes its trace', async () => {
    const plan = { ...hopeless, faults: [] };
    const path = keep('passes.json', { ...neverEnds, plan });
    const trace = join(lab.home, 'trace');
    const { code, stdout } = await lab.run(['replay', path, '--trace', trace]);
    expect(code).toBe(0);
    expect(stdout).toContain('passes; it previously failed with liveness, progress');
    expect(readFileSync(trace, 'utf8')).toMatch(/^0 node1 starts 1/);
  });
});

function childrenOf(pid: number): readonly number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((child) => parentOf(child) === pid);
}

function parentOf(pid: number): number | null {
  const fields = statOf(pid);
  return fields === null ? null : Number(fields[1]);
}

function isAlive(pid: number): boolean {
  const [state = 'Z'] = statOf(pid) ?? [];
  return state !== 'Z';
}

/** The fields after the name: state, parent and so on. null if the process does not exist. */
function statOf(pid: number): readonly string[] | null {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  } catch {
    return null;
  }
}
