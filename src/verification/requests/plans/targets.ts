// Chooses what is tested: each request by itself, and the different requests that race with each other.
//
//   requests                                         how they come to run at once
//   those that the path sends at once                as they are
//   a refused one, and the success before it         one of them is moved to the time of the other
//   neighbors (neighbors.ts)                         the same
//   the webhooks that follow a request               the first is held until the others have arrived

import { matchesAny } from '../runs/http-exchange.ts';
import type { Attempt, PathRequest } from '../runs/observations.ts';
import { experimentTuning } from '../tuning.ts';
import { formatOutcome, formatStatus, isServerFailure, type Survey } from './survey.ts';
import type { Arrangement } from './trial.ts';

/** One request, or several that race. */
export interface Target {
  readonly name: string;
  readonly requests: readonly [PathRequest, ...PathRequest[]];
  readonly arrangement: Arrangement;
  /** Why it is not tested, or null if it is. */
  readonly skipped: string | null;
  /** If set, its requests affect each other only by the statements that name one of these. */
  readonly sharedTables?: readonly string[] | null;
}

interface Refusal {
  readonly refused: PathRequest;
  /** The earlier successes on its route that may have caused it, the most likely first. */
  readonly successes: [PathRequest, ...PathRequest[]];
}

/** Each request, and after those that the path sends at once, their race. */
export function listTargets(survey: Survey): readonly Target[] {
  const batches = Map.groupBy(survey.requests, ({ batch }) => String(batch));
  return survey.requests.flatMap((request) => {
    const batch = (batches.get(String(request.batch)) ?? []).filter((each) =>
      mayDisturb(survey, each),
    );
    const single = {
      ...createTarget([request]),
      skipped: findReasonToSkip(survey, request, batch),
    };
    if (batch.length < 2 || request !== batch.at(-1)) return [single];
    if (batch.every((each) => isGet(each) && findReasonToSkip(survey, each, batch)))
      return [single];
    // If there are too many for one race, the GETs are left out first.
    return [single, createTarget(batch.toSorted((a, b) => Number(isGet(a)) - Number(isGet(b))))];
  });
}

/** The races of requests that are not sent at once. It takes runs to find out whether they can be. */
export class Arranger {
  readonly #survey: Survey;

  constructor(survey: Survey) {
    this.#survey = survey;
  }

  /** Once `hasTime` returns false, it makes no more runs, and yields the rest as they might have raced. */
  async *arrange(hasTime: () => boolean): AsyncGenerator<Target> {
    const requests = this.#survey.requests.filter((each) => mayDisturb(this.#survey, each));
    const ofPath = requests.filter(({ isWebhook }) => !isWebhook);
    for (const { refused, successes } of listRefusals(ofPath))
      yield hasTime()
        ? await this.#arrangePair(refused, successes)
        : createTarget([successes[0], refused]);
    const webhooks = requests.filter(({ isWebhook }) => isWebhook);
    while (webhooks.length > 1) {
      const all = createWebhookTarget(webhooks);
      // The path is paused while the first is held, so only those arrive that earlier requests have caused.
      const { length } = hasTime() ? await this.#send(all, webhooks) : webhooks;
      const group = webhooks.splice(0, Math.max(1, length));
      if (group.length > 1) yield createWebhookTarget(group);
    }
  }

  /** A refused request conflicts with a success only if it succeeds when it comes before that one. */
  async #arrangePair(refused: PathRequest, successes: Refusal['successes']): Promise<Target> {
    const { requests } = this.#survey;
    let skipped = 'they cannot be sent at once';
    const succeeds = async (target: Target, request: PathRequest) => {
      const [attempt] = await this.#send(target, [request]);
      if (attempt === undefined || request !== refused) return attempt?.isSuccess;
      skipped = `the second gets ${formatStatus(attempt)} even if it comes first`;
      return (
        attempt.isSuccess && !(attempt.redirect && attempt.redirect === refused.outcome?.redirect)
      );
    };
    for (const success of successes) {
      const early = createTarget([success, refused], { at: success.id, moved: refused.id });
      if (await succeeds(early, refused)) return early;
      // It may need another request in between, such as its user's sign-up. Then the success has to wait.
      const late = createTarget([success, refused], { at: refused.id, moved: success.id });
      const mayNeed = requests
        .slice(requests.indexOf(success), requests.indexOf(refused))
        .some(
          (each) => !isGet(each) && each.outcome?.isSuccess !== false && !successes.includes(each),
        );
      if (!mayNeed || !(await succeeds(late, refused))) continue;
      if (await succeeds(late, success)) return late;
      skipped = 'they cannot be sent at once';
    }
    return { ...createTarget([successes[0], refused]), skipped };
  }

  async #send(
    { name, arrangement }: Target,
    requests: readonly PathRequest[],
  ): Promise<readonly Attempt[]> {
    const order = requests.map(({ id }) => id);
    const experiment = { kind: 'serial', name, ...arrangement, order, gapMs: 0 } as const;
    return (await this.#survey.runner.runAlone({ experiment, faults: [] })).trial?.attempts ?? [];
  }
}

