// The nodes that random faults may hit: the value of `--target`.

import type { ServerFacts } from '../../foundation/wire/server-facts.ts';
import { expectNode } from '../cluster/faults/target.ts';
import { nodesByService } from '../cluster/services/layout.ts';
import { applicationNodes, backendNodes } from '../servers/application.ts';

/**
 * Resolves a list of services and nodes, such as `db,cache1`. Without one, the faults spare the application.
 * Returns undefined if they may hit every node.
 */
export function resolveFaultTargets(
  text: string | undefined,
  {
    nodes,
    servers,
  }: { readonly nodes: readonly string[]; readonly servers?: ServerFacts | undefined },
): readonly string[] | undefined {
  if (text === undefined)
    return servers && applicationNodes(servers).length > 0 ? backendNodes(servers) : undefined;
  const services = nodesByService(servers);
  const named = text
    .split(',')
    .flatMap((word) => services.get(word.trim()) ?? expectNode(word.trim(), nodes));
  return nodes.filter((node) => named.includes(node));
}
