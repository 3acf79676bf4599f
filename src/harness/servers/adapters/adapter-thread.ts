// Runs an adapter in a thread of its own (worker.ts), and gives every request a timeout.

import { basename, join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { probeConnections } from '../../../cluster/faults/probe-connections.ts';
import { assert } from '../../../core/model/assert.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { packageRoot } from '../../../foundation/package.ts';
import { clearTimeout, setTimeout } from '../../../foundation/real-time.ts';
import type { ServerFacts } from '../../../foundation/wire/server-facts.ts';
import type {
  AdapterDescription,
  AdapterError,
  AdapterMessage,
  AdapterRequest,
  AdapterResponse,
  AdapterSource,
} from './messages.ts';

export type AdapterOutcome = { readonly value: unknown } | { readonly error: AdapterError };

const program = 'dist/lib/harness/servers/adapters/worker.js';
/** The timeout for loading an adapter. A large driver takes seconds to load on a busy machine. */
const loadMsMax = 20_000;
/** How long an idle thread is kept for the next request, because loading the adapter takes long. */
const idleMs = 5000;

class AdapterThread {
  /** The first error of the adapter itself; null: none so far. */
  bug: string | null = null;
  readonly name: string;
  readonly path: string;
  readonly #worker: Worker;
  readonly #waiting = new Map<number, (outcome: AdapterOutcome) => void>();
  #lastId = 0;
  #end: AdapterError | null = null;

  constructor(workerData: AdapterSource) {
    this.path = workerData.path;
    this.name = basename(workerData.path);
    this.#worker = new Worker(join(packageRoot(), program), { workerData, execArgv: [] });
    this.#worker.on('message', ({ response, probes }: AdapterMessage) => {
      probeConnections.set(this, probes);
      this.#onResponse(response);
    });
    this.#worker.on('error', ({ message }) => this.#onEnd(message));
    this.#worker.on('exit', (code) => {
      probeConnections.delete(this);
      this.#onEnd(`it ended with exit code ${code}`);
    });
    // Do not let an idle thread keep the process alive. While a request is pending, its timer does that.
    this.#worker.unref();
  }

  nextId(): number {
    return ++this.#lastId;
  }

  /**
   * Sends a request, and never rejects. If `isAwaited` is false, the process may exit before the response.
   */
  request(request: AdapterRequest, timeoutMs: number, isAwaited = true): Promise<AdapterOutcome> {
    if (this.#end !== null) return Promise.resolve({ error: this.#end });
    const id = this.nextId();
    const late = {
      message: `no response within ${timeoutMs} ms`,
      hadNoEffect: false,
      isBug: false,
    };
    return new Promise((resolve) => {
      const timer = setTimeout(() => this.#onResponse({ id, error: late }), timeoutMs);
      if (!isAwaited) timer.unref();
      this.#waiting.set(id, (outcome) => {
        clearTimeout(timer);
        resolve(outcome);
      });
      this.#worker.postMessage({ id, ...request });
    });
  }

  close(): void {
    this.#onEnd('it was closed');
    void this.#worker.terminate();
  }

  #onResponse(response: AdapterResponse): void {
    if ('error' in response && response.error.isBug) this.bug ??= response.error.message;
    this.#waiting.get(response.id ?? 0)?.(response);
    this.#waiting.delete(response.id ?? 0);
  }

  #onEnd(message: string): void {
    const error = this.#end ?? { message, hadNoEffect: false, isBug: true };
    this.#end = error;
    for (const id of [null, ...this.#waiting.keys()]) this.#onResponse({ id, error });
  }
}

export interface LoadedAdapter extends AdapterDescription {
  readonly thread: AdapterThread;
  /** For the adapter of a combined recipe: the services of that recipe. It is told of no others. */
  readonly scope?: readonly string[] | undefined;
  /** For a file's own adapter without `isLeader`: the adapter of its main recipe, which knows the roles. */
  readonly roleAdapter?: LoadedAdapter;
}

interface Shared {
  readonly thread: AdapterThread;
  readonly described: Promise<AdapterOutcome>;
  users: number;
  timer?: NodeJS.Timeout;
}

const shared = new Map<string, Shared>();

/** Rejects with `config-invalid` if the adapter cannot be loaded. */
export async function withAdapter<Result>(
  servers: ServerFacts,
  work: (adapter: LoadedAdapter) => Promise<Result> | Result,
): Promise<Result> {
  const { adapter, services, recipes } = servers;
  assert(adapter !== undefined, 'the servers have an adapter');
  const recipe = recipes?.find((each) => each.adapter.path === adapter.path);
  const { settings } = recipe ?? servers;
  const key = JSON.stringify([adapter.path, settings]);
  const entry = shared.get(key) ?? startThread({ ...adapter, settings });
  shared.set(key, entry);
  entry.users += 1;
  clearTimeout(entry.timer);
  const end = (): void => {
    shared.delete(key);
    entry.thread.close();
  };
  try {
    const outcome = await entry.described;
    if ('error' in outcome) throw invalidAdapter(adapter.path, outcome.error);
    const description = outcome.value as AdapterDescription;
    const named = [...(description.services ?? []), ...(description.clients ?? [])];
    const unknown = named.find((name) => !services.some((each) => each.name === name));
    if (unknown !== undefined)
      throw invalidAdapter(adapter.path, { message: `there is no service ${unknown}` });
    const scope = recipe?.services;
    const loaded = {
      ...description,
      services: description.services ?? scope ?? null,
      scope,
      thread: entry.thread,
    };
    const main = recipes?.[0];
    if (main === undefined || recipe !== undefined || loaded.functions.includes('isLeader'))
      return await work(loaded);
    return await withAdapter({ ...servers, adapter: main.adapter }, (roleAdapter) =>
      work({ ...loaded, roleAdapter, failoverMs: roleAdapter.failoverMs }),
    );
  } finally {
    entry.users -= 1;
    if (entry.users === 0 && entry.thread.bug !== null) end();
    else if (entry.users === 0) entry.timer = setTimeout(end, idleMs).unref();
  }
}

/** Like `withAdapter`, with the adapter that decides which nodes lead the cluster. */
export function withRoleAdapter<Result>(
  servers: ServerFacts,
  work: (adapter: LoadedAdapter) => Promise<Result> | Result,
): Promise<Result> {
  return withAdapter(servers, (adapter) => work(adapter.roleAdapter ?? adapter));
}

function startThread(source: AdapterSource): Shared {
  const thread = new AdapterThread(source);
  return { thread, described: thread.request({ kind: 'describe' }, loadMsMax), users: 0 };
}

function invalidAdapter(
  path: string,
  { message, hint }: Pick<AdapterError, 'message' | 'hint'>,
): DsysError {
  return new DsysError({
    code: 'config-invalid',
    message: `cannot load the adapter ${path}: ${message}`,
    hint: hint === undefined ? 'docs/guide/adapters.md describes adapters' : `install it: ${hint}`,
    details: { file: path },
  });
}
