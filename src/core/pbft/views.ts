// Replaces a primary that is silent, slow or caught lying. A node whose timeout expires leaves the view,
// and reports which batches it has prepared. When a quorum has done so, the next primary continues from
// there:
//
//   view-change × quorum ─► new-view: everything that may have been committed keeps its place

import { logIndex, type NodeId, type Term, term } from '../model/ids.ts';
import type { NewView, PbftVote, Signed, ViewChange } from '../model/statement.ts';
import { accept, executeCommitted } from './ordering.ts';
import { sequenceOf, type ViewStart, viewStartOf } from './proofs.ts';
import type { PbftState } from './replica-state.ts';

export function startViewChange(state: PbftState, view: Term): void {
  state.view = view;
  state.isChanging = true;
  state.newView = null;
  state.saveView();
  state.broadcast({ kind: 'view-change', signed: ownChange(state) });
  beginIfReady(state);
}

/**
 * Returns this node's `view-change` message, and signs one if necessary. Rebuilding it after a restart gives
 * the same message, because the prepared batches that it lists do not change during a view change.
 */
export function ownChange(state: PbftState): Signed<ViewChange> {
  const { view, stable, self } = state;
  const known = state.changes.get(self);
  if (known?.statement.view === view) return known;
  const slots = [...state.slots.values()].sort((a, b) => a.sequence - b.sequence);
  const prepared = slots.flatMap((slot) => slot.prepared ?? []);
  const signed = state.sign<ViewChange>({ kind: 'view-change', view, stable, prepared });
  state.changes.set(self, signed);
  return signed;
}

export function onViewChange(state: PbftState, from: NodeId, signed: Signed<ViewChange>): void {
  const { view } = signed.statement;
  const isPast = view < state.view || (view === state.view && !state.isChanging);
  const known = state.changes.get(from)?.statement.view ?? -1;
  if (isPast || view <= known) return;
  if (!state.proofs.isFrom(from, signed) || !state.proofs.isJustified(signed)) return;
  state.changes.set(from, signed);
  // If the primary itself asks for a view change, follow at once. Go to the next view, not to the one that it
  // names, or a faulty primary could choose a view in which it is the primary again.
  const hasResigned = !state.isChanging && from === state.primaryOf(state.view);
  if (hasResigned) startViewChange(state, nextView(state));
  joinOthers(state);
  beginIfReady(state);
}

/** Joins a view change once more than f nodes want it, because at least one of them is honest. */
function joinOthers(state: PbftState): void {
  const later = [...state.changes.values()]
    .map(({ statement }) => statement.view)
    .filter((view) => view > state.view)
    .sort((a, b) => a - b);
  const [earliest] = later;
  if (earliest !== undefined && later.length > state.faultyMax) startViewChange(state, earliest);
}

/** The primary of the next view begins it. */
function beginIfReady(state: PbftState): void {
  const { view } = state;
  if (!state.isChanging || state.primaryOf(view) !== state.self) return;
  const joined = [...state.changes.values()].filter(({ statement }) => statement.view === view);
  if (joined.length < state.quorum) return;
  const changes = joined.slice(0, state.quorum);
  const beginning = viewStartOf(changes);
  const votes = beginning.places.map(({ sequence, digest }) =>
    state.sign<PbftVote>({
      kind: 'prepare',
      view,
      sequence: logIndex(sequence),
      digest: digest ?? state.emptyDigest,
    }),
  );
  const signed = state.sign<NewView>({ kind: 'new-view', view, changes, votes });
  state.broadcast({ kind: 'new-view', signed });
  enter(state, signed, beginning);
}

export function onNewView(state: PbftState, signed: Signed<NewView>): void {
  const { view, changes } = signed.statement;
  const isPast = view < state.view || (view === state.view && !state.isChanging);
  const primary = state.primaryOf(view);
  if (isPast || !state.proofs.isFrom(primary, signed)) return;
  if (!state.proofs.isLegitimate(signed.statement, primary, state.emptyDigest)) return;
  enter(state, signed, viewStartOf(changes));
}

function enter(state: PbftState, signed: Signed<NewView>, { stable }: ViewStart): void {
  const { view, votes } = signed.statement;
  state.view = view;
  state.isChanging = false;
  state.newView = signed;
  state.saveView();
  if (sequenceOf(stable) > Math.max(state.low, sequenceOf(state.ahead))) state.ahead = stable;
  const last = votes.at(-1)?.statement.sequence ?? 0;
  state.lastProposed = logIndex(Math.max(last, sequenceOf(stable)));
  for (const vote of votes) {
    const { sequence, digest } = vote.statement;
    if (!state.isOpen(sequence)) continue;
    const slot = state.slot(sequence);
    slot.add(vote);
    if (state.isPrimary) {
      slot.vote = vote;
      state.saveSlot(slot);
    } else accept(state, slot, digest);
  }
  const ordered = new Set<string>();
  for (const { statement } of votes) {
    if (statement.sequence <= state.executed) continue;
    const batch = state.batchOf(statement.digest) ?? [];
    for (const request of batch) ordered.add(state.seals.nameOf(request));
  }
  state.unordered.clear();
  for (const [name, each] of state.waiting) {
    each.ticks = 0;
    if (!ordered.has(name)) state.unordered.add(name);
  }
  executeCommitted(state);
}

export function nextView({ view }: PbftState): Term {
  return term(view + 1);
}
