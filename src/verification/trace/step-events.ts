// The steps of a run of `simulate` as events of a timeline, for the sequence diagram of the page.

import { shortened } from '../../foundation/phrases.ts';
import type { TimelineEvent } from '../../timeline/event.ts';
import {
  clusterLane,
  type StepEvent,
  type TransactionEvent,
} from '../../timeline/program-events.ts';
import { Sources } from '../../timeline/source-lines.ts';
import type { CallFault } from '../faults/planned-fault.ts';
import type { Message } from '../protocols/message.ts';
import { isRedundant, placeOf, sentenceOf } from './counterexample.ts';
import { mostRelevant } from './relevant-steps.ts';
import {
  connectionOf,
  type FaultSite,
  messageOf,
  roleOf,
  type Step,
  type Transaction,
} from './steps.ts';

/** How many steps get their location and whole statement. More would make a long run slow to open. */
const locatedMax = 2000;
const sqlLengthMax = 20_000;

type Arrow = Pick<StepEvent, 'from' | 'to' | 'isLost'>;

export function eventsOfSteps(
  all: readonly Step[],
  programs: readonly string[],
): readonly TimelineEvent[] {
  const steps = all.filter((_, at) => !isRedundant(all, at));
  const relevant = new Set(mostRelevant(steps).map(({ step }) => step));
  const sources = new Sources();
  return steps.flatMap((step, at) => {
    const { event } = step;
    const t = step.t;
    const role = roleOf(event);
    const isRelevant = relevant.has(step);
    const isLocated = isRelevant || role === 'fault' || at >= steps.length - locatedMax;
    const place = isLocated ? placeOf(step) : null;
    const stack = place === null ? [] : [place];
    const connection = connectionOf(step);
    const text = sentenceOf(step).replace(/^logs: /, '');
    const sql = (isLocated && messageOf(event)?.sql) || '';
    const shown: StepEvent = {
      t,
      kind: 'step',
      role: role === 'read' || role === 'write' ? 'action' : role,
      text,
      ...(!text.includes(sql) && { sql: shortened(sql, sqlLengthMax) }),
      ...arrowOf(step, programs),
      ms: event.kind === 'program-fault' ? lengthOf(event.fault) : null,
      ...(connection !== undefined && { connection }),
      ...(event.kind === 'lock-wait' && { waitsFor: event.holder }),
      isRelevant,
      stack,
    };
    return [...sources.eventsFor(t, stack), shown];
  });
}

/** `startMs` and `endMs` are the scheduler's times at which the programs began and ended. */
export function eventsOfTransactions(
  transactions: readonly Transaction[],
  startMs: number,
  endMs: number,
): readonly TransactionEvent[] {
  return transactions.map(({ connection, program, beganMs, end }) => ({
    t: beganMs - startMs,
    kind: 'sql-transaction',
    connection,
    program,
    ms: (end?.atMs ?? endMs) - beganMs,
    outcome: end?.outcome ?? 'open',
  }));
}

/** Returns how long the fault lasts on the timeline: 0 for faults that hit a single message or call. */
function lengthOf({ effect, durationMs }: CallFault): number {
  const isSingle =
    effect.kind === 'connection' && ['reset', 'slice', 'http-error'].includes(effect.how);
  return isSingle || effect.kind === 'file' || effect.kind === 'lose' ? 0 : durationMs;
}

function arrowOf({ who, event }: Step, programs: readonly string[]): Arrow {
  const own = { from: who === '' ? null : who, to: null, isLost: false };
  const ofMessage = ({ role, peer }: Message, isLost = false): Arrow => {
    const host = peer.replace(/:\d+$/, '');
    if (host === who || !programs.includes(host)) return own;
    return role === 'response' ? { from: host, to: who, isLost } : { from: who, to: host, isLost };
  };
  if (event.kind === 'message') return ofMessage(event.message);
  if (event.kind === 'call') return { ...own, to: clusterLane };
  if (event.kind !== 'program-fault') return own;
  const { fault, site } = event;
  if (fault.effect.kind === 'connection' && 'message' in site)
    return ofMessage(
      site.message,
      ['lose', 'reset', 'half-open', 'refuse'].includes(fault.effect.how),
    );
  return ofCall(who, fault, site) ?? own;
}

function ofCall(who: string, { effect, trigger }: CallFault, site: FaultSite): Arrow | null {
  if (!('call' in site) || (effect.kind !== 'lose' && effect.kind !== 'delay')) return null;
  const [from, to] = trigger.when === 'after' ? [clusterLane, who] : [who, clusterLane];
  return { from, to, isLost: effect.kind === 'lose' };
}
