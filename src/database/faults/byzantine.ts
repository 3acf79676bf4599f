// Forges the messages of a corrupt node. A forged value has the same length as the true one, so that flow
// control, which counts bytes, stays correct.

import type { PeerMessage } from '../../core/messages.ts';
import type { Member } from '../../core/model/control-row.ts';
import {
  type ClusterId,
  compareIds,
  type LogIndex,
  logIndex,
  type NodeId,
  term,
} from '../../core/model/ids.ts';
import type { Request } from '../../core/model/operation.ts';
import type { Random } from '../../core/model/random.ts';
import type {
  Batch,
  Checkpoint,
  Digest,
  PbftVote,
  Signed,
  Statement,
  ViewChange,
} from '../../core/model/statement.ts';
import type { PbftMessage } from '../../core/pbft/contract.ts';
import type { Corruption } from '../../foundation/faults/fault.ts';
import type { NetworkEffect } from '../../foundation/faults/kinds.ts';
import type { Transport } from '../../foundation/io.ts';
import {
  decodePeerFrame,
  decodeReplies,
  encodePeerFrame,
  encodeReplies,
} from '../../foundation/wire/frame.ts';
import { type Seals, StateDigest } from '../../foundation/wire/seals.ts';

/** How a corrupt node changes its messages to other nodes. Depends on the consensus algorithm. */
export interface Forge {
  /** The message as a liar would send it, signed again by this node. */
  lie(message: PeerMessage): PeerMessage;
  /** The message with a wrong signature; null: it has none. */
  spoil(message: PeerMessage): PeerMessage | null;
}

/** Forges the values in log entries. Raft followers trust their leader, so there are no signatures to fix. */
export const raftForge: Forge = {
  lie(message) {
    if (message.kind !== 'group' || message.message.kind !== 'append') return message;
    const entries = withLies(message.message.entries);
    return { ...message, message: { ...message.message, entries } };
  },
  spoil: () => null,
};

/**
 * Returns a copy in which every byte array is falsified. In replies and log entries, these are all values
 * of keys.
 */
function withLies<Data>(data: Data): Data {
  return changed(data) as Data;
}

function changed(data: unknown): unknown {
  if (data instanceof Uint8Array) return lieAbout(data);
  if (Array.isArray(data)) return data.map(changed);
  if (typeof data !== 'object' || data === null) return data;
  return Object.fromEntries(Object.entries(data).map(([name, field]) => [name, changed(field)]));
}

/** Digits, capital letters and small letters in ASCII. */
const ranges = [
  [0x30, 0x39],
  [0x41, 0x5a],
  [0x61, 0x7a],
] as const;
const rangeOf = (byte: number) => ranges.find(([first, last]) => first <= byte && byte <= last);

/**
 * Falsifies a value by incrementing its first ASCII digit or letter: 100 becomes 200, and Alice becomes
 * Blice. All corrupt nodes tell the same lie.
 */
export function lieAbout(value: Uint8Array): Uint8Array {
  const lie = Buffer.from(value);
  const found = lie.findIndex((byte) => rangeOf(byte) !== undefined);
  const at = found < 0 ? lie.length - 1 : found;
  const byte = lie[at];
  if (byte === undefined) return lie;
  const [first, last] = rangeOf(byte) ?? [];
  // The lowest bit of the last byte can change without making the text invalid.
  if (first === undefined) lie[at] = byte ^ 1;
  else lie[at] = byte === last ? first : byte + 1;
  return lie;
}

// The code below forges the messages of a corrupt PBFT node. It signs them with the node's real key, so only
// the rules of the protocol can expose them. Each kind of lie tests one rule: a node that skips that rule
// ends up with a different state than the others.

/** The number of forged batches that the corrupt node remembers. */
const toldMax = 1000;
/** How far ahead of the truth the liar claims to be. */
const exaggeration = 100;
/** One in this many proposals is sent unchanged. */
const honestEvery = 5;

type PrePrepare = Extract<PbftMessage, { readonly kind: 'pre-prepare' }>;
type StatePart = Extract<PbftMessage, { readonly kind: 'state' }>;

export class PbftForge implements Forge {
  readonly #seals: Seals;
  readonly #self: NodeId;
  /** The digest of the forged batch at each view and sequence number, so that later votes can match it. */
  readonly #told = new Map<string, Digest>();
  readonly #emptyState = new StateDigest().value(logIndex(0));
  /** Counters for rotating through the different kinds of forgery. */
  #proofs = 0;
  #states = 0;
  #proposals = 0;

  constructor(seals: Seals, self: NodeId) {
    this.#seals = seals;
    this.#self = self;
  }

