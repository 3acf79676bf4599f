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
   * A connected node that is silent for this long is assumed to lead no group any more. This is three times
   * `aliveTicks`, and no shorter than the longest election timeout.
   */
  silenceTicks: 60,
  /**
   * Clusters with more nodes than this use the two slower timings below, because every node receives
   * heartbeats from all others.
   */
  smallClusterNodesMax: 5,
  aliveTicksLarge: 30,
  silenceTicksLarge: 90,
  /**
   * After this process has stalled, Raft timers advance by at most this many ticks (half the shortest
   * election timeout). Otherwise a follower would start an election before reading the heartbeats that have
   * arrived.
   */
  lateTicksMax: 15,
  /**
   * The election timeout is generated from [min, max), which is wide enough to make split votes rare.
   */
  electionTicksMin: 30,
  electionTicksMax: 60,
  /** After the connection to a leader was lost, its followers start a PreVote within this time. */
  fastCampaignTicksMax: 5,

  /** A request at `all` through a follower takes up to three round trips between zones. */
  zoneCrossingsMax: 6,
  /** The highest latency between two zones, one way. All crossings fit into the default timeout of a read. */
  latencyMsMax: 150,

  /** Protocol period of the failure detector. */
  probeTicks: 100,
  /** After this time without a response, other members are asked to probe. */
  probeTimeoutTicks: 20,
  /** The number of other members that are asked to probe a member that does not respond. */
  indirectProbes: 3,
  /** A suspicion lasts at least this many probe periods, multiplied by log10 of the number of members. */
  suspicionMultiplier: 3,
  /** Without confirmations, a suspicion lasts this many times longer than the minimum. */
  suspicionSpread: 6,
  /** Once this many members have confirmed a suspicion, it lasts only the minimum time. */
  suspicionConfirmations: 3,
  /** The maximum of the local health score (membership/contract.ts). */
  localHealthMax: 8,
  /** Each member sends a rumour at most this × ⌈log10(members + 1)⌉ times. */
  rumourTransmissions: 4,
  /** The maximum number of rumours in one message, which keeps probes small. */
  rumoursPerMessageMax: 32,
  /** The maximum number of probes that a member runs at once on behalf of others. */
  relaysMax: 256,
  /** How often two members compare all their beliefs, in groups of up to 32. */
  syncTicks: 3000,
  /** How often a dead member is probed, so that a group that was split can reunite. */
  deadProbeTicks: 1000,
  /** How long a removed member is remembered, so that old rumours do not bring it back. */
  leftTicks: 60_000,
  /** A process counts as stalled if its timer fires at least this late. */
  stallTicks: 10,
  /** The most that a single stall adds to the local health score. */
  stallDoubtMax: 3,
  /** The number of recent heartbeat intervals from which phi is computed (membership/phi.ts). */
  arrivalsMax: 100,

  /** The maximum size of a key in UTF-8. */
  keyBytesMax: 4096,
  /** The maximum size of a value. It is small enough for several values to fit into one frame. */
  valueBytesMax: 1 << 20,
  /** Larger frames of clients are dropped before they are decoded. No log entry is larger. */
  frameBytesMax: 4 << 20,
  /**
   * The same limit for frames that nodes send. A row is read and moved in one piece, so this must exceed the
   * largest one that any version may have stored: `siblingsMax` values of `valueBytesMax`.
   */
  nodeFrameBytesMax: 72 << 20,

  /** Limits the size of an append, so that heartbeats never wait long. */
  appendBytesMax: 256 << 10,
  /** Appends above this size use a separate connection (the bulk lane), so that they delay no heartbeats. */
  bulkBytesMin: 64 << 10,
  /** The maximum number of unacknowledged appends per follower and group. */
  appendsInFlightMax: 64,
  /**
   * The maximum number of voters and learners of a group. The control group contains all members of the
   * cluster.
   */
  groupMembersMax: 128,
  /** How many removed members the control group remembers. Its whole state must fit into one frame. */
  removedMembersMax: 64,
  /** The lowest allowed `deadNodeTimeoutMs`: about the time that it takes to declare a member dead. */
  deadNodeTimeoutMsMin: 1000,
  /** The highest allowed `deadNodeTimeoutMs`: one year. */
  deadNodeTimeoutMsMax: 365 * 24 * 60 * 60 * 1000,
  /** While the uncommitted entries of a group have this size, further proposals are refused. */
  uncommittedBytesMax: 16 << 20,
  /**
   * The maximum size of uncommitted client writes in all groups of a node. Further writes are queued, because
   * sending more data at once would delay heartbeats.
   */
  proposedBytesMax: 4 << 20,
  /** The maximum size of the writes that are queued because of `proposedBytesMax`. */
  waitingBytesMax: 64 << 20,
  /** A log with more entries or bytes than this is compacted. */
  logEntriesMax: 8192,
  logBytesMax: 16 << 20,
  /**
   * Compaction keeps this many applied entries, so that a follower that is slightly behind needs no
   * snapshot.
   */
  logEntriesTrailing: 4096,
  /** The maximum size of all logs in a node's memory. Beyond it, each log is compacted to an equal share. */
  nodeLogBytesMax: 8 << 20,
  snapshotChunkBytes: 256 << 10,

  /** The maximum number of reads per group that wait for the confirmation of leadership. */
  pendingReadsMax: 4096,
  /** The maximum number of unconfirmed heartbeat rounds per group. Further reads wait for the next one. */
  readRoundsInFlightMax: 4,
  /**
   * The maximum number of client requests in progress on a node. Requests that wait for another client, for
   * example for a lock, have a separate limit of the same size.
   */
  pendingRequestsMax: 16384,
  /** The maximum number and size of a node's unmerged writes with consistency `one`. */
  journalWritesMax: 65536,
  journalBytesMax: 64 << 20,

  /**
   * The maximum number of client sessions per group, about 1 KB each. Beyond it, the least recently used
   * one is evicted.
   */
  sessionsMax: 256,
  /**
   * The maximum number of results that a session stores. It must cover all writes that a client may have in
   * flight.
   */
  sessionResultsMax: 4096,
  /** The maximum size of a session's results. They are stored in one row, which must fit into a frame. */
  sessionResultBytesMax: 1 << 20,
  /** A session is evicted after being idle for this long, as measured by the timestamps in the log. */
  sessionIdleMs: 60 * 60 * 1000,
  /** The maximum number of conflicts that a group remembers for `dsys conflicts`. */
  conflictsMax: 256,
  /** The maximum size of the values in the remembered conflicts. The latest conflict is always kept. */
  conflictBytesMax: 4 << 20,
  /** A version vector with more origins (writers) than this drops those that are no longer needed. */
  vectorOriginsMax: 32,
  /**
   * The maximum number of origins in a version vector, even if more are needed. It is a hard limit because
   * clients supply vectors too.
   */
  vectorOriginsCut: 64,

  /** How long others wait for a client whose turn it is to change a key. */
  turnTicks: 25,
  /** The maximum number of keys in a transaction, and the maximum size of its keys and values. */
  transactionKeysMax: 16_384,
  transactionBytesMax: 1 << 20,
  /** The maximum number and total size of the open transactions that lock keys of a group. */
  preparedMax: 1024,
  preparedBytesMax: 16 << 20,
  /** The maximum number of committed transactions per group that other groups have yet to carry out. */
  decidedMax: 4096,
  /** A coordinator aborts a transaction after this time if it cannot reach one of the partitions. */
  transactionTicks: 50,
  /** It aborts any transaction after this time. */
  transactionTicksMax: 400,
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
  /** The maximum number of clients that wait for one lock. */
  lockQueueMax: 256,
  /** After a lease has expired, its lock is not granted for this long. */
  coolingTicks: 500,

  /** The longest TTL of a value: one year. */
  ttlMsMax: 365 * 24 * 60 * 60 * 1000,
  /**
   * The maximum number of concurrent values of a key with the policy `siblings`. Beyond it, the oldest are
   * recorded as conflicts.
   */
  siblingsMax: 64,
  /**
   * A replica refuses a write at `one` if the concurrent values of the key would exceed this size. Replicas
   * decide alone, so each of them may accept this much. Merges never discard a value because of its size.
   */
  siblingBytesMax: (4 << 20) - (64 << 10),
  /**
   * Up to this many rows of a partition stay unpacked, because overwriting a packed row makes a put about a
   * tenth slower. With 64 partitions, that is 16,384 rows and a few megabytes.
   */
  unpackedMax: 256,
  /** The maximum size of the recent changes that a node keeps for watchers. */
  changeBytesMax: 8 << 20,

  /** Default for the setting of the same name. */
  deadNodeTimeoutMs: 10 * 60 * 1000,
  /** Timestamps that are further ahead of the local clock are ignored. */
  clockAheadMsMax: 500,
  /** How far a client's clock may be ahead. */
  issuedAheadMsMax: 30 * 24 * 60 * 60 * 1000,
  /** The maximum number of replicas that one node copies to another at the same time. */
  movesMax: 64,
  /** The total size of those replicas. One copy is always allowed. */
  moveBytesMax: 4 << 20,

  /** The number of points that each node has on the consistent-hash ring. */
  virtualNodes: 150,
  /** The maximum number of entries and bytes in one page of a scan. */
  scanEntriesMax: 1000,
  scanBytesMax: 1 << 20,
  /**
   * A log entry stops deleting a range once its keys have this length, so that it displaces few of the
   * changes for watchers. Replicas would differ if their versions had different values.
   */
  deletedKeysLengthMax: 64 << 10,
  /**
   * With this many rows of shared tombstones in a partition, further keys get their own, because every read
   * of a missing key searches these rows. This too must be equal on all replicas.
   */
  tombstonesRowsMax: 256,
  /** The maximum number of snapshots that read a replica at once. Beyond it, the oldest starts again. */
  pinsMax: 32,
  /** A pin that nobody reads for five minutes is dropped, because its client has probably died. */
  pinIdleTicks: 30_000,
  /** The longest time for which one request of a snapshot can hold back writes. */
  holdMsMax: 5000,

  /** Applied state is saved this often, unless the node is busy (replicas/durability.ts). */
  stateSaveTicks: 20,
  /** Applied state is also saved as soon as this many rows have changed. */
  stateRowsMax: 8192,
  /** While this many bytes wait to be sent to a peer, further messages are dropped. */
  peerCreditBytes: 32 << 20,
  /** The maximum size of the replies that a client has not read. Further reads fail as `overloaded`. */
  clientCreditBytes: 32 << 20,
  /** Smaller replies do not count toward `clientCreditBytes`, because ZeroMQ limits their number. */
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
  | 'siblingsMax'
  | 'siblingBytesMax'
  | 'nodeFrameBytesMax'
  | 'unpackedMax'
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
>;

/**
 * The length of a text in UTF-8, computed without the platform's encoder, which core may not use. A lone
 * surrogate counts as 3 bytes, like the replacement character.
 */
export function utf8Length(text: string): number {
  if (!/[\u0080-\uffff]/.test(text)) return text.length;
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
