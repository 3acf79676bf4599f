// `npm run bench -- programs`: how many messages the network of `dsys test` carries, and how exact its
// delays are. With the argument `node`, this file is the program under test: its nodes pass tokens around
// in a ring.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { percentile } from '../../src/database/events/operations.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import { parseEvents } from '../../src/timeline/event.ts';
import { type Outcome, runProgram } from '../lib/runner.ts';

const tokensPerNode = 100;
const latencyMs = 100;
const goals = { messagesPerSecond: 30_000, errorMs: 5 };

/** Writes each message on its own, as ordinary programs do. */
function beNode(): void {
  let next = '';
  let tokens = tokensPerNode;
  createInterface({ input: process.stdin }).on('line', (line) => {
    const { src, dest, body } = JSON.parse(line);
    const send = (to: string, fields: object) =>
      process.stdout.write(`${JSON.stringify({ src: dest, dest: to, body: fields })}\n`);
    if (body.type === 'token') send(next, body);
    else send(src, { type: `${body.type}_ok`, echo: body.echo, in_reply_to: body.msg_id });
    if (body.type === 'init') next = body.node_ids.at(body.node_ids.indexOf(dest) - 1);
    for (; body.type === 'echo' && tokens > 0; tokens--) send(next, { type: 'token', tokens });
  });
}

function test(
  home: string,
  flags: string,
): { readonly messages: number; readonly directory: string } {
  const program = [process.execPath, fileURLToPath(import.meta.url), 'node'];
  const args = [
    join(packageRoot(), 'bin/dsys.js'),
    'test',
    'echo',
    ...flags.split(' '),
    '--json',
    '--',
    ...program,
  ];
  return JSON.parse(
    execFileSync(process.execPath, args, {
      env: { ...process.env, DSYS_HOME: home },
      encoding: 'utf8',
    }),
  );
}

if (process.argv[2] === 'node') beNode();
else
  await runProgram({
    defaults: { seconds: 10, rounds: 1, seed: '1', nodes: 5 },
    async run({ seconds, nodes }, { cleanup }): Promise<Outcome> {
      const home = mkdtempSync(join(tmpdir(), 'dsys-programs-'));
      cleanup(() => rm(home, { recursive: true, force: true }));
      const size = `--duration ${seconds}s --nodes ${nodes}`;
      const messagesPerSecond = Math.round(test(home, size).messages / seconds);
      const { directory } = test(home, `${size} --latency ${latencyMs}ms`);
      const errors = parseEvents(readFileSync(join(directory, 'timeline.jsonl'), 'utf8'))
        .filter((event) => event.kind === 'message')
        .filter(({ what }) => what === 'token')
        .map(({ t, program }) => Math.abs(t - (program?.sentAt ?? 0) - latencyMs))
        .sort((a, b) => a - b);
      const [median = 0, p99 = 0] = [0.5, 0.99].map((share) => percentile(errors, share) ?? 0);
      const off = `off by ${median.toFixed(1)} ms (median), ${p99.toFixed(1)} ms (99 %)`;
      return {
        json: { messagesPerSecond, errorMs: { median, p99 } },
        text: `${messagesPerSecond} messages/s\na delay of ${latencyMs} ms is ${off}`,
        broken: errors.length === 0 ? ['no token was delivered'] : [],
        missed: [
          ...(messagesPerSecond < goals.messagesPerSecond ? ['messages per second'] : []),
          ...(p99 > goals.errorMs ? ['exactness of delays'] : []),
        ],
      };
    },
  });
