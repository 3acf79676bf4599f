// Two nodes with faulty transports and a clock that the test moves.

import {
  type ConnectionId,
  clusterId,
  connectionId,
  incarnation,
  type Lane,
  type NodeId,
  nodeId,
  storageId,
} from '../../../src/core/model/ids.ts';
import { seededRandom } from '../../../src/core/model/random.ts';
import { FaultyTransport, type Timer } from '../../../src/database/faults/faulty-transport.ts';
import type { NetworkEffect } from '../../../src/foundation/faults/kinds.ts';
import type { Transport, TransportEvents } from '../../../src/foundation/io.ts';
import { encodePeerFrame } from '../../../src/foundation/wire/frame.ts';

export const node1 = nodeId('node1');
export const node2 = nodeId('node2');
export const node3 = nodeId('node3');
export const cluster = clusterId('00000000-0000-4000-8000-000000000001');
const client = connectionId('c1');

/** A valid frame, which is recognized by its incarnation. */
export function frameOf(sender: NodeId, number: number): Uint8Array {
  const storage = storageId('00000000-0000-4000-9000-000000000001');
  const header = {
    clusterId: cluster,
    sender,
    storageId: storage,
    incarnation: incarnation(number),
  };
  return encodePeerFrame(header, [{ kind: 'alive' }]);
}

const numberOf = (frame: Uint8Array): number =>
  new DataView(frame.buffer, frame.byteOffset).getUint32(48);

export class ManualTimer implements Timer {
  #nowMs = 0;
  #calls: { readonly atMs: number; readonly callback: () => void }[] = [];

  monotonicMs(): number {
    return this.#nowMs;
  }

  after(ms: number, callback: () => void): () => void {
    const call = { atMs: this.#nowMs + ms, callback };
    this.#calls.push(call);
    return () => {
      this.#calls = this.#calls.filter((other) => other !== call);
    };
  }

  advance(ms: number): void {
    const endMs = this.#nowMs + ms;
    for (;;) {
      const next = [...this.#calls].sort((a, b) => a.atMs - b.atMs)[0];
      if (next === undefined || next.atMs > endMs) break;
      this.#calls = this.#calls.filter((call) => call !== next);
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      next.callback();
    }
    this.#nowMs = endMs;
  }
}

export class NetworkWorld {
  readonly timer = new ManualTimer();
  /** What the nodes received: numbers of frames, and events such as `+node2`. */
  readonly seen: Record<string, (number | string)[]> = { node1: [], node2: [] };
  readonly one = this.#open(node1);
  readonly two = this.#open(node2);

  /** Both nodes learn of the faults. */
  change(...effects: NetworkEffect[]): void {
    this.one.change(effects);
    this.two.change(effects);
  }

  send(from: NodeId, number: number, lane: Lane = 'raft'): void {
    const [sender, peer] = from === node1 ? [this.one, node2] : [this.two, node1];
    sender.sendToPeer({ peer, lane, frame: frameOf(from, number) });
  }

  request(bytes = 1): void {
    this.one.onClientFrame(new Uint8Array(bytes), client);
  }

  answer(): void {
    this.one.sendToClient({
      connection: client,
      frame: new Uint8Array(1),
      onLost: () => undefined,
    });
  }

  #open(self: NodeId): FaultyTransport {
    const seen = this.seen[self] ?? [];
    const inner: Transport = {
      start: async () => undefined,
      setMembers: () => undefined,
      sendToPeer: ({ frame }) => (self === node1 ? this.two : this.one).onPeerFrame(frame, self),
      sendToClient: () => void seen.push('answer'),
      acceptClients: async (isAccepting) => void seen.push(isAccepting ? 'open' : 'closed'),
      close: async () => undefined,
    };
    const transport = new FaultyTransport({
      self,
      inner,
      clusterId: cluster,
      members: [node1, node2, node3].map((node) => ({ node, publicKey: node, zone: '' })),
      timer: this.timer,
      random: seededRandom(self),
    });
    const events: TransportEvents = {
      onPeerFrame: (frame) => seen.push(numberOf(frame)),
      onClientFrame: (_frame: Uint8Array, connection: ConnectionId) =>
        seen.push(`request ${connection}`),
      onPeerConnected: (peer) => seen.push(`+${peer}`),
      onPeerDisconnected: (peer) => seen.push(`-${peer}`),
      onDrop: (reason) => seen.push(reason),
    };
    transport.attach(events);
    return transport;
  }
}
