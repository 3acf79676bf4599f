// Says what the power cuts of a run have tested. A server that never syncs must lose writes when all its
// nodes lose power. If it loses none, its data is out of the reach of a cut, and the run proves nothing.

import type { Service } from '../../../foundation/wire/server-facts.ts';
import type { ClusterEvent } from '../../cluster/events.ts';
import type { Loss } from '../../cluster/nodes/node-manager.ts';
import { nodesOfService } from '../../cluster/services/layout.ts';

interface NodeLoss extends Loss {
  readonly node: string;
}

interface CutEvidence {
  readonly warnings: readonly string[];
  /** Set if the cuts could not have taken any acknowledged write. */
  readonly doubt: string | null;
}

const filesShownMax = 3;
const outOfReach = 'a cut spares files outside {dir}, mapped files, and files that replace others';

export function describePowerCuts(
  services: readonly Service[],
  events: readonly Pick<ClusterEvent, 'node' | 'detail'>[],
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
    ({ name }) => `${name} has synced no file in its {dir}, and ${outOfReach}`,
  );
  const warnings = [describeLosses(losses), ...describeRenames(losses)];
  if (untested.length < writers.length)
    return { warnings: [...warnings, ...unsynced], doubt: null };
  const unwritten = 'no server wrote to its {dir} before a power cut, and other files lose nothing';
  return { warnings, doubt: unsynced[0] ?? unwritten };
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
  const examples = mapped.length > 0 ? ` (${listOf(mapped)})` : '';
  return (
    `power cuts dropped ${bytes} unsynced bytes; these count as durable without a sync: creating, ` +
    'renaming, truncating and deleting files, files outside {dir}, and files that are mapped for ' +
    `writing${examples}`
  );
}

function describeRenames(losses: readonly Loss[]): readonly string[] {
  const files = losses.flatMap(({ renamedFiles }) => renamedFiles);
  if (files.length === 0) return [];
  const risk = 'dsys has kept them, but a real power cut can bring the old files back';
  return [`these files replaced others without a sync: ${listOf(files)}; ${risk}`];
}

function listOf(files: readonly string[]): string {
  const names = [...new Set(files)];
  const more = names.length > filesShownMax ? ` and ${names.length - filesShownMax} more` : '';
  return `${names.slice(0, filesShownMax).join(', ')}${more}`;
}
