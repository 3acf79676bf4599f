// The clients of a workload on servers of the user. Each stays at one node, so a split has clients on both
// sides. Besides the clients that run the workload, every node has one that reads everything
// (full-reads.ts).

import type { Cluster } from '../../../cluster/cluster.ts';
import { seededRandom } from '../../../core/model/random.ts';
import { DsysError } from '../../../foundation/errors.ts';
import type { Recorded, Recorder } from '../../../verification/workloads/recorder.ts';
import { type LoadPlan, WorkloadClient } from '../../../verification/workloads/workloads.ts';
import type { LoadedAdapter } from '../../servers/adapters/adapter-thread.ts';
import {
  AdapterConnection,
  adapterOperations,
  clientNodes,
} from '../../servers/adapters/connection.ts';

/** An error that clients have got. Numbers that differ between its occurrences are replaced by N. */
export interface ClientError {
  readonly message: string;
  readonly outcome: 'failed' | 'unknown';
  readonly count: number;
}

interface ClientSettings {
  readonly cluster: Cluster;
  readonly adapter: LoadedAdapter;
  readonly plan: LoadPlan;
  readonly recorder: Recorder;
}

export interface NodeClient {
  readonly node: string;
  readonly client: WorkloadClient;
  /** Runs `work`, and returns the operations that this client has made in it. */
  record(work: (client: WorkloadClient) => Promise<unknown>): Promise<readonly Recorded[]>;
  /** Closes the connection. The next operation opens a new one. */
  disconnect(): Promise<void>;
}

/** Reading everything takes longer than other operations. */
const fullReadMsMax = 10_000;
const errorsKeptMax = 1000;
const errorsShown = 5;
/** Matches the numbers to mask in error messages. Status codes and refused addresses distinguish errors. */
const numbers = /(?<!(?:status|code):? |ECONNREFUSED [\d.:]*)\b\d[\d.:]*\b/gi;

export class ServerClients {
  readonly all: readonly NodeClient[];
  /** The nodes to which clients can connect. */
  readonly nodes: readonly string[];
  readonly #settings: ClientSettings;
  readonly #readers = new Map<string, NodeClient>();
  readonly #errors = new Map<string, ClientError>();
  /** For each function of the adapter that was called: its first error, or null once a call has succeeded. */
  readonly #firstErrors = new Map<string, string | null>();
  #countsErrors = true;

  constructor(settings: ClientSettings) {
    const nodes = clientNodes(settings.cluster, settings.adapter);
    if (nodes.length === 0)
      throw new DsysError({
        code: 'config-invalid',
        message: 'the clients of the workload have no server to connect to',
        hint: 'give the command of a service a {port}',
      });
    this.#settings = settings;
    this.nodes = nodes;
    this.all = Array.from({ length: settings.plan.clients }, (_, number) =>
      this.#create(nodes[number % nodes.length] ?? '', number, settings.adapter.timeoutMs),
    );
  }

  /** The most frequent errors. */
  get errors(): readonly ClientError[] {
    return [...this.#errors.values()].sort((a, b) => b.count - a.count).slice(0, errorsShown);
  }

  /** Describes a function of the adapter that has failed in every call, if there is one. */
  get failingFunction(): string | undefined {
    const [name, error] = [...this.#firstErrors].find(([, each]) => each !== null) ?? [];
    return name && `every call of the adapter's ${name} failed; the first error: ${error}`;
  }

  readerAt(node: string): NodeClient {
    const { cluster, plan, adapter } = this.#settings;
    const number = plan.clients + cluster.nodes.indexOf(node);
    const timeoutMs = Math.max(fullReadMsMax, adapter.timeoutMs);
    const reader = this.#readers.get(node) ?? this.#create(node, number, timeoutMs);
    this.#readers.set(node, reader);
    return reader;
  }

  /** Stops counting errors, before requests that are not part of the history. */
  stopCountingErrors(): void {
    this.#countsErrors = false;
  }

  async close(): Promise<void> {
    await Promise.all([...this.all, ...this.#readers.values()].map((each) => each.disconnect()));
  }

  #create(node: string, number: number, timeoutMs: number): NodeClient {
    const { cluster, adapter, plan, recorder } = this.#settings;
    const connection = new AdapterConnection(adapter, cluster, node);
    const call = <Result>(name: string, args: readonly unknown[]) =>
      connection.call<Result>(name, args, timeoutMs).then(
        (result) => {
          this.#firstErrors.set(name, null);
          return result;
        },
        (cause: DsysError) => {
          if (!this.#countsErrors) throw cause;
          this.#count(cause.message, cause.outcome);
          if (!this.#firstErrors.has(name)) this.#firstErrors.set(name, cause.message);
          throw cause;
        },
      );
    let made: Recorded[] | null = null;
    const client = new WorkloadClient(
      {
        number,
        clients: plan.clients + cluster.nodes.length,
        recorder,
        random: seededRandom(plan.seed).stream(`client/${number}`),
        lastNode: () => node,
        keepsErrors: true,
        onEnd: (operation) => made?.push(operation),
      },
      adapterOperations(adapter, call),
    );
    const record: NodeClient['record'] = async (work) => {
      const own: Recorded[] = [];
      made = own;
      await work(client).finally(() => (made = null));
      return own;
    };
    return { node, client, record, disconnect: () => connection.close() };
  }

  /** Counts an error message from the user's driver. */
  #count(text: string, outcome: ClientError['outcome']): void {
    const pattern = `${outcome} ${text.replaceAll(numbers, 'N')}`;
    const known = this.#errors.get(pattern);
    if (known === undefined && this.#errors.size >= errorsKeptMax) return;
    const shown = known === undefined ? text : commonText(known.message, text);
    this.#errors.set(pattern, { message: shown, outcome, count: (known?.count ?? 0) + 1 });
  }
}

/** Merges two texts that differ only in their numbers, replacing each number that differs with N. */
function commonText(one: string, other: string): string {
  const partsOf = (text: string) => text.split(/(\b\d[\d.:]*\b|\bN\b)/);
  const others = partsOf(other);
  return partsOf(one)
    .map((part, at) => (part === others[at] ? part : 'N'))
    .join('');
}
