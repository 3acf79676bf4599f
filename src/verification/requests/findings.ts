// The kinds of failures that `requests` finds, with their sentences, and which of them have one cause.

import { placeOf } from '../effects/changes.ts';
import { type Comparison, differencesIn } from '../effects/reference.ts';
import { differentCells, pairDifferences } from '../effects/side-by-side.ts';
import type { Plan, Trial } from './trial.ts';

const kinds = {
  race: {
    text: 'leaves data that no serial order explains',
    fix: 'add a unique constraint, or read with FOR UPDATE in the transaction that writes',
  },
  overtaken: {
    text: 'has a different effect if its webhook arrives early',
    fix: 'commit the row before the call, or refuse a webhook whose row does not exist yet',
  },
  'no-effect': {
    text: 'reports success, but has no effect',
    fix: 'fail the request if a write or its COMMIT fails, and remove a job only when it is done',
  },
  lost: {
    text: 'reports success, but loses some of its effect',
    fix: 'fail the request if a write fails, or commit a job with it that is retried until it is done',
  },
  wrong: {
    text: 'reports success, but has a different effect',
    fix: 'do not go on after an error, and retry a write only if repeating it is harmless',
  },
  'half-done': {
    text: 'stays half done, even after a retry',
    fix: 'store its writes and jobs in one transaction, or let a retry complete them',
  },
  leftover: {
    text: 'and its retry have neither the effect of one request nor of two',
    fix: 'make its writes in one transaction, and remember that a COMMIT that fails may have committed',
  },
  'not-idempotent': {
    text: 'is not idempotent',
    fix: 'store its key under a unique constraint, in the transaction that has the effect',
  },
  'reused-key': {
    text: 'sends two different calls with one Idempotency-Key',
    fix: 'build the whole call from stored values, and give a call that must differ another key',
  },
  hang: {
    text: 'gets no response',
    fix: 'respond after every error, and release connections and locks in a finally block',
  },
  'no-recovery': {
    text: 'keeps failing after the faults have ended',
    fix: 'release connections and locks in a finally block, and replace a broken connection',
  },
  'open-transaction': {
    text: 'leaves a connection idle in a transaction',
    fix: 'commit or roll back before every return, and after every error',
  },
  path: {
    text: 'succeeds, but the rest of the path fails',
    fix: 'keep state outside the database, such as a cache or a queue, in step with it after an error',
  },
  dropped: {
    text: 'fails during a deploy',
    fix: 'on SIGTERM, call server.close, and close pools only in its callback',
  },
  error: {
    text: 'makes a program fail',
    fix: "catch the error; the pools and clients of pg also need a listener for 'error'",
  },
  'broken-path': {
    text: 'the path fails without faults',
    fix: 'correct the path or the service, and reset the variables of the test in the option setup',
  },
  'no-restart': {
    text: 'the service does not survive a restart',
    fix: "create its tables in the setup of postgres, or pass exceptFaults: ['crash']",
  },
};

const repeatedCall = [
  'The usual fix: send an Idempotency-Key that is the same in every attempt, such as an order id.',
  'If the host recognizes the repetition in another way, let it respond with Idempotent-Replayed: true.',
  'If the call only reads, or replaces an earlier one, say so in requests.effectOf.',
];

/** Requests that are sent one after the other, without faults. */
export type Serial = Pick<Trial, 'order'> & Partial<Pick<Trial, 'gapMs' | 'restarts' | 'variant'>>;

export interface Match {
  readonly serial: Serial;
  readonly comparison: Comparison;
}

export interface Finding {
  readonly kind: keyof typeof kinds;
  readonly plan: Plan;
  readonly detail?: string;
  /** The run without faults that comes closest, if the data differs. */
  readonly match?: Match;
}

/** Findings with one cause. */
export interface Cause {
  readonly first: Finding;
  count: number;
  /** The names of its targets. */
  readonly requests: Set<string>;
}

export function trialOf({ plan: { experiment } }: Finding): Trial | null {
  return typeof experiment === 'object' ? experiment : null;
}

