// All limits of the system, with their reasons. Exceeding one causes the error `overloaded` or a
// more specific one. All durations in core are ticks.

export const limits = {
  /** The resolution of all protocol timers. */
  tickMs: 10,
  /**
   * Several heartbeats fit into an election timeout, so that a lost one does not cause an election.
   */
  heartbeatTicks: 5,
  /** Period of the heartbeats between nodes. They are the main cost of an idle node. */
  aliveTicks: 20,
  /**
   * A connected node that is silent for this long is assumed to lead no group any more. Three
   * heartbeats, and at least the longest election timeout.
   */
  silenceTicks: 60,
  /**
   * Larger clusters use the two values below, because every node receives heartbeats of all others.
   */
  smallClusterNodesMax: 5,
  aliveTicksLarge: 30,
  silenceTicksLarge: 90,
  /**
   * After a stall, at most half of the shortest election timeout counts at once: messages from
   * leaders may be waiting to be read.
   */
  lateTicksMax: 15,
  /**
   * The election timeout is generated from [min, max), which is wide enough to make split votes rare.
   */
  electionTicksMin: 30,
  electionTicksMax: 60,
  /** After the connection to a leader was lost, its followers start a PreVote within this time. */
  fastCampaignTicksMax: 5,

  /** Protocol period of the failure detector. */
  probeTicks: 100,
  /** After this time without a response, other members are asked to probe. */
  probeTimeoutTicks: 20,
  /** How many other members are asked. */
  indirectProbes: 3,
  /** A suspicion lasts at least this × log10(members) periods. */
  suspicionMultiplier: 3,
  /** Without confirmations, a suspicion lasts this many times longer than the minimum. */
  suspicionSpread: 6,
  /** After this many confirmations the shortest duration applies. */
  suspicionConfirmations: 3,
  /** The maximum of the local health score (membership/contract.ts). */
  localHealthMax: 8,
  /** Each member sends a rumour at most this × ⌈log10(members + 1)⌉ times. */
  rumourTransmissions: 4,
  /** Keeps probes small. */
  rumoursPerMessageMax: 32,
  /** Open probes on behalf of other members. */
  relaysMax: 256,
  /** How often two members compare all their beliefs, in groups of up to 32. */
  syncTicks: 3000,
  /** How often a dead member is probed, so that a group that was split can reunite. */
  deadProbeTicks: 1000,
  /** How long a removed member is remembered, so that old rumours do not bring it back. */
  leftTicks: 60_000,
  /** A process that is later than this counts as stalled. */
  stallTicks: 10,
  /** The most that a single stall adds to the local health score. */
  stallDoubtMax: 3,
  /** Heartbeat intervals from which phi is computed: about 15 s. */
  arrivalsMax: 100,

  /** The maximum size of a key in UTF-8. */
  keyBytesMax: 4096,
  /** Small enough for several values to fit into one frame. */
  valueBytesMax: 1 << 20,
  /** Larger frames are dropped before they are decoded. */
  frameBytesMax: 4 << 20,

  /** Limits the size of an append, so that heartbeats never wait long. */
  appendBytesMax: 256 << 10,
  /** Larger appends use the bulk lane. */
  bulkBytesMin: 64 << 10,
  /** The maximum number of unacknowledged appends per follower and group. */
  appendsInFlightMax: 64,
  /**
   * The maximum number of voters and learners of a group. The control group contains all members of the
   * cluster.
   */
  groupMembersMax: 128,
  /** Removed members that the control group remembers. The row must fit into a frame. */
  removedMembersMax: 64,
  /** The failure detector needs about this long to declare a member dead. */
  deadNodeTimeoutMsMin: 1000,
  /** A year. */
  deadNodeTimeoutMsMax: 365 * 24 * 60 * 60 * 1000,
  /** Uncommitted entries per group. */
  uncommittedBytesMax: 16 << 20,
  /**
   * The maximum size of uncommitted client writes in all groups of a node. Heartbeats would have to wait
   * behind more data, so further writes are queued.
   */
  proposedBytesMax: 4 << 20,
  /** The maximum size of the writes in that queue. */
  waitingBytesMax: 64 << 20,
  /** A log with more entries or bytes than this is compacted. */
  logEntriesMax: 8192,
  logBytesMax: 16 << 20,
  /**
   * Compaction keeps this many applied entries, so that a follower that is slightly behind needs no
   * snapshot.
   */
  logEntriesTrailing: 4096,
  /** All logs of a node in memory. Beyond this limit the largest ones are compacted first. */
  nodeLogBytesMax: 8 << 20,
  snapshotChunkBytes: 256 << 10,

  /** Reads that wait for the confirmation of leadership, per group. */
  pendingReadsMax: 4096,
  /** Unconfirmed rounds per group. Further reads wait for the next round. */
  readRoundsInFlightMax: 4,
  /**
   * The maximum number of client requests in progress on a node. The same number may also wait for other
   * clients.
   */
  pendingRequestsMax: 16384,
  /** Tentative writes of a node that are not merged yet. */
  journalWritesMax: 65536,
  journalBytesMax: 64 << 20,

  /** Client sessions per group. The least recently used is evicted. A session takes about 1 KB. */
  sessionsMax: 256,
  /** Stored results per session: at least as many as a client may have writes in flight. */
  sessionResultsMax: 4096,
  /** A session is stored as one row, which must fit into a frame. */
  sessionResultBytesMax: 1 << 20,
  /** A session is evicted after it has been idle for this long, in log time. */
  sessionIdleMs: 60 * 60 * 1000,
  /** Conflicts that a group remembers for `dsys conflicts`. */
  conflictsMax: 256,
  /** The size of their values. The latest conflict is always kept. */
  conflictBytesMax: 4 << 20,
  /** Above this number, origins that are no longer needed are removed from version vectors. */
  vectorOriginsMax: 32,
  /**
   * The hard limit for the origins in a vector, even if more would be needed, because contexts come from
   * clients.
   */
  vectorOriginsCut: 64,

  /** How long others wait for a client whose turn it is to change a key. */
  turnTicks: 25,
  /** Keys of one transaction, and the size of its keys and values. */
  transactionKeysMax: 16_384,
  transactionBytesMax: 1 << 20,
  /** The key limit of a transaction on etcd, and on clusters without the feature `largeTransactions`. */
  smallTransactionKeysMax: 128,
  /** Open transactions that lock keys of a group, and the size of what they write. */
  preparedMax: 1024,
  preparedBytesMax: 16 << 20,
  /** Committed transactions per group that other groups have not carried out yet. */
  decidedMax: 4096,
  /** A coordinator aborts a transaction after this time. */
  transactionTicks: 50,
  /** How often a coordinator repeats its messages. */
  transactionRepeatTicks: 10,
  /** A partition that has voted asks for the outcome after this time. */
  transactionAskTicks: 20,
  /** A partition remembers the greatest fencing token (the mark) of at most this many locks. */
  marksMax: 1024,

  /** The maximum sizes of a lock's name and value, in UTF-8. */
  lockNameBytesMax: 256,
  lockValueBytesMax: 4096,
  /** The range of a lease's TTL, which is how long a lock survives if its holder goes silent. */
  leaseMsMin: 1000,
  leaseMsMax: 60 * 60 * 1000,
  leasesMax: 4096,
  /** Clients that may wait for one lock. */
  lockQueueMax: 256,
  /** After a lease has expired, its lock is not granted for this long. */
  coolingTicks: 500,

  /** A year. */
  ttlMsMax: 365 * 24 * 60 * 60 * 1000,
  /** Concurrent values of a key with the conflict policy `siblings`. The oldest become conflicts. */
  siblingsMax: 64,
  /** Size of the changes that a node remembers for watchers. */
  changeBytesMax: 8 << 20,

  /** Default for the setting of the same name. */
  deadNodeTimeoutMs: 10 * 60 * 1000,
  /** Timestamps that are further ahead of the local clock are ignored. */
  clockAheadMsMax: 500,
  /** How far a client's clock may be ahead. */
  issuedAheadMsMax: 30 * 24 * 60 * 60 * 1000,
  /** Replicas that the leaders of one node copy to new members at the same time. */
  movesMax: 4,
  /** The total size of the partitions that are copied at the same time. One copy is always allowed. */
  moveBytesMax: 16 << 20,
  /** A new member must have been reachable for this long to vote in the control group. */
  stableTicks: 1000,

  /** Points on the ring per node. */
  virtualNodes: 150,
  /** Limits one page of a scan. */
  scanEntriesMax: 1000,
  scanBytesMax: 1 << 20,

  /** Applied state is saved at least this often. */
  stateSaveTicks: 20,
  /** Applied state is also saved as soon as this many rows have changed. */
  stateRowsMax: 8192,
  /** Unacknowledged bytes per peer. Further messages are dropped. */
  peerCreditBytes: 32 << 20,
  /** Unread bytes per client. Further reads are refused as `overloaded`. */
  clientCreditBytes: 32 << 20,
  /** Smaller replies are not counted, because ZeroMQ limits their number. */
  countedReplyBytes: 16 << 10,
} as const;

