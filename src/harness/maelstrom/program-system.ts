// Programs that read and write JSON lines, as a system under test for workloads and random faults. Every
// message passes through it, and the first one that breaks the protocol ends the test.
//
//   request ─┐                    ┌─► NodeProcess (n1, n2, …)
//   a line ──┼─► Network ─────────┼─► Service (lin-kv, …)
//   a store ─┘                    └─► the request that it answers

import { type NodeId, nodeId } from '../../core/model/ids.ts';
import type { Random } from '../../core/model/random.ts';
import { type OperationEvent, rounded } from '../../database/events/node-events.ts';
import type { Timer } from '../../database/faults/faulty-transport.ts';
import { isNetworkEffect, type LiveEffect } from '../../foundation/faults/kinds.ts';
import { formatDuration } from '../../foundation/units.ts';
import { faultEvent, type NodeCondition } from '../../timeline/event.ts';
import { type JsonMap, show } from '../../verification/checkers/history/json.ts';
import type { ProcessAction, SystemUnderTest } from '../../verification/system-under-test.ts';
import { type Envelope, type Latency, Network } from './network.ts';
import type { NodeProcess, ProcessListener } from './program-process.ts';
import {
  isClient,
  type Message,
  messageOf,
  type ProtocolViolation,
  parseMessage,
} from './protocol.ts';
import { createServices, type Service } from './services.ts';
import type { TimelineWriter } from './timeline-writer.ts';

/** Where the nodes run: on this machine, or in the simulator. The host's clock starts at 0. */
export interface ProgramHost extends Timer {
  start(node: string, listener: ProcessListener): NodeProcess;
  /** How long clients must wait before each request. */
  readonly idleMs?: number;
  onMessage?(node: string, message: Message): void;
}

interface ProgramSystemOptions {
  readonly nodes: readonly NodeId[];
  readonly host: ProgramHost;
  /** The requests that a node gets after `init`, whenever it starts. */
  readonly greetings: readonly JsonMap[];
  readonly startMs: number;
  readonly latency: Latency;
  readonly random: Random;
  readonly timeline: TimelineWriter | null;
  readonly signal: AbortSignal;
  readonly isMaelstrom?: boolean;
  /** Gets each line that a node logs. */
  readonly onLog?: (t: number, node: string, line: string) => void;
}

/**
 * `refused`: the node was down. `dropped`: a fault has kept the request from it. `silent`: there was no
 * response in time.
 */
export type Reply = Envelope | 'refused' | 'dropped' | 'silent';

/** Delivers an intercepted message, or drops it. May be called later. */
export type Forward = (isDelivered: boolean) => void;

/** The client that sends `init`. */
export const usher = 'c0';
const backlogMax = 128 << 20;
const backlogEveryMs = 100;

export function nodeNames(plan: {
  readonly nodes: number;
  readonly firstNode?: number;
}): readonly NodeId[] {
  const { nodes, firstNode = 1 } = plan;
  return Array.from({ length: nodes }, (_, at) => nodeId(`n${firstNode + at}`));
}

export class ProgramSystem implements SystemUnderTest {
  readonly nodes: readonly NodeId[];
  /** Always `raft`, whatever the program implements. It only makes random faults leave a majority running. */
  readonly consensus = 'raft';
  /** Aborts after Ctrl-C or a protocol violation. */
  readonly signal: AbortSignal;
  protocolViolation: (ProtocolViolation & { readonly atMs: number }) | null = null;
  usesLinks = false;
  /** If set, it decides which messages between nodes arrive, and when. */
  interceptor: ((envelope: Envelope, forward: Forward) => void) | null = null;
  readonly #options: ProgramSystemOptions;
  readonly #over = new AbortController();
  readonly #network: Network;
  readonly #stores: ReadonlyMap<string, Service>;
  readonly #processes = new Map<string, NodeProcess>();
  /** The nodes that have responded to `init` and the other startup requests. */
  readonly #ready = new Set<string>();
  readonly #faults = new Map<string, LiveEffect>();
  /** The client that sent each request. A request's msg_id is its index here, so no two clients share one. */
  readonly #askers: string[] = [''];
  readonly #open = new Map<unknown, (reply: Reply) => void>();
  /** The client faults that have affected at least one request. */
  readonly #met = new WeakSet<LiveEffect>();
  #faultsEver = 0;
  #delivered = 0;