export function createTarget(requests: readonly PathRequest[], arrangement?: Arrangement): Target {
  const names = requests.slice(0, experimentTuning.raceSizeMax).map(({ name }) => name);
  return {
    name: names.join(' + '),
    requests: requests as Target['requests'],
    arrangement: arrangement ?? { at: String(requests[0]?.id) },
    skipped: null,
  };
}

function createWebhookTarget(requests: readonly PathRequest[]): Target {
  const [at = '', ...webhooks] = requests.map(({ id }) => id);
  return createTarget([...requests], { at, webhooks });
}

/** Only the service knows that `/book/ann` and `/book/bob` are one route. A wrong guess only costs runs. */
function listRefusals(requests: readonly PathRequest[]): readonly Refusal[] {
  const refusals = requests.flatMap((refused) => {
    const { outcome, batch, hash, host, name, line } = refused;
    if (outcome === null || isServerFailure(outcome)) return [];
    const earlier = requests
      .filter((each) => each.outcome?.isSuccess && each.batch <= batch && each.writes.length > 0)
      .filter((each) => each.host === host && isGet(each) === isGet(refused))
      .filter((each) => !outcome.isSuccess || isDivertedFrom(each, refused));
    const fewest = Math.min(...earlier.map((each) => countOtherSegments(each.name, name)));
    const onRoute = earlier
      .filter((each) => countOtherSegments(each.name, name) === fewest && fewest < Infinity)
      .reverse();
    // Equal requests, and those that are sent at once, race anyway.
    const racesAnyway = (each: PathRequest) => each.hash === hash || each.batch === batch;
    if (onRoute[0] === undefined || racesAnyway(onRoute[0])) return [];
    const successes = onRoute
      .filter((each) => !racesAnyway(each))
      .sort((a, b) => countOtherSegments(a.line, line) - countOtherSegments(b.line, line))
      .slice(0, experimentTuning.rivalsMax);
    return { refused, successes } as Refusal;
  });
  // A loop of requests that are refused for one reason needs only one race.
  const reasons = Map.groupBy(refusals, ({ refused: { name, outcome }, successes }) =>
    [successes[0].id, name, outcome?.status, outcome?.excerpt.replaceAll(/\d+/g, '')].join(),
  );
  return [...reasons.values()].flatMap((equal) => equal.slice(0, 1));
}

/** A form is refused by a redirect to another page than after a success. */
function isDivertedFrom(success: PathRequest, { name, outcome, writes }: PathRequest): boolean {
  const distance = countOtherSegments(success.name, name);
  const isDiverted = outcome?.redirect && outcome.redirect !== success.outcome?.redirect;
  return Boolean(isDiverted) && distance <= (writes.length === 0 ? 1 : 0);
}

/** The method counts as a segment. */
function countOtherSegments(one: string, other: string): number {
  const ours = one.split('/');
  const theirs = other.split('/');
  if (ours.length !== theirs.length) return Infinity;
  return ours.filter((segment, at) => segment !== theirs[at]).length;
}

function isGet({ method }: PathRequest): boolean {
  return method === 'GET';
}

export function mayDisturb({ options }: Survey, request: PathRequest): boolean {
  return request.id !== '' && !matchesAny(options.except, request);
}

function findReasonToSkip(
  { runner, options }: Survey,
  request: PathRequest,
  batch: readonly PathRequest[],
): string | null {
  const { id, outcome, writes } = request;
  if (matchesAny(options.except, request)) return `it is in ${runner.wording.except}`;
  if (id === '' || outcome === null) return 'it is sent without faults';
  // The seed decides which of several requests loses, and each may succeed by itself.
  if (!outcome.isSuccess && batch.length < 2 && writes.length === 0)
    return `it gets ${formatOutcome(outcome)}`;
  if (!isGet(request)) return null;
  // The survey cannot tell its writes from those of the others.
  if (!batch.every(isGet)) return 'it only races with the requests that are sent with it';
  return writes.length === 0 ? 'it changes no rows' : null;
}
