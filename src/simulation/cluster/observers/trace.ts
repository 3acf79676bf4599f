// The transcript of a run: one line for each fault, each start and end of a node, and each step of
// a node with its input and output. It is identical on all platforms, and so is its hash. Ticks and
// sent messages are only in the hash; a message has its line where it is received.
//
//   120 node2 < g3 append t2 14.2 +1 c14 from node1
//   120 node2 > persist 31 (2), 1 messages

import type { Input, Ready } from '../../../core/contract.ts';
import type { MembershipMessage } from '../../../core/membership/contract.ts';
import type { PeerMessage } from '../../../core/messages.ts';
import type { Reply, Request } from '../../../core/model/operation.ts';
import type { Recovered } from '../../../core/model/records.ts';
import type { PbftMessage } from '../../../core/pbft/contract.ts';
import type { RaftMessage } from '../../../core/raft/contract.ts';
import { sessionName } from '../invariants/commits.ts';
import type { ScheduledFault } from '../plans/plan.ts';
import type { EndReason, MachineView, Observer } from './observers.ts';

export class Trace implements Observer {
  readonly #fingerprint = new Fingerprint();
  readonly #write: ((line: string) => void) | undefined;
  readonly #now: () => number;

  constructor(options: { now: () => number; write?: ((line: string) => void) | undefined }) {
    this.#now = options.now;
    this.#write = options.write;
  }

  get hash(): string {
    return this.#fingerprint.digits;
  }

  onStart({ name, incarnation }: MachineView, { groups }: Recovered): void {
    const entries = groups.reduce((sum, group) => sum + group.entries.length, 0);
    this.line(`${name} starts ${incarnation}: ${groups.length} groups, ${entries} entries`);
  }

  onEnd({ name }: MachineView, how: EndReason): void {
    this.line(`${name} ends: ${how}`);
  }

  onStartRefused({ name, refusal }: MachineView): void {
    this.line(`${name} refuses to start: ${refusal}`);
  }

  onInput({ name }: MachineView, input: Input): void {
    if (input.kind === 'tick') this.#fingerprint.mix(input.ticks, input.wallMs);
    else this.line(`${name} < ${wordsOfInput(input)}`);
  }

  onReady({ name }: MachineView, ready: Ready): void {
    const words = wordsOfReady(ready);
    if (words.length > 0) this.line(`${name} > ${words.join(', ')}`);
  }

  onFault({ id, fault }: ScheduledFault, phase: 'start' | 'end'): void {
    this.line(`fault ${id} ${phase} ${JSON.stringify(fault)}`);
  }

  onDrop({ name }: MachineView, reason: string): void {
    this.line(`${name} drops: ${reason}`);
  }

  onRecovery(): void {
    this.line('calm');
  }

  line(text: string): void {
    const line = `${this.#now()} ${text}`;
    this.#fingerprint.add(line);
    this.#write?.(line);
  }
}

function wordsOfInput(input: Exclude<Input, { kind: 'tick' }>): string {
  switch (input.kind) {
    case 'message':
      return `${wordsOfMessage(input.message)} from ${input.from}`;
    case 'request':
      return `${wordsOfRequest(input.request)} from ${input.connection}`;
    case 'persisted':
    case 'state-saved':
      return `${input.kind} ${input.number}`;
    case 'peer-up':
    case 'peer-down':
      return `${input.kind} ${input.peer}`;
    default:
      return input.kind;
  }
}

function wordsOfReady(ready: Ready): readonly string[] {
  const { persist, state, messages, replies, addressBook, events } = ready;
  const words: string[] = [];
  for (const { group, life } of persist?.drops ?? []) words.push(`drop g${group} (${life})`);
  if (addressBook !== null) {
    words.push(`members ${addressBook.members.map(({ node }) => node).join(' ')}`);
  }
  if (persist !== null) words.push(`persist ${persist.number} (${persist.records.length})`);
  if (state !== null) words.push(`save ${state.number}${state.sync ? ' synced' : ''}`);
  if (messages.length > 0) words.push(`${messages.length} messages`);
  for (const { reply } of replies) words.push(wordsOfReply(reply));
  for (const { kind, group, detail } of events) {
    words.push(`[${kind} g${group ?? '-'} ${JSON.stringify(detail)}]`);
  }
  return words;
}

