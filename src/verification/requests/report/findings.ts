// The kinds of failures, doubts and warnings that `requests` finds, with their sentences and remedies.

import { inspect } from 'node:util';
import type { Comparison } from '../../effects/reference.ts';
import { listDifferentPlaces, pairDifferences } from '../../effects/side-by-side.ts';
import type { Plan, Trial } from '../plans/trial.ts';
import { limitationKinds } from '../runs/observations.ts';
import type { Wording } from './wording.ts';

const replaceServer =
  'use the recipe redis or mail, or a mock in dsys.yaml on {port}, and call it at {NAME1.address}';
const repairControl = 'let the service respond, and keep running, in every order of the requests';
const kinds = {
  race: {
    text: 'leaves data that no serial order explains',
    fix: 'read with FOR UPDATE in the transaction that writes, or add a unique constraint',
  },
  'two-winners': {
    text: 'has more successes than any serial order',
    fix: 'put the condition into the UPDATE and check its row count, or read with FOR UPDATE',
  },
  overtaken: {
    text: 'has a different effect if its webhook arrives early',
    fix: 'commit the row before the call, or refuse a webhook whose row does not exist yet',
  },
  'early-job': {
    text: 'has a different effect if its job runs before the request has ended',
    fix: 'enqueue the job after the last commit, and let a periodic task enqueue the unfinished ones',
  },
  'lost-job': {
    text: 'never enqueues its job after a fault',
    fix: 'store the job in the transaction of its rows, or let a periodic task enqueue the unfinished ones',
  },
  'failed-job': {
    text: 'has a job that stays unfinished after a fault',
    fix: 'retry a job that fails, acknowledge it only when it is done, and write in one transaction',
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
    fix: 'release connections and locks in a finally block, replace broken connections, and let locks expire',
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
  'unusual-response': {
    text: 'lacks an effect, and this part of its response is unusual',
    fix: 'report a failure with a status of 400 or above',
  },
  'race-error': {
    text: 'fails, although every serial order succeeds',
    fix: 'insert with ON CONFLICT and use the row that won, take locks in one order, or repeat the loser',
  },
  partial: {
    text: 'fails, and leaves part of its effect until it is retried',
    fix: 'make its writes in one transaction, and store any jobs in it too',
  },
  'refusal-writes': {
    text: 'is refused, but still changes data',
    fix: 'check before the first write, or roll back before the refusal',
  },
  'spent-token': {
    text: 'fails, and its retry is refused like a repetition',
    fix: 'use up a single-use token in the transaction that has the effect; a CSRF token needs no fix',
  },
  'no-race': {
    text: 'cannot race, because the service handles one request at a time',
    fix: 'start it with several workers or threads, as with gunicorn --workers 2',
  },
  'allowed-server': {
    text: 'uses a server whose state is neither restored nor compared',
    fix: replaceServer,
  },
  'refused-server': {
    text: 'is tested without a server that dsys has refused',
    fix: replaceServer,
  },
  bypass: {
    text: 'is in a path that sends a request past the proxy, which is not tested',
    fix: 'send every request to $URL, and let the application build its links from the Host header',
  },
  'row-security': {
    text: 'runs as a superuser, to whom row-level security does not apply',
    fix: 'create an ordinary role in the setup, and let the application connect as that role',
  },
  'unreadable-server': {
    text: 'uses a service whose calls are not compared, because they are neither plain HTTP/1 nor SMTP',
    fix: 'turn off TLS and HTTP/2 between the application and its mock',
  },
  'no-worker': {
    text: 'is tested while a worker has never connected to any server',
    fix: 'let the worker use DATABASE_URL, or allow it more time with --timeout',
  },
  'unread-list': {
    text: 'adds to a key or channel in Redis from which no worker takes',
    fix: 'if it is a queue, let a worker in dsys.yaml listen to that name; it needs `ports: []`',
  },
  'empty-job': {
    text: 'has a job that changes nothing in time, even without faults',
    fix: 'raise --settle if the job takes longer, or look for its error in the log of the worker',
  },
  'refused-call': {
    text: 'makes a call that its mock does not accept, even without faults',
    fix: 'add that route to the mock, because only the calls that succeed are compared',
  },
  'waiting-job': {
    text: 'is not checked after a fault, because its job is still in Redis',
    fix: 'let the worker retry failed jobs, and in this test, do so sooner than --settle',
  },
  'no-control': {
    text: 'has no control, because it fails when it is repeated or reordered',
    fix: repairControl,
  },
  'no-fault': {
    text: 'is not tested with a fault, because the statement that was to get it did not come again',
    fix: 'turn off any cache or sampling that changes its statements from run to run',
  },
  'not-repeatable': {
    text: 'is not tested',
    fix: 'let it work again whenever the database is restored',
  },
  'unfinished-work': {
    text: 'background work ends in only some runs without faults',
    fix: 'raise --settle, or add the table to --ignore',
  },
  'out-of-time': {
    text: 'the time has run out before the end of the search',
    fix: 'give the search more time, or shorten the path',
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

export type Kind = keyof typeof kinds;
export const kindNames = Object.keys(kinds);
/** These concern the whole search, so their ids name no request. */
export const searchKinds: readonly Kind[] = ['unfinished-work', 'out-of-time'];

/**
 *   failure   the data, the outside effects or the number of successes differ from every control
 *   unknown   a doubt: something was not really tested, or could hide a loss
 *   warning   no correct service can avoid it, or it harms no data
 */
export type Severity = 'failure' | 'unknown' | 'warning';

/** Why a finding that would be a failure or a warning is a doubt, and what would decide it. */
export const doubts = {
  control: `A control could not be completed, and might do the same; ${repairControl}`,
  bookkeeping:
    'A GET or a refused request changes such rows too; if they are only a log, accept or ignore them',
  retry:
    'No retry could be checked, because a restart alone makes it fail; keep sessions in a database',
  wait: 'No time was left to try a longer wait',
};

const repeatedCall = [
  'The usual fix: send an Idempotency-Key that is the same in every attempt, such as an order id.',
  'If the host recognizes the repetition in another way, let it respond with Idempotent-Replayed: true.',
];
const repeatedMail = {
  race: 'The usual fix: claim the row with a conditional write, and mail only if that has changed it.',
  fault:
    'The usual fix: give each mail a job of its own, or record each as sent before the next step.',
};
const partialCall = [
  'The usual fix: make the call or send the mail in a job, and commit that job together with its rows.',
  'The job may run twice, so its call needs an Idempotency-Key.',
];
const missingRow =
  'The usual fix: lock a parent row before the check, or add a unique or an exclusion constraint.';
const lockRemedies = {
  empty: ['Its FOR UPDATE finds no rows, and so locks nothing.', missingRow],
  taken: [
    'It already takes a lock, but that does not cover this race.',
    'The usual fix: let each of the requests take one and the same lock before it reads, until it commits.',
  ],
};

/** What a race has done about locks: it has asked for the lock of rows that do not exist, or has one. */
export type Lock = keyof typeof lockRemedies;

interface AdviceContext {
  /** The tables that stand for outside hosts. */
  readonly hosts: readonly string[];
  readonly lock?: Lock | undefined;
}

/** A control: requests that are sent one after the other, without faults. */
export type Serial = Pick<Trial, 'order'> & Partial<Pick<Trial, 'gapMs' | 'restarts' | 'variant'>>;

export interface Match {
  readonly serial: Serial;
  readonly comparison: Comparison;
  /** True if the only difference is further mail. */
  readonly addsOnlyMail?: boolean;
}

export interface Finding {
  readonly kind: Kind;
  readonly plan: Plan;
  readonly detail?: string;
  readonly severity: Severity;
  /** Why the severity is unknown, if the kind does not say so. Unlike `detail`, it is never in an id. */
  readonly doubt?: string;
  /** The run without faults that comes closest, if the data differs. */
  readonly match?: Match;
  readonly isRetryRefused?: boolean;
  /** A longer `settleMs` that ends some of the differences, or all of them. */
  readonly wait?: {
    readonly settleMs: number;
    readonly isEnough: boolean;
    /** True if those runs have not needed the longer wait, so that they do not show what has helped. */
    readonly wasUnused?: boolean;
  };
}

/** A note is reported, but does not change the result. */
export type Verdict = Finding | { readonly note: string };

export function isFinding(verdict: Verdict): verdict is Finding {
  return 'kind' in verdict;
}

export function isFailure(verdict: Verdict): verdict is Finding & { severity: 'failure' } {
  return isFinding(verdict) && verdict.severity === 'failure';
}

export function toDoubt(finding: Finding, doubt: string): Finding {
  return { ...finding, severity: 'unknown', doubt };
}

/** True if it says how the request was tested, and not what the request has done. */
export function isLimitation({ kind }: Finding): boolean {
  return limitationKinds.some((each) => each === kind);
}

export function concernsJob({ kind }: Finding): boolean {
  return kind === 'early-job' || kind === 'lost-job' || kind === 'failed-job';
}

export function trialOf({ plan: { experiment } }: Finding): Trial | null {
  return typeof experiment === 'object' ? experiment : null;
}

/** False if the run has ended before its data could be read. */
export function leavesData({ kind }: Finding): boolean {
  return kind !== 'hang' && kind !== 'error';
}

export function formatFinding(finding: Finding, wording: Wording): string {
  return [formatClaim(finding, wording), finding.doubt ?? []].flat().join('. ');
}

function formatClaim(finding: Finding, wording: Wording): string {
  const { kind, detail, wait } = finding;
  const { name, order = [], kind: how } = trialOf(finding) ?? {};
  if (wait?.isEnough && !wait.wasUnused)
    return `${name} needs more than ${wording.settleOption} after a fault`;
  if (isLimitation(finding)) return [`${name} ${kinds[kind].text}`, detail ?? []].flat().join(': ');
  const repeated = {
    race: 'twice at once',
    serial: kind === 'not-idempotent' || kind === 'refusal-writes' ? '' : 'twice in a row',
    fault: '',
  };
  const manner = name?.includes(' + ') ? 'at once' : how && order.length > 1 && repeated[how];
  return [name, manner, kinds[kind].text].filter(Boolean).join(' ') + (detail ? `: ${detail}` : '');
}

/** The usual fix, and then how to accept the finding, narrowly first. None of it ends a request's test. */
export function formatRemedies(
  finding: Finding,
  id: string,
  wording: Wording,
  context: AdviceContext,
): readonly string[] {
  const { kind, severity, wait } = finding;
  const trial = trialOf(finding);
  // If the run without faults has no data, accepting that would leave nothing to compare.
  const isPlain = trial?.kind === 'serial' && trial.order.length < 2;
  if (severity === 'failure' && (trial === null || (isPlain && !leavesData(finding))))
    return [formatUsualFix(kind)];
  if (wait !== undefined) {
    // Its id would also accept work that is lost for good, so the report does not offer it.
    const rest = wait.isEnough ? '' : ', and see which differences remain';
    const time = wording.formatTime(wait.settleMs);
    if (wait.wasUnused)
      return [
        `When repeated, the work ended in time. Run again, or set ${wording.settleOption} to ${time}.`,
      ];
    const raise = `If that is soon enough, set ${wording.settleOption} to ${time}${rest}.`;
    return [`A longer wait helps. ${raise}`];
  }
  return [
    ...formatFix(finding, wording, context),
    `${formatCondition(finding)}, add its id to ${wording.accept}:`,
    `  ${wording.formatAccept(id)}`,
    ...(concernsJob(finding) ? [] : formatWiderRemedy(finding, wording)),
  ];
}

function formatCondition({ kind, severity, match }: Finding): string {
  if (kind === 'unusual-response') return 'If that value reports a failure';
  return severity === 'unknown' && !match ? 'To pass without this check' : 'If it is harmless';
}

function formatFix(finding: Finding, wording: Wording, { hosts, lock }: AdviceContext): string[] {
  const { kind, match } = finding;
  const trial = trialOf(finding);
  const { equal = [], missing = [], extra = [] } = match?.comparison ?? {};
  const isCall = ({ table }: { readonly table: string }) => hosts.includes(table);
  // If a race has also doubled a row, a key for the call would fix only half of it.
  const repeatsCall =
    kind !== 'not-idempotent' &&
    missing.length === 0 &&
    extra.some(isCall) &&
    (kind !== 'race' || extra.every(isCall));
  const splitsCall =
    kind === 'partial' && (missing.some(isCall) || [...equal, ...extra].every(isCall));
  if (match?.addsOnlyMail) return [repeatedMail[trial?.kind === 'fault' ? 'fault' : 'race']];
  if (repeatsCall) return [...repeatedCall, wording.harmlessCallRemedy];
  if (splitsCall) return partialCall;
  if (lock && (kind === 'race' || kind === 'two-winners')) return lockRemedies[lock];
  // Both requests have found that a row is missing, and FOR UPDATE would not lock that row.
  const doublesRow =
    kind === 'race' && missing.length === 0 && extra.every((each) => each.kind === 'insert');
  return [doublesRow ? missingRow : formatUsualFix(kind)];
}

function formatUsualFix(kind: Kind): string {
  return `The usual fix: ${kinds[kind].fix}.`;
}

function formatWiderRemedy({ kind, match }: Finding, wording: Wording): readonly string[] {
  if (kind === 'no-effect') return wording.hiddenFailureRemedy;
  if (kind === 'reused-key') return wording.reusedKeyRemedy;
  if (match === undefined || kind === 'partial') return [];
  const { comparison } = match;
  const places = listDifferentPlaces(comparison).map((place) => inspect(place));
  const advise = (option: 'ignore' | 'atLeastOnce') => [
    `If it is always harmless, add ${places.join(', ')} to ${wording[option]}.`,
  ];
  const pairs = pairDifferences(comparison);
  // Ignoring a table or an updated column could leave a request with no effect to compare.
  if (pairs.some(([, actual]) => actual?.kind !== 'insert')) return [];
  if (pairs.every(([expected]) => expected === undefined)) return advise('atLeastOnce');
  // In a table without a key, an update looks like a delete and an insert.
  const replaced = comparison.equal.filter((each) => each.kind === 'delete');
  const areNewRows = pairs.every(
    ([expected]) => expected && replaced.every(({ table }) => table !== expected.table),
  );
  return areNewRows ? advise('ignore') : [];
}
