// The servers of the user during a workload. A node that cannot be started again is a result of the test and
// no error of dsys, so it ends the workload instead of being thrown.

import { freezeNodesAt } from '../../../cluster/processes/node-process.ts';
import { namesError } from '../../../cluster/processes/server-exit.ts';
import { crashedNodes } from '../../../cluster/status/probe.ts';
import type { CrashReport } from '../../../cluster/status/report.ts';
import { waitUntil } from '../../../cluster/wait-until.ts';
import { DsysError } from '../../../foundation/errors.ts';
import type { ProcessAction } from '../../../verification/system-under-test.ts';
import {
  type Downtime,
  isAcknowledgedWrite,
  type Period,
} from '../../../verification/workloads/acknowledgments.ts';
import { delayNextSyncs } from '../../servers/launcher/power-cuts.ts';
import { withLogLine } from '../../servers/start-failure.ts';
import { ServerSystem } from '../server-system.ts';
import type { ServerWork } from './server-work.ts';

const startMsMin = 30_000;
/** How long a kill waits for a write to be acknowledged. */
const writeMsMax = 250;

/** Describes a crash in one line, with the error from the log, or else its last line. */
export function describeCrash({ message, lastLines }: CrashReport): string {
  // Below an error, Node.js prints its cause, or the place of an unhandled `error` event.
  const error = lastLines.findLast(
    (line) => namesError(line) && !/^Emitted |^ +\[cause\]/.test(line),
  );
  if (error !== undefined) return `${message}: ${error.trim().replace(/ \{$/, '')}`;
  const last = lastLines.at(-1)?.trim();
  return last ? `${message}; its log ends with: ${last}` : message;
}

export class WorkloadSystem extends ServerSystem {
  /** Why an action on a node has failed; null: none has. */
  failure: string | null = null;
  /** The periods during which a node was down that have already ended. */
  readonly downtimes: Downtime[] = [];
  /** How many power cuts were carried out. One that was refused has not taken effect. */
  powerCuts = 0;
  lastCutAt: number | null = null;
  /** The nodes that the first power cut hit, and the period before it in which none was started. */
  firstCut: (Period & { readonly nodes: readonly string[] }) | null = null;
  readonly #work: ServerWork;
  readonly #stop = new AbortController();
  readonly #killedAt = new Map<string, number>();
  readonly #failedNodes = new Set<string>();
  #lastStartAt = 0;
  #lastKill: 'kill' | 'power-cut' = 'kill';

  constructor(work: ServerWork) {
    super(work.cluster, work.adapter, Math.max(startMsMin, work.plan.settleMs));
    this.#work = work;
  }

  /** Aborts when an action on a node fails. */
  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  /** Returns the nodes that have crashed or could not be started. */
  downNodes(): readonly string[] {
    return [...this.#failedNodes, ...crashedNodes(this.cluster).map(({ name }) => name)];
  }

  override async act(action: ProcessAction, target: string): Promise<void> {
    const nodes = target.split(',');
    if (nodes.some((node) => this.#failedNodes.has(node))) return;
    const { recorder } = this.#work;
    for (const node of nodes) {
      const from = this.#killedAt.get(node);
      if (from !== undefined) this.downtimes.push({ node, from, until: recorder.now() });
      this.#killedAt.delete(node);
    }
    try {
      const isKill = action === 'kill' || action === 'power-cut';
      if (action === 'power-cut') delayNextSyncs(this.cluster, nodes);
      const resume = isKill ? await this.#freezeAfterWrite(nodes) : null;
      await super.act(action, target).catch((cause) => {
        resume?.();
        throw cause;
      });
      if (action === 'start' || action === 'restart') this.#lastStartAt = recorder.now();
      if (!isKill) return;
      this.#lastKill = action;
      if (action === 'power-cut') {
        this.powerCuts += 1;
        this.lastCutAt = recorder.now();
        this.firstCut ??= { nodes, from: this.#lastStartAt, until: this.lastCutAt };
      }
      for (const node of nodes) this.#killedAt.set(node, recorder.now());
    } catch (cause) {
      if (!(cause instanceof DsysError)) throw cause;
      for (const node of nodes) this.#failedNodes.add(node);
      const culprit = nodes.find((node) => node === cause.details.node) ?? target;
      this.failure ??= this.#describe(action, culprit, cause);
      this.#stop.abort();
    }
  }

  /**
   * The clients send nothing while this process prepares a kill. A server that stores a write just after its
   * response would catch up in that time, so it is stopped first, right after a response.
   */
  #freezeAfterWrite(nodes: readonly string[]): Promise<() => void> {
    const { operations } = this.#work.recorder;
    const { length } = operations;
    const ask = () => operations.slice(length).some(isAcknowledgedWrite) || null;
    const nextWrite = () => waitUntil({ ask, everyMs: 1, timeoutMs: writeMsMax });
    return freezeNodesAt(this.cluster, nodes, nextWrite);
  }

  #describe(action: ProcessAction, node: string, { message }: DsysError): string {
    const crash = crashedNodes(this.cluster).find(({ name }) => name === node)?.crash;
    const reason = crash
      ? describeCrash(crash)
      : withLogLine(this.cluster, message.split('\n')[0] ?? '');
    if (action === 'start') return `${node} did not start again after ${this.#lastKill}: ${reason}`;
    if (action === 'restart') return `${node} did not start again after restart: ${reason}`;
    if (crash) return `${node} crashed: ${reason}`;
    return `cannot ${action === 'power-cut' ? 'cut the power of' : action} ${node}: ${reason}`;
  }
}
