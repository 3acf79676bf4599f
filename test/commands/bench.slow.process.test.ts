// Tests `dsys bench` on a cluster with three nodes: its results, and that it leaves no keys.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { waitUntil } from '../../src/cluster/wait-until.ts';
import { Json, Lab } from './lab.ts';

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up('--partitions', '4')).code).toBe(0);
  expect((await lab.run(['put', 'bench/mine', 'kept'])).code).toBe(0);
});

afterAll(() => lab.close());

async function keys(): Promise<string> {
  return (await lab.run(['scan', '-q'])).stdout;
}

describe('bench', () => {
  it.each(['put', 'get'])('with %s deletes its keys', async (op) => {
    const args = ['bench', '--op', op, '--duration', '1s', '--keys', '50', '--clients', '4'];
    const { code, json } = await lab.json(args);
    expect(code).toBe(0);
    expect(json.at('count')).toBeGreaterThan(0);
    expect(json.at('keysLeft')).toBe(0);
    expect(await keys()).toBe('bench/mine\n');
  });

  it('reports the distribution of its keys', async () => {
    const args = ['bench', '--distribution', 'zipf', '--duration', '1s', '--clients', '4'];
    const { code, json } = await lab.json(args);
    expect([code, json.at('distribution'), json.at('keysLeft')]).toEqual([0, 'zipf', 0]);
  });

  it('refuses to compare levels with skewed keys', async () => {
    const { code, stderr } = await lab.run(['bench', '--levels', '--distribution', 'zipf']);
    expect(code).toBe(64);
    expect(stderr).toContain('--levels uses its own keys');
  });

  it('prints its results when it is interrupted, and deletes its keys', async () => {
    const args = ['bench', '--duration', '600s', '--keys', '50', '--clients', '4', '--json'];
    const running = lab.start(args);
    const writes = async () => (await keys()) !== 'bench/mine\n' || null;
    expect(await waitUntil({ ask: writes, everyMs: 50, timeoutMs: 200_000 })).toBe(true);
    running.kill('SIGINT');
    const { exitCode, stdout } = await running;
    expect(exitCode).toBe(130);
    const json = new Json(JSON.parse(stdout));
    expect(json.at('interrupted')).toBe(true);
    expect(json.at('elapsedMs')).toBeLessThan(600_000);
    expect(await keys()).toBe('bench/mine\n');
  });
});
