// Chooses the voters of the control group: few, and in different zones.

import { majority } from '../model/configuration.ts';
import { hasFeature } from '../model/control-row.ts';
import { compareIds, type NodeId } from '../model/ids.ts';
import { type RingMember, sharedZoneCount } from './ring.ts';

/** More voters would only make commits slower. */
export const controlVotersMax = 5;

/**
 * The number of voters of the control group; its other members are learners. It is 5, 3 or 1, because an
 * even number tolerates no more failures than the odd number below it, and needs one more disk for each
 * commit. With two members both vote, so that a single lost disk does not destroy the control group's log.
 */
export function controlVotersOf(members: number): number {
  if (members <= 2) return members;
  return members < controlVotersMax ? 3 : controlVotersMax;
}

/**
 * Chooses the voters of the control group (row 0 of the partition table). It keeps the current voters in
 * their order, adds missing ones from the zone with the fewest, and removes surplus ones from the zone with
 * the most.
 */
export function electorate(options: {
  readonly current: readonly NodeId[];
  readonly members: readonly RingMember[];
  readonly featureLevel: number;
}): readonly NodeId[] {
  const candidates = [...options.members].sort((a, b) => compareIds(a.node, b.node));
  const hasZones = hasFeature(options.featureLevel, 'zones');
  const choose = (count: number): readonly RingMember[] => {
    const voters = options.current.flatMap(
      (voter) => candidates.find(({ node }) => node === voter) ?? [],
    );
    while (voters.length > count) voters.splice(voters.indexOf(mostCrowded(voters)), 1);
    while (voters.length < count) voters.push(leastCrowded(candidates, voters));
    if (hasZones) spread(candidates, voters);
    return voters;
  };
  const usual = choose(controlVotersOf(candidates.length));
  // Of five nodes, three are in one zone. Five voters would not survive the loss of that zone, but three do.
  const fewer = hasZones && usual.length === controlVotersMax ? choose(3) : usual;
  const voters = survivesZone(usual) || !survivesZone(fewer) ? usual : fewer;
  return voters.map(({ node }) => node);
}

/** Exchanges voters until their numbers per zone differ by less than two. */
function spread(candidates: readonly RingMember[], voters: RingMember[]): void {
  while (voters.length < candidates.length) {
    const giver = mostCrowded(voters);
    const taker = leastCrowded(candidates, voters);
    if (sharedZoneCount(giver, voters) - sharedZoneCount(taker, voters) < 2) return;
    voters[voters.indexOf(giver)] = taker;
  }
}

/** True if a majority remains after the loss of any one zone. */
function survivesZone(voters: readonly RingMember[]): boolean {
  const spare = voters.length - majority(voters.length);
  return voters.every((voter) => sharedZoneCount(voter, voters) <= spare);
}

/** A voter from the zone that has the most voters. If several qualify, it returns the last one. */
function mostCrowded(voters: readonly RingMember[]): RingMember {
  return voters.reduce((most, voter) =>
    sharedZoneCount(voter, voters) >= sharedZoneCount(most, voters) ? voter : most,
  );
}

/**
 * A candidate that is not a voter yet, from the zone that has the fewest voters. If several qualify, it
 * returns the first one.
 */
function leastCrowded(
  candidates: readonly RingMember[],
  voters: readonly RingMember[],
): RingMember {
  return candidates
    .filter((candidate) => !voters.includes(candidate))
    .reduce((least, candidate) =>
      sharedZoneCount(candidate, voters) < sharedZoneCount(least, voters) ? candidate : least,
    );
}
