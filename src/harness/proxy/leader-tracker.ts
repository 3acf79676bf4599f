// Decides to which node `{leader.address}` leads, by asking the servers for their roles again and again.

import type { Cluster } from '../../cluster/cluster.ts';
import { recordEvent } from '../../cluster/events.ts';
import { pause } from '../../cluster/wait-until.ts';
import { type NodeId, nodeId } from '../../core/model/ids.ts';
import { DsysError } from '../../foundation/errors.ts';
import { askRoles } from '../servers/adapters/roles.ts';

const everyMs = 200;

/**
 * Calls `onMove` with the first leader and with each later one, and never resolves. While no node leads, the
 * address stays where it is.
 */
export async function trackLeader(
  cluster: Cluster,
  onMove: (node: NodeId) => void,
  log: (line: string) => void,
): Promise<never> {
  let current: string | undefined;
  let knownProblem = '';
  for (; ; await pause(everyMs))
    try {
      const { leaders = [], followers } = (await askRoles(cluster, current)) ?? {};
      const [leader = current] = leaders;
      if (leader === undefined || leader === current) continue;
      onMove(nodeId(leader));
      // The first leader may have led since before the proxy started, so it is no event.
      if (current !== undefined)
        recordEvent(cluster.paths, { kind: 'roles', detail: { leaders, followers } });
      current = leader;
      log(`{leader.address} leads to ${leader}`);
    } catch (cause) {
      // The adapter may have been edited since the start. The proxy must go on serving meanwhile.
      if (!(cause instanceof DsysError)) throw cause;
      if (cause.message !== knownProblem) log(cause.message);
      knownProblem = cause.message;
    }
}