export function formatFinding(finding: Finding): string {
  const { kind, detail } = finding;
  const { name, order = [], kind: how } = trialOf(finding) ?? {};
  const repeated = {
    race: 'twice at once',
    serial: kind === 'not-idempotent' ? '' : 'twice in a row',
    fault: '',
  };
  const manner = name?.includes(' + ') ? 'at once' : how && order.length > 1 && repeated[how];
  return [name, manner, kinds[kind].text].filter(Boolean).join(' ') + (detail ? `: ${detail}` : '');
}

/** The usual fix, and how to accept the finding instead. */
export function formatRemedies(finding: Finding, hosts: readonly string[]): readonly string[] {
  const { kind, match } = finding;
  const fix = `The usual fix: ${kinds[kind].fix}.`;
  const [name] = trialOf(finding)?.name.split(' + ') ?? [];
  if (name === undefined) return [fix];
  const except = `If it is intended, add '${name}' to requests.except.`;
  if (kind === 'no-effect')
    return [fix, except, 'If the response reports a failure, say so in requests.isSuccess.'];
  if (kind === 'reused-key')
    return [fix, 'If the host accepts that difference, leave it out in requests.effectOf.'];
  if (match === undefined) return [fix, except];
  const { missing, extra } = match.comparison;
  const repeatsCall =
    kind !== 'not-idempotent' &&
    missing.length === 0 &&
    extra.some(({ table }) => hosts.includes(table));
  const onlyAdds = missing.length === 0 && extra.every((change) => change.kind === 'insert');
  const places = listPlaces(match).map((place) => `'${place}'`);
  return [
    ...(repeatsCall ? repeatedCall : [fix]),
    `If it is intended, add ${places.join(', ')} to requests.${onlyAdds ? 'atLeastOnce' : 'ignore'}.`,
    ...(kind === 'half-done' || kind === 'leftover'
      ? ['If a later job repairs it, raise requests.settleMs.']
      : []),
  ];
}

/** The narrowest entries of `ignore` that would accept the differences. */
function listPlaces({ comparison }: Match): readonly string[] {
  const places = pairDifferences(comparison).flatMap(([left, right]) => {
    if (left === undefined || right === undefined) return [left ?? right ?? []].flat().map(placeOf);
    const cells = [...differentCells(left, right), ...differentCells(right, left)];
    return cells.map(({ column }) => placeOf({ table: left.table, column }));
  });
  const distinct = [...new Set(places)];
  return distinct.filter((place) => !distinct.some((table) => place.startsWith(`${table}.`)));
}

export function addToCauses(causes: Cause[], finding: Finding): Cause {
  const name = trialOf(finding)?.name ?? '';
  const cause = causes.find((each) => hasCause(finding, each, name)) ?? {
    first: finding,
    count: 0,
    requests: new Set(),
  };
  if (cause.count++ === 0) causes.push(cause);
  cause.requests.add(name);
  return cause;
}

/** A cause explains the same kind of failure in the same tables, of one request or at one statement. */
function hasCause(finding: Finding, { first, requests }: Cause, name: string): boolean {
  const tablesOf = ({ match }: Finding) =>
    new Set(match && differencesIn(match.comparison).map(({ table }) => table));
  const pointOf = ({ plan }: Finding) => plan.faults.map(({ trigger }) => trigger.point).join();
  const known = tablesOf(first);
  if (
    familyOf(finding) !== familyOf(first) ||
    ![...tablesOf(finding)].every((table) => known.has(table))
  )
    return false;
  if (finding.kind !== first.kind && tablesOf(finding).size < known.size) return false;
  if (finding.kind === 'error') return finding.detail === first.detail;
  return requests.has(name) || (pointOf(finding) !== '' && pointOf(finding) === pointOf(first));
}

/** Whether the client notices a fault does not change why the data is wrong. */
function familyOf({ kind }: Finding): Finding['kind'] {
  return kind === 'lost' ? 'half-done' : kind === 'wrong' ? 'leftover' : kind;
}
