// One sequence: random commands on a new cluster, then a recovery that follows only the printed hints, then
// a comparison of the keys with the model.

import { seededRandom } from '../../src/core/model/random.ts';
import { exitCodes } from '../../src/foundation/errors.ts';
import { activeFaults } from '../../src/harness/cluster/faults/faults.ts';
import type { ClusterReport } from '../../src/harness/cluster/status/report.ts';
import { waitUntil } from '../../src/harness/cluster/wait-until.ts';
import { generateShape, generateStep, patient } from './generator.ts';
import { KeyModel } from './key-model.ts';
import { hintsIn, type Ran, type Terminal, Violation } from './terminal.ts';

const steps = 12;
/** Without repairs in between, most commands of a sequence would only be refused. */
const repairChance = 0.08;
/** A node may need two hints, one for its fault and one for its start. Beyond that, they go in circles. */
const hintsMax = (members: number): number => 10 + 2 * members;
const settleMsMax = 60_000;

export class Sequence {
  readonly model = new KeyModel();
  hintsFollowed = 0;
  readonly #terminal: Terminal;
  /** A node of a Raft cluster that returns wrong values is believed. */
  #mayReadWrongValues = false;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  /** Rejects with a `Violation`. */
  async run(seed: string, basePort: number): Promise<void> {
    const random = seededRandom(`command-sequences/${seed}`);
    const { consensus, nodes } = generateShape(random.stream('shape'));
    const kind = consensus === 'raft' ? '--partitions 3' : '--consensus pbft';
    await this.#succeed(`up --nodes ${nodes} ${kind} --base-port ${basePort} ${patient}`);
    await this.#succeed(`put first v0 ${patient}`);
    for (let step = 1; step <= steps; step++) {
      const { members } = this.#terminal;
      const choices = { random: random.stream(`${step}`), consensus, members, value: `v${step}` };
      for (const line of generateStep(choices)) {
        if (consensus === 'raft' && line.includes('wrong-value')) this.#mayReadWrongValues = true;
        await this.#run(line);
      }
      if (choices.random.chance(repairChance)) await this.#followHints();
    }
    await this.#followHints();
    await this.#expectHealthy();
    await this.#succeed(`put last v0 ${patient}`);
    await this.#expectKeys();
  }

  async #run(line: string): Promise<Ran> {
    const { paused } = this.#terminal;
    const ran = await this.#terminal.run(line);
    this.model.record(ran.words, ran.exitCode);
    const [command] = ran.words;
    const isDone = ran.exitCode === exitCodes.done;
    // `up` neither resumes paused nodes nor waits for them.
    if (command === 'up' && paused.length === 0 && !isDone) throw new Violation('dsys up failed');
    if (['start', 'restart'].includes(command ?? '') && /did not (start|answer)/.test(ran.output))
      throw new Violation(`dsys ${line} failed`);
    if (isDone && (command === 'up' || line === 'down')) this.#expectFaultsNamed(ran);
    if (command === 'get' && !this.#mayReadWrongValues) this.#checkRead(ran);
    return ran;
  }

  async #succeed(line: string): Promise<void> {
    if ((await this.#run(line)).exitCode !== 0) throw new Violation(`dsys ${line} failed`);
  }

  #expectFaultsNamed({ words, output }: Ran): void {
    const missing = activeFaults(this.#terminal).find(({ id }) => !output.includes(`${id} `));
    if (missing !== undefined)
      throw new Violation(`dsys ${words[0]} does not name the active fault ${missing.id}`);
  }

  #checkRead({ words, exitCode, stdout }: Ran): void {
    if (exitCode === exitCodes.done) this.#checkValue(words[1] ?? '', stdout.trim());
    if (exitCode === exitCodes.notFound) this.#checkValue(words[1] ?? '', null);
  }

  #checkValue(key: string, value: string | null): void {
    const allowed = this.model.valuesOf(key);
    if (!allowed.includes(value))
      throw new Violation(`${key} is ${value}, but must be one of ${JSON.stringify(allowed)}`);
  }

  /**
   * Types the first command that `dsys status` suggests, and if that fails, the first one that its error
   * suggests. It is over when `dsys status` suggests nothing.
   */
  async #followHints(): Promise<void> {
    let [hint] = hintsIn((await this.#run('status')).output);
    for (let followed = 0; hint !== undefined; followed++) {
      if (followed >= hintsMax(this.#terminal.members.length))
        throw new Violation('the hints go in circles');
      this.hintsFollowed += 1;
      const { exitCode, output } = await this.#run(hint);
      const [next] = exitCode === exitCodes.done ? [] : hintsIn(output);
      hint = next ?? hintsIn((await this.#run('status')).output)[0];
    }
  }

  /** Only looks and waits, so it repairs nothing that the hints have missed. */
  async #expectHealthy(): Promise<void> {
    let problems: readonly string[] = [];
    const ask = async (): Promise<true | null> => {
      const report = JSON.parse((await this.#run('status --json')).stdout) as ClusterReport;
      problems = problemsOf(report);
      const isLasting =
        report.faults.some(({ expires }) => expires === null) ||
        report.nodes.some(({ pid, state }) => pid === null || state === 'paused');
      return problems.length === 0 || isLasting || null;
    };
    await waitUntil({ ask, everyMs: 500, timeoutMs: settleMsMax });
    if (problems.length > 0)
      throw new Violation(`no hint is left, but the cluster is unhealthy: ${problems.join(', ')}`);
    await this.#succeed(`wait --for converged ${patient}`);
  }

  async #expectKeys(): Promise<void> {
    const { exitCode, stdout } = await this.#run(`scan --json ${patient}`);
    if (exitCode !== exitCodes.done) throw new Violation('dsys scan failed');
    const { entries } = JSON.parse(stdout) as { entries: { key: string; value: string }[] };
    const found = new Map(entries.map(({ key, value }) => [key, value]));
    for (const key of new Set([...this.model.keys, ...found.keys()]))
      this.#checkValue(key, found.get(key) ?? null);
  }
}

function problemsOf({ nodes, faults, data, membership }: ClusterReport): readonly string[] {
  const counts = {
    'unavailable partitions': data.unavailable,
    'under-replicated partitions': data.underReplicated,
    'unmerged writes': data.pendingOneWrites,
    'unfinished joins': membership.unlisted.length,
    'unfinished removals': membership.departures.length + membership.removed.length,
  };
  return [
    ...nodes.filter(({ state }) => state !== 'up').map(({ name, state }) => `${name} is ${state}`),
    ...faults.map(({ id }) => `${id} is active`),
    ...Object.entries(counts).flatMap(([what, count]) => (count > 0 ? `${count} ${what}` : [])),
  ];
}
