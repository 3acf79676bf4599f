// Reads everything that a workload has written, at every node that has clients.
//
//   before the faults: which nodes serve reads, and whether a read changes anything
//   during the run:    only a set, because other workloads read by themselves
//   after the faults:  in rounds, until the reads are complete and equal or the settle time is over

import { isDeepStrictEqual } from 'node:util';
import { readPidRecord } from '../../../cluster/processes/processes.ts';
import { pause, waitUntil } from '../../../cluster/wait-until.ts';
import { nodePaths } from '../../../foundation/home/home.ts';
import { monotonicMs } from '../../../foundation/real-time.ts';
import type { Operation } from '../../../verification/checkers/history/history.ts';
import { isList } from '../../../verification/checkers/history/json.ts';
import { checkFinalReads } from '../../../verification/checkers/replicas/final-reads.ts';
import { isAcknowledged } from '../../../verification/workloads/acknowledgments.ts';
import type { Recorded } from '../../../verification/workloads/recorder.ts';
import { adaptedNodes } from '../../servers/adapters/connection.ts';
import { Stalls } from '../stalls.ts';
import type { NodeClient, ServerClients } from './server-clients.ts';
import type { ServerWork } from './server-work.ts';

/** One reading of everything at one node. */
interface FullRead {
  readonly node: string;
  readonly operations: readonly Recorded[];
  /** The error, or null if the read succeeded. */
  readonly error: string | null;
}

export interface FinalReads {
  /** When the round began in which all nodes agreed, on the monotonic clock. Null if they never agreed. */
  readonly agreedAtMs: number | null;
  readonly doubt: string | null;
  /** Why writes that the reads lack are not a violation. */
  readonly distrust?: string;
  readonly warnings: readonly string[];
}

const retryMs = 100;
const roundPauseMsMax = 1000;
const readPauseMsMin = 250;
/**
 * The pause between reads is 1 ms for every this many elements in the set. Reading a large set less often
 * keeps the size of the history linear in the length of the run.
 */
const elementsPerMs = 5;
const probeMsMax = 1000;
const queueWarning =
  'a read of the set removes its elements, as from a queue, so it was read only once, at one node';

export class FullReads {
  /** How often the workload's `step` has been called. */
  steps = 0;
  readonly #work: ServerWork;
  readonly #clients: ServerClients;
  /**
   * How many nodes refused reads before the faults, as followers may. The same number may refuse the final
   * reads.
   */
  #refusals = 0;
  #hasSideEffects = false;
  readonly #incarnations = new Map<
    string,
    { readonly processes: string; readonly number: number }
  >();

  constructor(work: ServerWork, clients: ServerClients) {
    this.#work = work;
    this.#clients = clients;
  }

