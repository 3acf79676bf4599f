// Describes in a few words how the active faults affect the connections of a node, for tables.

import { nodeId } from '../../core/model/ids.ts';
import { warningFor } from '../../database/faults/corruption.ts';
import { type Corrupt, isStreamEffect } from '../../foundation/faults/fault.ts';
import { corruptActions } from '../../foundation/faults/impact.ts';
import {
  isNetworkEffect,
  type LiveEffect,
  type NetworkEffect,
} from '../../foundation/faults/kinds.ts';
import { type LinkState, linkState } from '../../foundation/faults/links.ts';
import { directionsOf } from '../../foundation/faults/proxy/rules.ts';
import { type Cluster, consensusOf } from '../cluster.ts';
import { liveProcess } from '../processes/node-process.ts';
import { activeFaults } from './faults.ts';

/** For example `slow +100ms` or `cut from node3`; empty if the node is not affected. */
export function networkMark(
  active: readonly LiveEffect[],
  node: string,
  nodes: readonly string[],
): string {
  const effects = active.filter(isNetworkEffect);
  const own = effects.flatMap((effect) =>
    (effect.kind === 'clients' || effect.kind === 'corrupt') && effect.node === node
      ? [`${effect.kind} ${effect.how}`]
      : streamMarks(effect, node, nodes),
  );
  const links = nodes
    .filter((peer) => peer !== node)
    .map((peer) => ({
      peer,
      directions: [
        linkState(effects, { from: nodeId(node), to: nodeId(peer) }),
        linkState(effects, { from: nodeId(peer), to: nodeId(node) }),
      ],
    }));
  const cut = links.filter(({ directions }) => directions.some(({ isCut }) => isCut));
  const others = links.flatMap(({ directions }) => directions);
  return [...new Set([...own, ...cutMark(cut, links.length), ...marksOf(others)])].join(', ');
}

/** Returns the marks for stream faults, which `linkState` does not cover. */
function streamMarks(
  effect: NetworkEffect,
  node: string,
  nodes: readonly string[],
): readonly string[] {
  if (!isStreamEffect(effect) || effect.kind === 'clients') return [];
  const affects = (callee: string, caller: string): boolean =>
    directionsOf(effect, { callee: nodeId(callee), callers: [nodeId(caller)], isClient: true })
      .length > 0;
  if (effect.kind === 'lose' && effect.links === undefined)
    return affects(node, node) ? ['clients lose'] : [];
  if (!nodes.some((peer) => affects(node, peer))) return [];
  if (effect.kind !== 'slow') return ['flaky'];
  return effect.delayMs > 0 ? [] : ['slow'];
}

function cutMark(cut: readonly { readonly peer: string }[], links: number): readonly string[] {
  if (cut.length === 0) return [];
  return [cut.length === links ? 'isolated' : `cut from ${peersText(cut.map(({ peer }) => peer))}`];
}

/** In a large cluster, the names would add many lines to every row of the status. */
export function peersText(peers: readonly string[]): string {
  return peers.length > 4 ? `${peers.length} nodes` : peers.join(',');
}

function marksOf(states: readonly LinkState[]): readonly string[] {
  const delayMs = Math.max(0, ...states.map((state) => state.delayMs));
  const dropped = new Set(states.flatMap((state) => [...state.dropped]));
  return [
    ...(delayMs > 0 ? [`slow +${delayMs}ms`] : []),
    ...(states.some(({ loss }) => loss > 0) ? ['flaky'] : []),
    ...(states.some(({ dup }) => dup > 0) ? ['dup'] : []),
    ...(states.some(({ reorder }) => reorder > 0) ? ['reorder'] : []),
    ...[...dropped].map((kind) => `drop ${kind}`),
  ];
}

// Says what a corrupt node does now, and what the cluster loses by it.

export function describeCorruption(
  { node, how }: Pick<Corrupt, 'node' | 'how'>,
  { paths }: Pick<Cluster, 'paths'>,
): string {
  const isRunning = liveProcess(paths, node) !== null;
  return `${node} ${isRunning ? '' : 'is not running; after its start, it '}${corruptActions[how]}`;
}

/** Returns a warning about the corrupt nodes, or null if the cluster tolerates them. */
export function corruptionWarning(cluster: Cluster): string | null {
  const corrupt = activeFaults(cluster).flatMap(({ effect }) =>
    effect.kind === 'corrupt' ? [effect.how] : [],
  );
  return warningFor({ consensus: consensusOf(cluster), nodes: cluster.nodes.length, corrupt });
}
