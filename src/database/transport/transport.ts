// The transport of a node: encrypted ZeroMQ sockets. Three server sockets receive frames: two from peers
// (one for each lane), and one from clients. Frames to peers go over other connections, see
// peer-link.ts. Replies to clients use the connection of the request.

import type { Member } from '../../core/model/control-row.ts';
import { connectionId, type Lane, type NodeId } from '../../core/model/ids.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { ClientFrame, Transport, TransportEvents } from '../../foundation/io.ts';
import {
  Admission,
  addDomain,
  NewestInstances,
  newInstance,
  removeDomain,
  routingIdOf,
} from './admission.ts';
import { hasRoomForClient } from './descriptors.ts';
import { PeerLinks } from './peer-link.ts';
import {
  newServerSocket,
  ServerSocket,
  type ServerSocketEvents,
  type ServerSocketOptions,
} from './zeromq.ts';

export interface ZeroMqTransportOptions {
  readonly self: NodeId;
  /** Includes this node, with the addresses of its server sockets. */
  readonly members: readonly Member[];
  readonly publicKey: string;
  readonly secretKey: string;
  readonly clientPublicKey: string;
}

/** Opens no sockets before `start`. Frames must not be changed after they were sent. */
export function openZeroMqTransport(options: ZeroMqTransportOptions): Transport {
  return new ZeroMqTransport(options);
}

/** The authentication domains of the server sockets. */
interface Domains {
  readonly peers: string;
  readonly clients: string;
}

class ZeroMqTransport implements Transport {
  readonly #options: ZeroMqTransportOptions;
  readonly #instance = newInstance();
  readonly #admission: Admission;
  readonly #servers: ServerSocket[] = [];
  readonly #domains: string[] = [];
  #members: readonly Member[];
  #links: PeerLinks | null = null;
  #clients: ServerSocket | null = null;
  #opensClients: (() => ServerSocket) | null = null;
  #isAccepting = true;
  /** Serializes opening and closing the socket for clients. */
  #changes: Promise<void> = Promise.resolve();
  #closed: Promise<void> | null = null;

  constructor(options: ZeroMqTransportOptions) {
    this.#options = options;
    this.#members = options.members;
    this.#admission = new Admission(options.clientPublicKey);
    this.#admission.setMembers(options.members);
  }

  async start(events: TransportEvents): Promise<void> {
    const domains = await this.#addDomains(events);
    if (this.#closed !== null) return;
    await this.#listen(domains, events);
    if (this.#closed !== null) return;
    for (const server of this.#servers) server.receive();
    const { self: node, publicKey, secretKey } = this.#options;
    const routingId = routingIdOf({ node, publicKey, instance: this.#instance });
    this.#links = new PeerLinks({ self: node, publicKey, secretKey, routingId, events });
    this.#links.setMembers(this.#members);
  }

  setMembers(members: readonly Member[]): void {
    this.#members = members;
    this.#admission.setMembers(members);
    this.#links?.setMembers(members);
  }

  sendToPeer(options: { peer: NodeId; lane: Lane; frame: Uint8Array }): void {
    this.#links?.send(options);
  }

  sendToClient({ connection, frame, onLost }: ClientFrame): void {
    this.#clients?.send(Buffer.from(connection, 'hex'), frame, onLost);
  }

  acceptClients(isAccepting: boolean): Promise<void> {
    this.#isAccepting = isAccepting;
    this.#changes = this.#changes.then(() => this.#changeClients(isAccepting));
    return this.#changes;
  }

  async #changeClients(isAccepting: boolean): Promise<void> {
    const open = this.#clients;
    if (this.#closed !== null || this.#opensClients === null) return;
    if (isAccepting && open === null) {
      const socket = this.#opensClients();
      // ZeroMQ throws if a reply is sent during the bind.
      await socket.bindWhenFree();
      this.#clients = socket;
      socket.receive();
    } else if (!isAccepting && open !== null) {
      this.#clients = null;
      this.#servers.splice(this.#servers.indexOf(open), 1);
      await open.close();
    }
  }

  close(): Promise<void> {
    this.#closed ??= this.#closeAll();
    return this.#closed;
  }

  #self(): Member {
    const self = this.#members.find((member) => member.node === this.#options.self);
    if (self !== undefined) return self;
    throw new DsysError({
      code: 'node-not-found',
      message: `${this.#options.self} is not a member of the cluster`,
      hint: 'compare the name with the members in cluster.json',
    });
  }

  async #addDomains(events: TransportEvents): Promise<Domains> {
    const { peerKeys, clientKeys } = this.#admission;
    return {
      peers: await this.#addDomain('peers', peerKeys, events),
      clients: await this.#addDomain('clients', clientKeys, events),
    };
  }

  async #addDomain(
    audience: keyof Domains,
    allowedKeys: ReadonlySet<string>,
    events: TransportEvents,
  ): Promise<string> {
    const name = `dsys/${audience}/${this.#options.self}/${this.#instance}`;
    const onRejected = (address: string): void =>
      events.onDrop('unauthorized', `${address} has no key for the socket of ${audience}`);
    const hasRoom = (): boolean => {
      if (audience === 'peers' || hasRoomForClient()) return true;
      events.onDrop('too-many-clients', 'this node is close to its limit of open files');
      return false;
    };
    this.#domains.push(name);
    await addDomain({ name, allowedKeys, onRejected, hasRoom });
    return name;
  }

  async #listen(domains: Domains, events: TransportEvents): Promise<void> {
    const { addresses } = this.#self();
    const onDrop: TransportEvents['onDrop'] = (reason, detail) => events.onDrop(reason, detail);
    const forPeers = { zapDomain: domains.peers, audience: 'peers' } as const;
    const forClients = { zapDomain: domains.clients, audience: 'clients' } as const;
    for (const address of [addresses.peer, addresses.bulk])
      this.#serve(forPeers, address, { onDrop, onFrame: peerFrames(events, this.#admission) });
    this.#opensClients = () =>
      this.#serve(forClients, addresses.client, {
        onDrop,
        onFrame: (frame, id) => events.onClientFrame(frame, connectionId(id.toString('hex'))),
      });
    if (this.#isAccepting) this.#clients = this.#opensClients();
    try {
      for (const server of this.#servers) await server.bind();
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  #serve(
    settings: Omit<ServerSocketOptions, 'secretKey'>,
    address: string,
    events: ServerSocketEvents,
  ): ServerSocket {
    const { secretKey } = this.#options;
    const socket = newServerSocket({ secretKey, ...settings });
    const server = new ServerSocket({ socket, address, events });
    this.#servers.push(server);
    return server;
  }

  async #closeAll(): Promise<void> {
    await Promise.all([this.#links, ...this.#servers].map((part) => part?.close()));
    for (const domain of this.#domains) await removeDomain(domain);
  }
}

function peerFrames(events: TransportEvents, admission: Admission): ServerSocketEvents['onFrame'] {
  const newest = new NewestInstances();
  return (frame, id) => {
    const sender = id.toString();
    if (!admission.admits(sender)) events.onDrop('unauthorized', `${sender} is not a member`);
    else if (newest.admits(sender)) events.onPeerFrame(frame, sender);
    else events.onDrop('superseded', sender);
  };
}
