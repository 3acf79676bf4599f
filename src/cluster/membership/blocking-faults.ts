// What a fault without a duration makes impossible. A change of the members uses this to give up early, and
// to name the fault, instead of waiting for its timeout.

import { majority } from '../../core/model/configuration.ts';
import { nodeId } from '../../core/model/ids.ts';
import { isStreamEffect, type MessageKind } from '../../foundation/faults/fault.ts';
import { isNetworkEffect, type LiveEffect } from '../../foundation/faults/kinds.ts';
import { linkState } from '../../foundation/faults/links.ts';

/** A disk write that takes this long does not complete within the default timeout. */
const stalledMs = 2000;

/**
 * A leader whose entries are dropped still sends heartbeats, so it is replaced only at the next write.
 * Returns a voter that can then take over, or else the leader. One whose own disk has stalled stays.
 */
export function nextWriter(
  effects: readonly LiveEffect[],
  leader: string,
  voters: readonly string[],
): string {
  const reachesMajority = (faults: readonly LiveEffect[], node: string) =>
    voters.filter((voter) => canReplicate(faults, node, voter)).length >= majority(voters.length);
  const others = effects.filter(({ kind }) => kind !== 'drop');
  if (others.length === effects.length || !reachesMajority(others, leader)) return leader;
  if (diskProblem(effects, leader) === 'too slow') return leader;
  return [leader, ...voters].find((node) => reachesMajority(effects, node)) ?? leader;
}

/** Do the faults keep the node from ever responding to a client? */
export function isHidden(effects: readonly LiveEffect[], node: string): boolean {
  return effects.some((effect) => {
    if (effect.kind === 'corrupt') return effect.node === node && effect.how === 'silent';
    if (effect.kind !== 'clients' || isStreamEffect(effect)) return false;
    return (
      effect.node === node &&
      effect.first === null &&
      ['refuse', 'reset', 'ignore', 'lose'].includes(effect.how)
    );
  });
}

export function diskProblem(
  effects: readonly LiveEffect[],
  node: string,
): 'full' | 'too slow' | null {
  const own = effects.filter((effect) => 'node' in effect && effect.node === node);
  if (own.some(({ kind }) => kind === 'disk-full')) return 'full';
  const delayMs = own.reduce(
    (sum, each) => sum + (each.kind === 'disk-slow' ? each.delayMs : 0),
    0,
  );
  return delayMs >= stalledMs ? 'too slow' : null;
}

/** Do the faults let the leader's entries, or its snapshots, reach the node and be acknowledged? */
export function canReplicate(
  effects: readonly LiveEffect[],
  leader: string,
  node: string,
  what: 'entries' | 'snapshots' = 'entries',
): boolean {
  if (leader === node || effects.length === 0) return true;
  return what === 'entries'
    ? arrives(effects, 'append', leader, node) && arrives(effects, 'appended', node, leader)
    : arrives(effects, 'install-snapshot', leader, node) &&
        arrives(effects, 'snapshot-ack', node, leader);
}

function arrives(
  effects: readonly LiveEffect[],
  kind: MessageKind,
  from: string,
  to: string,
): boolean {
  const link = linkState(effects.filter(isNetworkEffect), { from: nodeId(from), to: nodeId(to) });
  const isRejected = effects.some(
    (each) => each.kind === 'corrupt' && each.node === from && each.how === 'bad-signature',
  );
  return !isRejected && !link.isCut && link.loss < 1 && !link.dropped.has(kind);
}
