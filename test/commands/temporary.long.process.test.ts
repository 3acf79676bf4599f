// The cluster that a command has created for its own work is not the user's.

import { expect, onTestFinished, test } from 'vitest';
import { eventually, Lab } from './lab.ts';

test('up and down leave the cluster of a running demo alone', async () => {
  const lab = await Lab.open();
  const demo = lab.start(['demo']);
  onTestFinished(async () => {
    demo.kill('SIGKILL');
    await eventually(() => lab.pids().length === 0);
    await lab.close();
  });
  await eventually(() => lab.pids().length > 0);
  demo.kill('SIGSTOP');
  expect((await lab.run(['down'])).stderr).toContain('temporary cluster of another command');
  expect((await lab.up('--nodes', '1')).stdout).toContain('Cluster lab is ready');
  expect((await lab.succeed(['down', '--all'])).stdout).toBe('stopped cluster lab\n');
});
