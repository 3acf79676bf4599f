// The pool, and its workers that are processes.

import { expect, onTestFinished, test } from 'vitest';
import { ProcessWorker } from '../../../src/simulation/search/process-worker.ts';
import { WorkerPool } from '../../../src/simulation/search/worker-pool.ts';

const program = `require('node:readline').createInterface({ input: process.stdin }).on('line', (job) => {
  if (job === 'crash') throw new Error('out of order');
  if (job === 'loop') for (;;);
  console.log(JSON.stringify({ job, pid: process.pid }));
});`;

function openPool(size: number) {
  const pool = new WorkerPool(
    size,
    () => new ProcessWorker<{ job: string; pid: number }>(['-e', program]),
  );
  onTestFinished(() => pool.close());
  return pool;
}

test('each job gets its own result, and all workers get jobs', async () => {
  const pool = openPool(2);
  const jobs = ['a', 'b', 'c', 'd', 'e'];
  const results = await Promise.all(jobs.map((job) => pool.run(job)));
  expect(results.map(({ job }) => job)).toEqual(jobs);
  expect(new Set(results.map(({ pid }) => pid)).size).toBe(2);
});

test('a worker that dies fails its job and those that wait for it', async () => {
  const pool = openPool(1);
  const results = await Promise.allSettled([pool.run('crash'), pool.run('next')]);
  const reason = { message: expect.stringContaining('a worker process exited (exit code 1)') };
  expect(results).toMatchObject([{ reason }, { reason }]);
});

test('closing stops a worker in an endless loop', async () => {
  const pool = openPool(1);
  const { pid } = await pool.run('a');
  const stopped = expect(pool.run('loop')).rejects.toThrow('SIGKILL');
  await pool.close();
  await stopped;
  expect(() => process.kill(pid, 0)).toThrow('ESRCH');
});
