// Tests that a failed `dsys up` gives a clear reason and leaves nothing behind.

import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Lab } from './lab.ts';

let lab: Lab;

beforeEach(async () => {
  lab = await Lab.open();
});

afterEach(() => lab.close());

describe('a failed `up`', () => {
  it('names the process that uses the port, and creates nothing', async () => {
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(lab.basePort + 4, '127.0.0.1', resolve));
    const { code, json } = await lab.json(['up', '--base-port', String(lab.basePort)]);
    await new Promise((resolve) => server.close(resolve));
    expect(code).toBe(5);
    expect(json.at('error', 'code')).toBe('port-busy');
    expect(json.at('error', 'message')).toContain(`pid ${process.pid}`);
    expect(json.at('error', 'details', 'pid')).toBe(process.pid);
    expect(existsSync(join(lab.home, 'lab'))).toBe(false);
  });

  it('leaves no process and no directory of a new cluster', async () => {
    const up = await lab.up('--timeout', '1ms');
    expect(up.code).toBe(3);
    expect(up.stderr).toContain('not ready after');
    expect(lab.pids()).toEqual([]);
    expect(existsSync(join(lab.home, 'lab'))).toBe(false);
  });

  it('of an existing cluster shows the end of the log, and keeps the healthy nodes running', async () => {
    expect((await lab.up()).code).toBe(0);
    await lab.run(['down']);
    writeFileSync(join(lab.home, 'lab', 'node2', 'identity.json'), '{"schema":1,"node":');
    const up = await lab.run(['up']);
    expect(up.code).toBe(1);
    expect(up.stderr).toContain('node2 did not start');
    expect(up.stderr).toContain('node.log');
    expect(up.stderr).not.toContain('    at ');
    expect(lab.pids()).toHaveLength(2);
    expect(up.stderr).toContain('→ replace the node: dsys replace node2');
    expect((await lab.run(['replace', 'node2'])).code).toBe(0);
  });

  it('of an existing cluster leaves its nodes running if it only times out', async () => {
    expect((await lab.up('--nodes', '1')).code).toBe(0);
    await lab.run(['down']);
    expect((await lab.run(['up', '--timeout', '1ms'])).code).toBe(3);
    await lab.succeed(['wait', '--for', 'all-up', '--timeout', '2m']);
  });

  it('says in a sentence that the directory of a node was deleted, as do start and status', async () => {
    expect((await lab.up()).code).toBe(0);
    await lab.run(['down']);
    rmSync(join(lab.home, 'lab', 'node3'), { recursive: true });
    const up = await lab.run(['up']);
    const start = await lab.run(['start', 'node3']);
    expect([up.code, start.code]).toEqual([1, 1]);
    for (const text of [up.stderr, start.stderr, (await lab.run(['status'])).stdout]) {
      expect(text).toMatch(/deleted or emptied\n {2}→ .*dsys replace node3/);
      expect(text).not.toContain('{"');
    }
  });

  it('cleans up and exits with 130 when it is interrupted', async () => {
    const running = lab.start(['up', '--base-port', String(lab.basePort), '--wait', 'ready']);
    await new Promise<void>((resolve) => {
      running.stderr.on('data', (chunk) => {
        if (String(chunk).includes('spawned')) resolve();
      });
    });
    running.kill('SIGINT');
    expect((await running).exitCode).toBe(130);
    expect(lab.pids()).toEqual([]);
    expect(existsSync(join(lab.home, 'lab'))).toBe(false);
  });
});

describe('concurrent `up` commands', () => {
  it('create one cluster: one of them starts it, and the others wait until it is ready', async () => {
    const up = () => lab.json(['up', '--base-port', String(lab.basePort)]);
    const runs = await Promise.all([up(), up(), up()]);
    expect(runs.map(({ code }) => code)).toEqual([0, 0, 0]);
    expect(runs.filter(({ json }) => json.at('created') === true)).toHaveLength(1);
    for (const { json } of runs) expect(json.at('data', 'unavailable')).toBe(0);
    expect(lab.pids()).toHaveLength(3);
    await lab.run(['down']);
    const resumed = await Promise.all([lab.run(['up']), lab.run(['up'])]);
    expect(resumed.map(({ code }) => code)).toEqual([0, 0]);
    expect(lab.pids()).toHaveLength(3);
  });
});

describe('`up` with another DSYS_HOME', () => {
  it('skips the ports of a cluster that it does not know', async () => {
    const other = await Lab.open();
    try {
      const first = await lab.json(['up', '--nodes', '1']);
      const second = await other.json(['up', '--dry-run']);
      expect([first.code, second.code]).toEqual([0, 0]);
      const [taken, chosen] = [first, second].map(({ json }) => Number(json.at('basePort')));
      expect(Math.abs((chosen ?? 0) - (taken ?? 0))).toBeGreaterThanOrEqual(30);
    } finally {
      await other.close();
    }
  });
});

describe('`up --foreground`', () => {
  it.each([
    ['Ctrl-C', 'SIGINT', { exitCode: 130 }],
    ['its terminal is closed', 'SIGHUP', { signal: 'SIGHUP' }],
  ] as const)(
    'runs until %s, then stops the cluster and keeps its data',
    async (_, signal, end) => {
      const running = lab.start(['up', '--base-port', String(lab.basePort), '--foreground']);
      await new Promise<void>((resolve) => {
        running.stdout.on('data', (chunk) => {
          if (String(chunk).includes('is ready')) resolve();
        });
      });
      expect(lab.pids().length).toBeGreaterThanOrEqual(3);
      running.kill(signal);
      expect(await running).toMatchObject(end);
      expect(lab.pids()).toEqual([]);
      expect(existsSync(join(lab.home, 'lab', 'cluster.json'))).toBe(true);
    },
  );
});

describe('dsys demo', () => {
  it('completes all steps and leaves nothing behind', async () => {
    const { code, json } = await lab.json(['demo']);
    expect(code).toBe(0);
    const steps = json.at('steps') as { step: string; text: string }[];
    expect(steps.map(({ step }) => step)).toEqual([
      ...['up', 'put', 'put', 'put', 'get', 'get', 'get', 'role', 'role', 'role'],
      ...['kill', 'get', 'get', 'get', 'elected', 'down'],
    ]);
    expect(steps.filter(({ text }) => text.includes('Charlie'))).toHaveLength(3);
    expect(lab.pids()).toEqual([]);
    expect((await lab.run(['ls', '-q'])).stdout).toBe('');
  });
});
