// Frames: what nodes and clients send to each other over a connection.

import { crc32 } from 'node:zlib';
import type { PeerMessage } from '../../core/messages.ts';
import { assert } from '../../core/model/assert.ts';
import { featureLevelOfThisBuild } from '../../core/model/control-row.ts';
import {
  type ClusterId,
  type Incarnation,
  incarnation,
  type NodeId,
  nodeId,
  type StorageId,
  storageId,
} from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { Reply, Request } from '../../core/model/operation.ts';
import { nowhere, refuse } from '../../core/model/refusal.ts';
import { reply, request } from './client-message.ts';
import { codecOf } from './codec.ts';
import { bufferOf, MalformedError, malformed, pack, unpack } from './msgpack.ts';
import { peerMessage } from './peer-message.ts';
import { RecentTexts } from './recent-texts.ts';
import { storageId as anyStorageId, count, list, listMax, node, struct } from './schema.ts';

/**
 * The checksum of frames and files: CRC-32 (IEEE 802.3). To continue a checksum, pass that of the preceding
 * bytes as `before`.
 */
export function checksum(bytes: Uint8Array, before = 0): number {
  return crc32(bytes, before);
}

// The header of every frame, and the checks that a received frame must pass first. Numbers are
// big-endian.
//
//   0 magic u32 │ 4 checksum u32 │ 8 protocol u16 │ 10 feature level u16 │ 12 kind u8 │ 13 header bytes u8
//   16 cluster id, 16 bytes │ 32 fields of the frame's kind │ then the body
//
// The checksum covers everything from byte 8. Magic, checksum and protocol version keep their places
// in all protocol versions, so that a node can always name the version that it does not speak.

/**
 * Nodes with different protocol versions cannot talk to each other. Prefer a new feature level to a new
 * version.
 */
export const protocolVersion = 1;
/** These numbers must never be changed or reused. */
export const frameKinds = { peer: 1, requests: 2, replies: 3, removal: 4 } as const;
/** The size of the part that all kinds share. */
const sharedHeaderBytes = 32;

const magic = 0x64737973;

/** Dropped frames are counted under these names, which never change. */
export const dropReasons = ['too-big', 'malformed', 'foreign-cluster', 'protocol-version'] as const;
type DropReason = (typeof dropReasons)[number];

interface Dropped {
  readonly kind: 'dropped';
  readonly reason: DropReason;
  /** A message for people. */
  readonly detail: string;
}

interface Expected {
  readonly clusterId: ClusterId;
  /** The frame kinds to accept. A frame of any other kind is dropped as malformed. */
  readonly kinds: readonly number[];
}

/** Writes the shared header into a frame that is otherwise complete. */
export function sealFrame(
  frame: Buffer,
  header: {
    readonly clusterId: ClusterId;
    readonly kind: number;
    /** The offset of the body. */
    readonly headerBytes: number;
  },
): Buffer {
  frame.writeUInt32BE(magic, 0);
  frame.writeUInt16BE(protocolVersion, 8);
  frame.writeUInt16BE(featureLevelOfThisBuild, 10);
  frame.writeUInt8(header.kind, 12);
  frame.writeUInt8(header.headerBytes, 13);
  frame.writeUInt16BE(0, 14);
  writeUuid(frame, header.clusterId, 16);
  frame.writeUInt32BE(checksum(frame.subarray(8)), 4);
  return frame;
}

/**
 * Checks the shared header, then calls `read` with the offset of the body. Never throws because of
 * the bytes: if `read` throws MalformedError, the whole frame is dropped.
 */
function openFrame<Frame>(
  bytes: Uint8Array,
  expected: Expected,
  read: (frame: Buffer, bodyAt: number) => Frame,
): Frame | Dropped {
  const isFromClient = expected.kinds.includes(frameKinds.requests);
  const bytesMax = isFromClient ? limits.frameBytesMax : limits.nodeFrameBytesMax;
  if (bytes.length > bytesMax) {
    return dropped('too-big', `${bytes.length} bytes, at most ${bytesMax} are allowed`);
  }
  const frame = bufferOf(bytes);
  try {
    return whyDropped(frame, expected) ?? read(frame, frame.readUInt8(13));
  } catch (error) {
    if (error instanceof MalformedError) return dropped('malformed', error.message);
    throw error;
  }
}

