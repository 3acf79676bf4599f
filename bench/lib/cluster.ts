// A dsys cluster for one benchmark, controlled through the command line like that of a user. It has
// its own ports and its own DSYS_HOME in a temporary directory. `close` removes all processes and
// files.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { blockSize, randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { releasePorts } from '../../src/cluster/ports/reservations.ts';
import type { Db } from '../../src/database/client/api.ts';
import { connect } from '../../src/database/client/connect.ts';
import { dsysProgram } from './processes.ts';

const name = 'lab';

export interface NodeStatus {
  readonly name: string;
  readonly state: string;
  readonly pid: number | null;
  readonly leads: number | null;
  /** The address of its metrics. */
  readonly metrics: string;
}

interface ClusterStatus {
  readonly nodes: readonly NodeStatus[];
  readonly consensus: {
    readonly control: { readonly leader: string | null };
    readonly partitions: readonly { readonly id: number; readonly leader: string | null }[];
  };
}

interface Attempt {
  readonly exitCode: number;
  readonly output: unknown;
  readonly errors: string;
}

/** The command line and the client library of one version of dsys. */
export interface Build {
  readonly program: string;
  readonly connect: typeof connect;
}

export const thisBuild: Build = { program: dsysProgram, connect };

/** `program` is the build's bin/dsys.js. */
export async function loadBuild(program: string): Promise<Build> {
  const library = resolve(program, '../../dist/lib/database/client/connect.js');
  const { connect } = await import(pathToFileURL(library).href);
  return { program, connect };
}

export class BenchCluster {
  readonly home: string;
  readonly #basePort: number;
  readonly #nodes: number;
  readonly #build: Build;

  private constructor(options: { home: string; basePort: number; nodes: number; build: Build }) {
    this.#build = options.build;
    this.home = options.home;
    this.#basePort = options.basePort;
    this.#nodes = options.nodes;
  }

  /** Reserves a directory and ports. Does not start any process. */
  static async prepare(nodes = 3, parent = tmpdir(), build = thisBuild): Promise<BenchCluster> {
    const home = await mkdtemp(join(parent, 'dsys-bench-'));
    const basePort = await randomBlock(blockSize(nodes), { owner: home });
    return new BenchCluster({ home, basePort, nodes, build });
  }

  /** Creates or resumes the cluster and waits until it is ready. Returns the pids that it has started. */
  async up(...options: readonly string[]): Promise<readonly number[]> {
    const size = ['--nodes', `${this.#nodes}`, '--base-port', `${this.#basePort}`];
    const { started } = (await this.dsys('up', ...size, ...options)) as {
      started: { pid: number }[];
    };
    return started.map(({ pid }) => pid);
  }

  /** The same cluster, controlled by another build. */
  withBuild(build: Build): BenchCluster {
    return new BenchCluster({
      home: this.home,
      basePort: this.#basePort,
      nodes: this.#nodes,
      build,
    });
  }

  connect(): Promise<Db> {
    return this.#build.connect({ cluster: name, home: this.home });
  }

  /** Writes this many keys with values of 100 bytes. */
  async fill(keys: number): Promise<void> {
    await using db = await this.connect();
    let next = 0;
    const write = async (): Promise<void> => {
      for (let key = next++; key < keys; key = next++)
        await db.put(`key:${key}`, `${key}`.padStart(100, '0'), { timeoutMs: 60_000 });
    };
    await Promise.all(Array.from({ length: 1000 }, write));
  }

  status(): Promise<ClusterStatus> {
    return this.dsys('status') as Promise<ClusterStatus>;
  }

  /** The process ids of running nodes, by name. */
  async pids(): Promise<Map<string, number>> {
    const { nodes } = await this.status();
    return new Map(nodes.flatMap(({ name, pid }) => (pid === null ? [] : [[name, pid] as const])));
  }

  /** Starts a node that was killed and waits until it answers. Returns its process id. */
  async start(node: string): Promise<number> {
    const { nodes } = (await this.dsys('start', node)) as { nodes: { pid: number }[] };
    return nodes[0]?.pid ?? 0;
  }

  /** Runs a command with --json and returns its output. Rejects if the exit code is not 0. */
  async dsys(command: string, ...rest: readonly string[]): Promise<unknown> {
    const { exitCode, output, errors } = await this.attempt(command, ...rest);
    if (exitCode === 0) return output;
    const shown = `${JSON.stringify(output)}${errors}`;
    throw new Error(`dsys ${command} ${rest.join(' ')} failed:\n${shown}`);
  }

  /** Runs a command, and returns what it prints for a person. */
  async text(command: string): Promise<string> {
    const argv = [this.#build.program, command, '--name', name];
    const env = { ...process.env, DSYS_HOME: this.home, NO_COLOR: '1' };
    return (await promisify(execFile)(process.execPath, argv, { env })).stdout;
  }

  /** Runs a command with --json, and returns its output and exit code. */
  attempt(command: string, ...rest: readonly string[]): Promise<Attempt> {
    const argv = [this.#build.program, command, ...rest, '--name', name, '--json'];
    const env = { ...process.env, DSYS_HOME: this.home };
    return new Promise((resolve) => {
      execFile(process.execPath, argv, { env, maxBuffer: 64 << 20 }, (error, stdout, errors) => {
        const exitCode = error === null ? 0 : Number(error.code ?? 70);
        resolve({ exitCode, output: stdout === '' ? null : JSON.parse(stdout), errors });
      });
    });
  }

  /** May be called repeatedly. */
  async close(): Promise<void> {
    if (!existsSync(this.home)) return;
    await this.dsys('down');
    await rm(this.home, { recursive: true, force: true });
    releasePorts(this.home);
  }
}

/**
 * Kills a node directly, because `dsys kill` would take longer and so distort the measured time.
 */
export function killNow(pids: ReadonlyMap<string, number>, node: string): void {
  const pid = pids.get(node);
  if (pid === undefined) throw new Error(`${node} is not running`);
  process.kill(pid, 'SIGKILL');
}
