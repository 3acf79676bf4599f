// Runs the commands of the HTTP API and of the web UI. Either way, the code of the command itself runs, so a
// request has the same checks and JSON as a command that is typed beside it.
//
//                 ┌─ put, get, txn, watch, lock, … ─► in this process, on one open client
//   CommandLine ──┤
//                 └─ up, kill, split, status, …    ─► in a process of its own

import { type ChildProcess, spawn } from 'node:child_process';
import { addAbortListener, once } from 'node:events';
import { join } from 'node:path';
import type { Cluster } from '../../cluster/cluster.ts';
import { spawnReaper } from '../../cluster/processes/child-process.ts';
import { ServedCluster } from '../../cluster/served-cluster.ts';
import { DsysError, exitCodes } from '../../foundation/errors.ts';
import { keepDefaultVariable } from '../../foundation/home/home.ts';
import { ownEnvironment, packageRoot } from '../../foundation/package.ts';
import type { AnyCommand, CommandFactory, ResponseStream } from '../cli/command.ts';
import { type CommandResult, noOutput, resultJson, standardOutput } from '../cli/output.ts';
import { asDsysError } from '../terminal/error-text.ts';
import type { CommandLine } from './endpoints.ts';

/** How a command has ended. */
export interface Outcome {
  readonly exitCode: number;
  /** What it prints with --json. */
  readonly output: string | Buffer;
}

export type DataResult = Pick<CommandResult, 'json' | 'failure'>;

const dataVerbs = ['put', 'get', 'del', 'incr', 'scan', 'txn', 'watch', 'lock', 'elect', 'locks'];

/** How many may run at once. Each kind has its own limit, so that waiting writes cannot keep out a `heal`. */
const runningMax = { commands: 64, scans: 64, streams: 256, operations: 1024 };

/** A larger scan runs again in a process of its own, where it cannot exhaust the server's heap. */
const resultBytesMax = 8 << 20;
const tooLarge = new Error('the result is too large');

/** Parsing flags takes longer than a read, and most requests repeat the same few. */
const cachedFlags = { entriesMax: 256, lengthMax: 200 };

interface Parsed {
  readonly command: AnyCommand;
  readonly flags: Awaited<ReturnType<AnyCommand['parseFlags']>>;
}

export class Gateway {
  readonly #name: string;
  readonly #cluster: ServedCluster;
  readonly #createCommand: CommandFactory;
  readonly #parsed = new Map<string, Parsed>();
  readonly #counts = { commands: 0, scans: 0, streams: 0, operations: 0 };
  readonly #running = new Set<Promise<unknown>>();
  readonly #children = new Set<ChildProcess>();
  /** Ends the streaming commands if this process is killed. */
  #reaper: ReturnType<typeof spawnReaper> | undefined;

  constructor(cluster: string, createCommand: CommandFactory) {
    // A caller cannot see the environment of the server, so that must not weaken its requests.
    delete process.env.DSYS_CONSISTENCY;
    this.#name = cluster;
    this.#cluster = new ServedCluster(cluster);
    this.#createCommand = createCommand;
  }

  /**
   * Runs a command. A change goes on if the caller disconnects, because a half-done change is worse than an
   * unreported one.
   */
  async run(line: CommandLine): Promise<Outcome> {
    const kind = line.verb === 'scan' ? 'scans' : 'operations';
    const result = isData(line) ? await this.#admit(kind, () => this.#execute(line)) : null;
    if (result !== null && result.failure?.cause !== tooLarge) return outcomeOf(result);
    return this.#admit('commands', () => this.#collect(line));
  }

  /** Runs a read or a write that needs no command line, on the same client and within the same limit. */
  withCluster<Result>(work: (cluster: Cluster) => Promise<Result>): Promise<Result> {
    return this.#admit('operations', async () => work(await this.#cluster.open()));
  }

