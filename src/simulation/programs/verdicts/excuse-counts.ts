// Sorts the errors that were excused in a search into kinds, so that a pass can list them.

import { inspect } from 'node:util';
import { dsys } from '../../../foundation/errors.ts';
import { formatAdvice } from '../../../foundation/invocation.ts';
import { shortened } from '../../../foundation/phrases.ts';
import type { FaultPlan } from '../../search/stored-plan.ts';
import type { Excuse } from '../execution/contract.ts';
import type { ErrorText } from '../execution/expected-errors.ts';
import type { ExcusedError, FaultName } from '../types.ts';

export interface ExcuseKind {
  readonly first: Excuse;
  readonly faults: Set<FaultName>;
  count: number;
  /** True if its messages differ, in their numbers or ids. */
  varies: boolean;
  /** The simplest known run, changed so that it fails at this error. */
  plan: FaultPlan;
}

/** A word with a digit, such as a port, a duration or an id. */
const value = /[\w-]*\d[\w-]*/;
const patternLengthMax = 80;
/** Each kind costs a run and a file, and messages that quote data can have any number of kinds. */
const kindsMax = 20;

export class ExcuseCounts {
  excusedCrashes = 0;
  firstGuess: Excuse | undefined;
  /** The excuses beyond `kindsMax` kinds. */
  #unlisted = 0;
  readonly #kinds = new Map<string, ExcuseKind>();

  add(excuses: readonly Excuse[], run: FaultPlan): void {
    for (const [at, excuse] of excuses.entries()) {
      const { program, location, text, fault } = excuse;
      const key = [program, location, formatPattern(text, true)].join('\n');
      const plan = { ...run, excusesMax: at };
      const kind = this.#kinds.get(key) ?? {
        first: excuse,
        faults: new Set(),
        count: 0,
        varies: false,
        plan,
      };
      if (this.#kinds.size < kindsMax) this.#kinds.set(key, kind);
      if (plan.faults.length < kind.plan.faults.length) kind.plan = plan;
      kind.faults.add(fault);
      kind.count += 1;
      kind.varies ||= formatPattern(text) !== formatPattern(kind.first.text);
      this.#unlisted += Number(!this.#kinds.has(key));
      this.excusedCrashes += Number(program !== 'test');
      if (excuse.isGuess) this.firstGuess ??= excuse;
    }
  }

  /** The most common first. */
  get kinds(): readonly ExcuseKind[] {
    return [...this.#kinds.values()].sort((a, b) => b.count - a.count);
  }

  /** Lists the excused errors for the report of a pass. `listed` has the replay file for each of `kinds`. */
  format(listed: readonly ExcusedError[], suggestsOption: boolean): readonly string[] {
    const patterns = new Set(
      this.kinds.map(({ first, varies }) => formatPattern(first.text, varies)),
    );
    const suggestion = [
      '  To accept these errors after a fault, and no others, pass',
      `  expectedErrors: [${[...patterns].join(', ')}]`,
    ];
    return [
      ...listed.flatMap((each) => [
        `  ${formatExcuse(each)}${each.location === null ? '' : ` (${each.location})`}`,
        ...(each.replay === null ? [] : [`    ${formatAdvice(dsys`replay ${each.replay}`)}`]),
      ]),
      ...(this.#unlisted > 0 ? [`  and ${this.#unlisted} of other kinds`] : []),
      ...(suggestsOption ? suggestion : []),
    ];
  }
}

export function describeExcuse(
  { first, count, faults }: ExcuseKind,
  replay: string | null,
): ExcusedError {
  const { program, message, location } = first;
  return { program, message, location, count, faults: [...faults].sort(), replay };
}

export function formatExcuse({ program, message, count, faults }: ExcusedError): string {
  const text = shortened(message.split('\n')[0]?.replaceAll(/\p{Cc}/gu, ' ') ?? '', 80);
  const times = count === 1 ? 'once' : `${count} times`;
  return `${JSON.stringify(text)} in ${program}, ${times}, after ${faults.join(', ')}`;
}

/** The source text of an entry of `expectedErrors` that matches the error, with any values if it `varies`. */
export function formatPattern({ message, code }: ErrorText, varies = false): string {
  // Many different errors share a code such as ERR_ASSERTION, so only those of system calls stand for one.
  if (code !== null && /^E[A-Z]+$/.test(code)) return inspect(code);
  const [line = ''] = message
    .trim()
    .slice(0, patternLengthMax)
    .split(/\p{Cc}/u);
  if (line === '') return code === null ? String(/^\s*$/) : inspect(code);
  if (!varies) return inspect(line);
  // People copy this pattern, and RegExp.escape would write every space as \x20.
  const parts = line.split(value).map((part) => part.replaceAll(/[$(-+.?[-^{-}]/g, '\\$&'));
  return String(new RegExp(parts.join('\\S+')));
}
