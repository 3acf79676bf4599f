// Compares a put of one caller with its floor (floor.ts): the elapsed time, and the processor time of each
// process and thread. The difference is what the code of dsys costs.

import { type Operation, runFor } from '../lib/load.ts';
import { type ThreadTimes, threadTimes } from '../lib/processes.ts';
import type { Cleanup } from '../lib/runner.ts';
import { startFloor } from './floor.ts';

interface Subject {
  readonly put: Operation;
  /** The ids of its processes, by role. */
  readonly roles: Readonly<Record<string, readonly number[]>>;
}

/** Microseconds for one put. */
interface Account {
  readonly elapsed: number;
  readonly roles: Readonly<Record<string, ThreadTimes>>;
}

const threads = ['main', 'zeromq', 'others'] as const;

function timesOf(time: (thread: keyof ThreadTimes) => number): ThreadTimes {
  return { main: time('main'), zeromq: time('zeromq'), others: time('others') };
}

/** Adds up the measured seconds of a subject. */
class Meter {
  readonly #subject: Subject;
  readonly #used = new Map<string, ThreadTimes>();
  #puts = 0;
  #elapsedMs = 0;

  constructor(subject: Subject) {
    this.#subject = subject;
  }

  async measureSecond(): Promise<void> {
    this.#addTimes(-1);
    const begin = performance.now();
    this.#puts += await runFor({ inFlight: 1, seconds: 1, operation: this.#subject.put });
    this.#elapsedMs += performance.now() - begin;
    this.#addTimes(1);
  }

  get account(): Account {
    const perPut = (times: ThreadTimes) => timesOf((thread) => times[thread] / this.#puts);
    const roles = Array.from(this.#used, ([role, times]) => [role, perPut(times)]);
    return { elapsed: (1000 * this.#elapsedMs) / this.#puts, roles: Object.fromEntries(roles) };
  }

  #addTimes(sign: 1 | -1): void {
    for (const [role, pids] of Object.entries(this.#subject.roles)) {
      for (const now of pids.map(threadTimes)) {
        const used = this.#used.get(role);
        const sum = timesOf((thread) => (used?.[thread] ?? 0) + sign * now[thread]);
        this.#used.set(role, sum);
      }
    }
  }
}

/** `leader` and `followers` are process ids. Both subjects run in turn, one second at a time. */
export async function compareWithFloor(
  { put, leader, followers }: { put: Operation; leader: number; followers: readonly number[] },
  { seconds, cleanup }: { seconds: number; cleanup: Cleanup },
) {
  const floor = await startFloor(cleanup);
  await runFor({ inFlight: 1, seconds: 1, operation: floor.put });
  const client = [process.pid];
  const ofDsys = new Meter({ put, roles: { client, leader: [leader], followers } });
  const ofFloor = new Meter({
    put: floor.put,
    roles: { client, leader: [floor.pids.leader], followers: [floor.pids.follower] },
  });
  for (let second = 0; second < seconds; second++)
    for (const meter of [ofDsys, ofFloor]) await meter.measureSecond();
  const accounts = { dsys: ofDsys.account, floor: ofFloor.account };
  return { accounts, lines: linesOf(accounts.dsys, accounts.floor) };
}

function linesOf(dsys: Account, floor: Account): string[] {
  const line = (what: string, ours = 0, least = 0) =>
    [...[ours, least, ours - least].map((time) => time.toFixed(0).padStart(5)), ` ${what}`].join(
      ' ',
    );
  return [
    ' dsys floor extra  microseconds per put, one caller',
    line('elapsed', dsys.elapsed, floor.elapsed),
    ...Object.entries(dsys.roles).flatMap(([role, times]) =>
      threads.map((thread) =>
        line(`${role}: ${thread}`, times[thread], floor.roles[role]?.[thread]),
      ),
    ),
  ];
}
