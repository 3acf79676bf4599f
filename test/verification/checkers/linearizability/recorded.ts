// Generates long valid histories of a register store. Every operation takes effect at a random time
// between its call and its return. The results of some operations are lost.

import type { Operation } from '../../../../src/verification/checkers/history/history.ts';
import type { Json } from '../../../../src/verification/checkers/history/json.ts';
import { operation } from '../operations.ts';

export interface Recording {
  readonly operations: number;
  readonly clients: number;
  readonly keys: number;
  /** One in this many results is lost. 0: none. */
  readonly lostOneIn: number;
  readonly functions: readonly string[];
  readonly seed: number;
}

/** A random number generator (mulberry32). Returns numbers below `bound`. */
function randomFrom(seed: number): (bound: number) => number {
  let state = seed;
  return (bound) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % bound;
  };
}

interface Plan {
  readonly client: number;
  readonly call: number;
  readonly acts: number;
  readonly end: number;
  readonly isLost: boolean;
  readonly f: string;
  readonly key: string;
  readonly value: number;
  readonly old: number;
}

export function record(options: Recording): readonly Operation[] {
  const random = randomFrom(options.seed);
  const plans = plansOf(options, random).sort((a, b) => a.acts - b.acts);
  const store = new Map<string, Json>();
  const done = plans.map((plan) => ({ plan, ...act(store, plan) }));
  const moments = done
    .flatMap(({ plan }) => [plan.call, plan.end])
    .sort((a, b) => a - b)
    .map((time, rank) => [time, rank] as const);
  const rankOf = new Map(moments);
  return done
    .map(({ plan, input, output, isOk }) =>
      operation(rankOf.get(plan.call) ?? 0, rankOf.get(plan.end) ?? 0, {
        f: plan.f,
        key: plan.key,
        client: String(plan.client),
        input,
        output: isOk && !plan.isLost ? output : null,
        outcome: plan.isLost ? 'unknown' : isOk ? 'ok' : 'fail',
      }),
    )
    .sort((a, b) => a.call - b.call);
}

/** Each client runs one operation at a time. All times are distinct. */
function plansOf(options: Recording, random: (bound: number) => number): Plan[] {
  const clocks = Array<number>(options.clients).fill(0);
  const unit = options.operations * 4;
  return Array.from({ length: options.operations }, (_, at) => {
    const client = at % options.clients;
    const call = (clocks[client] ?? 0) + random(20);
    const length = 1 + random(40);
    clocks[client] = call + length + 1;
    return {
      client,
      call: call * unit + at * 3,
      acts: (call + random(length)) * unit + at * 3 + 1,
      end: (call + length) * unit + at * 3 + 2,
      isLost: options.lostOneIn > 0 && random(options.lostOneIn) === 0,
      f: options.functions[random(options.functions.length)] ?? 'read',
      key: `k${random(options.keys)}`,
      value: random(8),
      old: random(8),
    };
  });
}

function act(
  store: Map<string, Json>,
  { f, key, value, old }: Plan,
): { readonly input: Json; readonly output: Json; readonly isOk: boolean } {
  const now = store.get(key) ?? null;
  if (f === 'read') return { input: null, output: now, isOk: true };
  if (f === 'append') {
    const text = `${value},`;
    store.set(key, `${now ?? ''}${text}`);
    return { input: text, output: null, isOk: true };
  }
  if (f === 'cas') {
    if (now === old) store.set(key, value);
    return { input: [old, value], output: null, isOk: now === old };
  }
  store.set(key, f === 'delete' ? null : value);
  return { input: f === 'delete' ? null : value, output: null, isOk: true };
}
