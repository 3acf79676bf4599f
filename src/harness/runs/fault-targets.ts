// The nodes that random faults may hit: the value of `--target`.

import { expectNodes } from '../../cluster/faults/target.ts';
import { nodesByService } from '../../cluster/services/layout.ts';
import { expectCapability } from '../../database/client/capabilities.ts';
import type { NodeSets } from '../../foundation/home/labels.ts';
import type { ServerFacts } from '../../foundation/wire/server-facts.ts';
import { leaderTarget } from '../../verification/faults/random-faults.ts';
import { withRoleAdapter } from '../servers/adapters/adapter-thread.ts';
import { applicationNodes, backendNodes } from '../servers/application.ts';

export interface FaultTargetFacts {
  readonly nodes: readonly string[];
  readonly servers?: ServerFacts | undefined;
  readonly labels?: NodeSets;
}

/**
 * Resolves a list of services, labels, nodes and `leader`, such as `db,cache1`. Without one, the faults spare
 * the application. Returns undefined if they may hit every node.
 */
export async function resolveFaultTargets(
  text: string | undefined,
  { nodes, servers, labels }: FaultTargetFacts,
): Promise<readonly string[] | undefined> {
  if (text === undefined)
    return servers && applicationNodes(servers).length > 0 ? backendNodes(servers) : undefined;
  const sets = new Map([...nodesByService(servers), ...(labels ?? [])]);
  const words = text.split(',').map((word) => word.trim());
  if (words.includes(leaderTarget) && servers) {
    const isUsable = servers.adapter && (words.length > 1 || (await knowsRoles(servers)));
    if (!isUsable) expectCapability('servers', 'roles');
  }
  const hint =
    servers && `name a node, or a service: ${servers.services.map(({ name }) => name).join(', ')}`;
  const named = words.flatMap((word) =>
    word === leaderTarget ? word : expectNodes(word, nodes, sets, hint),
  );
  return [...nodes, leaderTarget].filter((node) => named.includes(node));
}

function knowsRoles(servers: ServerFacts): Promise<boolean> {
  return withRoleAdapter(servers, ({ functions }) => functions.includes('isLeader'));
}
