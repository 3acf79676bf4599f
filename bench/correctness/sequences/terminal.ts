// Runs commands as a person does, in a DSYS_HOME of its own, and checks what must hold for every command:
// it neither crashes nor hangs, and its hints fit the state of the cluster.

import { execFile } from 'node:child_process';
import { existsSync, rmSync } from 'node:fs';
import { readCluster } from '../../../src/cluster/cluster.ts';
import { isRunning, liveProcess } from '../../../src/cluster/processes/node-process.ts';
import { exitCodes } from '../../../src/foundation/errors.ts';
import { type ClusterPaths, clusterPaths, nodePaths } from '../../../src/foundation/home/home.ts';

/** More than the longest default timeout of a command, which is two minutes. */
const hangsMs = 200_000;

export interface Ran {
  readonly words: readonly string[];
  readonly exitCode: number;
  readonly stdout: string;
  /** Both stdout and stderr. */
  readonly output: string;
  readonly durationMs: number;
}

/** A property that the test checks does not hold. */
export class Violation extends Error {}

export class Terminal {
  readonly history: Ran[] = [];
  /** The cluster that commands use. Restoring a snapshot changes it. */
  paths: ClusterPaths;
  readonly #program: string;
  readonly #home: string;

  constructor(program: string, home: string) {
    this.#program = program;
    this.#home = home;
    this.paths = clusterPaths('lab', home);
  }

  get members(): readonly string[] {
    return existsSync(this.paths.clusterFile) ? readCluster(this.paths).nodes : [];
  }

  get paused(): readonly string[] {
    const { paths } = this;
    return this.members.filter((node) => liveProcess(paths, node) && !isRunning(paths, node));
  }

  /** Deletes a part of the directory of a node that is not running, or all of it. */
  destroyDisk(node: string, part: 'root' | 'wal'): void {
    const path = nodePaths(this.paths, node)[part];
    rmSync(path, { recursive: true, force: true });
    const words = ['#', 'rm', '-r', path];
    this.history.push({ words, exitCode: 0, stdout: '', output: '', durationMs: 0 });
  }

  async run(line: string): Promise<Ran> {
    const removed = this.#removed();
    const newName = line.startsWith('join') ? this.#firstFreeName() : null;
    const ran = await this.#execute(line.split(' '));
    this.history.push(ran);
    const { exitCode, output, words } = ran;
    if (exitCode < 0) throw new Violation(`dsys ${line} hangs, or was ended by a signal`);
    if (exitCode === exitCodes.bug || /^\s+at .+:\d+:\d+\)?$/m.test(output))
      throw new Violation(`dsys ${line} crashed`);
    // `join` may give the name to a new node, and every command may repeat what the user has typed.
    const gone = this.#removed().filter(
      (node) => removed.includes(node) && node !== newName && !words.includes(node),
    );
    const advice = exitCode === 0 ? hintsIn(output).join('\n') : errorIn(output);
    const named = gone.find((node) => new RegExp(`\\b${node}\\b`).test(advice));
    if (named !== undefined) throw new Violation(`dsys ${line} names the removed ${named}`);
    this.#checkStartHints(ran);
    if (line.startsWith('snapshot restore') && exitCode === exitCodes.done)
      this.paths = clusterPaths(words[words.indexOf('--name') + 1] ?? '', this.#home);
    return ran;
  }

  /** Names that a node had, and that no other node has taken since. */
  #removed(): readonly string[] {
    if (!existsSync(this.paths.clusterFile)) return [];
    const { file, nodes, paths } = readCluster(this.paths);
    const isReused = (node: string) => nodes.includes(node) || existsSync(`${paths.root}/${node}`);
    return file.removed.map(({ node }) => node).filter((node) => !isReused(node));
  }

  #firstFreeName(): string {
    const { members } = this;
    let number = 1;
    while (members.includes(`node${number}`)) number += 1;
    return `node${number}`;
  }

  #checkStartHints({ words, output }: Ran): void {
    for (const hint of hintsIn(output).slice(0, 1)) {
      const [command, target = ''] = hint.split(' ');
      if (command !== 'start' && hint !== 'up') continue;
      const isLive = (node: string) => liveProcess(this.paths, node) !== null;
      const isPointless =
        command === 'up' || target === 'all'
          ? this.members.every(isLive)
          : target.split(',').some(isLive);
      if (isPointless)
        throw new Violation(`dsys ${words.join(' ')} says "dsys ${hint}" of a node that runs`);
    }
  }

  #execute(words: readonly string[]): Promise<Ran> {
    const env = { ...process.env, DSYS_HOME: this.#home, DSYS_CLUSTER: undefined, NO_COLOR: '1' };
    const options = { env, cwd: this.#home, timeout: hangsMs, killSignal: 'SIGKILL' } as const;
    const startedAt = performance.now();
    return new Promise((resolve) => {
      const argv = [this.#program, ...words];
      execFile(process.execPath, argv, options, (error, stdout, stderr) => {
        const exitCode = error === null ? 0 : Number(error.code ?? -1);
        const durationMs = Math.round(performance.now() - startedAt);
        resolve({ words, exitCode, stdout, output: stdout + stderr, durationMs });
      }).stdin?.end();
    });
  }
}

/** A command ends at punctuation, at the end of its line, or where the sentence continues. */
const command = /\bdsys ([a-z-]+(?: (?!(?:or|and|shows?|lists|checks|ends)\b)[\w=-]+(?:,\w+)*)*)/g;

/** The commands that the output suggests, without `dsys`. Quoted lines of a log do not count. */
export function hintsIn(output: string): readonly string[] {
  const lines = output.split('\n').filter((line) => !/^\s*│|^\s+\d{4}-\d\d-\d\dT/.test(line));
  return lines.flatMap((line) => [...line.matchAll(command)].map(([, words = '']) => words));
}

function errorIn(output: string): string {
  return output.match(/^(✖|\s*→) .*/gm)?.join('\n') ?? '';
}
