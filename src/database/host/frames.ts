// Groups the messages of one flush into frames: one for each peer and lane, and one for each client.
// Large groups are split, so that every frame stays below the size limit.

import type { PeerEnvelope, PeerMessage } from '../../core/messages.ts';
import type { ControlRow } from '../../core/model/control-row.ts';
import type { ClusterId, ConnectionId, Lane, NodeId } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import { type Reply, type Result, requestBytes } from '../../core/model/operation.ts';
import { type PackedEntries, packedHeadBytes } from '../../core/model/packed-row.ts';
import { partBytes, siblingBytes, wireBytes } from '../../core/model/transaction.ts';
import type { PbftMessage } from '../../core/pbft/contract.ts';
import { decodePeerFrame, encodePeerFrame, type PeerHeader } from '../../foundation/wire/frame.ts';

/** A frame gets no more messages once it has about this size. */
const frameBytesWanted = 64 << 10;

/** With the small limit of a simulation, frames are closed earlier, so that the last message still fits. */
function isFull(bytes: number, frameBytesMax: number): boolean {
  return bytes >= Math.min(frameBytesWanted, frameBytesMax / 16);
}

export interface PeerBatch {
  readonly peer: NodeId;
  readonly lane: Lane;
  readonly messages: PeerMessage[];
}

export interface ReplyBatch {
  readonly connection: ConnectionId;
  readonly replies: Reply[];
}

export function packMessages(
  envelopes: readonly PeerEnvelope[],
  frameBytesMax: number = limits.nodeFrameBytesMax,
): PeerBatch[] {
  const slots: { readonly batch: PeerBatch; bytes: number }[] = [];
  for (const { to, lane, message } of envelopes) {
    let slot = slots.findLast(({ batch }) => batch.peer === to && batch.lane === lane);
    if (!slot || isFull(slot.bytes, frameBytesMax)) {
      slot = { batch: { peer: to, lane, messages: [] }, bytes: 0 };
      slots.push(slot);
    }
    slot.batch.messages.push(message);
    slot.bytes += messageBytes(message);
  }
  return slots.map(({ batch }) => batch);
}

export function packReplies(
  replies: readonly { readonly connection: ConnectionId; readonly reply: Reply }[],
  frameBytesMax: number = limits.nodeFrameBytesMax,
): ReplyBatch[] {
  if (replies.length === 0) return [];
  const batches: ReplyBatch[] = [];
  const open = new Map<ConnectionId, { batch: ReplyBatch; bytes: number }>();
  for (const { connection, reply } of replies) {
    let slot = open.get(connection);
    if (!slot || isFull(slot.bytes, frameBytesMax)) {
      slot = { batch: { connection, replies: [] }, bytes: 0 };
      open.set(connection, slot);
      batches.push(slot.batch);
    }
    slot.batch.replies.push(reply);
    slot.bytes += resultBytes(reply.result);
  }
  return batches;
}

const memberBytes = 256;

/** Estimates the encoded size. The estimate is close only for messages that can be large. */
function messageBytes(message: PeerMessage): number {
  switch (message.kind) {
    case 'group': {
      const inner = message.message;
      if (inner.kind === 'install-snapshot') return limits.snapshotChunkBytes;
      if (inner.kind !== 'append') return 32;
      return inner.entries.reduce((sum, entry) => sum + entry.size, 32);
    }
    case 'forward':
      return requestBytes(message.request);
    case 'pbft':
      return pbftBytes(message.message);
    case 'transaction': {
      const { message: inner } = message;
      if (inner.kind === 'prepare') return 256 + partBytes(inner.part);
      return inner.kind === 'voted' ? 256 + wireBytes(inner.values) : 256;
    }
    case 'forwarded':
      return resultBytes(message.reply.result);
    case 'membership':
      return 32 + 64 * message.message.rumours.length;
    case 'address-book':
      return 32 + memberBytes * (message.members.length + message.removed.length);
    case 'ask-release':
      return 32 + 32 * message.pending.length;
    case 'released':
      return 32 + 32 * message.merged.length;
    case 'propose-merge':
      return message.writes.reduce((sum, write) => sum + 128 + (write.value?.length ?? 0), 0);
    default:
      return 32;
  }
}

