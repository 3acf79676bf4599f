// Starts the thread of lookup-thread.ts, and asks it one question at a time.

import { once } from 'node:events';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import type { Cluster } from '../../cluster/cluster.ts';
import { packageRoot } from '../../foundation/package.ts';
import type { SocketLookup } from './callers.ts';

const program = 'dist/lib/harness/proxy/lookup-thread.js';

/** The thread starts with the first question, and again after an error. */
export function lookupInThread(cluster: Cluster): SocketLookup {
  let thread: Worker | null = null;
  return async (query) => {
    try {
      thread ??= new Worker(join(packageRoot(), program), { workerData: cluster });
      thread.postMessage(query);
      const [listing] = await once(thread, 'message');
      return listing;
    } catch (cause) {
      thread = null;
      return { sockets: [], problem: `the lookup failed: ${cause}` };
    }
  };
}
