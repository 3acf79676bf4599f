// A node whose responses come from the script of a test. It has a real socket and key, and records
// all requests.

import { curveKeyPair, Reply as ReplySocket, Router } from 'zeromq';
import { clusterId } from '../../../src/core/model/ids.ts';
import type { Reply, Request, Result } from '../../../src/core/model/operation.ts';
import type { NodeAddress } from '../../../src/database/client/api.ts';
import { decodeRequests, encodeReplies } from '../../../src/foundation/wire/frame.ts';
import { ownHost } from '../../loopback.ts';

export const testCluster = clusterId('00000000-0000-4000-8000-00000000c1d5');

/** Returns the response; null: none. */
export type Script = (request: Request, node: FakeNode) => Result | null;

export class FakeNode {
  readonly name: string;
  readonly requests: Request[] = [];
  /** Number of requests in each frame. */
  readonly frames: number[] = [];
  /** Bytes of large replies that the client has reported as read. */
  bytesRead = 0;
  script: Script;
  readonly #keys = curveKeyPair();
  #socket: Router | null = null;
  #address = `tcp://${ownHost}:0`;
  #lastClient: Buffer | null = null;

  constructor(name: string, script: Script) {
    this.name = name;
    this.script = script;
  }

  get address(): NodeAddress {
    return { node: this.name, address: this.#address, publicKey: this.#keys.publicKey };
  }

  /** Requests of one kind. */
  of(kind: Request['operation']['kind']): Request[] {
    return this.requests.filter(({ operation }) => operation.kind === kind);
  }

  /** `at`: takes the address of a stopped node. */
  async start({ at, ...options }: { zapDomain?: string; at?: FakeNode } = {}): Promise<this> {
    if (at !== undefined) this.#address = at.#address;
    const socket = new Router({
      curveServer: true,
      curveSecretKey: this.#keys.secretKey,
      linger: 0,
      mandatory: true,
      // As in real nodes. Otherwise zeromq delays a send after a long burst, and the next one throws.
      sendTimeout: 0,
      ...options,
    });
    await socket.bind(this.#address);
    this.#address = socket.lastEndpoint ?? this.#address;
    this.#socket = socket;
    this.#serve(socket).catch(() => undefined);
    return this;
  }

  /** Closes all connections, like a killed process. Resolves when the port is free. */
  async stop(): Promise<void> {
    const socket = this.#socket;
    if (socket === null) return;
    this.#socket = null;
    const end = new Promise<void>((resolve) => socket.events.on('end', () => resolve()));
    socket.close();
    await end;
  }

  /** Answers requests later, in one frame to the client that sent the last request. */
  answer(requests: readonly Request[], result: Result): void {
    this.#send(requests.map(({ id }) => ({ id, result })));
  }

  sendRaw(frame: Uint8Array): void {
    // The client may have closed its connection.
    if (this.#lastClient !== null)
      this.#socket?.send([this.#lastClient, frame]).catch(() => undefined);
  }

  async #serve(socket: Router): Promise<void> {
    for await (const [client, frame] of socket) {
      if (client === undefined || frame === undefined) continue;
      this.#lastClient = client;
      const decoded = decodeRequests(frame, { clusterId: testCluster });
      if (decoded.kind === 'dropped') throw new Error(`dropped: ${decoded.detail}`);
      if (decoded.requests.length > 0) this.frames.push(decoded.requests.length);
      this.bytesRead += decoded.bytesRead;
      this.#send(decoded.requests.flatMap((request) => this.#reply(request)));
    }
  }

  #reply(request: Request): Reply[] {
    this.requests.push(request);
    const result = this.script(request, this);
    return result === null ? [] : [{ id: request.id, result }];
  }

  #send(replies: readonly Reply[]): void {
    if (replies.length === 0 || this.#lastClient === null) return;
    this.sendRaw(encodeReplies({ clusterId: testCluster, replies }));
  }
}

/** Refuses all keys of sockets with a ZAP domain. Returns a function that ends this. */
export function refuseAllKeys(): () => void {
  const socket = new ReplySocket({ linger: 0 });
  socket.bindSync('inproc://zeromq.zap.01');
  const serve = async (): Promise<void> => {
    for await (const [, id] of socket) await socket.send(['1.0', id ?? '', '400', 'no', '', '']);
  };
  serve().catch(() => undefined);
  return () => socket.close();
}
