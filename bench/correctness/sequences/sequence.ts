// One sequence: random commands on a new cluster, then a recovery that follows only the printed hints, then
// a comparison of the keys with the model. A Raft cluster then loses disks, and must recover in the same way.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RescueReport } from '../../../src/cluster/data/rescue.ts';
import { activeFaults } from '../../../src/cluster/faults/faults.ts';
import type { ClusterReport } from '../../../src/cluster/status/report.ts';
import { waitUntil } from '../../../src/cluster/wait-until.ts';
import { type Random, seededRandom } from '../../../src/core/model/random.ts';
import { exitCodes } from '../../../src/foundation/errors.ts';
import {
  generateDiskLoss,
  generateShape,
  generateStep,
  partitions,
  patient,
  type Shape,
  transactionOf,
} from './generator.ts';
import { KeyModel } from './key-model.ts';
import { checkRescue } from './rescue-model.ts';
import { hintsIn, type Ran, type Terminal, Violation } from './terminal.ts';

const steps = 12;
const stepsBeforeLoss = 4;
const stepsAfterLoss = 2;
/** Without repairs in between, most commands of a sequence would only be refused. */
const repairChance = 0.08;
/** A node may need two hints, one for its fault and one for its start. Beyond that, they go in circles. */
const hintsMax = (members: number): number => 10 + 2 * members;
const settleMsMax = 60_000;

export class Sequence {
  readonly model = new KeyModel();
  hintsFollowed = 0;
  /** The nodes whose disks were destroyed. */
  destroyed: readonly string[] = [];
  /** Set if the hints have led to a rescue. `survived` counts the writes at `all` that it had to keep. */
  rescue: (RescueReport & { readonly survived: number }) | null = null;
  readonly #terminal: Terminal;
  readonly #basePort: number;
  #steps = 0;
  /** A node of a Raft cluster that returns wrong values is believed. */
  #mayReadWrongValues = false;

  constructor(terminal: Terminal, basePort: number) {
    this.#basePort = basePort;
    this.#terminal = terminal;
  }

  /** Rejects with a `Violation`. */
  async run(seed: string): Promise<void> {
    const random = seededRandom(`command-sequences/${seed}`);
    const { consensus, nodes } = generateShape(random.stream('shape'));
    const kind = consensus === 'raft' ? `--partitions ${partitions}` : '--consensus pbft';
    await this.#succeed(`up --nodes ${nodes} ${kind} --base-port ${this.#basePort} ${patient}`);
    await this.#succeed(`put first v0 ${patient}`);
    for (let step = 0; step < steps; step++) {
      const stream = await this.#step(random, consensus);
      if (stream.chance(repairChance)) await this.#followHints();
    }
    await this.#recover();
    if (consensus === 'pbft') return;
    await this.#loseDisks(random);
    await this.#recover();
  }

  /** Returns the random stream of the step. */
  async #step(parent: Random, consensus: Shape['consensus']): Promise<Random> {
    const step = ++this.#steps;
    const random = parent.stream(`${step}`);
    const { members } = this.#terminal;
    for (const line of generateStep({ random, consensus, members, value: `v${step}` })) {
      if (consensus === 'raft' && line.includes('wrong-value')) this.#mayReadWrongValues = true;
      await this.#run(line);
    }
    return random;
  }

  async #loseDisks(random: Random): Promise<void> {
    for (const key of ['k0', 'k1', 'k2', 'k3'])
      await this.#run(`put ${key} everywhere --consistency all ${patient}`);
    await this.#succeed(`${transactionOf('before')} ${patient}`);
    for (let step = 0; step < stepsBeforeLoss; step++) await this.#step(random, 'raft');
    const stream = random.stream('disks');
    this.destroyed = generateDiskLoss(stream, this.#terminal.members);
    for (const node of this.destroyed) {
      await this.#run(`kill ${node}`);
      this.#terminal.destroyDisk(node, stream.chance(0.85) ? 'root' : 'wal');
    }
    this.model.onDiskLost();
    for (let step = 0; step < stepsAfterLoss; step++) await this.#step(random, 'raft');
  }

  async #recover(): Promise<void> {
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
    const mustStart = this.destroyed.length === 0;
    const isImpaired = ran.exitCode === exitCodes.unavailable && ran.stdout.includes('dsys heal');
    // `up` neither resumes paused nodes nor waits for them.
    if (mustStart && command === 'up' && paused.length === 0 && !isDone && !isImpaired)
      throw new Violation('dsys up failed');
    if (
      mustStart &&
      ['start', 'restart'].includes(command ?? '') &&
      /did not (start|answer)/.test(ran.output)
    )
      throw new Violation(`dsys ${line} failed`);
    if (command === 'up' ? isDone || isImpaired : isDone && line === 'down')
      this.#expectFaultsNamed(ran);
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
      const { exitCode, output, words } = await this.#run(hint);
      if (words.includes('save') && exitCode === exitCodes.done) await this.#restore(output);
      const [next] = exitCode === exitCodes.done ? [] : hintsIn(output);
      hint = next ?? hintsIn((await this.#run('status')).output)[0];
    }
  }

  /** Types the commands that a rescue has printed, and checks the keys of the new cluster. */
  async #restore(printed: string): Promise<void> {
    const { members, paths } = this.#terminal;
    const history = [...this.#terminal.history];
    const intact = members.filter((node) => !this.destroyed.includes(node));
    if (this.destroyed.length === 0)
      throw new Violation('the hints rescue a cluster with all its disks');
    // Other sequences run at the same time, so the new cluster must stay on the ports of this one.
    const ports = `--base-port ${this.#basePort} ${patient}`;
    for (const command of hintsIn(printed))
      await this.#succeed(command === 'down' ? command : `${command} ${ports}`);
    const [header = ''] = readFileSync(
      join(paths.root, '../snapshots/rescued.jsonl'),
      'utf8',
    ).split('\n');
    const report: RescueReport = JSON.parse(header).rescue;
    const found = await this.#scan();
    this.rescue = { ...report, survived: checkRescue({ history, intact, report, found }) };
    this.model.reset(found);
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

  async #scan(): Promise<ReadonlyMap<string, string>> {
    const { exitCode, stdout } = await this.#run(`scan --json ${patient}`);
    if (exitCode !== exitCodes.done) throw new Violation('dsys scan failed');
    const { entries } = JSON.parse(stdout) as { entries: { key: string; value: string }[] };
    return new Map(entries.map(({ key, value }) => [key, value]));
  }

  async #expectKeys(): Promise<void> {
    const found = await this.#scan();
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
