// `node dist/bench/correctness/command-sequences.js --seed 1 --rounds 100 --jobs 3`: a model-based test of
// the command line. Each round runs a random sequence of lifecycle, fault, membership and data commands on
// real processes. No command may crash or hang, and the printed hints alone must lead back to a healthy
// cluster with every acknowledged key. After the loss of disks, they must lead to one with all that a
// rescue promises. The seed selects the commands, but real processes have real timing, so a sequence may
// take another course when it is repeated.

import { mkdtemp, realpath } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { reapOnExit } from '../../src/cluster/lifecycle/temporary-cluster.ts';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { dsysProgram } from '../lib/processes.ts';
import { type Cleanup, type Outcome, runProgram } from '../lib/runner.ts';
import { changesMembers } from './sequences/rescue-model.ts';
import { Sequence } from './sequences/sequence.ts';
import { type Ran, Terminal, Violation } from './sequences/terminal.ts';

interface Round {
  readonly seed: string;
  readonly commands: number;
  readonly hints: number;
  readonly keys: number;
  /** Successful joins, removals and replacements. */
  readonly changes: number;
  readonly lostDisks: number;
  readonly rescue: Sequence['rescue'];
  readonly seconds: number;
  readonly violation: string | null;
}

/** The first round has the given seed, so that `--seed SEED --rounds 1` repeats any round. */
function seedOfRound(seed: string, round: number): string {
  if (round === 0) return seed;
  return /^\d+$/.test(seed) ? String(BigInt(seed) + BigInt(round)) : `${seed}.${round}`;
}

async function runRound(
  seed: string,
  program: string,
  { cleanup, say }: { cleanup: Cleanup; say: (line: string) => void },
): Promise<Round> {
  const home = await realpath(await mkdtemp(join(tmpdir(), 'dsys-sequence-')));
  const reaper = reapOnExit({ root: home });
  cleanup(() => reaper.end());
  const terminal = new Terminal(program, home);
  const sequence = new Sequence(terminal, await randomBlock(undefined, { owner: home }));
  const startedAt = performance.now();
  const violation = await sequence.run(seed).then(
    () => null,
    (cause: Error) => (cause instanceof Violation ? cause.message : (cause.stack ?? `${cause}`)),
  );
  await reaper.end();
  const seconds = Math.round((performance.now() - startedAt) / 1000);
  const commands = terminal.history.length;
  const { hintsFollowed: hints, model, rescue, destroyed } = sequence;
  if (violation === null) say(`seed ${seed}: ${commands} commands, ${hints} hints, ${seconds} s`);
  else say(failureText(seed, violation, terminal.history));
  const changes = terminal.history.filter(
    (ran) => ran.exitCode === 0 && changesMembers(ran),
  ).length;
  const counts = { commands, hints, changes, keys: model.acknowledgedCount };
  return { seed, ...counts, lostDisks: destroyed.length, rescue, seconds, violation };
}

function failureText(seed: string, violation: string, history: readonly Ran[]): string {
  const transcript = history.flatMap(({ words, exitCode, durationMs, output }) => [
    `$ dsys ${words.join(' ')}    (exit code ${exitCode}, ${durationMs} ms)`,
    ...(words.includes('--json') ? [] : (output.match(/.+/g) ?? []).map((line) => `    ${line}`)),
  ]);
  const repeat = `node dist/bench/correctness/command-sequences.js --seed ${seed} --rounds 1`;
  return [`seed ${seed} FAILED`, ...transcript, `✖ ${violation}`, `repeat it: ${repeat}`].join(
    '\n',
  );
}

await runProgram({
  defaults: { seconds: 1, rounds: 10, seed: '1', nodes: 3 },
  async run({ seed, rounds: count, jobs, program = dsysProgram }, tools): Promise<Outcome> {
    const seeds = Array.from({ length: count }, (_, round) => seedOfRound(seed, round));
    const rounds: Round[] = [];
    const work = async (): Promise<void> => {
      for (let next = seeds.shift(); next !== undefined; next = seeds.shift())
        rounds.push(await runRound(next, resolve(program), tools));
    };
    await Promise.all(Array.from({ length: jobs }, work));
    const failed = rounds.filter(({ violation }) => violation !== null);
    const total = (what: 'commands' | 'hints' | 'keys' | 'changes' | 'lostDisks'): number =>
      rounds.reduce((sum, round) => sum + round[what], 0);
    const rescues = rounds.flatMap(({ rescue }) => rescue ?? []);
    const survived = rescues.reduce((sum, rescue) => sum + rescue.survived, 0);
    const partial = rescues.flatMap(({ partialTransactions }) => partialTransactions).length;
    return {
      json: { seed, rounds },
      text:
        `${rounds.length - failed.length} of ${rounds.length} sequences passed: ` +
        `${total('commands')} commands, ${total('hints')} hints followed, ` +
        `${total('changes')} changes of the members, ${total('keys')} keys, ` +
        `${total('lostDisks')} lost disks, ${rescues.length} rescues with ` +
        `${survived} writes at all and ${partial} partial transactions`,
      broken: failed.map((round) => `seed ${round.seed}: ${round.violation}`),
      missed: [],
    };
  },
});
