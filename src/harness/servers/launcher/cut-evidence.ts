// Says what the power cuts of a run have tested. A server that never syncs must lose writes when all its
// nodes lose power. If it loses none, its data is out of the reach of a cut, and the run proves nothing.
// The same holds if the keys of the workload are in a file that the cuts have spared, or if the server
// syncs only now and then, and happened to do so just before each cut.

import type { ClusterEvent } from '../../../cluster/events.ts';
import type { Loss } from '../../../cluster/nodes/node-manager.ts';
import { nodesOfService } from '../../../cluster/services/layout.ts';
import { listFiles } from '../../../cluster/status/cluster-events.ts';
import type { Service } from '../../../foundation/wire/server-facts.ts';

interface NodeLoss extends Loss {
  readonly node: string;
}

interface CutEvidence {
  readonly warnings: readonly string[];
  /** Set if the cuts could not have taken any acknowledged write. */
  readonly doubt: string | null;
}

const outOfReach = 'a cut spares files outside {dir}, mapped files, and files that replace others';

/**
 * `filesWithKeys` lists the files of a node in which the keys of the workload occur. `sequentialWrites` were
 * acknowledged one after another before the first cut, and count only if that cut hit all nodes.
 */
export function describePowerCuts(
  services: readonly Service[],
  events: readonly Pick<ClusterEvent, 'node' | 'detail'>[],
  filesWithKeys: (node: string) => readonly string[],
  sequentialWrites: number,
): CutEvidence {
  const losses = events.flatMap(({ node, detail }) =>
    'droppedBytes' in detail ? [{ ...detail, node } as NodeLoss] : [],
  );
  if (losses.length === 0) return { warnings: [], doubt: null };
  const lossesAt = (service: Service) =>
    losses.filter(({ node }) => nodesOfService(service).includes(node));
  const writers = services.filter((each) => lossesAt(each).some(({ hasWritten }) => hasWritten));
  const untested = writers.filter((each) => !isTested(each, lossesAt(each)));
  const unsynced = untested.map(
    ({ name }) => `${name} synced no file in its {dir}, and ${outOfReach}`,
  );
  const warnings = [describeLosses(losses), ...describeRenames(losses)];
  const spared = findSparedData(losses, filesWithKeys);
  if (untested.length < writers.length)
    return {
      warnings: [...warnings, ...unsynced],
      doubt: spared ?? findTooFewSyncs(losses, sequentialWrites),
    };
  const unwritten = 'no server wrote to its {dir} before a power cut, and other files lose nothing';
  return { warnings, doubt: [unsynced[0] ?? unwritten, spared ?? []].flat().join('; ') };
}

/** Writes can share a sync only if they overlap, so with fewer syncs, some were acknowledged without one. */
function findTooFewSyncs(losses: readonly NodeLoss[], sequentialWrites: number): string | null {
  const atFirstCut = new Map(losses.toReversed().map(({ node, syncCount }) => [node, syncCount]));
  const syncs = [...atFirstCut.values()].reduce((sum, count) => sum + count, 0);
  if (syncs >= sequentialWrites) return null;
  return (
    `the servers acknowledged more writes in a row (${sequentialWrites}) than they made syncs (${syncs}), ` +
    'so a power cut can lose some; if none is lost, use a longer --duration'
  );
}

/** Most servers map or replace some files, such as a lock table, so only those with their data count. */
function findSparedData(
  losses: readonly NodeLoss[],
  filesWithKeys: (node: string) => readonly string[],
): string | null {
  const spared = losses.flatMap(({ node, mappedFiles, renamedFiles, outsideFiles }) => [
    ...mappedFiles.map((file) => ({ node, file, why: 'mapped for writing' })),
    ...renamedFiles.map((file) => ({
      node,
      file,
      why: 'renamed, copied or truncated without a sync',
    })),
    ...outsideFiles.map((file) => ({ node, file, why: 'outside {dir}' })),
  ]);
  if (spared.length === 0) return null;
  const nodes = new Set(losses.map(({ node }) => node));
  const found = new Map([...nodes].map((node) => [node, filesWithKeys(node)]));
  const list = (files: typeof spared) =>
    listFiles(files.map(({ file, why }) => `${file} (${why})`));
  const withKeys = spared.filter(({ node, file }) => found.get(node)?.includes(file));
  if (withKeys.length > 0)
    return `the power cuts spared files that hold the workload's writes: ${list(withKeys)}`;
  if ([...found.values()].some((files) => files.length > 0)) return null;
  return `no file in {dir} shows the workload's keys, and the power cuts spared ${list(spared)}`;
}

/** Without a sync, only a node that was never cut can have brought the dropped bytes back. */
function isTested(service: Service, losses: readonly NodeLoss[]): boolean {
  if (losses.some(({ hasSynced }) => hasSynced)) return true;
  const isSpared = (node: string) => losses.every((loss) => loss.node !== node);
  return nodesOfService(service).some(isSpared) && losses.some((loss) => loss.droppedBytes > 0);
}

function describeLosses(losses: readonly Loss[]): string {
  const bytes = losses.reduce((sum, { droppedBytes }) => sum + droppedBytes, 0);
  const mapped = losses.flatMap(({ mappedFiles }) => mappedFiles);
  const examples = mapped.length > 0 ? ` (${listFiles(mapped)})` : '';
  const files = losses
    .flatMap(({ droppedByFile }) => Object.entries(droppedByFile))
    .sort(([, a], [, b]) => b - a)
    .map(([file]) => file);
  const source = files.length > 0 ? ` of ${listFiles(files)}` : '';
  return (
    `power cuts dropped ${bytes} unsynced bytes${source}; these count as durable without a sync: creating, ` +
    'renaming, truncating and deleting files, files outside {dir}, and files that are mapped for ' +
    `writing${examples}`
  );
}

function describeRenames(losses: readonly Loss[]): readonly string[] {
  const files = losses.flatMap(({ renamedFiles }) => renamedFiles);
  if (files.length === 0) return [];
  const risk = 'they were kept, but a real power cut can bring the old files back';
  return [
    `these files were renamed, copied or truncated without a sync: ${listFiles(files)}; ${risk}`,
  ];
}