export type Limits = { readonly [Name in keyof typeof limits]: number };

/**
 * Limits that can be changed for a cluster, equal on all nodes. The simulator uses small values to
 * make rare paths frequent, such as a snapshot after ten entries. No guarantee depends on them.
 */
export type Bounds = Pick<
  Limits,
  | 'appendBytesMax'
  | 'bulkBytesMin'
  | 'appendsInFlightMax'
  | 'uncommittedBytesMax'
  | 'proposedBytesMax'
  | 'waitingBytesMax'
  | 'logEntriesMax'
  | 'logBytesMax'
  | 'logEntriesTrailing'
  | 'nodeLogBytesMax'
  | 'snapshotChunkBytes'
  | 'pendingReadsMax'
  | 'readRoundsInFlightMax'
  | 'pendingRequestsMax'
  | 'journalWritesMax'
  | 'journalBytesMax'
  | 'sessionsMax'
  | 'sessionResultsMax'
  | 'sessionResultBytesMax'
  | 'sessionIdleMs'
  | 'conflictsMax'
  | 'conflictBytesMax'
  | 'vectorOriginsMax'
  | 'preparedMax'
  | 'decidedMax'
  | 'marksMax'
  | 'changeBytesMax'
  | 'scanEntriesMax'
  | 'scanBytesMax'
  | 'stateSaveTicks'
  | 'stateRowsMax'
  | 'movesMax'
  | 'moveBytesMax'
  | 'stableTicks'
>;

/**
 * The length of a text in UTF-8, computed without the platform's encoder, which core may not use. A lone
 * surrogate counts as 3 bytes, like the replacement character.
 */
export function utf8Length(text: string): number {
  let bytes = 0;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) bytes += 1;
    else if (unit < 0x800) bytes += 2;
    else if (isSurrogatePair(text, i)) {
      bytes += 4;
      i++;
    } else bytes += 3;
  }
  return bytes;
}

function isSurrogatePair(text: string, at: number): boolean {
  const high = text.charCodeAt(at);
  const low = text.charCodeAt(at + 1);
  return high >= 0xd800 && high < 0xdc00 && low >= 0xdc00 && low < 0xe000;
}
