// Chooses the races of different requests that the path sends one after the other, such as a change of a cart
// and its checkout. Two requests are neighbors if one writes a table that the other uses, and the later one
// needs nothing from the response to the earlier one. The survey shows the first, and a run the second.

import { netChanges, subjectOf } from '../../effects/changes.ts';
import { isNamed } from '../../postgres/named-tables.ts';
import type { Exclusions, Reason } from '../report/exclusions.ts';
import type { IdleObservations, PathRequest, TrialObservations } from '../runs/observations.ts';
import { experimentTuning, trialTuning } from '../tuning.ts';
import { formatStatus, type Survey } from './survey.ts';
import { createTarget, mayDisturb, type Target } from './targets.ts';
import type { Run, Trial } from './trial.ts';

/** In the order of the path. */
type Pair = readonly [PathRequest, PathRequest];

const { rivalsMax, neighborsMin } = experimentTuning;

export class Neighbors {
  readonly #survey: Survey;
  readonly #exclusions: Exclusions;
  /** For each request, the pairs with its predecessors that have not been tried, the nearest first. */
  readonly #queues: Pair[][];
  /** The kinds of the pairs that race. */
  readonly #raced = new Set<string>();
  readonly #dependent: Pair[] = [];
  readonly #pairsMax: number;
  #run: Run;

