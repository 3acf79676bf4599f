// Files that connect a node with its process: `pid` identifies the process, `last-action.json`
// records what a command did to it, and `exit.json` why it exited. Each applies only to a process
// with the same pid and start time.

import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { uptime } from 'node:os';
import { basename, dirname, join } from 'node:path';
import {
  hasCode,
  readJsonObjectIfAny,
  readTextIfPossible,
  writeFileWhole,
} from '../../foundation/atomic-files.ts';
import type { Advice } from '../../foundation/errors.ts';
import { isOtherDirectory, rootOfProcess } from '../../foundation/home/copies.ts';
import type { NodePaths } from '../../foundation/home/home.ts';
import { ifPossible, succeeds } from '../../foundation/if-possible.ts';
import { wallMs } from '../../foundation/real-time.ts';
import {
  programsFromPs,
  type RunningProgram,
  readComm,
  runningPrograms,
  runPs,
} from '../../foundation/running-programs.ts';
import { waitUntil } from '../wait-until.ts';

/** Identifies a process. The start time is needed because pids are reused. */
export interface ProcessId {
  readonly pid: number;
  readonly startTime: string;
}

export interface PidRecord extends ProcessId {
  /** Milliseconds since the epoch. */
  readonly startedAt: number;
  /** True for a user's server. The node then consists of this process and all that it has started. */
  readonly isGroup?: boolean;
  /** Details of a user's server. */
  readonly server?: ServerRecord;
}

interface ServerRecord {
  /** The server's parent process. It leads the server's session and records the server's exit status. */
  readonly monitor: ProcessId;
  /** The marks (see `marksOf`) that identify the server and the processes that it starts. */
  readonly marks: readonly string[];
  /** The size of the log before the start. */
  readonly logOffset: number;
  /** The node's directory. Absent in records written by earlier releases. */
  readonly directory?: string;
  /** Default: SIGTERM. */
  readonly stopSignal?: string | undefined;
}

type Ending = 'stop' | 'kill';

export interface LastAction {
  readonly action: Ending;
  readonly pid: number;
  readonly startTime: string;
  readonly at: number;
  readonly signal: string;
}

export interface ExitRecord {
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly pid: number;
  readonly exitCode: number;
  readonly code: string;
  readonly message: string;
  readonly hint: Advice;
}

export function writePidRecord(paths: NodePaths, record: PidRecord): void {
  writeFileWhole(paths.pid, `${JSON.stringify(record)}\n`);
}

/**
 * Reads the node's pid file, or else finds its process by the command line. The file may be damaged or
 * deleted with the node's directory, or the command that started the node was killed before it wrote it.
 */
export function readPidRecord(paths: NodePaths, listPrograms = runningPrograms): PidRecord | null {
  return readPidFile(paths) ?? findProcess(paths, listPrograms());
}

/** Null if the file is missing or damaged, or was copied from the directory that the process uses. */
export function readPidFile(paths: NodePaths): PidRecord | null {
  try {
    const record = parsePidRecord(readFileSync(paths.pid, 'utf8'));
    const directory = record.server?.directory;
    const root = directory === undefined ? rootOfProcess(record.pid) : dirname(directory);
    return root !== null && isOtherDirectory(root, dirname(paths.root)) ? null : record;
  } catch {
    return null;
  }
}

function parsePidRecord(text: string): PidRecord {
  const { pid, startTime, startedAt, ...others } = JSON.parse(text) as Partial<PidRecord>;
  if (typeof pid !== 'number' || typeof startTime !== 'string') throw new Error('no pid record');
  return { pid, startTime, startedAt: startedAt ?? 0, ...others };
}

function findProcess({ root }: NodePaths, programs: readonly RunningProgram[]): PidRecord | null {
  const endings = [
    nodeArguments(dirname(root), basename(root)).join(' '),
    `--data-dir ${join(root, 'etcd')}`,
  ];
  const program = programs.find(({ command }) =>
    endings.some((ending) => command.endsWith(` ${ending}`)),
  );
  const startTime = program === undefined ? null : processFacts(program.pid).startTime;
  if (program === undefined || startTime === null) return null;
  return { pid: program.pid, startTime, startedAt: startedAt(startTime) };
}

export function nodeArguments(clusterRoot: string, node: string): readonly string[] {
  return ['--home', clusterRoot, '--node', node];
}

/**
 * Records that this process is stopped on purpose. Returns false if that fails, because a node must
 * still be stoppable when the disk is full.
 */
export function writeLastAction(
  paths: NodePaths,
  record: PidRecord,
  action: { readonly action: Ending; readonly signal: string },
): boolean {
  const { pid, startTime } = record;
  const text = JSON.stringify({ ...action, pid, startTime, at: wallMs() });
  return succeeds(() => writeFileWhole(paths.lastAction, `${text}\n`));
}

