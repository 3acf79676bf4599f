// The numbers that can change a verdict of the option `requests`. After a change, a replay file runs with
// the new ones. docs/reference/requests.md states those that users notice.

/** When the requests of the path are sent. */
export const pathTuning = {
  /** A server may listen before it has created its tables. */
  warmUpMs: 3000,
  /** Requests that begin within this time count as sent at once. */
  togetherMs: 20,
  /** Each request is held for this long, so that the work of the previous one can end. */
  holdMs: 2000,
  /** In the survey, writes that follow a response this closely still belong to its request. */
  trailingMs: 100,
  /** If the path fails while it has waited this long for a response, that response is named as the cause. */
  slowMs: 900,
  /** A webhook waits this long for the previous one, whose handler may in turn be waiting for it. */
  webhookTurnMs: 900,
  /** The waits before the deliveries of a webhook, as shares of `settleMs`. They outlast a client's retry. */
  deliveries: [0, 1 / 64, 1 / 32, 1 / 16, 1 / 8, 1 / 4, 1 / 4, 1 / 3, 1 / 3],
} as const;

/** Which races and faults a request gets. */
export const experimentTuning = {
  /** Four requests have 64 serial orders, if any of them may be left out. */
  raceSizeMax: 4,
  /** The number of earlier requests with which a request is tried, until one of them can race with it. */
  rivalsMax: 3,
  /** As many pairs of neighbors race as the path has requests that write, or this many if that is more. */
  neighborsMin: 6,
  /** A request of a race is held at least this long, so that the others end before it goes on. */
  raceHoldMsMin: 700,
  /** The longest hold, as a share of `timeMs`. */
  raceHoldShareMax: 1 / 4,
  /** How long a request is held on its own, so that its webhook can overtake it. */
  overtakeMs: 10_000,
  /** How long a fault lasts. */
  outageMs: 10,
  /** This is more than the ten connections that most pools have, so a leak empties the pool. */
  repeatedFaults: 12,
  /** The time between repeated faults. It is too short for a pool to close its idle connections. */
  repeatMs: 400,
  /** The number of statements at the beginning of a loop that get faults. The last one does too. */
  loopStart: 4,
} as const;

/** How long a trial waits. */
export const trialTuning = {
  /** The default of `settleMs` leaves time for work that runs once a minute. */
  settleMs: 72_000,
  /** Unfinished work is tried again with this `settleMs`. Twice that outlasts a lease of half an hour. */
  longSettleMs: 1_200_000,
  /** Work that ends this soon after a response still belongs to its request, whatever `settleMs` is. */
  aftermathMs: 2000,
  /** A retry follows after this time if a token of the request would not last for `settleMs`. */
  earlyRetryMs: 2000,
  /** A program that listens again gets this long for the rest of its start. */
  restartMs: 2000,
} as const;

/** How a variant differs from the plain run. */
export const variantTuning = {
  /** A random value from a small range can be the same in one variant by chance. */
  variantsMax: 5,
  /** Two values can be equal in a race by chance, so it must repeat a value in this many variants too. */
  confirmations: 2,
  /** In those, the requests are this far apart, so that a value made from the current second differs. */
  pauseMs: 1050,
  /** Each further variant is this much later, so that its requests fall into other parts of a second. */
  phaseMs: 211,
  /** The clock differs from the start, in its seconds and milliseconds, for the work of earlier requests. */
  aheadMs: 1001,
  /** A time in a variant is at most this much later than twice `settleMs` would explain. */
  clockSlackMs: 60_000,
  /** A service may store `pg_backend_pid()`, which differs after a reset. */
  pidShift: 1000,
  /** The catalog stores some object ids byte by byte, so their two low bytes must both differ. */
  objectIdShift: 257,
  /** A sequence with fewer values may have no room for its shift, so its column counts as generated. */
  sequenceValuesMin: 100_000,
  /** The n-th sequence moves by `first + step * n % modulus`. That prime fits a smallserial. */
  sequenceShift: { first: 900, step: 101, modulus: 30_011 },
  /** If that is too far, it moves by `1 + n % (modulus + number)`, if it has `roomMin` values left. */
  smallShift: { modulus: 6, roomMin: 100 },
} as const;

/** These bound the time for comparing texts with generated parts. */
export const textTuning = {
  /** A longer text is masked as a whole. */
  lengthMax: 256 << 10,
  /** A text with an unexpected number of words is matched against this many of the expected ones. */
  templatesMax: 100,
  /** A longer value is linked only to a cell that is equal to it, not to one that contains it. */
  containedLengthMax: 2048,
} as const;

/** What each difference adds to the distance between two effects. See `distanceOf`. */
export const distances = { otherRow: 1, missingRow: 2, otherUpdate: 4 } as const;

export const limits = {
  writesMax: 50_000,
  settleMsMax: 86_400_000,
  /** For a response, and for a body after decompression. */
  messageMiBMax: 64,
  /** Only the first values of a response decide whether the path may go on with it. */
  responseValuesMax: 200,
  responseValueLengthMax: 70,
  /** Statements that begin with the same text of this length count as the same one. */
  shapeLengthMax: 1000,
} as const;