  /** Runs a command that prints a line for each event. An error is the last line. */
  stream(line: CommandLine, stream: ResponseStream): Promise<void> {
    if (!isData(line)) return this.#admit('commands', () => this.#pipe(line, stream));
    return this.#admit('streams', async () => {
      // A watch begins its response when it is in effect, so the caller knows that it gets all later writes.
      if (line.verb !== 'watch') stream.begin();
      const result = await this.#execute(line, stream);
      if (result.failure !== undefined) stream.write(outcomeOf(result).output);
    });
  }

  /** Stops the running commands, which clean up as they do after Ctrl-C. Disconnect the streams first. */
  async close(): Promise<void> {
    for (const child of this.#children) interrupt(child);
    await Promise.allSettled(this.#running);
    await Promise.all([this.#cluster.close(), this.#reaper?.end()]);
  }

  async #admit<Result>(
    kind: keyof typeof runningMax,
    work: () => Promise<Result>,
  ): Promise<Result> {
    if (this.#counts[kind] >= runningMax[kind])
      throw overloaded(`${runningMax[kind]} ${kind} are running`);
    this.#counts[kind] += 1;
    const result = work();
    // An operation has nothing to clean up, and may have a long timeout, so `close` does not wait for it.
    if (kind === 'commands' || kind === 'streams') this.#running.add(result);
    try {
      return await result;
    } finally {
      this.#counts[kind] -= 1;
      this.#running.delete(result);
    }
  }

  async #execute(line: CommandLine, stream?: ResponseStream): Promise<DataResult> {
    try {
      const { command, flags } = await this.#parse(line);
      const cluster = { ...(await this.#cluster.open()), signal: line.callerGone };
      const served = { cluster, stream, checkSize };
      const output = standardOutput({ json: true, quiet: false }, (text) => stream?.write(text));
      const input = { args: line.args, flags, output, served };
      return command.withUsableHint(await command.execute(input).catch(failed));
    } catch (cause) {
      return failed(cause);
    }
  }

  async #parse({ verb, flags }: CommandLine): Promise<Parsed> {
    const text = `${verb}\0${flags.join('\0')}`;
    const known = this.#parsed.get(text);
    if (known !== undefined) return known;
    const command = await this.#createCommand(verb, [`--name=${this.#name}`, ...flags]);
    const parsed = { command, flags: await command.parseFlags() };
    if (this.#parsed.size >= cachedFlags.entriesMax) this.#parsed.clear();
    if (text.length <= cachedFlags.lengthMax) this.#parsed.set(text, parsed);
    return parsed;
  }

  async #collect(line: CommandLine): Promise<Outcome> {
    const child = this.#spawn(line);
    using _ = line.callerGone && addAbortListener(line.callerGone, () => interrupt(child));
    const [chunks, [exitCode]] = await Promise.all([child.stdout.toArray(), once(child, 'close')]);
    if (chunks.length > 0)
      return { exitCode: exitCode ?? exitCodes.bug, output: Buffer.concat(chunks) };
    throw new DsysError({
      code: 'outcome-unknown',
      outcome: 'unknown',
      message: 'the command ended without a response',
    });
  }

  async #pipe(line: CommandLine, stream: ResponseStream): Promise<void> {
    const child = this.#spawn(line);
    const ended = once(child, 'close');
    if (child.pid === undefined) return void (await ended);
    this.#reaper ??= spawnReaper();
    const forget = this.#reaper.watchGroup(child.pid);
    stream.begin();
    stream.signal.addEventListener('abort', () => interrupt(child));
    for await (const chunk of child.stdout) {
      stream.write(chunk);
      await stream.drained();
    }
    await ended.finally(forget);
  }

  #spawn({ verb, flags, args }: CommandLine) {
    const words = [verb, '--json', ...flags, '--', ...Object.values(args).flat()];
    // The token of this server must not become that of the server which `up` resumes.
    const variables = {
      DSYS_CLUSTER: this.#name,
      DSYS_TOKEN: undefined,
      [keepDefaultVariable]: '1',
    };
    const child = spawn(process.execPath, [join(packageRoot(), 'bin/dsys.js'), ...words], {
      env: { ...ownEnvironment(), ...variables },
      stdio: ['ignore', 'pipe', 'ignore'],
      detached: true,
    });
    this.#children.add(child);
    return child.once('close', () => this.#children.delete(child));
  }
}

/** The delete of a range may take long and may ask for confirmation, so it needs a process of its own. */
function isData({ verb, flags }: CommandLine): boolean {
  const isBulk = verb === 'del' && flags.some((flag) => /^--(prefix|after|before)=/.test(flag));
  return dataVerbs.includes(verb) && !isBulk;
}

function failed(cause: unknown): CommandResult {
  return { ...noOutput, failure: asDsysError(cause) };
}

export function outcomeOf(result: DataResult): Outcome {
  const exitCode = result.failure?.exitCode ?? exitCodes.done;
  return { exitCode, output: `${JSON.stringify(resultJson(result))}\n` };
}

export function overloaded(message: string): DsysError {
  return new DsysError({ code: 'overloaded', message, hint: 'try again when one has ended' });
}

function checkSize(bytes: number): void {
  if (bytes > resultBytesMax) throw tooLarge;
}

/** A second signal would end the command before it has cleaned up. */
function interrupt(child: ChildProcess): void {
  if (!child.killed) child.kill();
}