function wordsOfMessage(message: PeerMessage): string {
  switch (message.kind) {
    case 'group':
      return `g${message.group} ${wordsOfRaft(message.message)}`;
    case 'forward':
      return `forward ${wordsOfRequest(message.request)}`;
    case 'forwarded':
      return `forwarded ${wordsOfReply(message.reply)}`;
    case 'propose-merge':
      return `propose-merge g${message.group} +${message.writes.length}`;
    case 'propose-watermark':
      return `propose-watermark g${message.group} ${message.index}`;
    case 'membership':
      return wordsOfMembership(message.message);
    case 'address-book':
      return `address-book ${message.index} (${message.members.length})`;
    case 'transaction':
      return `${message.message.kind} ${sessionName(message.message.txn)} to g${message.group}`;
    case 'pbft':
      return wordsOfPbft(message.message);
    case 'ask-standing':
    case 'not-a-member':
      return `${message.kind} g${message.group} #${message.question}`;
    case 'ask-release':
      return `ask-release g${message.group} +${message.pending.length}`;
    case 'released':
      return `released g${message.group} +${message.merged.length} ${message.released}`;
    case 'report-released':
      return `report-released ${message.node} g${message.groups.join()}`;
    default:
      return message.kind;
  }
}

function wordsOfPbft(message: PbftMessage): string {
  if (message.kind === 'progress') {
    const { view, isChanging, executed, stable } = message;
    return `progress v${view}${isChanging ? '?' : ''} ${executed} stable ${stable}`;
  }
  if (!('signed' in message)) return message.kind;
  const { statement } = message.signed;
  const view = 'view' in statement ? ` v${statement.view}` : '';
  const place =
    'sequence' in statement ? ` ${statement.sequence} ${statement.digest.slice(0, 8)}` : '';
  return `${message.kind}${view}${place}`;
}

function wordsOfMembership(message: MembershipMessage): string {
  const number = message.kind === 'sync' ? '' : ` #${message.sequence}`;
  const target = message.kind === 'ping-request' ? ` ${message.target}` : '';
  return `${message.kind}${number}${target} +${message.rumours.length}`;
}

function wordsOfRaft(message: RaftMessage): string {
  const head = `${message.kind} t${message.term}`;
  switch (message.kind) {
    case 'request-vote':
      return `${head} ${message.lastIndex}.${message.lastTerm}${message.pre ? ' pre' : ''}`;
    case 'vote':
      return `${head} ${message.granted ? 'yes' : 'no'}${message.pre ? ' pre' : ''}`;
    case 'append': {
      const { prevIndex, prevTerm, entries, commitIndex } = message;
      return `${head} ${prevIndex}.${prevTerm} +${entries.length} c${commitIndex}`;
    }
    case 'appended':
      return `${head} ${message.index}${message.success ? '' : ' no'}`;
    case 'heartbeat':
      return `${head} c${message.commitIndex} r${message.readRound}`;
    case 'heartbeat-ack':
      return `${head} a${message.appliedIndex} r${message.readRound}`;
    case 'install-snapshot':
      return `${head} ${message.index} ${message.chunk}/${message.chunks}`;
    case 'snapshot-ack':
      return `${head} ${message.index} ${message.nextChunk}`;
    default:
      return head;
  }
}

function wordsOfRequest({ id, operation, consistency, session }: Request): string {
  const key = 'key' in operation ? ` ${operation.key}` : '';
  return `${operation.kind} #${id}${key} at ${consistency} s${session?.seq ?? '-'}`;
}

function wordsOfReply({ id, result }: Reply): string {
  if (result.kind === 'refused') return `#${id} refused ${result.refusal.reason}`;
  if (result.kind !== 'transacted') return `#${id} ${result.kind}`;
  const why = result.why === null ? '' : ` ${result.why.reason} ${result.why.name}`;
  return `#${id} ${result.outcome}${why}`;
}

const prime = 0x01000193;

/**
 * A 64-bit hash of a growing text: two FNV-1a hashes with different offsets, mixed at the end
 * (finalizer of murmur3). It detects accidental differences, not attacks.
 */
export class Fingerprint {
  #low = 0x811c9dc5;
  #high = 0x2f0b4a27;

  /** Adds two integers below 2^53. */
  mix(a: number, b: number): void {
    const wide = (a ^ Math.floor(b / 0x1_0000_0000)) | 0;
    this.#low = Math.imul(this.#low ^ wide, prime);
    this.#high = Math.imul(this.#high ^ (b | 0) ^ this.#low, 0x85ebca6b);
    this.#high ^= this.#high >>> 15;
  }

  add(text: string): void {
    let low = this.#low;
    let high = this.#high;
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at);
      low = Math.imul(low ^ code, prime);
      high = Math.imul(high ^ (code + 0x9e37), 0x85ebca6b);
      high ^= high >>> 13;
    }
    this.#low = low;
    this.#high = high;
  }

  /** 16 hexadecimal digits. */
  get digits(): string {
    return hex(mixed(this.#low ^ mixed(this.#high))) + hex(mixed(this.#high));
  }
}

function mixed(word: number): number {
  let z = word ^ (word >>> 16);
  z = Math.imul(z, 0x85ebca6b);
  z ^= z >>> 13;
  z = Math.imul(z, 0xc2b2ae35);
  return z ^ (z >>> 16);
}

function hex(word: number): string {
  return (word >>> 0).toString(16).padStart(8, '0');
}
