// The tunable numbers of the search. They decide which bugs are found how soon, and never a run's verdict.
// Changing one changes what seeds mean. Replay files depend only on `crashesMax`. Measure a change with
// `npm run bench -- classic-bugs` and `npm run bench -- packages`.
//
// A number whose name ends in `Chance` is a probability. From a list, one value is picked at random.

export const searchTuning = {
  /** Every this many seeds, a passing run is repeated to check that it is deterministic. */
  repeatEvery: 25,
  /** A search that keeps going ends when it has found this many kinds of failures. */
  failureKindsMax: 20,
} as const;

/** Whether a new seed or an extension runs next, and which extension. */
export const scheduleTuning = {
  /** Until the sweep is complete, only extensions of this rank may delay it. */
  urgentRank: 4,
  /** At most this many extensions run between two seeds. */
  creditMax: 3,
  /** After this many seeds, places get their faults again. */
  seedsPerRound: 200,
  /** The search learns sooner with a short lookahead, and keeps more workers busy with a long one. */
  lookaheadMin: 4,
  lookaheadMax: 256,
  resultsPerLookahead: 16,
  /** These two limits keep the memory flat if a program never stops showing new behavior. */
  waitingMax: 500,
  triedMax: 20_000,
  /** How many tries anywhere after a behavior lower a rank as much as one try at the same place. */
  triesPerBehavior: 4,
} as const;

/**
 * How often each kind of fault is chosen. Cluster faults are rare: dsys mostly hides them, so they find few
 * bugs.
 */
export const faultWeights = {
  lose: 4,
  reset: 4,
  pause: 4,
  'power-cut': 4,
  'slow-commit': 4,
  failover: 4,
  deploy: 3,
  'http-error': 3,
  crash: 3,
  terminate: 3,
  refuse: 3,
  skew: 2,
  delay: 2,
  slice: 2,
  'half-open': 2,
  'disk-full': 2,
  'disk-error': 2,
  kill: 1,
  split: 1,
  slow: 1,
} as const;

/** How many times as often as an ordinary injection point these are picked. */
export const pointWeights = {
  /**
   * A transaction has many messages, and losing any other one only rolls it back. Losing the response to its
   * commit leaves the client in doubt.
   */
  commit: 5,
  /** A statement that leaves state in its session, which is lost with the backend. */
  sessionState: 10,
} as const;

/** The systematic part of the search, which tries each fault at each point. */
export const sweepTuning = {
  /** One seed in this many has random faults, which find the combinations that no sweep can enumerate. */
  randomEvery: 4,
  /** A point that is visited often gets more slots, but few enough to leave room for the rare ones. */
  visitsPerCycleMax: 3,
  /** The faults whose effect depends much on their moment, byte or duration get several slots in a cycle. */
  slotsByKind: {
    crash: 3,
    'power-cut': 3,
    reset: 2,
    terminate: 2,
    failover: 2,
    pause: 2,
    delay: 2,
    'slow-commit': 2,
  },
  /** A message of up to this size is cut at each of its bytes. */
  shortMessageBytes: 64,
  /** How many messages one run delivers in pieces. */
  cutsMax: 6,
  /**
   * The default of 100 seeds tries about this many pairs of a point and a fault. A large service has more, so
   * its search never reaches the last ones, and the two numbers below decide which come first.
   */
  usualPairs: 75,
  /** One seed in this many hits the start of the servers, which has most points, but few bugs. */
  startEvery: 8,
  /** Of the others, one in this many is for a point that writes nothing, until all writes were tried. */
  otherEvery: 3,
} as const;

/** Which faults a seed's own run gets. */
export const seedTuning = {
  /** A run uses only some kinds of faults, and each kind is among them. */
  swarmChance: 0.6,
  kindChance: 0.4,
  /** A run gets nothing but its targets. */
  plainChance: { random: 0.1, sweep: 0.8 },
  /** The number of targets of a seed outside the sweep. */
  targetCounts: [1, 2, 2, 3, 3, 5],
  /** The probability of a fault at a point that the run without faults did not reach. */
  curiosities: [0.15, 0.4, 0.7],
  /** The maximum of such faults in a run. */
  noveltiesMax: 3,
  /** How many attempts in a row a fault hits. */
  outageAttempts: [1, 1, 1, 2, 2, 3, 5, 12],
  /** A fault comes before its call, not after it. */
  beforeChance: 0.35,
  /** A program that holds a lock is paused instead of getting the chosen fault. */
  pauseHolderChance: 0.6,
  /** All faults end when they have crashed a file this often, because its start is most of a run's cost. */
  crashesMax: 3,
} as const;

/** The further runs after new behavior. */
export const extensionTuning = {
  /**
   * How many proposals a seed's own run makes, and how many each of those makes in turn. A seed that is
   * repeated alone runs them all, so they are few.
   */
  proposalsByDepth: [6, 2],
  /** How many visits of a run are candidates for a further fault. */
  branchesMax: 60,
  /**
   * After new behavior, these visits of each point get faults. A recovery may send several equal messages,
   * such as one for each lost job, and a bug may show only if a later one of them fails.
   */
  ordinals: [1, 2, 3, 5, 8] as readonly number[],
  /** The initial rank of each kind of extension. */
  promises: {
    milderTarget: 5,
    newPoint: 6,
    otherDetails: 6,
    missedTarget: 3,
    knownPoint: 2,
    timer: 1,
  },
  /** How many variations of one fault are tried. */
  detailsPerPlace: 3,
  /** The chance that an added fault takes its moment and duration from the sweep, instead of at random. */
  sweptDetailsChance: 0.5,
  /** Bounds the behaviors of the run without faults, in case each line of a log counts as a new one. */
  behaviorsMax: 2000,
  /** A stack trace is slow, so only this many visits get one, without faults and after a fault. */
  tracedVisits: { baseline: 1000, afterFault: 20 },
} as const;

/** How long a fault lasts. The three sources with a probability are tried in this order. */
export const durationTuning = {
  unrelatedChance: 0.15,
  /** In the sweep, a multiple of one of the program's longer timeouts. */
  timeoutChance: 0.6,
  timeoutFactors: [1.2, 1.2, 2.4, 4.8],
  /** Longer timers are mostly defaults that no test waits for. */
  usualTimerMsMax: 10_000,
  /** A multiple of the length of the run without faults. */
  runChance: 0.2,
  runFactors: [0.1, 0.5, 2],
  /** Otherwise, a multiple of any timer. */
  timerFactors: [0.4, 1.1, 1.1, 2.2, 4.5],
} as const;

/** The other details of a fault. */
export const detailTuning = {
  /** The pause of a program that holds a lock lasts until the lock has expired. */
  outlastLockChance: 0.8,
  /** A power cut loses data of only one file. */
  oneFileChance: 0.5,
  /** The clock offsets besides the generated duration. */
  skewsMs: [60_000, 3_600_000],
  /** How far a Redis replica is behind, besides the maximum. */
  lagsMs: [0, 0, 10, 100],
  /** A reset comes before the first byte of its message. */
  earlyResetChance: 0.4,
  /** A message arrives in the smallest pieces that `slicesMax` allows. */
  smallSlicesChance: 0.5,
  slicesMax: 64,
  /** The duration of a slow link, as a multiple of its delay. */
  slowRatios: [4, 10, 30],
} as const;

export const shrinkTuning = {
  shrinkRunsMax: 100,
  /** A fault is tried alone at this many visits of a point, and in this many plans in all. */
  visitsMax: 4,
  aloneMax: 40,
} as const;
