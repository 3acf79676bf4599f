// `dsys split GROUP…`: separates groups of nodes. A new split replaces the old one.

import { type ConsensusName, quorumOf } from '../src/core/model/configuration.ts';
import { nodeId } from '../src/core/model/ids.ts';
import { can } from '../src/database/client/capabilities.ts';
import type { LiveEffect, NetworkEffect } from '../src/database/faults/fault.ts';
import { linkState } from '../src/database/faults/links.ts';
import { vocabularyOf } from '../src/database/timeline/cluster-state.ts';
import { advice, dsys } from '../src/foundation/errors.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import type { Service } from '../src/foundation/wire/server-facts.ts';
import { type Cluster, consensusOf, kindOf } from '../src/lab/cluster/cluster.ts';
import { partitionOf, shapedSplit, shapeNamed } from '../src/lab/cluster/faults/target.ts';
import { nodesOfService } from '../src/lab/servers/layout.ts';
import { Args, DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import { faultFlags, runFault } from '../src/ui/cli/fault.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';

export default class Split extends DsysCommand<typeof Split> {
  static override summary = 'split the network between nodes; clients still reach them all';
  static override group = 'break';
  static override args = {
    group: Args.string({
      name: 'GROUP',
      required: true,
      multiple: true,
      ignoreStdin: true,
      description: 'nodes such as node1,node2, leader, majority or random; or ring, or bridge',
    }),
  };
  static override flags = {
    ...faultFlags,
    'one-way': Flags.boolean({
      default: false,
      description: 'lose only what the first group sends',
    }),
    reset: Flags.boolean({
      default: false,
      description: 'break the connections, so that nodes notice at once',
    }),
  };
  static override completions = { group: 'targets' } as const;
  static override examples = [
    '<%= config.bin %> split node1',
    '<%= config.bin %> split node1,node2 node3 --duration 10s',
    '<%= config.bin %> split leader --one-way',
    '<%= config.bin %> split bridge',
  ];

  async execute({ args, flags }: Input<typeof Split>): Promise<CommandResult> {
    const words = [args.group].flat();
    const shape = shapeNamed(words);
    const how = { oneWay: flags['one-way'], breaks: flags.reset };
    return runFault({
      flags,
      words: shape === undefined ? words : [],
      effects: ({ sets }, cluster) => [
        shape === undefined
          ? partitionOf(sets, { nodes: cluster.nodes, ...how })
          : shapedSplit(shape, cluster, how),
      ],
      notes: (effects, cluster) => effects.flatMap((effect) => sideLines(effect, cluster)),
    });
  }
}

/** The sides, and a command for two of them. */
function sideLines(effect: LiveEffect, cluster: Cluster): readonly string[] {
  if (effect.kind !== 'partition') return [];
  if (effect.oneWay)
    return [`${effect.groups[0]?.join(' ')}: receives from all nodes, but reaches only its group`];
  const facts = { nodes: cluster.nodes, consensus: consensusOf(cluster) };
  const sides = sidesOf(effect, facts);
  const services = cluster.file.servers?.services ?? [];
  if (services.length > 1) return sides.flatMap(({ nodes }) => sharesOfServices(nodes, services));
  const { enough } = vocabularyOf(facts.consensus);
  const lines = sides.map(({ nodes, hasQuorum }) => {
    const share = `${nodes.length} of ${cluster.nodes.length} nodes`;
    return `${nodes.join(' ')}: ${share}, ${hasQuorum ? 'a' : 'no'} ${enough}`;
  });
  if (sides.length < 2 || !can(kindOf(cluster), 'store')) return lines;
  const speakers = sides.slice(0, 2).flatMap(({ nodes }) => nodes.slice(0, 1));
  return [
    ...lines,
    'try both sides:',
    ...speakers.map((node) => formatAdvice(advice`  ${dsys`put side ${node} --via ${node}`}`)),
  ];
}

/** Nodes of different services do not vote together, and a service of one node does not vote at all. */
export function sharesOfServices(
  side: readonly string[],
  services: readonly Pick<Service, 'name' | 'count'>[],
): readonly string[] {
  const shares = services
    .filter(({ count }) => count > 1)
    .map((service) => {
      const present = nodesOfService(service).filter((node) => side.includes(node));
      return `${present.length} of ${service.count} ${service.name} nodes`;
    });
  return shares.length === 0 ? [] : [`${side.join(' ')}: ${shares.join(', ')}`];
}

interface Side {
  readonly nodes: readonly string[];
  readonly hasQuorum: boolean;
}

/** One for each node that reaches others than the nodes before it. */
export function sidesOf(
  effect: NetworkEffect,
  { nodes, consensus }: { readonly nodes: readonly string[]; readonly consensus: ConsensusName },
): readonly Side[] {
  const sides = new Map<string, Side>();
  for (const from of nodes) {
    const reached = nodes.filter((to) => {
      const link = { from: nodeId(from), to: nodeId(to) };
      return from === to || !linkState([effect], link).isCut;
    });
    const hasQuorum = reached.length >= quorumOf(consensus, nodes.length);
    sides.set(reached.join(' '), { nodes: reached, hasQuorum });
  }
  return [...sides.values()];
}
