// Tests moving a stopped cluster to other ports after its own were taken. All data is kept.

import { createServer, type Server } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Lab } from './lab.ts';

let lab: Lab;
/** Provides free ports. */
let elsewhere: Lab;
let intruder: Server;

beforeAll(async () => {
  lab = await Lab.open();
  elsewhere = await Lab.open();
  expect((await lab.up('--partitions', '8')).code).toBe(0);
  expect((await lab.run(['join'])).code).toBe(0);
  expect((await lab.run(['put', 'k', 'v', '--consistency', 'all'])).code).toBe(0);
  intruder = createServer();
});

afterAll(async () => {
  intruder.close();
  await lab.close();
  await elsewhere.close();
});

const move = () => lab.json(['up', '--base-port', String(elsewhere.basePort)]);

describe('a cluster whose ports are taken', () => {
  it('cannot be moved while it is running', async () => {
    const { code, json } = await move();
    expect(code).toBe(5);
    expect(json.at('error', 'code')).toBe('still-running');
    expect(json.at('error', 'hint')).toContain('dsys down --name lab');
    expect((await lab.run(['down'])).code).toBe(0);
  });

  it('names the process that uses the port, and the command that moves the cluster', async () => {
    await new Promise<void>((done) => intruder.listen(lab.basePort + 3, '127.0.0.1', done));
    const { code, json } = await lab.json(['up']);
    expect(code).toBe(5);
    expect(json.at('error', 'message')).toContain(`pid ${process.pid}`);
    expect(json.at('error', 'hint')).toMatch(/dsys up --name lab --base-port \d+$/);
  });

  it('continues on other ports, where its members can still join', async () => {
    const { code, json } = await move();
    expect(code).toBe(0);
    expect(json.at('basePort')).toBe(elsewhere.basePort);
    expect((await lab.run(['get', 'k'])).stdout).toBe('v');
    expect((await lab.run(['join'])).code).toBe(0);
    expect((await lab.run(['leave', 'node1'])).code).toBe(0);
    expect((await lab.run(['wait', '--for', 'converged', '--timeout', '30s'])).code).toBe(0);
    expect((await lab.run(['restart', 'all'])).code).toBe(0);
    expect((await lab.run(['wait', '--for', 'leader'])).code).toBe(0);
    expect((await lab.run(['get', 'k', '--consistency', 'all', '--timeout', '10s'])).stdout).toBe(
      'v',
    );
  });
});
