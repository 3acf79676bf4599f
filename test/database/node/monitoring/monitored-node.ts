// An imaginary node for the tests of its monitoring: ready, with the control group and two partitions.

import { nodeId } from '../../../../src/core/model/ids.ts';
import type { GroupStatus } from '../../../../src/core/model/status.ts';
import { Operations, Quota } from '../../../../src/database/events/operations.ts';
import type { MonitoredNode } from '../../../../src/database/node/monitoring/metrics.ts';
import { group, status } from '../../../cluster/status/report-facts.ts';

export interface Facts {
  /** Changes of the groups' status, by group. */
  readonly groups?: Readonly<Record<number, Partial<GroupStatus>>>;
  readonly phase?: MonitoredNode['loop']['phase'];
  readonly replica?: { readonly hasLeftGroup?: boolean; readonly isBehind?: boolean };
}

export function monitoredNode({ groups = {}, phase = 'running', replica = {} }: Facts = {}) {
  const { hasLeftGroup = false, isBehind = false } = replica;
  const leader = nodeId('node2');
  const all = [0, 1, 2].map((number) => group(number, { leader, ...groups[number] }));
  const activity = new Operations({
    node: nodeId('node1'),
    quota: new Quota(),
    now: () => 0,
    emit: () => {},
  });
  const node: MonitoredNode = {
    machine: {
      status: () => status('node1', [], { groups: all }),
      replica: () => ({ hasLeftGroup, isCopy: () => !isBehind }),
    },
    recorder: { activity, leaderChanges: 3 },
    loop: {
      phase,
      sent: { nodes: { frames: 4, bytes: 500 }, clients: { frames: 2, bytes: 80 } },
      logWrites: 7,
    },
  };
  return { node, activity };
}