  constructor(options: ProgramSystemOptions) {
    const { nodes, latency, random } = options;
    this.#options = options;
    this.nodes = nodes;
    this.signal = AbortSignal.any([options.signal, this.#over.signal]);
    this.signal.addEventListener('abort', () => {
      for (const end of this.#open.values()) end('silent');
    });
    this.#stores = createServices(random, options);
    this.#network = new Network({
      nodes,
      latency,
      random: random.stream('network'),
      timer: options.host,
      deliver: (envelope) => this.#intercept(envelope),
      lose: (envelope) => this.#lose(envelope),
    });
    void this.#watchBacklog();
  }

  /** The number of messages sent between nodes and services. */
  get messages(): number {
    return this.#network.sent;
  }

  nowMs(): number {
    return this.#options.host.monotonicMs();
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#options.host.after(ms, resolve));
  }

  async act(action: ProcessAction, node: string): Promise<void> {
    if (node === 'all') await Promise.all(this.nodes.map((each) => this.act(action, each)));
    else if (action === 'pause' || action === 'resume') {
      this.#processes.get(node)?.signal(action === 'pause' ? 'SIGSTOP' : 'SIGCONT');
      this.#report(node, action === 'pause' ? 'paused' : 'up');
    } else {
      if (action !== 'start') await this.#kill(node);
      if (action === 'start' || action === 'restart') await this.#start(node);
    }
  }

  async inject(effect: LiveEffect): Promise<() => Promise<void>> {
    this.#faultsEver += 1;
    const id = `f${this.#faultsEver}`;
    this.#changeFault(id, effect, 'start');
    return async () => this.#changeFault(id, effect, 'end');
  }

  async heal(): Promise<void> {
    for (const [id, effect] of this.#faults) this.#changeFault(id, effect, 'end');
  }

  hasHit(effect: LiveEffect): boolean {
    return this.#met.has(effect) || this.#network.hasUsed(effect);
  }

  /** Sends the request of a client. */
  async request(client: string, node: string, body: JsonMap, timeoutMs: number): Promise<Reply> {
    const { idleMs = 0 } = this.#options.host;
    if (idleMs > 0) await this.sleep(idleMs);
    const faults = [...this.#faults.values()].filter((effect) => effect.kind === 'clients');
    const lastError = faults.find((effect) => effect.node === node);
    if (lastError !== undefined) this.#met.add(lastError);
    if (lastError?.how === 'slow') await this.sleep(lastError.delayMs);
    // Wait a millisecond before refusing, or a client that retries at once would block the event loop.
    if (!this.#ready.has(node) || lastError?.how === 'refuse')
      return this.sleep(1).then(() => 'refused');
    if (lastError === undefined || lastError.how === 'slow')
      return this.#ask(client, node, body, timeoutMs);
    if (lastError.how !== 'reset') await this.sleep(timeoutMs);
    return 'dropped';
  }

  /** Ends the test with a protocol violation. Only the first one is kept, because it may cause others. */
  blame(protocolViolation: ProtocolViolation): void {
    if (!this.signal.aborted) this.protocolViolation = { ...protocolViolation, atMs: this.nowMs() };
    this.#over.abort();
  }

  async close(): Promise<void> {
    this.#over.abort();
    this.#network.close();
    await Promise.all([...this.#processes.values()].map((each) => each.kill()));
  }

  async #start(node: string): Promise<void> {
    const { host, greetings, startMs } = this.#options;
    if (this.#processes.has(node) || this.signal.aborted) return;
    const started = host.start(node, {
      onLine: (line) => this.#onLine(node, line),
      onLog: (line, stackOf) => {
        const t = this.nowMs();
        this.#options.timeline?.addLogLine(t, node, line, stackOf);
        this.#options.onLog?.(t, node, line);
      },
      onEnd: (how) => {
        this.#report(node, 'crashed');
        this.blame(ended(node, how, this.nodes));
      },
    });
    this.#processes.set(node, started);
    this.#report(node, 'starting');
    for (const body of [{ type: 'init', node_id: node, node_ids: this.nodes }, ...greetings]) {
      const reply = await this.#ask(usher, node, body, startMs);
      if (typeof reply === 'string') return this.blame(silent(node, body, startMs, started));
      if (reply.message.body.type !== `${body.type}_ok`) return this.blame(wrongType(reply, body));
    }
    this.#ready.add(node);
    this.#report(node, 'up');
  }

  async #kill(node: string): Promise<void> {
    const killed = this.#processes.get(node);
    this.#processes.delete(node);
    this.#ready.delete(node);
    const ended = killed?.kill();
    this.#report(node, 'killed');
    await ended;
  }

  #report(node: string, condition: NodeCondition): void {
    this.#options.timeline?.add({ t: this.nowMs(), kind: 'condition', node, condition });
  }

  #changeFault(id: string, effect: LiveEffect, phase: 'start' | 'end'): void {
    if (phase === 'start') this.#faults.set(id, effect);
    else if (!this.#faults.delete(id)) return;
    this.#network.change([...this.#faults.values()].filter(isNetworkEffect));
    this.#options.timeline?.add(
      faultEvent({ t: this.nowMs(), id, phase, effect, nodes: this.nodes }),
    );
  }

  async #ask(client: string, node: string, body: JsonMap, timeoutMs: number): Promise<Reply> {
    if (this.signal.aborted) return 'refused';
    const id = this.#askers.push(client) - 1;
    const began = this.nowMs();
    const answered = new Promise<Reply>((resolve) => this.#open.set(id, resolve));
    const cancel = this.#options.host.after(timeoutMs, () => this.#open.get(id)?.('silent'));
    this.#network.send(client, messageOf(client, node, { ...body, msg_id: id }));
    const reply = await answered;
    cancel();
    this.#open.delete(id);
    if (client !== usher)
      this.#options.timeline?.add(operationOf(client, body, reply, [began, this.nowMs()]));
    return reply;
  }

  #onLine(node: string, line: string): void {
    if (this.signal.aborted) return;
    const message = parseMessage(line);
    if (typeof message === 'string') this.blame(garbage(node, line, message));
    else if (this.#exists(message.dest)) {
      this.usesLinks ||= message.dest !== node && this.nodes.some((each) => each === message.dest);
      this.#options.host.onMessage?.(node, message);
      this.#network.send(node, message);
    } else this.blame(unknownReceiver(node, message, [...this.#stores.keys()]));
  }

  #exists(name: string): boolean {
    return this.nodes.some((node) => node === name) || isClient(name) || this.#stores.has(name);
  }

  #intercept(envelope: Envelope): void {
    const { from, message } = envelope;
    const isNode = (name: string) => this.nodes.some((node) => node === name);
    if (
      this.interceptor === null ||
      from === message.dest ||
      !isNode(from) ||
      !isNode(message.dest)
    )
      this.#deliver(envelope);
    else
      this.interceptor(envelope, (isDelivered) =>
        isDelivered ? this.#deliver(envelope) : this.#lose(envelope),
      );
  }

  #lose(envelope: Envelope): void {
    this.#options.timeline?.addMessage(this.nowMs(), envelope, true);
  }

  #deliver(envelope: Envelope): void {
    const { src, dest, body, line } = envelope.message;
    const receiver = this.#processes.get(dest);
    const store = this.#stores.get(dest);
    const isLost = receiver === undefined && store === undefined && !isClient(dest);
    this.#options.timeline?.addMessage(this.nowMs(), envelope, isLost);
    if (receiver !== undefined) receiver.send(numbered(envelope.message, this.#delivered++));
    else if (store !== undefined) {
      const answer = { ...store(body, src), in_reply_to: body.msg_id ?? null };
      if (this.#exists(src) && !this.#stores.has(src))
        this.#network.send(dest, messageOf(dest, src, answer));
      else this.blame(garbage(envelope.from, line, '"src" is neither a node nor a client'));
    } else if (!isLost) this.#onAnswer(envelope);
  }

  /**
   * Handles a message from a node to a client. A late or repeated response is ignored, and so is a message
   * that is no response, such as gossip. A response to a request that the client never sent is a violation.
   */
  #onAnswer(envelope: Envelope): void {
    const { dest, body } = envelope.message;
    const { in_reply_to: id, type } = body;
    if (typeof id === 'number' && this.#askers[id] === dest) this.#open.get(id)?.(envelope);
    else if (/^error$|_ok$/.test(String(type))) this.blame(wrongRequest(envelope));
  }

  async #watchBacklog(): Promise<void> {
    for (; !this.signal.aborted; await this.sleep(backlogEveryMs)) {
      const queues = [...this.#processes].sort(([, a], [, b]) => b.backlog - a.backlog);
      const all = queues.reduce((sum, [, { backlog }]) => sum + backlog, this.#network.backlog);
      if (all > backlogMax) this.blame(flooded(queues[0]?.[0] ?? ''));
    }
  }
}

/** Creates the operation event for the charts of the web UI. */
function operationOf(
  client: string,
  { type }: JsonMap,
  reply: Reply,
  [began, t]: readonly [number, number],
): OperationEvent {
  const isAnswered = typeof reply !== 'string';
  const outcome = !isAnswered ? 'unknown' : reply.message.body.type === 'error' ? 'failed' : 'ok';
  const unknown = { node: null, keys: [], level: null, why: null, index: null };
  return {
    t,
    kind: 'operation',
    client,
    what: String(type),
    ms: rounded(t - began),
    outcome,
    ...unknown,
  };
}

/** Adds an `id` to the message, as Maelstrom does. Programs in strictly typed languages may require it. */
function numbered({ line, hasId }: Message, id: number): string {
  return hasId ? line : `{"id":${id},${line.slice(1)}`;
}

const namesHint = 'with --nodes, names begin at n1; if the program expects n0, use --node-count';

function ended(node: string, how: string, nodes: readonly string[]): ProtocolViolation {
  const hints: Readonly<Record<string, string>> = {
    'exit code 0': 'a node reads lines from stdin in a loop, until stdin is closed',
    'exit code 126': 'make the program executable (chmod +x), or name its interpreter first',
    'exit code 127': 'check the command after --; a program in this directory begins with ./',
  };
  // If the last node has ended, guess that the program numbers nodes from n0. With nodes n1 to n3, such a
  // program has no entry for n3.
  const mayExpectN0 = !(how in hints) && nodes[0] !== 'n0' && node === nodes.at(-1);
  const hint = hints[how] ?? 'its log should say why';
  return { node, what: `ended (${how})`, hint, ...(mayExpectN0 && { guess: namesHint }) };
}

function silent(
  node: string,
  { type }: JsonMap,
  ms: number,
  { stdoutLines: { unfinished } }: NodeProcess,
): ProtocolViolation {
  const what = `did not respond to ${type} within ${formatDuration(ms)}`;
  if (unfinished !== '')
    return { node, what, line: unfinished, hint: 'end each message with a newline' };
  return {
    node,
    what,
    hint: `respond with ${type}_ok, and flush stdout after each line; --start-timeout waits longer`,
  };
}

function garbage(node: string, line: string, why: string): ProtocolViolation {
  const hint = 'print one {"src":…,"dest":…,"body":{…}} on each line, and log to stderr';
  return { node, what: `printed a line that is not a message: ${why}`, line, hint };
}

function unknownReceiver(
  node: string,
  { dest, line }: Message,
  stores: readonly string[],
): ProtocolViolation {
  const known = `use a name from node_ids, the src of a request, or one of ${stores.join(', ')}`;
  const hint = dest === 'n0' ? namesHint : known;
  return { node, what: `sent a message to ${show(dest)}, which does not exist`, line, hint };
}

function wrongRequest({ from: node, message: { dest, line } }: Envelope): ProtocolViolation {
  const hint =
    'send an answer to the src of its request, with the msg_id of the request as in_reply_to';
  return { node, what: `answered a request that ${dest} never sent`, line, hint };
}

export function wrongType({ from: node, message }: Envelope, { type }: JsonMap): ProtocolViolation {
  const what = `answered ${type} with ${show(message.body.type ?? null)}`;
  return { node, what, line: message.line, hint: `respond with the type ${type}_ok` };
}

function flooded(node: string): ProtocolViolation {
  const what = `and the other nodes are ${backlogMax >> 20} MiB of messages behind`;
  return { node, what, hint: 'keep reading stdin, and do not pass on what a node has seen before' };
}
