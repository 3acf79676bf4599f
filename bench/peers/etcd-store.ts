// Local etcd processes with default settings, for the comparison with dsys. `stop` removes
// all processes and files.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { timed } from '../lib/processes.ts';
import { firstPut, type Session, type Store, smallValue } from '../lib/store.ts';
import { EtcdClient } from './etcd-client.ts';

/** Returns for example `3.4.23`, or null if etcd is not installed. */
export function etcdVersion(): string | null {
  const { stdout, status } = spawnSync('etcd', ['--version'], { encoding: 'utf8' });
  return status === 0 ? (/etcd Version: (\S+)/.exec(stdout)?.[1] ?? 'unknown') : null;
}

interface Member {
  readonly name: string;
  /** Host and port for clients (`client`) and for other members (`peer`). */
  readonly client: string;
  readonly peer: string;
  process: ChildProcess | null;
}

export class EtcdStore implements Store {
  readonly name: string;
  readonly #directory: string;
  readonly #members: readonly Member[];

  constructor(options: { version: string; directory: string; basePort: number; nodes: number }) {
    this.name = `etcd ${options.version}`;
    this.#directory = options.directory;
    this.#members = Array.from({ length: options.nodes }, (_, number) => ({
      name: `etcd${number + 1}`,
      client: `127.0.0.1:${options.basePort + 2 * number}`,
      peer: `127.0.0.1:${options.basePort + 2 * number + 1}`,
      process: null,
    }));
  }

  static async prepare(version: string, nodes = 3): Promise<EtcdStore> {
    const directory = await mkdtemp(join(tmpdir(), 'dsys-bench-etcd-'));
    return new EtcdStore({ version, directory, nodes, basePort: await randomBlock(2 * nodes) });
  }

  async start(): Promise<void> {
    for (const member of this.#members) this.#spawn(member);
    await this.#firstPutAt(this.#members);
  }

  async connect(): Promise<Session> {
    return new EtcdClient(await this.leaderAddress());
  }

  async leaderAddress(): Promise<string> {
    return (await this.#leader()).client;
  }

  async failOver(key: string): Promise<number> {
    const leader = await this.#leader();
    leader.process?.kill('SIGKILL');
    const killedAt = performance.now();
    await this.#firstPutAt(
      this.#members.filter((member) => member !== leader),
      key,
    );
    const tookMs = performance.now() - killedAt;
    if (leader.process !== null) await ended(leader.process);
    this.#spawn(leader);
    await this.#answers(leader);
    return tookMs;
  }

  /** Replaces all members with ones that are made from a snapshot. */
  async restore(file: string): Promise<void> {
    await this.stop();
    const restore = (member: Member) =>
      timed('etcdctl', ['snapshot', 'restore', file, ...toWords(this.#identityOf(member))]);
    await Promise.all(this.#members.map(restore));
    await this.start();
  }

  /** May be called repeatedly. */
  async stop(): Promise<void> {
    for (const { process } of this.#members) {
      if (process === null) continue;
      process.kill('SIGKILL');
      await ended(process);
    }
    await rm(this.#directory, { recursive: true, force: true });
  }

  #identityOf(member: Member): Record<string, string> {
    return {
      name: member.name,
      'data-dir': join(this.#directory, member.name),
      'initial-advertise-peer-urls': `http://${member.peer}`,
      'initial-cluster': this.#members.map(({ name, peer }) => `${name}=http://${peer}`).join(','),
      'initial-cluster-token': this.#directory,
    };
  }

  #spawn(member: Member): void {
    const flags = {
      ...this.#identityOf(member),
      'listen-client-urls': `http://${member.client}`,
      'advertise-client-urls': `http://${member.client}`,
      'listen-peer-urls': `http://${member.peer}`,
      'log-level': 'fatal',
      logger: 'zap',
    };
    member.process = spawn('etcd', toWords(flags), { stdio: 'ignore' });
  }

  /** Waits for the first commit, trying the members in turn. */
  async #firstPutAt(members: readonly Member[], key = 'first'): Promise<void> {
    const clients = members.map((member) => new EtcdClient(member.client));
    let turn = 0;
    await firstPut(async () => clients[turn++ % clients.length]?.put(key, smallValue));
    for (const client of clients) await client.close();
  }

  async #leader(): Promise<Member> {
    for (const member of this.#members) {
      const client = new EtcdClient(member.client);
      const leads = await client.isLeader().catch(() => false);
      await client.close();
      if (leads) return member;
    }
    throw new Error('no etcd process is the leader');
  }

  async #answers(member: Member): Promise<void> {
    await this.#firstPutAt([member], 'again');
  }
}

function toWords(flags: Record<string, string>): string[] {
  return Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
}

async function ended(process: ChildProcess): Promise<void> {
  if (process.exitCode === null && process.signalCode === null) await once(process, 'exit');
}