function pbftBytes(message: PbftMessage): number {
  switch (message.kind) {
    case 'pre-prepare':
    case 'batch':
      return message.batch.reduce((sum, request) => sum + requestBytes(request), 256);
    case 'relay':
      return requestBytes(message.request);
    case 'state':
      return limits.snapshotChunkBytes;
    // These contain many signatures.
    case 'view-change':
    case 'new-view':
      return frameBytesWanted;
    default:
      return 256;
  }
}

function resultBytes(result: Result): number {
  if (result.kind === 'read') return 96 + (result.value?.length ?? 0) + siblingBytes([result]);
  if (result.kind === 'conflicts' && result.conflicts.length > 0) return limits.scanBytesMax;
  if (result.kind === 'deleted') return 128 + (result.next?.length ?? 0);
  if (result.kind === 'records') return 128 + result.records.text.length;
  if (result.kind === 'scanned')
    return [result, ...(result.others ?? [])].reduce(
      (sum, { entries }) => sum + 128 + wireBytes(entries),
      result.packed ? packedBytes(result.packed) : 0,
    );
  if (result.kind === 'replica') return 4096 + (result.view?.value?.length ?? 0);
  if (result.kind === 'control')
    return rowBytes(result.row) + result.locks.length * limits.lockValueBytesMax;
  if (result.kind === 'transacted') return 256 + wireBytes(result.values);
  if (result.kind === 'changes')
    return [result, ...(result.others ?? [])].reduce(
      (sum, { changes }) => sum + 128 + wireBytes(changes),
      0,
    );
  return 128;
}

function packedBytes({ keys, rows }: PackedEntries): number {
  const valueBytes = rows.length - keys.length * packedHeadBytes;
  return wireBytes(keys.map((key) => ({ key, value: null }))) + valueBytes;
}

function rowBytes({ members, removed, placement }: ControlRow): number {
  const names = placement.reduce((count, nodes) => count + nodes.length, 0);
  return memberBytes * (members.length + removed.length) + 16 * names;
}

type Decoded = ReturnType<typeof decodePeerFrame>;

/** The maximum number of cached connections, including those from earlier processes of the peers. */
const connectionsMax = 64;

/**
 * Idle nodes only send each other identical "alive" frames. Encoding and decoding them once halves
 * the CPU time of an idle node.
 */
export class AliveFrames {
  readonly #clusterId: ClusterId;
  readonly #received = new Map<string, { readonly frame: Uint8Array; readonly decoded: Decoded }>();
  #sent: Buffer | null = null;

  constructor(clusterId: ClusterId) {
    this.#clusterId = clusterId;
  }

  /** `header` must be the same in every call. */
  encode(header: PeerHeader, messages: readonly PeerMessage[]): Buffer {
    if (!isOnlyAlive(messages)) return encodePeerFrame(header, messages);
    this.#sent ??= encodePeerFrame(header, messages);
    return this.#sent;
  }

  decode(frame: Uint8Array, connection: string): Decoded {
    const known = this.#received.get(connection);
    if (known?.frame.length === frame.length && Buffer.compare(known.frame, frame) === 0)
      return known.decoded;
    const decoded = decodePeerFrame(frame, { clusterId: this.#clusterId });
    if (decoded.kind === 'frame' && isOnlyAlive(decoded.messages)) {
      if (this.#received.size >= connectionsMax) this.#received.clear();
      this.#received.set(connection, { frame, decoded });
    }
    return decoded;
  }
}

function isOnlyAlive(messages: readonly PeerMessage[]): boolean {
  const message = messages[0];
  if (message?.kind !== 'alive' || messages.length > 1) return false;
  return message.wallMs === undefined && message.pressure === undefined;
}
