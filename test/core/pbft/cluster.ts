// A PBFT cluster in memory: real replicas with real signatures, a network that tests can change, disks, and
// state machines that are lists of keys.

import type { ItemRow, OrderRow, RemovedRow } from '../../../src/core/model/applied-state.ts';
import {
  clusterId,
  logIndex,
  type NodeId,
  nodeId,
  term,
  zeroTimestamp,
} from '../../../src/core/model/ids.ts';
import type { Request } from '../../../src/core/model/operation.ts';
import type { Batch, PbftVote, Signed, Statement } from '../../../src/core/model/statement.ts';
import {
  type CommittedBatch,
  type Installation,
  type PbftBounds,
  type PbftMessage,
  type PbftOutput,
  pbftBounds,
} from '../../../src/core/pbft/contract.ts';
import { Pbft } from '../../../src/core/pbft/pbft.ts';
import {
  Seals,
  StateDigest,
  sealRequest,
  signingKeyOf,
} from '../../../src/foundation/wire/seals.ts';

export const cluster = clusterId('00000000-0000-4000-8000-000000000001');
const client = signingKeyOf('client');
/** Rounds of messages after which the cluster must be quiet. */
const roundsMax = 1000;

export interface Flight {
  readonly from: string;
  readonly to: string;
  readonly message: PbftMessage;
}

interface Saved {
  readonly executed: number;
  readonly applied: readonly string[];
}

export interface Member {
  readonly name: NodeId;
  readonly seals: Seals;
  pbft: Pbft;
  isAlive: boolean;
  /** The keys of the requests that were executed. */
  applied: string[];
  executed: number;
  /** What the disk has. */
  readonly rows: Map<string, OrderRow>;
  saved: Saved;
}

/** A read by the client, which has signed it. */
export function request(key: string, id = 1) {
  const read = { id, operation: { kind: 'get', key }, consistency: 'quorum' } as const;
  const unsealed = { ...read, timeoutMs: 1000, session: null, forward: false };
  return sealRequest(unsealed, { clusterId: cluster, key: client });
}

/** A write of this size. */
export function largeRequest(key: string, bytes: number) {
  const value = new Uint8Array(bytes);
  const operation = { kind: 'put', key, value, ifVersion: null, context: null } as const;
  const unsealed = { id: 1, operation, timeoutMs: 1000, session: null, forward: false };
  return sealRequest({ ...unsealed, consistency: 'quorum' }, { clusterId: cluster, key: client });
}

export class PbftCluster {
  readonly members = new Map<string, Member>();
  /** What arrives instead of a message; null: it gets lost. */
  change: (flight: Flight) => PbftMessage | null = ({ message }) => message;
  readonly sent: Flight[] = [];
  readonly #bounds: PbftBounds;
  #network: Flight[] = [];
  #nextRequest = 1;

  /** The nodes are a, b, c, … The first one is the primary of view 0. */
  constructor({ nodes = 4, bounds = {} }: { nodes?: number; bounds?: Partial<PbftBounds> } = {}) {
    this.#bounds = { ...pbftBounds, ...bounds };
    const names = [...'abcdefg'].slice(0, nodes).map(nodeId);
    const keys = names.map((name) => [name, signingKeyOf(name)] as const);
    const members = Object.fromEntries(
      keys.map(([name, { publicKey }]) => [name, Buffer.from(publicKey).toString('hex')]),
    );
    for (const [name, key] of keys) {
      const seals = new Seals({ clusterId: cluster, members, key });
      const pbft = this.#newPbft({ self: name, seals, members: names, rows: [] });
      const state = { applied: [], executed: 0, saved: { executed: 0, applied: [] } };
      this.members.set(name, { name, seals, pbft, isAlive: true, rows: new Map(), ...state });
    }
  }