  lie(message: PeerMessage): PeerMessage {
    return message.kind === 'pbft' ? { ...message, message: this.#lie(message.message) } : message;
  }

  spoil(message: PeerMessage): PeerMessage | null {
    if (message.kind !== 'pbft' || !('signed' in message.message)) return null;
    const { signed } = message.message;
    const signatures = signed.signatures.map(({ node, bytes }) => {
      const wrong = Uint8Array.from(bytes);
      wrong[0] = (wrong[0] ?? 0) ^ 1;
      return { node, bytes: wrong };
    });
    const spoiled = { ...message.message, signed: { ...signed, signatures } } as PbftMessage;
    return { ...message, message: spoiled };
  }

  #lie(message: PbftMessage): PbftMessage {
    switch (message.kind) {
      case 'pre-prepare':
        return this.#prePrepare(message);
      case 'prepare':
      case 'commit': {
        const { statement } = message.signed;
        const digest = this.#told.get(placeOf(statement)) ?? this.#seals.digestOf([]);
        return { ...message, signed: this.#signed<PbftVote>({ ...statement, digest }) };
      }
      case 'checkpoint':
        return { ...message, signed: this.#checkpoint(message.signed) };
      case 'view-change':
        return { ...message, signed: this.#viewChange(message.signed.statement) };
      case 'new-view':
        return { ...message, signed: this.#signed({ ...message.signed.statement, votes: [] }) };
      case 'progress': {
        const { executed, stable } = message;
        return { ...message, executed: farFrom(executed), stable: farFrom(stable) };
      }
      case 'relay':
        return { ...message, request: withLie(message.request) };
      case 'batch':
        return { ...message, batch: message.batch.slice(1) };
      case 'state':
        return this.#state(message);
      default:
        return message;
    }
  }

  /**
   * Forges a proposal. The sequence number selects the kind of lie, so all deceived nodes get the same one.
   * Some proposals are sent unchanged, so that a node may get both a forged and the true batch, which tests
   * that it remembers its first vote.
   */
  #prePrepare(message: PrePrepare): PrePrepare {
    this.#proposals += 1;
    if (this.#proposals % honestEvery === 0) return message;
    const { statement } = message.signed;
    const kind = statement.sequence % 4;
    // Keep the signed digest of the true batch, but send a different batch.
    if (kind === 0) return { ...message, batch: message.batch.slice(1) };
    const batch: Batch = kind === 1 ? message.batch.slice(1) : message.batch.map(withLie);
    const digest = this.#seals.digestOf(batch);
    if (this.#told.size >= toldMax) this.#told.clear();
    this.#told.set(placeOf(statement), digest);
    return { ...message, signed: this.#signed({ ...statement, digest }), batch };
  }

  #checkpoint({ statement, signatures }: Signed<Checkpoint>): Signed<Checkpoint> {
    const digest = this.#emptyState;
    if (signatures.length > 1) return this.#proof({ ...statement, digest }, signatures);
    return this.#signed({ ...statement, digest });
  }

  /** Forges a view change: it hides the prepared batches, or claims that they were empty. */
  #viewChange(statement: ViewChange): Signed<ViewChange> {
    const view = term(statement.view - 1);
    const digest = this.#seals.digestOf([]);
    const invented = statement.prepared.map((proof) =>
      this.#proof<PbftVote>({ ...proof.statement, view, digest }, proof.signatures),
    );
    return this.#signed({ ...statement, prepared: statement.view % 2 === 0 ? invented : [] });
  }

  /**
   * Forges a state transfer: wrong values, wrong rows before the true ones, or a false proof that the state
   * is empty.
   */
  #state(message: StatePart): StatePart {
    const { statement, signatures } = message.proof;
    this.#states += 1;
    if (message.chunk > 0 || this.#states % 4 === 0) {
      const wrong = withLies(message.rows);
      return { ...message, rows: this.#states % 8 === 0 ? wrong : [...wrong, ...message.rows] };
    }
    const proof = this.#proof({ ...statement, digest: this.#emptyState, rows: 0 }, signatures);
    return { ...message, proof, applied: logIndex(0), rows: [] };
  }

  /**
   * Forges a proof, in one of three ways in turn: with signatures that belong to a different statement, with
   * only this node's signature, or with that signature repeated.
   */
  #proof<Made extends Statement>(statement: Made, signatures: Signed['signatures']): Signed<Made> {
    this.#proofs += 1;
    if (this.#proofs % 3 === 0) return { statement, signatures };
    const own = this.#signed(statement);
    if (this.#proofs % 3 === 1) return own;
    return { statement, signatures: signatures.flatMap(() => own.signatures) };
  }

  #signed<Made extends Statement>(statement: Made): Signed<Made> {
    const bytes = this.#seals.sign(statement);
    return { statement, signatures: [{ node: this.#self, bytes }] };
  }
}

function placeOf({ view, sequence }: PbftVote): string {
  return `${view}/${sequence}`;
}

function farFrom(index: LogIndex): LogIndex {
  return logIndex(index + exaggeration);
}

/** Changes a request, so that it no longer matches its client's signature. */
function withLie(request: Request): Request {
  return { ...request, operation: withLies(request.operation) };
}

// The code below makes a node corrupt (a Byzantine fault; Lamport, Shostak and Pease 1982) by changing its
// outgoing frames. The node itself follows the protocol. For the fault `silent`, only replies to clients are
// dropped here; links.ts drops the frames to other nodes.

/** The probability that an old frame is sent again together with a new one. */
const replayShare = 1 / 3;
const replayedMax = 100;
/** Larger frames are not kept, which limits the memory to a few megabytes for each peer. */
const replayedBytesMax = 64 << 10;

export type SentFrame = Parameters<Transport['sendToPeer']>[0];

interface ByzantineSenderOptions {
  readonly self: NodeId;
  readonly clusterId: ClusterId;
  readonly random: Random;
  readonly members: readonly Pick<Member, 'node'>[];
  readonly forge: Forge;
}

export class ByzantineSender {
  readonly #options: ByzantineSenderOptions;
  /** The latest frames to each peer, oldest first. */
  readonly #sent = new Map<NodeId, SentFrame[]>();
  #hows: ReadonlySet<Corruption> = new Set();
  /** Every second peer, by name. An equivocating node lies to these, and not to the others. */
  #deceived: readonly NodeId[] = [];

  constructor(options: ByzantineSenderOptions) {
    this.#options = options;
    this.setMembers(options.members);
  }

  setMembers(members: ByzantineSenderOptions['members']): void {
    const names = new Set(members.map(({ node }) => node));
    names.delete(this.#options.self);
    this.#deceived = [...names].sort(compareIds).filter((_, at) => at % 2 === 0);
  }

  change(effects: readonly NetworkEffect[]): void {
    const own = effects.filter((effect) => effect.kind === 'corrupt');
    const { self } = this.#options;
    this.#hows = new Set(own.filter(({ node }) => node === self).map(({ how }) => how));
    if (!this.#hows.has('replay')) this.#sent.clear();
  }

  /** What a client receives instead of this frame; null: nothing. */
  toClient(frame: Uint8Array): Uint8Array | null {
    if (this.#hows.has('silent')) return null;
    if (!this.#hows.has('wrong-value')) return frame;
    const { clusterId } = this.#options;
    const decoded = decodeReplies(frame, { clusterId });
    if (decoded.kind === 'dropped') return frame;
    return encodeReplies({ clusterId, replies: withLies(decoded.replies) });
  }

  /** What a peer receives instead of this frame. */
  toPeer(sent: SentFrame): readonly SentFrame[] {
    let { frame } = sent;
    const isDeceived = this.#hows.has('equivocate') && this.#deceived.includes(sent.peer);
    if (isDeceived) frame = this.#forged(frame);
    if (this.#hows.has('bad-signature')) frame = this.#spoiled(frame);
    const forged = { ...sent, frame };
    return this.#hows.has('replay') ? [forged, ...this.#replayed(forged)] : [forged];
  }

  #forged(frame: Uint8Array): Uint8Array {
    const decoded = decodePeerFrame(frame, this.#options);
    if (decoded.kind !== 'frame') return frame;
    const { forge } = this.#options;
    return encodePeerFrame(
      decoded.header,
      decoded.messages.map((message) => forge.lie(message)),
    );
  }

  /**
   * Breaks the signatures in a frame and drops its unsigned messages. A frame without signed messages gets
   * a wrong checksum instead.
   */
  #spoiled(frame: Uint8Array): Uint8Array {
    const decoded = decodePeerFrame(frame, this.#options);
    if (decoded.kind !== 'frame') return damaged(frame);
    const { forge } = this.#options;
    const spoiled = decoded.messages.flatMap((message) => forge.spoil(message) ?? []);
    return spoiled.length === 0 ? damaged(frame) : encodePeerFrame(decoded.header, spoiled);
  }

  /** Remembers the frame. Returns an earlier one now and then. */
  #replayed(sent: SentFrame): readonly SentFrame[] {
    const { random } = this.#options;
    const earlier = this.#sent.get(sent.peer) ?? [];
    this.#sent.set(sent.peer, earlier);
    const isRepeating = earlier.length > 0 && random.chance(replayShare);
    const old = isRepeating ? earlier[random.below(earlier.length)] : undefined;
    if (sent.frame.length <= replayedBytesMax) earlier.push(sent);
    if (earlier.length > replayedMax) earlier.shift();
    return old === undefined ? [] : [old];
  }
}

/** The frame with a checksum that does not match. */
function damaged(frame: Uint8Array): Uint8Array {
  const copy = Uint8Array.from(frame);
  const last = copy.length - 1;
  copy[last] = (copy[last] ?? 0) ^ 1;
  return copy;
}