function whyDropped(frame: Buffer, expected: Expected): Dropped | null {
  if (frame.length < sharedHeaderBytes) return malformed('frame', '32 bytes of header', frame);
  if (frame.readUInt32BE(0) !== magic) return malformed('frame', 'the magic number', frame);
  const version = frame.readUInt16BE(8);
  if (version !== protocolVersion) {
    return dropped('protocol-version', `expected version ${protocolVersion}, found ${version}`);
  }
  if (frame.readUInt32BE(4) !== checksum(frame.subarray(8))) {
    return malformed('frame', 'a matching checksum', frame);
  }
  const cluster = uuids.read(frame, 16, 32);
  if (cluster !== expected.clusterId) return dropped('foreign-cluster', `from cluster ${cluster}`);
  const kind = kindOf(frame);
  if (!expected.kinds.includes(kind)) {
    return malformed('frame kind', expected.kinds.join(' or '), kind);
  }
  const bodyAt = frame.readUInt8(13);
  return bodyAt >= sharedHeaderBytes && bodyAt < frame.length
    ? null
    : malformed('header length', 'an offset inside the frame', bodyAt);
}

function kindOf(frame: Buffer): number {
  return frame.readUInt8(12);
}

function dropped(reason: DropReason, detail: string): Dropped {
  return { kind: 'dropped', reason, detail };
}

/** The bytes of recent UUIDs. Every frame contains two, which are nearly always the same. */
const uuidBytes = new Map<string, Buffer>();
const uuidsMax = 64;

/** `uuid` must be a UUID. */
function writeUuid(target: Buffer, uuid: string, offset: number): void {
  let bytes = uuidBytes.get(uuid);
  if (bytes === undefined) {
    bytes = Buffer.from(uuid.replaceAll('-', ''), 'hex');
    assert(bytes.length === 16 && uuid.length === 36, `a UUID, not ${uuid}`);
    if (uuidBytes.size >= uuidsMax) uuidBytes.clear();
    uuidBytes.set(uuid, bytes);
  }
  target.set(bytes, offset);
}

/** Decodes 16 bytes to a lowercase UUID, and caches recent results. */
const uuids = new RecentTexts((bytes) => {
  const hex = bytes.toString('hex');
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
});

// Frames between nodes: the sender, then any number of messages. If one message is malformed, the whole
// frame is dropped: skipping a message would change the order of the others.
//
//   32 storage id, 16 bytes │ 48 incarnation u32 │ 52 bytes received f64 │ 60 name length u8 │ 61 name
//
// A removal notice is a frame of its own kind, because its receiver is no longer a member.

const nameAt = 61;
const names = new RecentTexts((bytes) => bytes.toString('latin1'));
const kinds = [frameKinds.peer, frameKinds.removal];
const messageLists = codecOf(list(peerMessage, listMax));
const removals = codecOf(struct<Pick<RemovalNotice, 'removed'>>({ removed: anyStorageId }));

/** The sender, in every frame. */
export interface PeerHeader {
  readonly clusterId: ClusterId;
  readonly sender: NodeId;
  readonly storageId: StorageId;
  readonly incarnation: Incarnation;
  /** Bytes of frames that the sender has received from the receiver, for flow control. */
  readonly receivedBytes?: number;
}

interface ReceivedPeerHeader extends PeerHeader {
  readonly receivedBytes: number;
  readonly featureLevel: number;
}

interface PeerFrame {
  readonly kind: 'frame';
  readonly header: ReceivedPeerHeader;
  readonly messages: readonly PeerMessage[];
}

/** The node with the storage id `removed` is no longer a member of the cluster. */
export interface RemovalNotice {
  readonly kind: 'removal';
  readonly header: ReceivedPeerHeader;
  readonly removed: StorageId;
}

export function encodePeerFrame(header: PeerHeader, messages: readonly PeerMessage[]): Buffer {
  return sealPeerFrame(header, frameKinds.peer, messageLists.write(messages));
}

export function encodeRemovalNotice(header: PeerHeader, removed: StorageId): Buffer {
  return sealPeerFrame(header, frameKinds.removal, removals.write({ removed }));
}

function sealPeerFrame(header: PeerHeader, kind: number, body: unknown): Buffer {
  const { clusterId, sender } = header;
  const headerBytes = nameAt + sender.length;
  const frame = pack(body, headerBytes);
  writeUuid(frame, header.storageId, 32);
  frame.writeUInt32BE(header.incarnation, 48);
  frame.writeDoubleBE(header.receivedBytes ?? 0, 52);
  frame.writeUInt8(sender.length, 60);
  for (let at = 0; at < sender.length; at++) frame[nameAt + at] = sender.charCodeAt(at);
  return sealFrame(frame, { clusterId, kind, headerBytes });
}

/** Never throws. Values in the messages are slices of `frame`, unless they are stored. */
export function decodePeerFrame(
  frame: Uint8Array,
  { clusterId }: { readonly clusterId: ClusterId },
): PeerFrame | RemovalNotice | Dropped {
  return openFrame(frame, { clusterId, kinds }, (bytes, bodyAt): PeerFrame | RemovalNotice => {
    const header = readPeerHeader(bytes, bodyAt, clusterId);
    const body = unpack(bytes, bodyAt);
    return kindOf(bytes) === frameKinds.peer
      ? { kind: 'frame', header, messages: messageLists.read(body, 'messages') }
      : { kind: 'removal', header, ...removals.read(body, 'removal') };
  });
}

