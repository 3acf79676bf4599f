// `dsys replace` gives a node a new disk when the old one is lost, damaged or outdated. The old
// storage is removed from every group first; then the same name joins again with new storage and
// keys on the same ports, and gets the same replicas. Writes that only the old disk has are recovered, and
// its directory is kept.

import type { Member } from '../../core/model/control-row.ts';
import { hasFeature } from '../../core/model/control-row.ts';
import { nodeId } from '../../core/model/ids.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import { healAdvice } from '../../database/faults/diagnosis.ts';
import { readDiskLoss } from '../../database/faults/lost-disks.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { monotonicMs, wallMs } from '../../foundation/real-time.ts';
import { withMember, withoutMember } from '../../foundation/wire/cluster-file.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import { withConnection } from '../connection.ts';
import { recordEvent } from '../events.ts';
import { selectMembers, type TargetSelection } from '../faults/target.ts';
import { portsOf } from '../lifecycle/start.ts';
import { lockMember } from '../lock-files.ts';
import { storeManagerOf } from '../nodes/store-nodes.ts';
import { assertPortsFree } from '../ports/port-blocks.ts';
import { liveProcess } from '../processes/node-process.ts';
import { assertRepairable } from '../status/probe.ts';
import type { WaitLimit, WaitProgress } from '../wait-until.ts';
import { otherMembers } from './blockers.ts';
import { canReplicate, diskProblem } from './blocking-faults.ts';
import { type ClusterState, unavailableGroups, waitToBegin } from './change-wait.ts';
import { draftReplacement } from './drafts.ts';
import { admit, type JoinResult } from './join.ts';
import { depart } from './leave.ts';
import { joiningMember, markJoined } from './member-files.ts';
import { forgetOldRemovals, removedNodes, rescueWrites } from './removed-nodes.ts';
import { assertNotRepeated } from './unfinished-changes.ts';

interface ReplaceOptions {
  /** A TARGET that selects one node. */
  readonly node: string;
  readonly seed?: string | undefined;
  readonly limit: WaitLimit;
}

interface ReplaceResult extends JoinResult, Omit<TargetSelection, 'nodes'> {
  readonly replaced: string;
}

export async function replaceNode(
  cluster: Cluster,
  { node: word, seed, limit }: ReplaceOptions,
  progress: WaitProgress,
): Promise<ReplaceResult> {
  const startedAt = monotonicMs();
  expectCapability(kindOf(cluster), 'members');
  const candidates = cluster.nodes.filter((each) => liveProcess(cluster.paths, each) === null);
  const selected = await selectMembers(storeManagerOf(cluster), {
    words: [word],
    candidates,
    state: 'down',
    seed,
  });
  const node = expectOne(word, selected.nodes);
  const release = lockMember(cluster.paths, node);
  try {
    await assertRepairable(cluster, `replace ${node}`);
    const old = memberOf(cluster, node);
    // An interrupted command had already added the new member to cluster.json.
    const isListed = () => joiningMember(cluster.paths, node)?.storageId === old.storageId;
    // If that member has lost its disk or was removed meanwhile, its join cannot continue.
    const hasLostDisk = readDiskLoss(cluster.paths, cluster.file)?.lost.includes(node) === true;
    if (isListed() && (hasLostDisk || (await removedNodes(cluster)).includes(node)))
      markJoined(cluster.paths, node);
    const isBegun = isListed();
    if (!isBegun) await assertReplaceable(cluster, node);
    const joined = await withConnection(cluster, async (db) => {
      const request = {
        cluster,
        db,
        nodes: [node],
        force: true,
        limit,
        progress,
        again: dsys`replace ${node}`,
      };
      if (!isBegun) {
        const { row } = await waitToBegin(request, (state) => {
          assertNotRepeated(cluster, state.row, {
            command: 'replace',
            words: [word],
            nodes: [node],
          });
          assertCanRejoin(state, node);
          return unavailableGroups(state, node);
        });
        const keepsPlace = hasFeature(row.featureLevel, 'resizing');
        await depart({ ...request, keepsPlace }, [{ node, how: 'lost' }], row);
        await rescueWrites(cluster, node, progress.warn);
      }
      const draft = await draftReplacement(cluster, old, release);
      // The callback below swaps the members in cluster.json. `admit` calls it only after the control group
      // has committed the new member.
      const admission = { ...request, drafts: [draft], wait: 'ready' } as const;
      const removed = { node: nodeId(node), at: new Date(wallMs()).toISOString() };
      return admit(admission, (file, member) => withMember(withoutMember(file, removed), member));
    });
    recordEvent(cluster.paths, { kind: 'replaced', node, detail: { kept: joined.kept } });
    await forgetOldRemovals(cluster, progress.warn);
    const durationMs = Math.round(monotonicMs() - startedAt);
    return { ...selected, ...joined, replaced: old.storageId, durationMs };
  } finally {
    release();
  }
}

function expectOne(word: string, nodes: readonly string[]): string {
  const [node = '', ...others] = nodes;
  if (others.length === 0) return node;
  throw new DsysError({
    code: 'invalid-argument',
    message: `${word} selects ${nodes.join(', ')}, but replace changes one node at a time`,
    hint: advice`begin with one of them: ${dsys`replace ${node}`}`,
    details: { nodes },
  });
}

/** Faults belong to the name of a node, so they would also affect its replacement. */
function assertCanRejoin({ row, report, lastingEffects }: ClusterState, node: string): void {
  const disk = diskProblem(lastingEffects, node);
  const others = otherMembers(row, [node]);
  const isCutOff =
    others.length > 0 && !others.some((other) => canReplicate(lastingEffects, other.node, node));
  if (disk === null && !isCutOff) return;
  const reason = disk === null ? 'cuts it off from the other nodes' : `makes its disk ${disk}`;
  const faults = report.faults.map(({ id }) => id);
  throw new DsysError({
    code: 'unavailable',
    message: `a new ${node} could not get its replicas, because a fault ${reason}`,
    hint: healAdvice(faults, {}),
    details: { node, faults },
  });
}

async function assertReplaceable(cluster: Cluster, node: string): Promise<void> {
  const record = liveProcess(cluster.paths, node);
  if (record === null) return assertPortsFree(portsOf(cluster, node));
  throw new DsysError({
    code: 'still-running',
    message: `${node} is running (pid ${record.pid}); only a stopped node can be replaced`,
    hint: advice`stop it first: ${dsys`kill ${node}`}; or remove it: ${dsys`leave ${node}`}`,
    details: { node, pid: record.pid },
  });
}

function memberOf({ file }: Cluster, node: string): Member {
  const member = file.members.find((one) => one.node === node);
  if (member !== undefined) return member;
  throw new DsysError({ code: 'node-not-found', message: `${node} is not in cluster.json` });
}
