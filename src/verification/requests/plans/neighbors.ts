// Chooses the races of different requests that the path sends one after the other, such as a change of a cart
// and its checkout. Two requests are neighbors if one writes a table that the other uses, and the later one
// needs nothing from the response to the earlier one. The survey shows the first, and a run the second.

import { groupBy } from '../../../foundation/arrays.ts';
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
  #run: Run;

  /** `skipped` are the requests that could not race even with themselves. */
  constructor(survey: Survey, skipped: readonly PathRequest[], exclusions: Exclusions) {
    this.#survey = survey;
    this.#exclusions = exclusions;
    this.#run = survey.runner.run;
    const writers = survey.requests
      .filter((each) => mayDisturb(survey, each) && !skipped.includes(each))
      .filter(
        ({ outcome, isWebhook, writes }) => outcome?.isSuccess && !isWebhook && writes.length > 0,
      );
    const racesAnyway = ([one, other]: Pair) =>
      one.hash === other.hash || one.batch === other.batch;
    this.#queues = writers.map((later, at) => {
      const pairs = writers
        .slice(0, at)
        .map((earlier): Pair => [earlier, later])
        .filter((pair) => !racesAnyway(pair) && listSharedTables(survey, pair).length > 0)
        .reverse();
      // In a loop, the nearest predecessor of each kind stands for the others.
      return Array.from(groupBy(pairs, kindOf).values(), ([nearest]) => nearest as Pair);
    });
  }

  /**
   * Yields each request with its nearest neighbor, and then further pairs, until there are as many as
   * requests. Once `hasTime` returns false, it makes no more runs, and yields the nearest as they might race.
   */
  async *arrange(hasTime: () => boolean): AsyncGenerator<Target> {
    const pairsMax = Math.max(neighborsMin, this.#queues.length);
    for (const queue of this.#queues) yield* this.#arrangeNext(queue, hasTime);
    const hasRoom = () =>
      hasTime() && this.#raced.size < pairsMax && this.#dependent.length < rivalsMax * pairsMax;
    while (hasRoom() && this.#queues.some(({ length }) => length > 0))
      for (const queue of this.#queues.toReversed())
        if (hasRoom()) yield* this.#arrangeNext(queue, hasTime);
    this.#exclude(this.#dependent, 'dependent');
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
    if (between.some(({ writes }) => writes.length > 0) && (await this.#succeeds(late)))
      return late;
    if (this.#run === runner.runAlone || (await this.#areRepeatable(pair))) return null;
    this.#run = runner.runAlone;
    return this.#arrangePair(pair);
  }

  /**
   * True if the requests work as in the path when they follow each other. In a variant, the first responds
   * with other ids than those that the second was recorded with.
   */
  async #succeeds(target: Target): Promise<boolean> {
    const variant = { number: 1, delayMs: trialTuning.earlyRetryMs, hasSmallShift: true };
    const trial = await this.#send(target, { variant });
    const { attempts = [], writes = null, beganMs = 0 } = trial ?? {};
    const isUsual = target.requests.every(({ outcome }, at) => {
      const attempt = attempts[at];
      return attempt?.isSuccess && outcome && formatStatus(attempt) === formatStatus(outcome);
    });
    // An UPDATE of a row that does not exist may get the usual status too.
    return (
      isUsual && (writes ?? []).some(({ atMs }) => beganMs + atMs >= Number(attempts[1]?.sentMs))
    );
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

/** Null if a trigger, a view or a function reaches a shared table from a statement that does not name it. */
function listNamedTables(survey: Survey, pair: Pair): readonly string[] | null {
  const tables = listSharedTables(survey, pair);
  const hidesTable = (request: PathRequest) =>
    callsCode(survey.idle, request) ||
    tables.some((table) => writes(request, table) && !isNamed(table, request.words));
  return pair.some(hidesTable) ? null : tables;
}

/** A view or a function may read any table. */
function callsCode({ viewsAndFunctions }: IdleObservations, { words }: PathRequest): boolean {
  return viewsAndFunctions.some((name) => isNamed(name, words));
}

function writes(request: PathRequest, table: string): boolean {
  return request.writes.some((write) => write.table === table);
}