  /** Returns why the workload cannot prove anything, or null. */
  async begin(leader: string): Promise<string | null> {
    const { workload, plan, signal } = this.#work;
    if (workload.model === 'set') this.#hasSideEffects = await this.#probeSideEffects(leader);
    if (this.#hasSideEffects) return null;
    const { nodes } = this.#clients;
    let reads: readonly FullRead[] = [];
    const lags = ({ error, operations: [read] }: FullRead) =>
      error === null && 'initial' in workload && !isDeepStrictEqual(read?.output, workload.initial);
    const ask = async () => {
      this.#forget(reads);
      reads = await Promise.all(nodes.map((node) => this.#readAt(node)));
      return !reads.some(lags) || null;
    };
    await waitUntil({ ask, everyMs: retryMs, timeoutMs: plan.settleMs, signal });
    this.#refusals = reads.filter(({ error }) => error !== null).length;
    const late = reads.find(lags);
    return late === undefined ? null : `${late.node} does not have the data that was just created`;
  }

  /** Reads a set repeatedly at every node, until `over` aborts. */
  async repeat(over: AbortSignal): Promise<void> {
    if (this.#work.workload.model !== 'set' || this.#hasSideEffects) return;
    const repeatAt = async (node: string): Promise<void> => {
      for (let pauseMs = readPauseMsMin; !(await hasAborted(over, pauseMs));) {
        const { operations, error } = await this.#readAt(node);
        const { output = null, call = 0, return: end = 0 } = operations[0] ?? {};
        const size = isList(output) ? output.length : 0;
        const tookMs = error === null ? ((end ?? call) - call) / 1000 : 0;
        pauseMs = Math.max(readPauseMsMin, size / elementsPerMs, Math.min(tookMs, size));
      }
    };
    await Promise.all(this.#clients.nodes.map(repeatAt));
  }

  /**
   * Runs the final reads. While a node is down or has not joined, no write counts as lost, because that node
   * may have the writes that the others lack.
   */
  async finish(leader: string, down: readonly string[], isFormed: boolean): Promise<FinalReads> {
    const isWhole = down.length === 0 && isFormed;
    if (this.#hasSideEffects) return this.#readOnce(leader, isWhole);
    const nodes = [...new Set([...this.#clients.nodes, leader])].filter(
      (node) => !down.includes(node),
    );
    return Stalls.during((stalls) => this.#readUntilEqual(nodes, isWhole, stalls));
  }

  async #readUntilEqual(
    nodes: readonly string[],
    isWhole: boolean,
    stalls: Stalls,
  ): Promise<FinalReads> {
    const { plan, signal, adapter } = this.#work;
    const startMs = monotonicMs();
    let reads: readonly FullRead[] = [];
    for (let pauseMs = retryMs; ; pauseMs = Math.min(1.5 * pauseMs, roundPauseMsMax)) {
      const previous = reads;
      const beganMs = monotonicMs();
      // The nodes cannot catch up while the machine stalls, so that time is added.
      const endMs = startMs + (isWhole ? plan.settleMs + stalls.totalMs : 0);
      reads = await Promise.all(nodes.map((node) => this.#readAgain(node)));
      this.#forget(previous.filter((read, at) => isSuperseded(read, reads[at])));
      const silent = this.#findSilent(reads);
      const agree = reads.length > 0 && silent === undefined && this.#agree(reads);
      const isCutOff = signal.aborted || adapter.thread.bug !== null;
      if (agree || isCutOff || beganMs >= endMs) {
        if (agree || (isWhole && !isCutOff && silent === undefined)) markFinal(reads);
        return {
          agreedAtMs: agree && isWhole ? beganMs : null,
          ...describeRefusals(reads, silent),
        };
      }
      await pause(Math.max(retryMs, Math.min(pauseMs, endMs - monotonicMs())));
    }
  }

  /**
   * Finds out whether reads have side effects. A queue's adapter may consume or hold what it reads, which
   * would look like a loss. So this adds one element and checks that two reads return it.
   */
  async #probeSideEffects(leader: string): Promise<boolean> {
    const { workload, recorder, signal } = this.#work;
    const { nodes } = this.#clients;
    const candidates = nodes.includes(leader) ? [leader] : nodes;
    for (const node of [...candidates, ...candidates]) {
      const reader = this.#clients.readerAt(node);
      const [add] = await reader.record((client) => workload.step(client, this.steps++));
      if (add === undefined || !isAcknowledged(add)) continue;
      const reads: FullRead[] = [];
      const ask = async (): Promise<true | null> => {
        reads.push(await this.#readAt(node));
        const output = reads.at(-1)?.operations[0]?.output;
        return (isList(output) && output.includes(add.input)) || null;
      };
      const appears = () => waitUntil({ ask, everyMs: retryMs, timeoutMs: probeMsMax, signal });
      const hasAppeared = await appears();
      if (!hasAppeared && reads.some(({ error }) => error !== null)) {
        // A read that failed may have consumed the element, so this tries once more with another.
        recorder.doubt(add);
        continue;
      }
      if (!hasAppeared || (await appears())) return false;
      this.#forget(reads);
      // The first read has consumed the element. Mark its add as having an unknown outcome, because the queue
      // may or may not deliver the element again.
      recorder.doubt(add);
      await reader.disconnect();
      return true;
    }
    return false;
  }

  async #readOnce(leader: string, isWhole: boolean): Promise<FinalReads> {
    const { plan, signal, workload } = this.#work;
    const reader = this.#clients.readerAt(leader);
    const reads: FullRead[] = [];
    const ask = async () => {
      const operations = await reader.record((client) => workload.readAll(client, this.steps));
      const error = errorIn(operations);
      reads.push({ node: leader, operations, error });
      await reader.disconnect();
      return error === null || null;
    };
    if (isWhole) await waitUntil({ ask, everyMs: retryMs, timeoutMs: plan.settleMs, signal });
    const error = reads.at(-1)?.error ?? null;
    const finals = {
      agreedAtMs: null,
      doubt: error && noFinalRead(leader, error),
      warnings: [queueWarning],
    };
    const abandoned = reads.find((read) => read.error !== null);
    if (abandoned === undefined || error !== null || this.#agree(reads)) return finals;
    const distrust =
      `a read that removes elements failed (${abandoned.error}), and may have taken the missing ones; ` +
      'if it needs more time, raise timeoutMs in the adapter, or lower --rate';
    return { ...finals, distrust };
  }

  /** Reads over a new connection, because a fault may have broken the old one. */
  async #readAgain(node: string): Promise<FullRead> {
    await this.#clients.readerAt(node).disconnect();
    return this.#readAt(node);
  }

  async #readAt(node: string): Promise<FullRead> {
    const reader: NodeClient = this.#clients.readerAt(node);
    const before = this.#incarnationOf(node);
    const operations = await reader.record((client) =>
      this.#work.workload.readAll(client, this.steps),
    );
    // If the node restarted during the read, either the old or the new process may have answered. Give the
    // read an incarnation number of its own, so that the checker compares it with no other read.
    const isCertain = this.#incarnationOf(node) === before;
    const incarnation = isCertain ? before : this.#nextIncarnation(node, '');
    for (const operation of operations) operation.incarnation = incarnation;
    return { node, operations, error: errorIn(operations) };
  }

  /**
   * Returns a number that changes whenever this node restarts. It also changes when a node without clients of
   * its own restarts, because this node may be serving that node's data.
   */
  #incarnationOf(node: string): number {
    const { cluster, adapter } = this.#work;
    const direct = adaptedNodes(cluster, { services: adapter.clients ?? adapter.services });
    const processes = cluster.nodes
      .filter((each) => each === node || !direct.includes(each))
      .map((each) => readPidRecord(nodePaths(cluster.paths, each))?.pid ?? 0)
      .join();
    const known = this.#incarnations.get(node);
    return known?.processes === processes ? known.number : this.#nextIncarnation(node, processes);
  }

  #nextIncarnation(node: string, processes: string): number {
    const number = (this.#incarnations.get(node)?.number ?? 0) + 1;
    this.#incarnations.set(node, { processes, number });
    return number;
  }

  /**
   * Returns a failed read that counts as a problem, if any. Followers may refuse reads, so as many failures
   * as before the faults are tolerated, unless every read failed.
   */
  #findSilent(reads: readonly FullRead[]): FullRead | undefined {
    const failed = reads.filter(({ error }) => error !== null);
    const ofClients = failed.filter(({ node }) => this.#clients.nodes.includes(node));
    if (failed.length === reads.length) return failed[0];
    return ofClients.length > this.#refusals ? ofClients[0] : undefined;
  }

  #agree(reads: readonly FullRead[]): boolean {
    const { workload, recorder } = this.#work;
    const finals = reads.flatMap(({ operations, error }) => (error === null ? operations : []));
    const all = recorder.operations.map(asOperation);
    const some = finals.map(asOperation);
    return checkFinalReads(workload.model, all, some).length === 0;
  }

  #forget(reads: readonly FullRead[]): void {
    for (const { operations } of reads)
      for (const operation of operations) this.#work.recorder.forget(operation);
  }
}

function errorIn(operations: readonly Recorded[]): string | null {
  const failed = operations.find((operation) => !isAcknowledged(operation));
  return failed === undefined ? null : (failed.error ?? '');
}

/** Did `next` return the same as `read`? Keeping `read` would then only make the history longer. */
function isSuperseded(read: FullRead, next: FullRead | undefined): boolean {
  const outputsOf = ({ operations }: FullRead) => operations.map(({ output }) => output);
  return next !== undefined && isDeepStrictEqual(outputsOf(read), outputsOf(next));
}

function markFinal(reads: readonly FullRead[]): void {
  for (const { operations, error } of reads)
    for (const operation of error === null ? operations : []) operation.isFinal = true;
}

function describeRefusals(
  reads: readonly FullRead[],
  silent: FullRead | undefined,
): Pick<FinalReads, 'doubt' | 'warnings'> {
  if (silent !== undefined) return { doubt: noFinalRead(silent.node, silent.error), warnings: [] };
  const refused = reads.filter(({ error }) => error !== null).map(({ node }) => node);
  const warning = `the data at ${refused.join(', ')} was not checked, because reads fail there`;
  return { doubt: null, warnings: refused.length > 0 ? [warning] : [] };
}

function noFinalRead(node: string, error: string | null): string {
  return `${node} serves no reads after the workload and its faults ended: ${error}`;
}

function asOperation(recorded: Recorded, id: number): Operation {
  const times = [recorded.call, recorded.return] as const;
  return { ...recorded, id, client: String(recorded.client), line: 0, times };
}

/** Waits up to `ms` for the signal, and returns whether it has aborted. */
async function hasAborted(signal: AbortSignal, ms: number): Promise<boolean> {
  const ask = () => signal.aborted || null;
  return (await waitUntil({ ask, everyMs: 20, timeoutMs: ms })) !== null;
}