export function readLastAction(paths: NodePaths): LastAction | null {
  const found = readJsonObjectIfAny(paths.lastAction);
  if (found === null || (found.action !== 'stop' && found.action !== 'kill')) return null;
  return {
    action: found.action,
    pid: Number(found.pid),
    startTime: String(found.startTime),
    at: Number(found.at),
    signal: String(found.signal),
  };
}

/** Returns the hint of a stored record: `advice`, or else the plain text that earlier versions wrote. */
export function hintOf({ hint, advice }: Readonly<Record<string, unknown>>): Advice {
  return Array.isArray(advice) ? (advice as Advice) : String(hint ?? '');
}

export function readExitRecord(paths: NodePaths): ExitRecord | null {
  const found = readJsonObjectIfAny(paths.exit);
  if (found === null) return null;
  return {
    at: Date.parse(String(found.at)),
    pid: Number(found.pid),
    exitCode: Number(found.exitCode),
    code: String(found.code),
    message: String(found.message),
    hint: hintOf(found),
  };
}

/**
 * Returns the digest of the faults.json that the process has read. Null if it has read none or does not
 * support faults.
 */
export function readSeenFaults(paths: NodePaths, record: PidRecord): string | null {
  const seen = readJsonObjectIfAny(paths.faultsSeen);
  return seen?.pid === record.pid && typeof seen.digest === 'string' ? seen.digest : null;
}

/** Current state of the recorded process; `gone` if the pid now belongs to another one. */
export function recordedProcess(record: ProcessId): ProcessFacts {
  const facts = processFacts(record.pid);
  return facts.startTime === record.startTime ? facts : { condition: 'gone', startTime: null };
}

/**
 * Has the process ended? This is cheap enough for polling. Outside Linux it only checks that the pid exists,
 * because `ps` is slow, so it misses the end if another process has reused the pid.
 */
export function hasEnded(record: ProcessId): boolean {
  if (process.platform === 'linux') return recordedProcess(record).condition === 'gone';
  return !send(record.pid, 0);
}

/** True if the machine has been rebooted since: the node was shut down and did not crash. */
export function isFromBeforeBoot(record: PidRecord): boolean {
  const slackMs = 2000;
  return record.startedAt + slackMs < wallMs() - uptime() * 1000;
}

// Process information from the operating system: from /proc on Linux, from `ps` elsewhere.

/** The state of a process. Zombies count as `gone`. */
export type ProcessCondition = 'running' | 'paused' | 'gone';

interface ProcessFacts {
  readonly condition: ProcessCondition;
  /** Opaque value that identifies the process together with its pid. */
  readonly startTime: string | null;
}

const gone: ProcessFacts = { condition: 'gone', startTime: null };

export function processFacts(pid: number): ProcessFacts {
  return process.platform === 'linux' ? factsFromProc(pid) : factsFromPs(pid);
}

/** Converts a `startTime` to milliseconds since the epoch. */
function startedAt(startTime: string): number {
  if (process.platform !== 'linux') return Date.parse(startTime);
  const bootedAt = wallMs() - uptime() * 1000;
  return Math.round(bootedAt + Number(startTime) * msPerTick);
}

/** Linux reports start times in hundredths of a second. */
const msPerTick = 10;

/**
 * Parses `/proc/<pid>/stat`, where the program name may contain spaces and parentheses. A zombie counts as
 * gone only when its last thread has exited, because its ports and files stay open until then.
 */
export function parseProcStat(stat: string): ProcessFacts {
  return factsOfFields(statFields(stat));
}

function statFields(stat: string): readonly string[] {
  return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
}

function factsOfFields(fields: readonly string[]): ProcessFacts {
  const state = fields[0] ?? '';
  const startTime = fields[19];
  const threads = Number(fields[17]);
  if (startTime === undefined || (/[ZXx]/.test(state) && threads <= 1)) return gone;
  return { condition: /[Tt]/.test(state) ? 'paused' : 'running', startTime };
}

function factsFromProc(pid: number): ProcessFacts {
  const stat = readTextIfPossible(`/proc/${pid}/stat`);
  return stat === null ? gone : parseProcStat(stat);
}

/**
 * A fixed locale and time zone for `ps`, so that start times compare equal whatever the user's settings
 * are.
 */
const neutral = { LC_ALL: 'C', TZ: 'UTC' };

function factsFromPs(pid: number): ProcessFacts {
  return parsePs(runPs(['-p', String(pid), '-o', 'state=,lstart='], neutral));
}

/** Parses `S    Thu Dec 24 17:28:48 2026`. */
export function parsePs(line: string | null): ProcessFacts {
  const [, state = 'Z', start = ''] = /^(\S+)\s+(.+)$/.exec(line ?? '') ?? [];
  const at = Date.parse(`${start} UTC`);
  if (state.startsWith('Z') || Number.isNaN(at)) return gone;
  const condition = state.startsWith('T') ? 'paused' : 'running';
  return { condition, startTime: new Date(at).toISOString() };
}

