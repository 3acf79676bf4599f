// One process of a user's program, with all processes that it starts. Messages go in and out as lines, and
// its stderr is appended to a log. The log is read before each message, to keep log lines and messages in
// order.

import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, fstatSync, openSync } from 'node:fs';
import { gated, type Reaper } from '../../cluster/processes/child-process.ts';
import { signalIfAlive } from '../../cluster/processes/processes.ts';
import { Tail } from '../../cluster/processes/tail.ts';
import type { Stack } from '../../database/events/node-events.ts';
import { clearInterval, setImmediate, setInterval } from '../../foundation/real-time.ts';

export interface ProgramLaunch {
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly log: string;
  readonly reaper: Reaper;
}

export interface ProcessListener {
  readonly onLine: (line: string) => void;
  /** Called for each line of stderr. `stackOf` returns where a simulated program printed it. */
  readonly onLog: (line: string, stackOf?: () => Stack) => void;
  /** Called when the process ends by itself, but not after `kill`. `how` is, for example, `exit code 1`. */
  readonly onEnd: (how: string) => void;
}

/** A real or a simulated process. */
export interface NodeProcess {
  readonly stdoutLines: LineSplitter;
  /** The length of the input that the process has not read yet, plus its unfinished output line. */
  readonly backlog: number;
  send(line: string): void;
  signal(name: 'SIGSTOP' | 'SIGCONT'): void;
  kill(): Promise<void>;
}

/** Cuts the standard output of a process into lines. */
export class LineSplitter {
  /** What it has printed since its last line ended. */
  unfinished = '';
  readonly #onLine: ProcessListener['onLine'];

  constructor(onLine: ProcessListener['onLine']) {
    this.#onLine = onLine;
  }

  add(text: string): void {
    const lines = text.split('\n');
    lines[0] = this.unfinished + lines[0];
    this.unfinished = lines.pop() ?? '';
    for (const line of lines) if (line.trim() !== '') this.#onLine(line);
  }
}

/** How often the log is polled, in case a node logs but sends no messages. */
const logEveryMs = 20;

export class ProgramProcess implements NodeProcess {
  readonly stdoutLines: LineSplitter;
  readonly #child: ChildProcess;
  readonly #ended: Promise<void>;
  readonly #readLog: () => void;
  readonly #logTimer: NodeJS.Timeout;
  #unsent = '';
  #isOver = false;

  constructor({ command, env, log, reaper }: ProgramLaunch, listener: ProcessListener) {
    const { onLine, onLog, onEnd } = listener;
    const file = openSync(log, 'a', 0o600);
    const tail = new Tail({ name: '', path: log }, fstatSync(file).size);
    this.#readLog = () => {
      for (const { line } of this.#isOver ? [] : tail.newLines()) onLog(line);
    };
    this.#logTimer = setInterval(this.#readLog, logEveryMs);
    // Hold the program back until the reaper knows about it, so that it cannot outlive dsys.
    const launch = gated({ command, env });
    const [shell = '', ...args] = launch.command;
    // Use a separate process group, because `go run` and shell scripts start the real program as a child.
    const child = spawn(shell, args, {
      env: launch.env,
      detached: true,
      stdio: ['pipe', 'pipe', file],
    });
    closeSync(file);
    this.#child = child;
    const forget = child.pid === undefined ? null : reaper.watchGroup(child.pid);
    // Ignore a broken pipe, because the exit of the process is the more useful error.
    child.stdin?.on('error', () => undefined).write('\n');
    this.stdoutLines = new LineSplitter((line) => this.#isOver || onLine(line));
    child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.#readLog();
      this.stdoutLines.add(text);
    });
    this.#ended = new Promise<string>((resolve) => {
      child.on('error', ({ message }) => resolve(message));
      child.on('exit', (code, signal) => resolve(signal ?? `exit code ${code}`));
    }).then((how) => {
      this.#readLog();
      if (!this.#isOver) onEnd(how);
      this.#end();
      forget?.();
    });
  }

  get backlog(): number {
    return (this.#child.stdin?.writableLength ?? 0) + this.stdoutLines.unfinished.length;
  }

  /** The lines of one turn of the event loop are written together. */
  send(line: string): void {
    if (this.#unsent === '')
      setImmediate(() => {
        if (!this.#isOver) this.#child.stdin?.write(this.#unsent);
        this.#unsent = '';
      });
    this.#unsent += `${line}\n`;
  }

  signal(name: NodeJS.Signals): void {
    const { pid } = this.#child;
    if (pid !== undefined && !this.#isOver) signalIfAlive(-pid, name);
  }

  kill(): Promise<void> {
    this.#end();
    return this.#ended;
  }

  #end(): void {
    this.signal('SIGKILL');
    this.#readLog();
    clearInterval(this.#logTimer);
    this.#isOver = true;
    this.#child.stdin?.destroy();
    this.#child.stdout?.destroy();
  }
}
