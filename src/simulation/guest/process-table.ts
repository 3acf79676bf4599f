// The processes of the programs that share a disk. Each has its own `process.pid`, and can ask with
// `process.kill(pid, 0)` whether another one lives. That is how a program detects a stale lock file.

import { constants } from 'node:os';
import { runInThisContext } from 'node:vm';
import { hints } from './built-ins.ts';
import { currentGuest, type Guest } from './guest.ts';
import { type Call, replace } from './replacement.ts';

/** Linux gives out no pid above 2 ** 22, so a simulated one is never that of a real process. */
const firstPid = 5_000_001;
const initPid = 1;
const realPid = process.pid;
/** Jest gives tests a copy of `process`. */
const hostProcesses = new Set<NodeJS.Process>([process, runInThisContext('process')]);

const entries = new WeakMap<Guest, { readonly table: ProcessTable; readonly pid: number }>();

export class ProcessTable {
  readonly #processes = new Map<number, () => boolean>();
  #nextPid = firstPid;

  constructor() {
    for (const each of hostProcesses) redirectPid(each);
  }

  /** Returns a pid that no process of this run has had. */
  createPid(): number {
    return this.#nextPid++;
  }

  /** `isRunning` is asked only until the guest ends. */
  add(guest: Guest, pid: number, isRunning: () => boolean): void {
    entries.set(guest, { table: this, pid });
    this.#processes.set(pid, isRunning);
    guest.atEnd(() => this.#processes.delete(pid));
  }

  has(pid: number): boolean {
    return pid === initPid || this.#processes.get(pid)?.() === true;
  }
}

export function replaceKill(): void {
  replace(process, { kill });
}

/** Refuses to look up a living process in /proc, where the real system would say that it does not exist. */
export function expectNoProcessPath(guest: Guest, path: string): void {
  const pid = Number(/^\/proc\/(\d+)/.exec(path)?.[1]);
  if (pid >= firstPid && entries.get(guest)?.table.has(pid))
    throw guest.refuse('/proc/PID of a program', 'use process.kill(pid, 0)');
}

function kill({ guest, real }: Call, given: unknown, signal: unknown): unknown {
  const table = entries.get(guest)?.table;
  const pid = Number(given);
  if (table === undefined || signal !== 0) throw guest.refuse('process.kill', hints.signals);
  // Node.js rejects such an argument with its own error, before it sends anything.
  if (given === null || pid !== (pid | 0)) return real(given, 0);
  if (pid <= 0) throw guest.refuse('process.kill of a process group', hints.signals);
  if (pid === realPid && pid !== initPid)
    throw guest.refuse(
      'process.kill with a pid that was read before the simulation',
      'make the program a file',
    );
  if (pid === entries.get(guest)?.pid || table.has(pid)) return true;
  const details = { errno: -constants.errno.ESRCH, code: 'ESRCH', syscall: 'kill' };
  throw Object.assign(new Error('kill ESRCH'), details);
}

/** Programs that are functions share the real `process`, so its `pid` must depend on who reads it. */
function redirectPid(owner: NodeJS.Process): void {
  if (Object.getOwnPropertyDescriptor(owner, 'pid')?.get !== undefined) return;
  let usual = owner.pid;
  Reflect.defineProperty(owner, 'pid', {
    get() {
      const guest = currentGuest();
      return (guest && entries.get(guest)?.pid) ?? usual;
    },
    set(value) {
      usual = value;
    },
  });
}
