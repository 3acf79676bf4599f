// `npm run bench -- idle --seconds 10 --nodes 9`: measures the CPU time of an idle cluster. Goals:
// less than 0.7 % of a core per node, and a cluster of up to nine nodes starts within 3 s.

import { setTimeout as sleep } from 'node:timers/promises';
import { BenchCluster } from '../lib/cluster.ts';
import { cpuMs } from '../lib/processes.ts';
import { runProgram } from '../lib/runner.ts';
import { smallValue } from '../lib/store.ts';

const shareMax = 0.007;
const upMsMax = 3000;
/** By then all groups have become quiescent and V8 has finished its garbage collections. */
const recoveryMs = 20_000;

await runProgram({
  defaults: { seconds: 10, rounds: 1, seed: 'idle', nodes: 3 },
  async run({ seconds, nodes: size }, { cleanup }) {
    const cluster = await BenchCluster.prepare(size);
    cleanup(() => cluster.close());
    const begin = performance.now();
    await cluster.up();
    const upMs = performance.now() - begin;
    const db = await cluster.connect();
    cleanup(() => db.close());
    await Promise.all(
      Array.from({ length: 500 }, (_, n) => db.put(`key:${n}`, smallValue, { timeoutMs: 20_000 })),
    );
    await db.close();
    const { nodes } = await cluster.status();
    await sleep(recoveryMs);
    const used = (): number[] => nodes.map(({ pid }) => cpuMs(pid ?? 0));
    const before = used();
    await sleep(seconds * 1000);
    const shares = used().map((ms, index) => (ms - (before[index] ?? 0)) / (seconds * 1000));
    const percent = (share: number): string => `${(share * 100).toFixed(2)} %`;
    const lines = nodes.map(
      ({ name }, index) => `${name}  ${percent(shares[index] ?? 0)} of a core`,
    );
    return {
      json: {
        seconds,
        upMs,
        nodes: nodes.map(({ name }, index) => ({ name, share: shares[index] })),
      },
      text: [`${size} nodes ready after ${(upMs / 1000).toFixed(2)} s`, ...lines].join('\n'),
      broken: [],
      missed: [
        ...nodes
          .filter((_, index) => (shares[index] ?? 1) >= shareMax)
          .map(({ name }) => `${name} uses ${percent(shareMax)} of a core or more while idle`),
        ...(upMs >= upMsMax && size <= 9
          ? [`ready after ${upMs.toFixed(0)} ms, goal under ${upMsMax} ms`]
          : []),
      ],
    };
  },
});
