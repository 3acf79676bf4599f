// The waits and limits of a search of `requests` on real processes.

export const liveTuning = {
  /** Real processes take real time, so they get these in place of the simulator's waits. */
  settleMs: 3000,
  longSettleMs: 30_000,
  /** An alarm is undecided if this many runs from a clean start cannot settle it. */
  cleanRunsMax: 3,
  /** A read that the service caches needs a restart for each fault. If there are more, they are named. */
  cachedReadsMax: 3,
  /** A service that has sent only its routine statements for this long counts as quiet. */
  quietMs: 100,
  /** Requests that begin within this time count as sent at once. Each may come from a new process. */
  togetherMs: 80,
  /** A request of the path is held at most this long, because its client has a timeout. */
  holdMsMax: 2000,
  /** Work that has followed a pause is awaited for this multiple of the pause. */
  pauseFactor: 2,
  /** A time that is stored in whole seconds must differ between two runs, or it would seem to be fixed. */
  tickMs: 1050,
  /** How long a response may take, unless --timeout says otherwise. */
  responseMs: 10_000,
  /** Statements are compared by their first 100,000 characters. */
  shapeLengthMax: 100_000,
  /** A start may take this multiple of the time that one was seen to take. */
  startFactor: 1.5,
  /** Even a fast start can take so much longer on a busy machine. */
  startSlackMs: 5000,
  /** The survey is repeated if the start may not have ended before its path. */
  surveysMax: 3,
  pollMs: 25,
  /** The versions of the files in the directories of the applications are kept in memory. */
  filesMiBMax: 512,
  /** dsys keeps a copy of Redis in memory for each request of the path. */
  redisKeysMax: 100_000,
  redisMiBMax: 32,
  /** A job is held until its request has ended. If that is quiet for this long, it may need the job. */
  jobHoldMs: 1000,
} as const;