interface ProcessEntry extends ProcessId {
  readonly parent: number;
  /** The pid of the session leader. On macOS, whose `ps` does not report it, this is the group leader. */
  readonly leader: number;
  readonly isPaused: boolean;
  /**
   * True if the process is in an uninterruptible wait. It handles pending signals as soon as the wait ends.
   */
  readonly isBlocked: boolean;
  /** True while the system closes the files of a process that has exited, one after the other. */
  readonly isExiting: boolean;
}

/** An inherited environment variable and an inherited file descriptor mark the processes of a server. */
export const markVariable = 'DSYS_PROCESS_MARK';
export const markDescriptor = 7;
const markPattern = new RegExp(`\\b${markVariable}=[\\w-]+`);

/** The live processes of the machine at one moment. */
export class ProcessTable {
  readonly entries: ReadonlyMap<number, ProcessEntry>;
  readonly #marks = new Map<number, readonly string[]>();
  #environments: readonly RunningProgram[] | undefined;

  constructor() {
    const entries = process.platform === 'linux' ? entriesFromProc() : entriesFromPs();
    this.entries = new Map(entries.map((entry) => [entry.pid, entry]));
  }

  /**
   * Returns the marks of a process. Both kinds are needed: PostgreSQL, Redis and nginx overwrite their
   * environment with a process title, and Python and Node.js close descriptors in their children.
   */
  marksOf(pid: number): readonly string[] {
    const marks = this.#marks.get(pid) ?? [
      ...(markPattern.exec(this.#environmentOf(pid)) ?? []),
      ...descriptorMark(pid),
    ];
    this.#marks.set(pid, marks);
    return marks;
  }

  #environmentOf(pid: number): string {
    if (process.platform === 'linux') return readTextIfPossible(`/proc/${pid}/environ`) ?? '';
    this.#environments ??= programsFromPs(['-Eww']);
    return this.#environments.find((program) => program.pid === pid)?.command ?? '';
  }
}

/**
 * Returns the target of the marker descriptor, such as `socket:[4711]`. Empty if it is closed, and outside
 * Linux.
 */
export function descriptorMark(pid: number): readonly string[] {
  return ifPossible(() => [readlinkSync(`/proc/${pid}/fd/${markDescriptor}`)]) ?? [];
}

/** PF_EXITING in the flags of `/proc/<pid>/stat`. */
const exitingFlag = 4;

function entriesFromProc(): readonly ProcessEntry[] {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
  return pids.flatMap((pid) => {
    const fields = statFields(readTextIfPossible(`/proc/${pid}/stat`) ?? '');
    const [state, parent, , leader, , , flags] = fields;
    return entryOf([pid, parent, leader], factsOfFields(fields), {
      isBlocked: state === 'D',
      isExiting: (Number(flags) & exitingFlag) !== 0,
    });
  });
}

function entriesFromPs(): readonly ProcessEntry[] {
  const lines = runPs(['-axo', 'pid=,ppid=,pgid=,state=,lstart='], neutral)?.split('\n') ?? [];
  return lines.flatMap((line) => {
    const [pid, parent, leader, ...rest] = line.trim().split(/\s+/);
    const facts = rest.join(' ');
    return entryOf([pid, parent, leader], parsePs(facts), {
      isBlocked: /^[DU]/.test(facts),
      isExiting: /^\S*E/.test(facts),
    });
  });
}

function entryOf(
  pids: readonly (string | undefined)[],
  { condition, startTime }: ProcessFacts,
  state: Pick<ProcessEntry, 'isBlocked' | 'isExiting'>,
): readonly ProcessEntry[] {
  const [pid = 0, parent = 0, leader = 0] = pids.map(Number);
  if (startTime === null) return [];
  return [{ pid, parent, leader, startTime, isPaused: condition === 'paused', ...state }];
}

// A program and all processes that it has started, directly or not. A process group is not enough: every
// child of PostgreSQL leaves it, and a program in a session of its own could not use the terminal.

const treePollMs = 2;
/** The name of the program that is the parent of a server with power cuts or redirection. */
export const launcherName = 'dsys.launcher';

export class ProcessTree {
  readonly #record: PidRecord | null;
  /** The start times of the members by pid, including those that have ended or lost their parent since. */
  readonly #known = new Map<number, string | null>();

