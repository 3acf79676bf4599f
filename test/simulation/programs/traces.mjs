// Prints the traces of simulated programs. .ci/run compares them between runs and between versions of
// Node.js.

import { execFileSync } from 'node:child_process';
import { simulate } from '../../../dist/lib/simulation/programs/simulate.js';
import * as mistakes from '../../../templates/samples/mistakes.mjs';

// Not those with HTTP, because the headers and timeouts of Node.js differ between its versions.
const { framing, missedEvents } = await import(
  '../../../bench/correctness/classic-bugs/sockets.mjs'
);
const withRedis = await import('../../../bench/correctness/classic-bugs/redis.mjs');

for (const [name, make] of Object.entries({ ...mistakes, framing, missedEvents, ...withRedis })) {
  const [options, test] = make(true);
  console.log(name, (await simulate({ ...options, seeds: 5 }, test)).traceHash);
}

const programs = {
  'samples/raft.mjs': 'txn-list-append',
  'samples/textbook-raft.cjs': 'lin-kv',
  'programs/node.mts': 'echo',
};
for (const [file, workload] of Object.entries(programs)) {
  const flags = '--simulate --seed 1 --seeds 6 --duration 3s --faults all --json';
  const words = `bin/dsys.js test ${workload} ${flags} -- node templates/${file}`;
  console.log(file, JSON.parse(execFileSync(process.execPath, words.split(' '))).traceHash);
}
