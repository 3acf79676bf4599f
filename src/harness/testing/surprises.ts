// Collects what would let a test pass for the wrong reason: a crash that it has not noticed, a loss rule that
// has never matched, and a fault that has missed its target.

import type { Cluster } from '../../cluster/cluster.ts';
import { faultWarnings, missesTarget } from '../../cluster/faults/fault-warnings.ts';
import type { FaultWarning } from '../../cluster/faults/warning.ts';
import { liveProcess } from '../../cluster/processes/node-process.ts';
import { crashedNodes } from '../../cluster/status/probe.ts';
import { DsysError } from '../../foundation/errors.ts';
import { describeCrash } from '../runs/workloads/workload-system.ts';
import { waitForServers } from '../servers/readiness.ts';
import type { LostResponses } from './api.ts';

const dyingMsMax = 5000;

export class Surprises {
  readonly rules: (LostResponses & { readonly summary: string })[] = [];
  /** The hint for each message. */
  readonly #found = new Map<string, string>();
  readonly #emitted = new Set<string>();
  readonly #read = new Set<string>();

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
  noteCrashes(cluster: Cluster, names: readonly string[] = []): void {
    for (const { name, crash } of cluster.file.servers ? crashedNodes(cluster) : [])
      if (crash && !names.includes(name))
        this.#found.set(
          `${name} crashed: ${describeCrash(crash)}`,
          `if the test expects this crash, call start('${name}')`,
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
    if (cluster.file.servers) await waitForDyingServers(cluster);
    this.noteCrashes(cluster);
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

/** A wrapper such as `npm start` ends a moment after its server, whose port is closed by then. */
async function waitForDyingServers(cluster: Cluster): Promise<void> {
  const running = cluster.nodes.filter((node) => liveProcess(cluster.paths, node) !== null);
  await waitForServers(cluster, running, { timeoutMs: dyingMsMax }, 'listening').catch((cause) => {
    if (!(cause instanceof DsysError)) throw cause;
  });
}