  /**
   * `root` is a pid or a pid record. With a server's record, orphans are found too, even after the server
   * has ended.
   */
  constructor(root: number | PidRecord) {
    if (typeof root === 'number') {
      this.#record = null;
      this.#known.set(root, processFacts(root).startTime);
      return;
    }
    const isOver = isFromBeforeBoot(root) && recordedProcess(root).condition === 'gone';
    this.#record = isOver ? null : root;
    for (const { pid, startTime } of isOver ? [] : [root, root.server?.monitor ?? root])
      this.#known.set(pid, startTime);
  }

  get isGone(): boolean {
    return this.members().length === 0;
  }

  /** Returns the live processes of the tree. A server's monitor is not one of them. */
  members(table = new ProcessTable()): readonly ProcessEntry[] {
    const members = new Set<ProcessEntry>();
    // Repeat until nothing is added, because a child can have a lower pid than its parent.
    for (let size = -1; size < members.size;) {
      size = members.size;
      for (const entry of table.entries.values()) {
        if (members.has(entry) || !this.#includes(entry, table)) continue;
        members.add(entry);
        this.#known.set(entry.pid, entry.startTime);
      }
    }
    return [...members].filter(({ pid }) => pid !== this.#record?.server?.monitor.pid);
  }

  /** Signals all members. Returns false if there are none. */
  signal(signal: NodeJS.Signals): boolean {
    const members = this.members();
    // Resume children first, because a parent such as `su` stops itself when it finds its child stopped.
    for (const { pid } of signal === 'SIGCONT' ? members.toReversed() : members)
      send(pid, signal === 'SIGKILL' && this.#isLauncher(pid) ? 'SIGCONT' : signal);
    return members.length > 0;
  }

  /**
   * The launcher's first process is not killed, because it exits by itself when it has reaped the others.
   * Otherwise the server may stay a zombie, and PostgreSQL would take its old lock file for a live one.
   */
  #isLauncher(pid: number): boolean {
    return pid === this.#record?.pid && readComm(pid) === launcherName;
  }

  /**
   * Stops all members with SIGSTOP. A running member can still fork, so this repeats until a listing finds
   * all of them stopped. Members that run as another user cannot be stopped.
   */
  async freeze(timeoutMs: number): Promise<void> {
    const signaled = new Set<number>();
    const isStill = ({ pid, isPaused, isBlocked }: ProcessEntry): boolean => {
      const wasSignaled = signaled.has(pid);
      signaled.add(pid);
      // A blocked process counts as stopped once it has been signaled. A parent in vfork() stays blocked for
      // as long as its child is stopped, so it would never show up as paused.
      return isPaused ? wasSignaled : !send(pid, 'SIGSTOP') || (isBlocked && wasSignaled);
    };
    let stillListings = 0;
    const ask = (): true | null => {
      stillListings = this.members().map(isStill).every(Boolean) ? stillListings + 1 : 0;
      return stillListings === 2 || null;
    };
    await waitUntil({ ask, everyMs: treePollMs, timeoutMs });
  }

  #includes(entry: ProcessEntry, table: ProcessTable): boolean {
    // A known pid still counts after its process has ended, so that the processes of a session are found
    // after its leader has died. That is safe, because the system does not reuse that pid while the session
    // exists.
    const isKnown = (pid: number): boolean =>
      this.#known.has(pid) &&
      (!table.entries.has(pid) || table.entries.get(pid)?.startTime === this.#known.get(pid));
    return [entry.pid, entry.parent, entry.leader].some(isKnown) || this.#isOrphan(entry, table);
  }

  /**
   * Did the server start this process, although the process has since lost its parent? The marks that it has
   * inherited (see `marksOf`) decide that. They are read only if the process is younger than the server and
   * its current parent is not, because an orphan is adopted by an ancestor of the server.
   */
  #isOrphan({ pid, parent, startTime }: ProcessEntry, table: ProcessTable): boolean {
    const server = this.#record?.server;
    if (server === undefined) return false;
    const since = orderOf(server.monitor.startTime);
    const adopter = table.entries.get(parent);
    if (orderOf(startTime) < since || (adopter && orderOf(adopter.startTime) > since)) return false;
    return table.marksOf(pid).some((mark) => server.marks.includes(mark));
  }
}

/** Converts a start time to a number that is larger for later starts. */
function orderOf(startTime: string): number {
  return process.platform === 'linux' ? Number(startTime) : Date.parse(startTime);
}

/**
 * Sends a signal. Returns false if the process has ended or runs as another user, such as a child of
 * `sudo`.
 */
export function send(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch (cause) {
    if (hasCode(cause, 'ESRCH') || hasCode(cause, 'EPERM')) return false;
    throw cause;
  }
}

/**
 * Sends a signal, ignoring a process that has ended. A negative `pid` is a process group, for which macOS
 * returns EPERM if it has only zombies.
 */
export function signalIfAlive(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (cause) {
    if (!hasCode(cause, 'ESRCH') && !(pid < 0 && hasCode(cause, 'EPERM'))) throw cause;
  }
}