  /** `skipped` are the requests that could not race even with themselves. */
  constructor(survey: Survey, skipped: readonly PathRequest[], exclusions: Exclusions) {
    this.#survey = survey;
    this.#exclusions = exclusions;
    this.#run = survey.runner.run;
    const successes = survey.requests.filter(
      (each) => mayDisturb(survey, each) && each.outcome?.isSuccess && !each.isWebhook,
    );
    const writers = successes.filter((each) => isWriter(each) && !skipped.includes(each));
    // A request may respond with 200 and do nothing, only because an earlier one has taken its chance.
    const mayWrite = (each: PathRequest) =>
      isWriter(each) ? writers.includes(each) : each.method !== 'GET';
    this.#pairsMax = Math.max(neighborsMin, writers.length);
    this.#queues = successes.filter(mayWrite).map((later) => {
      const pairs = writers
        .filter((earlier) => earlier.batch < later.batch && earlier.hash !== later.hash)
        .map((earlier): Pair => [earlier, later])
        .filter((pair) => listSharedTables(survey, pair).length > 0)
        .reverse();
      // In a loop, the nearest predecessor of each kind stands for the others.
      return Array.from(Map.groupBy(pairs, kindOf).values(), ([nearest]) => nearest as Pair);
    });
  }

  /**
   * Yields each request with its nearest neighbor, and then further pairs, until there are as many as
   * requests. Once `hasTime` returns false, it makes no more runs, and yields the nearest as they might race.
   */
  async *arrange(hasTime: () => boolean): AsyncGenerator<Target> {
    const pairsMax = this.#pairsMax;
    for (const queue of this.#queues) yield* this.#arrangeNext(queue, hasTime);
    const hasRoom = () =>
      hasTime() && this.#raced.size < pairsMax && this.#dependent.length < rivalsMax * pairsMax;
    while (hasRoom() && this.#queues.some(({ length }) => length > 0))
      for (const queue of this.#queues.toReversed())
        if (hasRoom()) yield* this.#arrangeNext(queue, hasTime);
    this.#exclude(
      this.#dependent.filter((pair) => pair.every(isWriter)),
      'dependent',
    );
    this.#exclude(this.#queues.flat(), 'untried');
  }

  #exclude(pairs: readonly Pair[], reason: Reason): void {
    const others = pairs.filter((pair) => !this.#raced.has(kindOf(pair)));
    this.#exclusions.add(others.map((pair) => ({ name: createTarget(pair).name, reason })));
  }

  /** Yields the first pair of the queue that can race, unless the first few cannot. */
  async *#arrangeNext(queue: Pair[], hasTime: () => boolean): AsyncGenerator<Target> {
    for (let tries = 0; tries < rivalsMax; tries++) {
      const pair = queue.shift();
      if (pair === undefined || this.#raced.has(kindOf(pair))) return;
      const target = hasTime() ? await this.#arrangePair(pair) : createTarget(pair);
      if (target !== null) {
        this.#raced.add(kindOf(pair));
        return yield { ...target, sharedTables: listNamedTables(this.#survey, pair) };
      }
      this.#dependent.push(pair);
    }
  }

  async #arrangePair(pair: Pair): Promise<Target | null> {
    const [earlier, later] = pair;
    const { requests, runner } = this.#survey;
    if (later.borrowed?.some(([, id]) => id === earlier.id)) return null;
    const between = requests.slice(requests.indexOf(earlier) + 1, requests.indexOf(later));
    const early = createTarget(pair, { at: earlier.id, moved: later.id });
    if (await this.#succeeds(early)) return early;
    // The later one may need a request in between, such as its user's login. Then the earlier one must wait.
    const late = createTarget(pair, { at: later.id, moved: earlier.id });
    if (between.some(isWriter) && (await this.#succeeds(late))) return late;
    if (this.#run === runner.runAlone || (await this.#areRepeatable(pair))) return null;
    this.#run = runner.runAlone;
    return this.#arrangePair(pair);
  }

  /**
   * True if the later request works as in the path, and writes. In a variant, the earlier one responds with
   * other ids than those that the later one was recorded with. One that has not written is sent by itself.
   */
  async #succeeds(target: Target): Promise<boolean> {
    const later = target.requests[1] as PathRequest;
    const requests = isWriter(later) ? target.requests : ([later] as const);
    const variant = { number: 1, delayMs: trialTuning.earlyRetryMs, hasSmallShift: true };
    const trial = await this.#send({ ...target, requests }, { variant });
    const { attempts = [], writes = null, beganMs = 0 } = trial ?? {};
    const isUsual = requests.every((request, at) => {
      const attempt = attempts[at];
      const usual = request.outcome;
      if (!attempt?.isSuccess || usual === null) return false;
      return !isWriter(request) || formatStatus(attempt) === formatStatus(usual);
    });
    // An UPDATE of a row that does not exist may get the usual status too.
    const sentMs = Number(attempts.at(-1)?.sentMs);
    return isUsual && (writes ?? []).some(({ atMs }) => beganMs + atMs >= sentMs);
  }

  /** A restart may have ended the sessions of the recorded requests. They then fail in any place. */
  async #areRepeatable(pair: Pair): Promise<boolean> {
    for (const request of pair)
      if ((await this.#send(createTarget([request]))) === null) return false;
    return true;
  }

  async #send(
    { name, requests, arrangement }: Target,
    more: Pick<Trial, 'variant'> = {},
  ): Promise<TrialObservations | null> {
    const order = requests.map(({ id }) => id);
    const gapMs = trialTuning.aftermathMs;
    const experiment = { kind: 'serial', name, ...arrangement, order, gapMs, ...more } as const;
    return (await this.#run({ experiment, faults: [] })).trial;
  }
}

/** Pairs of one kind run the same code. A name is not enough, because one route may have many actions. */
function kindOf(pair: Pair): string {
  const describe = ({ name, writes }: PathRequest) =>
    `${name} ${[...new Set(writes.flatMap((write) => netChanges([write])).map(subjectOf))].sort()}`;
  return pair.map(describe).sort().join(' + ');
}

function listSharedTables({ idle }: Survey, [one, other]: Pair): readonly string[] {
  const uses = (request: PathRequest, table: string) =>
    isNamed(table, request.words) || writes(request, table) || callsCode(idle, request);
  const isShared = (table: string) =>
    (writes(one, table) && uses(other, table)) || (writes(other, table) && uses(one, table));
  return idle.catalog.map(({ table }) => table).filter(isShared);
}

/** Null if a statement may reach a shared table that it does not name, as by a view or a cascade. */
function listNamedTables(survey: Survey, pair: Pair): readonly string[] | null {
  const tables = listSharedTables(survey, pair);
  const hidesTable = (request: PathRequest) =>
    callsCode(survey.idle, request) ||
    tables.some((table) => writes(request, table) && !isNamed(table, request.words));
  return pair.every(isWriter) && !pair.some(hidesTable) ? tables : null;
}

function callsCode({ namesOfCode }: IdleObservations, { words }: PathRequest): boolean {
  return namesOfCode.some((name) => isNamed(name, words));
}

function writes(request: PathRequest, table: string): boolean {
  return request.writes.some((write) => write.table === table);
}

function isWriter({ writes }: PathRequest): boolean {
  return writes.length > 0;
}
