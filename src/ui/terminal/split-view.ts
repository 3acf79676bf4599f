// What `dsys split` says about the sides that it has made, and the commands with which to try them.

import {
  chooseTrial,
  findSides,
  overlap,
  type Side,
  type Trial,
  type Voters,
} from '../../cluster/faults/sides.ts';
import { nodesOfService } from '../../cluster/services/layout.ts';
import type { ClusterReport } from '../../cluster/status/report.ts';
import type { NodeState } from '../../database/status/reachability.ts';
import { advice, dsys } from '../../foundation/errors.ts';
import type { NetworkEffect } from '../../foundation/faults/kinds.ts';
import { formatAdvice } from '../../foundation/invocation.ts';
import type { Service } from '../../foundation/wire/server-facts.ts';
import { vocabularyOf } from '../../timeline/cluster-state.ts';

export interface SplitFacts {
  readonly report: Pick<ClusterReport, 'nodes' | 'consensus' | 'membership'>;
  /** The services, if the nodes are the user's own servers. Otherwise empty. */
  readonly services: readonly Pick<Service, 'name' | 'count'>[];
  /** The ids of the other active faults. */
  readonly otherFaults: readonly string[];
}

const notRunning: readonly NodeState[] = ['paused', 'stopped', 'killed', 'crashed'];

export function splitLines(effect: NetworkEffect, facts: SplitFacts): readonly string[] {
  const { services, otherFaults } = facts;
  const voters = votersIn(facts);
  const sides = findSides(effect, voters);
  if (services.length > 1) return sides.flatMap((side) => serviceLines(side, services));
  const lines = sides.flatMap((side) => sideLines(side, voters, facts.report));
  if (overlap(sides))
    lines.push('the sides overlap, so it also matters which of them reach a leader');
  else lines.push(...trialLines(chooseTrial(sides, voters), voters));
  if (otherFaults.length > 0)
    lines.push(`other active faults may change this: ${otherFaults.join(' ')}`);
  return lines;
}

function votersIn({ report, services }: SplitFacts): Voters {
  const { consensus, membership } = report;
  const nodes = report.nodes.filter(({ name }) => !membership.removed.includes(name));
  const running = nodes.filter(({ state }) => !notRunning.includes(state));
  return {
    nodes: nodes.map(({ name }) => name),
    running: running.map(({ name }) => name),
    consensus: consensus.algorithm,
    control: consensus.control.voters,
    partitions: services.length > 0 ? [] : consensus.partitions.map(({ replicas }) => replicas),
  };
}

function sideLines(side: Side, voters: Voters, report: SplitFacts['report']): readonly string[] {
  const { enough } = vocabularyOf(voters.consensus);
  const missing = report.nodes
    .filter(({ name }) => side.nodes.includes(name) && !side.running.includes(name))
    .map(({ name, state }) => `${name} ${state}`);
  const share = `${side.running.length} of ${voters.nodes.length} nodes`;
  const size = missing.length === 0 ? share : `${share} (${missing.join(', ')})`;
  const line = `${side.nodes.join(' ')}: ${size}, ${side.hasQuorum ? 'a' : 'no'} ${enough}`;
  if (votesEverywhere(voters)) return [line];
  const partitions = `${side.partitions} of ${voters.partitions.length} partitions`;
  return [`${line} in the control group`, `  has most of the replicas of ${partitions}`];
}

/** True if every node votes in every group, so that a side has a majority in all groups or in none. */
function votesEverywhere({ nodes, control, partitions }: Voters): boolean {
  return [control, ...partitions].every(({ length }) => length === 0 || length === nodes.length);
}

function trialLines(trial: Trial | null, voters: Voters): readonly string[] {
  // A client of PBFT cannot choose a side, because it asks all nodes.
  if (trial === null || voters.consensus === 'pbft') return [];
  const { key, replicas, puts } = trial;
  const where = votesEverywhere(voters) ? '' : `; ${key} has its replicas on ${replicas.join(' ')}`;
  return [
    `try both sides${where}:`,
    ...puts.map(({ via, reached, hasQuorum }) => {
      const label = `${reached} of ${replicas.length} replicas, ${hasQuorum ? 'succeeds:' : 'fails:   '}`;
      return formatAdvice(advice`  ${label} ${dsys`put ${key} ${via} --via ${via}`}`);
    }),
  ];
}

/**
 * Describes each service on this side separately. Services do not vote together, and one with a single node
 * does not vote.
 */
function serviceLines(side: Side, services: SplitFacts['services']): readonly string[] {
  const shares = services
    .filter(({ count }) => count > 1)
    .filter((service) => nodesOfService(service).some((node) => side.nodes.includes(node)))
    .map((service) => {
      const present = nodesOfService(service).filter((node) => side.running.includes(node));
      return `${present.length} of ${service.count} ${service.name} nodes`;
    });
  return shares.length === 0 ? [] : [`${side.nodes.join(' ')}: ${shares.join(', ')}`];
}
