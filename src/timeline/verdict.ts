// Makes the event for the verdict on a run, and finds the operations in it that matter most.

import type { OperationEvent } from '../database/events/node-events.ts';
import { shortened } from '../foundation/phrases.ts';
import type { TimelineEvent, VerdictEvent, WitnessOperation } from './event.ts';

const textLengthMax = 2000;
const itemsMax = 40;

export type VerdictFacts = Pick<VerdictEvent, 'verdict'> &
  Partial<Omit<VerdictEvent, 't' | 'kind'>>;

export function verdictEvent(t: number, facts: VerdictFacts): VerdictEvent {
  const { verdict, why = '', story = [], evidence = [], witness = [] } = facts;
  const short = (text: string): string => shortened(text, textLengthMax);
  return {
    t,
    kind: 'verdict',
    verdict,
    why: short(why),
    story: story.slice(-itemsMax).map(short),
    evidence: evidence.slice(0, itemsMax).map(short),
    witness: witness.slice(-itemsMax),
    ...(facts.clues?.length && { clues: facts.clues }),
  };
}

/** The same timeline with a verdict at its end. */
export function withVerdict(
  events: readonly TimelineEvent[],
  facts: VerdictFacts,
): readonly TimelineEvent[] {
  return [...events, verdictEvent(events.at(-1)?.t ?? 0, facts)];
}

export function startOf({ t, ms }: OperationEvent): number {
  return Math.round((t - ms) * 1000) / 1000;
}

/** The operations that contradict each other and those that serve as clues, in the order of their calls. */
export function operationsOf({ witness, clues = [] }: VerdictEvent): readonly WitnessOperation[] {
  const others = witness.filter(({ line }) => clues.every((clue) => clue.line !== line));
  return [...clues, ...others].sort((a, b) => startOf(a) - startOf(b));
}

/** The operation that has made the contradiction visible. */
export function lastOf(witness: readonly WitnessOperation[]): WitnessOperation | undefined {
  const answered = witness.filter(({ outcome }) => outcome !== 'unknown');
  return (answered.length > 0 ? answered : [...witness]).sort((a, b) => a.t - b.t).at(-1);
}

/** The latest write whose effect the last operation does not show. */
export function missedWriteOf(witness: readonly WitnessOperation[]): WitnessOperation | undefined {
  const last = lastOf(witness);
  return witness
    .filter((each) => each !== last && each.written !== null && each.written !== last?.returned)
    .sort((a, b) => startOf(a) - startOf(b))
    .at(-1);
}
