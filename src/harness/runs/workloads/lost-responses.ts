// `--lose TEXT`: while a workload runs, the proxy loses single responses to requests with this text.

import type { Cluster } from '../../../cluster/cluster.ts';
import { lossRule } from '../../../cluster/faults/client-faults.ts';
import { lostBy, startFaults } from '../../../cluster/faults/faults.ts';
import { waitUntil } from '../../../cluster/wait-until.ts';
import { endIfActive } from '../process-system.ts';

const pollMs = 20;
/** The pause after each lost response, so that the retry gets through. */
const restMs = 500;

/** Loses responses until `signal` aborts, and resolves to how many were lost. */
export async function loseResponses(
  cluster: Cluster,
  containing: string,
  signal: AbortSignal,
): Promise<number> {
  const waitFor = (ask: () => true | null, timeoutMs: number) =>
    waitUntil({ ask, everyMs: pollMs, timeoutMs, signal });
  let count = 0;
  for (await waitFor(() => null, restMs); !signal.aborted; await waitFor(() => null, restMs)) {
    const rule = lossRule(cluster, [], { containing });
    const { started } = await startFaults(cluster, [rule], null);
    await waitFor(() => lostBy(cluster, rule) > 0 || null, Number.POSITIVE_INFINITY);
    count += lostBy(cluster, rule);
    for (const { id } of started) await endIfActive(cluster, id);
  }
  return count;
}
