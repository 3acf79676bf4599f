// The lines of `dsys status` about the control group: its leader, and whether it has a quorum.

import type { ClusterReport, Matrix } from '../../cluster/status/report.ts';
import { isDown } from '../../database/status/reachability.ts';
import { count } from '../../foundation/phrases.ts';
import { vocabularyOf } from '../../timeline/cluster-state.ts';
import type { Palette } from './text.ts';

/** For example `CONTROL leader node2 (term 4)  quorum OK 2/3`. PBFT and etcd have only this one group. */
export function controlLines(report: ClusterReport, palette: Palette): string[] {
  const { algorithm, control } = report.consensus;
  const words = vocabularyOf(algorithm);
  const { leader, term, voters, nodes, cutOff } = control;
  const hasOneGroup = algorithm === 'pbft' || report.cluster.endpoints !== undefined;
  const label = hasOneGroup ? algorithm.toUpperCase().padEnd(6) : 'CONTROL';
  const leading =
    leader === null
      ? palette.red(`no ${words.leader}`)
      : `${words.leader} ${leader} (${words.term} ${term})`;
  // The quorum counts only voters, so their number is shown if some nodes do not vote.
  const voting =
    voters.length < nodes.length ? `  ${voters.length} of ${nodes.length} nodes vote` : '';
  const separated = `CUT OFF from the ${words.leader} ${leader}: ${cutOff.join(' ')}`;
  return [
    `${label} ${leading}  ${quorumText(report, palette)}${voting}`,
    ...(cutOff.length === 0 ? [] : [palette.yellow(separated)]),
  ];
}

/** Describes the quorum. It may be unknown if running nodes do not respond. */
function quorumText(report: ClusterReport, { green, red, yellow }: Palette): string {
  const { cluster, consensus, data, nodes } = report;
  const { quorum, control } = consensus;
  const { voters } = control;
  const live = connectedVoters(report);
  const silent = nodes.filter(
    ({ name, state }) => voters.includes(name) && ['unreachable', 'starting'].includes(state),
  ).length;
  const share = `${live}/${voters.length}`;
  // Only the nodes know which of them vote.
  if (nodes.filter(({ state }) => isDown(state)).length === cluster.nodes)
    return red('quorum LOST, no node runs');
  // The servers of etcd do not report whom they hear from, so only a leader shows that they have a quorum.
  if (live >= quorum && cluster.endpoints !== undefined && control.leader === null)
    return yellow(`quorum UNKNOWN, ${share} responding`);
  if (live >= quorum && control.leader !== null && !control.available)
    return red(`quorum FAILS, ${share} responding`);
  if (live >= quorum) return green(`quorum OK ${share}`);
  // Etcd may work although this machine reaches only some of its members.
  if (cluster.endpoints !== undefined && data.unavailable === 0)
    return `${green('quorum OK')}, ${count(silent, 'node')} not reachable from here`;
  if (live + silent < quorum) return red(`quorum LOST ${share}`);
  return yellow(`quorum UNKNOWN ${share}, ${count(silent, 'node')} not answering`);
}

/**
 * The suspicion level (phi) of the failure detector at which a peer counts as silent. It is reached after
 * about a second of silence, several seconds before the node stops reporting the peer as `up`.
 */
const silentPhi = 8;

/**
 * Counts the voters that respond and can reach the leader. Without a leader, it counts those that can reach
 * the best-connected voter.
 */
function connectedVoters({ consensus, membership }: ClusterReport): number {
  const { leader, voters, usable, nodes } = consensus.control;
  if (leader !== null) return usable.length;
  const answering = nodes
    .filter(({ name, role }) => role !== null && voters.includes(name))
    .map(({ name }) => name);
  // Check the failure detector as well as the connection, because a fault may drop all messages on an open
  // connection. A missing report counts as healthy: etcd gives none, and no node reports on itself.
  const hears = (observer: string, peer: string): boolean =>
    cellOf(membership.links, observer, peer) !== 'silent' &&
    (cellOf(membership.beliefs, observer, peer) ?? 'up') === 'up' &&
    (cellOf(membership.phi, observer, peer) ?? 0) < silentPhi;
  const reachedBy = (one: string): number =>
    answering.filter((other) => hears(one, other) && hears(other, one)).length;
  return Math.max(0, ...answering.map(reachedBy));
}

/** Looks up own properties only, because a node may have a name such as `constructor`. */
export function cellOf<Value>(
  values: Matrix<Value>,
  observer: string,
  peer: string,
): Value | undefined {
  const row = Object.hasOwn(values, observer) ? values[observer] : undefined;
  return row !== undefined && Object.hasOwn(row, peer) ? row[peer] : undefined;
}
