// Checks signed statements. A proof has the signatures of a quorum: 2f + 1 of 3f + 1 nodes, of which at
// least f + 1 are honest, so two proofs always have an honest node in common.

import type { LogIndex, NodeId, Term } from '../model/ids.ts';
import type {
  Checkpoint,
  Digest,
  NewView,
  PbftVote,
  Signed,
  Statement,
  ViewChange,
} from '../model/statement.ts';
import type { Seals } from './contract.ts';

/**
 * The size of the cache of verified signatures. Most proofs consist of votes that the node has already
 * seen.
 */
const checkedMax = 4096;

/** What a new view begins with. */
export interface ViewStart {
  readonly stable: Signed<Checkpoint> | null;
  /** The batches that may have been committed, without gaps. null: certainly none was. */
  readonly places: readonly { readonly sequence: number; readonly digest: Digest | null }[];
}

/** Verifies signatures and proofs, and caches the results. */
export class Proofs {
  readonly #seals: Seals;
  readonly #members: ReadonlySet<NodeId>;
  readonly quorum: number;
  readonly #checked = new Set<string>();

  constructor(options: { seals: Seals; members: readonly NodeId[]; quorum: number }) {
    this.#seals = options.seals;
    this.#members = new Set(options.members);
    this.quorum = options.quorum;
  }

  /** True when the statement has the valid signature of this node and no other. */
  isFrom(node: NodeId, { statement, signatures }: Signed): boolean {
    const [signature] = signatures;
    if (signature?.node !== node || signatures.length !== 1) return false;
    return this.#isValid(node, statement, signature.bytes);
  }

  /** True if at least `signers` different nodes have validly signed the statement. */
  isProof({ statement, signatures }: Signed, signers = this.quorum): boolean {
    const nodes = new Set(signatures.map(({ node }) => node));
    if (nodes.size < signers || nodes.size < signatures.length) return false;
    return signatures.every(({ node, bytes }) => this.#isValid(node, statement, bytes));
  }

  /** True if a view change includes valid proofs for its checkpoint and for all its prepared batches. */
  isJustified({ statement: { stable, prepared, view } }: Signed<ViewChange>): boolean {
    if (stable !== null && !this.isProof(stable)) return false;
    let last: number = stable?.statement.sequence ?? 0;
    for (const proof of prepared) {
      const vote = proof.statement;
      if (vote.kind !== 'prepare' || vote.sequence <= last || vote.view >= view) return false;
      if (!this.isProof(proof)) return false;
      last = vote.sequence;
    }
    return true;
  }

  /** True if a quorum has joined the view, and the view begins as their view changes require. */
  isLegitimate({ view, changes, votes }: NewView, primary: NodeId, empty: Digest): boolean {
    const nodes = new Set(changes.map(({ signatures }) => signatures[0]?.node));
    if (nodes.size < this.quorum || nodes.size < changes.length) return false;
    const areJoining = changes.every((change) => {
      const [signature] = change.signatures;
      const isForView = change.statement.view === view && signature !== undefined;
      return isForView && this.isFrom(signature.node, change) && this.isJustified(change);
    });
    if (!areJoining) return false;
    const { places } = viewStartOf(changes);
    return (
      places.length === votes.length &&
      votes.every((vote, i) => {
        const { sequence, digest } = places[i] ?? { sequence: -1, digest: null };
        const { statement } = vote;
        const isSame = statement.sequence === sequence && statement.digest === (digest ?? empty);
        const isOfView = statement.kind === 'prepare' && statement.view === view;
        return isSame && isOfView && this.isFrom(primary, vote);
      })
    );
  }

  #isValid(node: NodeId, statement: Statement, signature: Uint8Array): boolean {
    if (!this.#members.has(node)) return false;
    const name = nameOf(node, statement, signature);
    if (name !== null && this.#checked.has(name)) return true;
    if (!this.#seals.isSignedBy(node, statement, signature)) return false;
    if (name !== null) {
      if (this.#checked.size >= checkedMax) this.#checked.clear();
      this.#checked.add(name);
    }
    return true;
  }
}

/**
 * The cache key of a signature. View changes are not cached, because only short statements recur in proofs.
 */
function nameOf(node: NodeId, statement: Statement, signature: Uint8Array): string | null {
  if (statement.kind === 'view-change' || statement.kind === 'new-view') return null;
  const view: Term | null = 'view' in statement ? statement.view : null;
  const rows = 'rows' in statement ? statement.rows : null;
  const { kind, sequence, digest } = statement;
  return `${node} ${kind} ${view} ${sequence} ${digest} ${rows} ${signature}`;
}

/** Computes how a new view begins. Every node derives the same result from the same view changes. */
export function viewStartOf(changes: readonly Signed<ViewChange>[]): ViewStart {
  let stable: Signed<Checkpoint> | null = null;
  const latest = new Map<LogIndex, PbftVote>();
  for (const { statement } of changes) {
    if (sequenceOf(statement.stable) > sequenceOf(stable)) stable = statement.stable;
    for (const { statement: vote } of statement.prepared) {
      const known = latest.get(vote.sequence);
      if (known === undefined || known.view < vote.view) latest.set(vote.sequence, vote);
    }
  }
  const first = sequenceOf(stable) + 1;
  const last = Math.max(0, ...latest.keys());
  const places = Array.from({ length: Math.max(0, last - first + 1) }, (_, i) => {
    const sequence = (first + i) as LogIndex;
    return { sequence, digest: latest.get(sequence)?.digest ?? null };
  });
  return { stable, places };
}

export function sequenceOf(checkpoint: Signed<Checkpoint> | null): number {
  return checkpoint?.statement.sequence ?? 0;
}