/** The name in the header, unchecked; null if the frame is too short to have one. */
export function senderOfFrame(frame: Uint8Array): NodeId | null {
  const nameEnd = nameAt + (frame[nameAt - 1] ?? 0);
  if (frame.length < nameEnd) return null;
  return nodeId(names.read(frame, nameAt, nameEnd));
}

function readPeerHeader(frame: Buffer, bodyAt: number, clusterId: ClusterId): ReceivedPeerHeader {
  if (bodyAt < nameAt) return malformed('peer header', 'a sender', frame);
  const nameEnd = nameAt + frame.readUInt8(60);
  if (nameEnd > bodyAt) {
    return malformed('peer header', 'a name that ends before the body', nameEnd);
  }
  return {
    clusterId,
    sender: node.read(names.read(frame, nameAt, nameEnd), 'sender'),
    storageId: storageId(uuids.read(frame, 32, 48)),
    incarnation: incarnation(frame.readUInt32BE(48)),
    receivedBytes: count.read(frame.readDoubleBE(52), 'receivedBytes'),
    featureLevel: frame.readUInt16BE(10),
  };
}

// Frames between a client and a node: requests in one direction, replies in the other. A frame of
// requests also acknowledges large replies, so that a node can stop sending to a client that does
// not read:
//
//   the shared header, 32 bytes │ 32 bytes read u32 │ 36 requests
//
// A node answers a frame of another protocol version with an empty frame of replies. The client
// then finds the difference in its header, and can report it.

const requestsHeaderBytes = sharedHeaderBytes + 4;
const requestCodec = codecOf(request);
const replyLists = codecOf(list(reply, listMax));

interface RequestFrame {
  readonly kind: 'frame';
  readonly requests: readonly Request[];
  /**
   * The bytes of large replies (`limits.countedReplyBytes` or more) that the client has read since its
   * previous frame.
   */
  readonly bytesRead: number;
  /** Replies to malformed requests. The other requests in the frame are not affected. */
  readonly refusals: readonly Reply[];
}

interface ReplyFrame {
  readonly kind: 'frame';
  readonly replies: readonly Reply[];
}

export function encodeRequests(frame: {
  readonly clusterId: ClusterId;
  readonly requests: readonly Request[];
  readonly bytesRead?: number;
}): Buffer {
  const { clusterId, requests, bytesRead = 0 } = frame;
  const packed = pack(requests.map(requestCodec.write), requestsHeaderBytes);
  packed.writeUInt32BE(bytesRead, sharedHeaderBytes);
  const headerBytes = requestsHeaderBytes;
  return sealFrame(packed, { clusterId, kind: frameKinds.requests, headerBytes });
}

/** Never throws. */
export function decodeRequests(
  frame: Uint8Array,
  { clusterId }: { readonly clusterId: ClusterId },
): RequestFrame | Dropped {
  return openFrame(frame, { clusterId, kinds: [frameKinds.requests] }, (bytes, bodyAt) => {
    const requests: Request[] = [];
    const refusals: Reply[] = [];
    const body = unpack(bytes, bodyAt);
    if (!Array.isArray(body)) return malformed('requests', 'a list', body);
    for (const fields of body) {
      const one = requestOrRefusal(fields);
      if ('operation' in one) requests.push(one);
      else refusals.push(one);
    }
    const bytesRead = bodyAt >= requestsHeaderBytes ? bytes.readUInt32BE(sharedHeaderBytes) : 0;
    return { kind: 'frame', requests, bytesRead, refusals };
  });
}

/** Throws MalformedError if the request has no id to reply to. */
function requestOrRefusal(fields: unknown): Request | Reply {
  try {
    return requestCodec.read(fields, 'request');
  } catch (error) {
    if (!(error instanceof MalformedError) || !Array.isArray(fields)) throw error;
    const { message } = error;
    const result = refuse({ reason: 'invalid', effect: 'none', message, reach: nowhere });
    return { id: count.read(fields[0], 'id'), result };
  }
}

export function encodeReplies(frame: {
  readonly clusterId: ClusterId;
  readonly replies: readonly Reply[];
}): Buffer {
  const { clusterId, replies } = frame;
  const packed = pack(replyLists.write(replies), sharedHeaderBytes);
  const headerBytes = sharedHeaderBytes;
  return sealFrame(packed, { clusterId, kind: frameKinds.replies, headerBytes });
}

/** Never throws. Values in the replies are slices of `frame`. */
export function decodeReplies(
  frame: Uint8Array,
  { clusterId }: { readonly clusterId: ClusterId },
): ReplyFrame | Dropped {
  return openFrame(frame, { clusterId, kinds: [frameKinds.replies] }, (bytes, bodyAt) => ({
    kind: 'frame',
    replies: replyLists.read(unpack(bytes, bodyAt), 'replies'),
  }));
}
