// The messages between nodes.

import type { MembershipMessage, Rumour } from '../../core/membership/contract.ts';
import type { PeerMessage } from '../../core/messages.ts';
import type { MemberIncarnation, NodeProcess } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { PbftMessage } from '../../core/pbft/contract.ts';
import type { RaftMessage } from '../../core/raft/contract.ts';
import type { TransactionMessage } from '../../core/transactions/coordinator.ts';
import { batch, reply, request } from './client-message.ts';
import { sentEntry } from './entry.ts';
import {
  abortCause,
  configuration,
  copiedValue,
  count,
  dot,
  type Fields,
  featureLevel,
  flag,
  group,
  groups,
  incarnation,
  index,
  list,
  listMax,
  members,
  membersMax,
  node,
  nullable,
  optional,
  outcome,
  part,
  readValue,
  real,
  refined,
  session,
  storageId,
  struct,
  tentativeWrite,
  term,
  timestamp,
  union,
  whole,
  withDefault,
  word,
} from './schema.ts';
import { stateRow } from './state-row.ts';
import {
  digest,
  signedCheckpoint,
  signedNewView,
  signedViewChange,
  signedVote,
} from './statement.ts';

/**
 * A member's incarnation number in the failure detector. The upper 32 bits count the node's starts, and the
 * lower 20 bits how often it has refuted a suspicion. The limit ensures that adding 1 still gives a safe
 * integer.
 */
const memberIncarnation = whole<MemberIncarnation>(0, 2 ** 52 - 1);

const rumour = struct<Rumour>({
  node,
  state: word({ alive: 1, suspect: 2, dead: 3 }),
  incarnation: memberIncarnation,
  by: node,
});

/** The fields that every membership message has. */
const news: Fields<Pick<MembershipMessage, 'incarnation' | 'rumours'>> = {
  incarnation: memberIncarnation,
  rumours: list(rumour, membersMax),
};

export const membershipMessage = union<MembershipMessage>({
  ping: [1, { ...news, sequence: count }],
  'ping-request': [2, { ...news, sequence: count, target: node }],
  ack: [3, { ...news, sequence: count }],
  nack: [4, { ...news, sequence: count }],
  sync: [5, { ...news, wantsAnswer: flag }],
});

export const anyRaftMessage = union<RaftMessage>({
  'request-vote': [1, { term, lastIndex: index, lastTerm: term, pre: flag, transfer: flag }],
  vote: [2, { term, granted: flag, pre: flag }],
  append: [
    3,
    {
      term,
      prevIndex: index,
      prevTerm: term,
      commitIndex: index,
      entries: list(sentEntry, listMax),
    },
  ],
  appended: [
    4,
    { term, success: flag, index, hintIndex: index, hintTerm: term, appliedIndex: index },
  ],
  heartbeat: [5, { term, commitIndex: index, readRound: count, quiesce: flag }],
  'heartbeat-ack': [6, { term, readRound: count, appliedIndex: index, lastIndex: index }],
  'install-snapshot': [
    7,
    {
      term,
      index,
      snapshotTerm: term,
      configuration,
      chunk: count,
      chunks: count,
      rows: list(stateRow, listMax),
    },
  ],
  'snapshot-ack': [8, { term, index, nextChunk: count }],
  'timeout-now': [9, { term }],
});

const raftMessage = refined(
  anyRaftMessage,
  (message) => message.kind !== 'install-snapshot' || message.chunk < message.chunks,
  'a chunk number below the number of chunks',
);

const transactionMessage = union<TransactionMessage>({
  prepare: [1, { txn: session, anchor: group, part: part(copiedValue) }],
  voted: [2, { txn: session, group, no: nullable(abortCause), values: list(readValue, listMax) }],
  resolve: [3, { txn: session, anchor: group, outcome, committedAt: optional(timestamp) }],
  resolved: [4, { txn: session, group, index: optional(index) }],
  ask: [5, { txn: session, group }],
});

const pbftMessage = union<PbftMessage>({
  'pre-prepare': [1, { signed: signedVote, batch }],
  prepare: [2, { signed: signedVote }],
  commit: [3, { signed: signedVote }],
  checkpoint: [4, { signed: signedCheckpoint }],
  'view-change': [5, { signed: signedViewChange }],
  'new-view': [6, { signed: signedNewView }],
  progress: [7, { view: term, isChanging: flag, executed: index, stable: index }],
  'ask-batch': [8, { digest }],
  batch: [9, { batch }],
  relay: [10, { request }],
  'ask-state': [11, { chunk: count }],
  state: [
    12,
    {
      proof: signedCheckpoint,
      applied: index,
      chunk: count,
      rows: list(stateRow, listMax),
    },
  ],
});

const confirmation = { round: count, groups, terms: list(term, listMax) };

export const peerMessage = union<PeerMessage>({
  group: [1, { group, message: raftMessage }],
  alive: [2, { wallMs: optional(real), pressure: optional(word({ full: 1, critical: 2 })) }],
  forward: [
    3,
    {
      request,
      to: optional(struct<NodeProcess>({ storageId, incarnation })),
      isUncounted: optional(flag),
    },
  ],
  forwarded: [4, { reply }],
  'propose-merge': [5, { group, writes: list(tentativeWrite, limits.journalWritesMax) }],
  'propose-watermark': [6, { group, incarnation, index }],
  'announce-start': [7, { incarnation, storageId, featureLevel }],
  membership: [8, { message: membershipMessage }],
  'address-book': [9, { index, members, removed: members }],
  'ask-standing': [10, { group, question: count }],
  'not-a-member': [11, { group, question: count, index, term }],
  'ask-release': [12, { group, pending: list(dot, listMax) }],
  released: [13, { group, merged: list(dot, listMax), released: flag }],
  'report-released': [14, { node, groups, epoch: withDefault(count, 0) }],
  transaction: [
    15,
    { group, message: transactionMessage, isRelayed: flag, time: optional(timestamp) },
  ],
  pbft: [16, { message: pbftMessage }],
  confirm: [17, confirmation],
  confirmed: [18, confirmation],
});