  #newPbft(options: Omit<ConstructorParameters<typeof Pbft>[0], 'bounds' | 'mayBeOrdered'>): Pbft {
    const mayBeOrdered = (request: Request) => options.seals.isAuthentic(request);
    return new Pbft({ ...options, mayBeOrdered, bounds: this.#bounds });
  }

  member(name: string): Member {
    const member = this.members.get(name);
    if (member === undefined) throw new Error(`there is no node ${name}`);
    return member;
  }

  view(name: string) {
    return this.member(name).pbft.view();
  }

  /** The keys that each node has executed, without those that are down. */
  get applied(): readonly (readonly string[])[] {
    return this.#alive.map(({ applied }) => applied);
  }

  /** The client sends a request to all nodes, or to some, and the cluster handles it. */
  propose(key: string, to: readonly string[] = [...this.members.keys()]): void {
    const signed = request(key, this.#nextRequest++);
    for (const { name, pbft } of this.#alive) if (to.includes(name)) pbft.propose(signed);
    this.run();
  }

  inject(from: string, to: string, message: PbftMessage): void {
    this.member(to).pbft.step(nodeId(from), message);
    this.run();
  }

  /** Signed by a node, which may lie. */
  sign<Made extends Statement>(name: string, statement: Made): Signed<Made> {
    const { seals, name: node } = this.member(name);
    return { statement, signatures: [{ node, bytes: seals.sign(statement) }] };
  }

  /** A vote for a batch, which need not be true. */
  vote(
    name: string,
    kind: PbftVote['kind'],
    place: { view?: number; sequence: number; batch: Batch },
  ) {
    const { view = 0, sequence, batch } = place;
    const digest = this.member(name).seals.digestOf(batch);
    const at = { view: term(view), sequence: logIndex(sequence), digest };
    return this.sign<PbftVote>(name, { kind, ...at });
  }

  /** Delivers everything until no node has anything to say. */
  run(): void {
    for (let round = 0; round < roundsMax; round++) {
      for (const member of this.#alive) this.#carryOut(member);
      const arriving = this.#network;
      if (arriving.length === 0) return;
      this.#network = [];
      for (const flight of arriving) {
        const { isAlive, pbft } = this.member(flight.to);
        const message = isAlive ? this.change(flight) : null;
        if (message !== null) pbft.step(nodeId(flight.from), message);
      }
    }
    throw new Error('the messages never end');
  }

  tick(ticks: number): void {
    for (let i = 0; i < ticks; i++) {
      for (const { pbft } of this.#alive) pbft.tick();
      this.run();
    }
  }

  crash(name: string): void {
    this.member(name).isAlive = false;
  }

  restart(name: string): void {
    const member = this.member(name);
    const { seals, rows, saved } = member;
    const members = [...this.members.values()].map((each) => each.name);
    member.pbft = this.#newPbft({ self: member.name, seals, members, rows: [...rows.values()] });
    Object.assign(member, { isAlive: true, applied: [...saved.applied], executed: saved.executed });
    this.run();
  }

  sentOf<Kind extends PbftMessage['kind']>(kind: Kind) {
    return this.sent.flatMap(({ from, to, message }) =>
      message.kind === kind ? [{ from, to, message: message as PbftMessage & { kind: Kind } }] : [],
    );
  }

  get #alive(): readonly Member[] {
    return [...this.members.values()].filter(({ isAlive }) => isAlive);
  }

  #carryOut(member: Member): void {
    while (member.pbft.hasOutput) {
      const output = member.pbft.takeOutput();
      for (const each of output.committed) execute(member, each);
      if (output.install !== null) install(member, output.install);
      save(member, output);
      for (const { to, message } of output.messages) {
        this.sent.push({ from: member.name, to, message });
        this.#network.push({ from: member.name, to, message });
      }
      if (output.messages.length + output.committed.length === 0 && !output.install) return;
    }
  }
}

function execute(member: Member, { sequence, batch, isCheckpoint }: CommittedBatch): void {
  for (const { operation } of batch) if ('key' in operation) member.applied.push(operation.key);
  member.executed = sequence;
  if (isCheckpoint) {
    const summary = { digest: digestOf(member.applied), rows: member.applied.length };
    member.pbft.onCheckpoint(sequence, summary, copyOf(member));
  }
}

/** Copies the state of another node, if it has the digest that a quorum has signed. */
function install(member: Member, installation: Installation): void {
  const { proof, rows } = installation;
  if (rows.length !== proof.statement.rows)
    throw new Error('a liar has changed the number of rows');
  const applied = rows.flatMap((row) => (row.kind === 'item' ? [row.key] : []));
  const isGenuine = digestOf(applied) === proof.statement.digest;
  if (isGenuine) Object.assign(member, { applied, executed: proof.statement.sequence });
  member.pbft.onInstalled(installation, isGenuine ? copyOf(member) : null);
}

/** Everything is stored at once, so nothing is lost in a crash. */
function save(member: Member, { rows, removed }: PbftOutput): void {
  for (const row of removed) member.rows.delete(nameOf(row));
  for (const row of rows) member.rows.set(nameOf(row), row);
  member.rows.set('view', member.pbft.viewRow(logIndex(member.executed)));
  member.saved = { executed: member.executed, applied: [...member.applied] };
}

function nameOf(row: OrderRow | RemovedRow): string {
  return 'sequence' in row ? `slot ${row.sequence}` : 'digest' in row ? `batch ${row.digest}` : '';
}

function digestOf(applied: readonly string[]): string {
  const digest = new StateDigest();
  digest.change(applied.map(rowOf), []);
  return digest.value(logIndex(applied.length));
}

function copyOf({ applied }: Member) {
  return { applied: logIndex(applied.length), chunks: applied.map((key) => [rowOf(key)]) };
}

function rowOf(key: string): ItemRow {
  const version = { index: logIndex(0), term: term(0), vector: {}, hlc: zeroTimestamp };
  return { kind: 'item', key, value: null, version, dot: null };
}
