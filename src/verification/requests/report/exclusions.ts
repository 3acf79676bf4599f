// What a search has observed, but not compared. A pass means that everything else is as without faults, so
// code that leaves an observation out must return it with one of these reasons.

import type { NotCompared } from '../types.ts';
import type { Wording } from './wording.ts';

/** In the order of the report. */
const describeReasons = (wording: Wording) => ({
  elsewhere: "not in PostgreSQL's log",
  ignored: `in ${wording.ignore}`,
  repeated: `further ones, if ${wording.atLeastOnce} or a fault allows them`,
  unstable: `present in only some runs without faults (is ${wording.settle} too short?)`,
  unfinished: 'background work that ends in only some runs without faults',
  background: 'rows that background work changes',
  'no-reference': 'what many failed attempts leave behind',
  volatile: 'generated values, except whether they are set and match',
  time: 'times, except whether they are set, and a constant offset from the clock',
  'generated-name': 'the generated parts of names',
  'safe-call': 'calls that only read',
  'token-call': 'calls that fetch an OAuth token',
  'refused-call': 'calls that the host has refused or redirected',
  'replayed-call': 'calls that only repeat an earlier one',
  'replaced-call': 'calls that a later one replaces or undoes',
  'no-effect': 'calls for which requests.effectOf returns null',
  described: 'what requests.effectOf leaves out',
  envelope: 'not part of the content',
  late: `later than ${wording.lateWork}`,
  loop: 'statements in the middle of a loop, which get no faults',
  'cached-read': 'queries without faults, because the service sends them only the first time',
  worker: 'commands to Redis that get no faults, because a worker sends them',
  routine: 'commands to Redis that get no faults, because the idle service sends them too',
  heartbeat: `no faults, because they look like a heartbeat (for a poll, raise ${wording.settle})`,
  'no-rival': 'no race, until the path has a request that is refused',
  dependent: 'no race, because the second depends on an earlier response',
  untried: 'no race, because other pairs came first',
  serialized: 'no race, because the service makes the second request wait',
  unobserved: 'not observed on real processes',
  'refused-connection': 'connections that dsys has refused',
  'allowed-connection': 'real servers, whose state is not restored',
});

export type Reason = keyof ReturnType<typeof describeReasons>;

export interface Exclusion {
  readonly name: string;
  readonly reason: Reason;
}

export class Exclusions {
  readonly #all = new Map<string, Exclusion>();

  add(exclusions: Iterable<Exclusion>): void {
    for (const each of exclusions) this.#all.set(`${each.reason} ${each.name}`, each);
  }

  delete({ name, reason }: Exclusion): void {
    this.#all.delete(`${reason} ${name}`);
  }

  namesFor(reason: Reason): readonly string[] {
    return [...this.#all.values()].flatMap((each) => (each.reason === reason ? each.name : []));
  }

  /** The order does not depend on that of the runs. */
  list(wording: Wording): readonly NotCompared[] {
    return Object.entries(describeReasons(wording)).flatMap(([key, reason]) => {
      const names = this.namesFor(key as Reason);
      return names.toSorted().map((name) => ({ name, reason }));
    });
  }
}
