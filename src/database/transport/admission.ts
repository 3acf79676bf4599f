// Decides whose connections and frames a node accepts. ZeroMQ checks the key of a peer only when it
// connects. So every frame is checked as well: its routing id contains the name of the sender, and a
// hash of the key with which it has connected.

import { createHash, randomUUID } from 'node:crypto';
import type { Member } from '../../core/model/control-row.ts';
import { type NodeId, nodeId } from '../../core/model/ids.ts';
import { bindAuthenticationSocket, type Reply, receiveAll, socketEnd } from './zeromq.ts';

/** `NAME/KEYHASH-INSTANCE`. */
const routingIdPattern = /^([^/]+)\/([0-9a-f]{12})-[^/-]+$/;
const keyHashLetters = 12;
const replacedMax = 64;

/** Identifies a process among those of the same node. */
export function newInstance(): string {
  return randomUUID().slice(0, 8);
}

export function routingIdOf(options: {
  readonly node: NodeId;
  readonly publicKey: string;
  readonly instance: string;
}): string {
  return `${options.node}/${keyHashOf(options.publicKey)}-${options.instance}`;
}

/** Returns null for an invalid routing id. */
export function senderOf(
  routingId: string,
): { readonly node: NodeId; readonly keyHash: string } | null {
  const [, name, keyHash = ''] = routingIdPattern.exec(routingId) ?? [];
  return name === undefined ? null : { node: nodeId(name), keyHash };
}

export function keyHashOf(publicKey: string): string {
  return createHash('sha256').update(publicKey).digest('hex').slice(0, keyHashLetters);
}

export class Admission {
  readonly #clientKey: string;
  readonly #peerKeys = new Set<string>();
  readonly #clientKeys = new Set<string>();
  readonly #keyHashes = new Map<NodeId, string>();

  /** `clientKey` is the public key of all clients. Members can connect as clients, too. */
  constructor(clientKey: string) {
    this.#clientKey = clientKey;
  }

  /** The public keys that may connect. This set changes with the members. */
  get peerKeys(): ReadonlySet<string> {
    return this.#peerKeys;
  }

  get clientKeys(): ReadonlySet<string> {
    return this.#clientKeys;
  }

  setMembers(members: readonly Member[]): void {
    const keys = members.map(({ publicKey }) => publicKey);
    replaceAll(this.#peerKeys, keys);
    replaceAll(this.#clientKeys, [...keys, this.#clientKey]);
    this.#keyHashes.clear();
    for (const { node, publicKey } of members) this.#keyHashes.set(node, keyHashOf(publicKey));
  }

  /** Returns true if the sender is a member, and has connected with its current key. */
  admits(routingId: string): boolean {
    const sender = senderOf(routingId);
    return sender !== null && sender.keyHash === this.#keyHashes.get(sender.node);
  }
}

/**
 * Accepts frames only from the newest process of each node. Each process has its own routing id, because an
 * old and a new process with the same id would keep taking the connection from each other.
 */
export class NewestInstances {
  readonly #nodes = new Map<string, { current: string; readonly replaced: string[] }>();

  /** Returns false if a newer process of the same node has sent a frame. */
  admits(routingId: string): boolean {
    const name = routingId.slice(0, routingId.lastIndexOf('/'));
    const node = this.#nodes.get(name);
    if (node === undefined) this.#nodes.set(name, { current: routingId, replaced: [] });
    else if (node.current !== routingId) {
      if (node.replaced.includes(routingId)) return false;
      node.replaced.push(node.current);
      if (node.replaced.length > replacedMax) node.replaced.shift();
      node.current = routingId;
    }
    return true;
  }
}

function replaceAll(set: Set<string>, values: Iterable<string>): void {
  set.clear();
  for (const value of values) set.add(value);
}

interface Domain {
  /** Unique in this process; the `zapDomain` of the server sockets. */
  readonly name: string;
  readonly allowedKeys: ReadonlySet<string>;
  readonly onRejected: (address: string) => void;
  /** Asked when a key is allowed. Default: always. */
  readonly hasRoom?: (() => boolean) | undefined;
}

const domains = new Map<string, Domain>();
let authenticator: { readonly socket: Reply; readonly end: Promise<void> } | null = null;
/** Resolves when the previous authentication socket has ended, so that its address is free again. */
let previousEnd: Promise<void> = Promise.resolve();

/**
 * Registers a domain, which is the set of public keys that may connect to a server socket. ZeroMQ checks
 * every new connection by asking a single authentication socket per process (ZeroMQ RFC 27, ZAP), which this
 * starts if necessary. Call it before the domain's sockets are bound.
 */
export async function addDomain(domain: Domain): Promise<void> {
  domains.set(domain.name, domain);
  await previousEnd;
  if (domains.size > 0) authenticator ??= newAuthenticator();
}

/** Must be called after the sockets of the domain are closed. */
export async function removeDomain(name: string): Promise<void> {
  domains.delete(name);
  if (domains.size > 0 || authenticator === null) return;
  const { socket, end } = authenticator;
  authenticator = null;
  previousEnd = end;
  socket.close();
  await end;
}

function newAuthenticator(): { readonly socket: Reply; readonly end: Promise<void> } {
  const socket = bindAuthenticationSocket();
  receiveAll(socket, (request) => {
    // If no reply can be sent, ZeroMQ rejects the connection (`zapEnforceDomain`).
    socket.send(replyTo(request)).catch(() => socket.close());
  });
  return { socket, end: socketEnd(socket) };
}

/** A request has: version, request id, domain, address, identity, mechanism, key. */
function replyTo(request: readonly Buffer[]): (string | Buffer)[] {
  const [, id, name, address, , mechanism, key] = request;
  const domain = domains.get(String(name));
  const hasKey = String(mechanism) === 'CURVE' && key !== undefined && key.length === 32;
  const isAllowed = hasKey && domain?.allowedKeys.has(encodeZ85(key)) === true;
  if (!isAllowed) domain?.onRejected(String(address));
  const [code, text] = isAllowed ? admit(domain) : ['400', 'unknown key'];
  return ['1.0', id ?? '', code, text, '', ''];
}

/** The status for a temporary failure, 300, would close the connection without telling the client why. */
function admit(domain: Domain | undefined): readonly [code: string, text: string] {
  return domain?.hasRoom?.() === false ? ['500', 'too many open files'] : ['200', 'ok'];
}

const z85Alphabet =
  '0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#';

/** Z85 (ZeroMQ RFC 32) encodes four bytes in five characters. */
function encodeZ85(bytes: Buffer): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += 4) {
    let rest = bytes.readUInt32BE(at);
    let word = '';
    for (let digit = 0; digit < 5; digit++) {
      word = z85Alphabet.charAt(rest % 85) + word;
      rest = Math.floor(rest / 85);
    }
    text += word;
  }
  return text;
}
