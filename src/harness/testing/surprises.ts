// Collects what would let a test pass for the wrong reason: a crash that it has not noticed, a loss rule that
// has never matched, and a fault that has missed its target.

import type { Cluster } from '../../cluster/cluster.ts';
import { faultWarnings, missesTarget } from '../../cluster/faults/fault-warnings.ts';
import type { FaultWarning } from '../../cluster/faults/warning.ts';
import { isRunning, liveProcess, waitForExits } from '../../cluster/processes/node-process.ts';
import { isListening } from '../../cluster/processes/proxy-process.ts';
import { crashedNodes } from '../../cluster/status/probe.ts';
import { DsysError } from '../../foundation/errors.ts';
import { describeCrash } from '../runs/workloads/workload-system.ts';
import { waitForServers } from '../servers/readiness.ts';
import type { LostResponses } from './api.ts';

const dyingMsMax = 5000;
const exitMsMax = 30_000;

export class Surprises {
  readonly rules: (LostResponses & { readonly summary: string })[] = [];
  /** The hint for each message. */
  readonly #found = new Map<string, string>();
  readonly #emitted = new Set<string>();
  readonly #read = new Set<string>();
  /** The pids of the nodes that have been seen listening. */
  readonly #listened = new Set<number>();

  /** What the test has read is no surprise to it. */
  readWarnings(cluster: Cluster): readonly FaultWarning[] {
    const warnings = faultWarnings(cluster);
    for (const { message } of warnings) this.#read.add(message);
    return warnings;
  }

  /** Emits each warning once. A fault that has just started cannot have seen traffic yet. */
  noteFaults(cluster: Cluster, moment: 'started' | 'ending'): void {
    for (const warning of faultWarnings(cluster)) {
      const { kind, message, hint, faults } = warning;
      if (moment === 'started' && kind === 'no-traffic') continue;
      const hasMissed = moment === 'ending' && faults.length > 0 && missesTarget(warning);
      if (hasMissed && !this.#read.has(message))
        this.#found.set(
          message,
          `${hint}; if the test expects this, call warnings() before heal()`,
        );
      if (!this.#emitted.has(message))
        process.emitWarning(message, { type: 'DsysWarning', code: kind, detail: hint });
      this.#emitted.add(message);
    }
  }

  /** Called before nodes start, which would hide their crashes. The test knows of those that it `names`. */
  async noteCrashes(cluster: Cluster, names: readonly string[] = []): Promise<void> {
    if (!cluster.file.servers) return;
    await this.#noteSlowExits(cluster);
    for (const { name, crash } of crashedNodes(cluster))
      if (crash && !names.includes(name))
        this.#found.set(
          `${name} crashed: ${describeCrash(crash)}`,
          `if the test expects this crash, call start('${name}')`,
        );
  }

  /** Called after nodes have started. A fault may have kept one of them from listening. */
  async noteStart(cluster: Cluster): Promise<void> {
    for (const { node, pid } of runningServers(cluster))
      if (!this.#listened.has(pid) && (await isListening(cluster, node))) this.#listened.add(pid);
  }

  /** Called before nodes end. If the target names each of them, the test knows of their state. */
  async noteEnding(cluster: Cluster, target: string): Promise<void> {
    const names = target.split(',');
    if (!cluster.file.servers || names.every((name) => cluster.nodes.includes(name))) return;
    await this.#noteSlowExits(cluster);
    await this.#noteClosedPorts(cluster, names);
  }

  /** A process has no exit code until it has ended, so one that hangs in its exit may hide a crash. */
  async #noteSlowExits(cluster: Cluster): Promise<void> {
    for (const pid of await waitForExits(cluster, exitMsMax))
      this.#found.set(
        `process ${pid} of a server is still exiting after ${exitMsMax / 1000} s, and may have crashed`,
        'call saveArtifacts() before stop() to keep the logs of the servers',
      );
  }

  /** A wrapper such as `node --watch` outlives a server that has crashed. */
  async #noteClosedPorts(cluster: Cluster, names: readonly string[] = []): Promise<void> {
    for (const { node, pid } of runningServers(cluster))
      if (this.#listened.has(pid) && !names.includes(node) && !(await isListening(cluster, node)))
        this.#found.set(
          `${node} no longer listens, although its command still runs`,
          `if the test expects this, call restart('${node}')`,
        );
  }

  /** Each rule is looked at once. */
  async noteEnd(cluster: Cluster | null): Promise<void> {
    for (const { summary } of this.rules.splice(0).filter(({ count }) => count === 0))
      this.#found.set(
        `no operation has matched ${summary}`,
        'check the key, the operation or the text of loseResponse, and await it before the operation',
      );
    if (cluster === null) return;
    this.noteFaults(cluster, 'ending');
    if (!cluster.file.servers) return;
    await this.#noteSlowExits(cluster);
    await waitForDyingServers(cluster);
    await this.#noteClosedPorts(cluster);
    await this.noteCrashes(cluster);
  }

  /** Throws what was found, and forgets it, so that the next test does not fail too. */
  expectNone(): void {
    const message = [...this.#found.keys()].join('\n');
    const hint = [...new Set(this.#found.values())].join('\n');
    this.#found.clear();
    this.#read.clear();
    if (message !== '') throw new DsysError({ code: 'not-as-expected', message, hint });
  }
}

function runningServers(cluster: Cluster): readonly { node: string; pid: number }[] {
  return (cluster.file.servers ? cluster.nodes : []).flatMap((node) => {
    const live = liveProcess(cluster.paths, node);
    return live !== null && isRunning(cluster.paths, node) ? [{ node, pid: live.pid }] : [];
  });
}

/** A wrapper such as `npm start` ends a moment after its server, whose port is closed by then. */
async function waitForDyingServers(cluster: Cluster): Promise<void> {
  const running = cluster.nodes.filter((node) => liveProcess(cluster.paths, node) !== null);
  await waitForServers(cluster, running, { timeoutMs: dyingMsMax }, 'listening').catch((cause) => {
    if (!(cause instanceof DsysError)) throw cause;
  });
}
