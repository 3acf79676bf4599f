// One real backend of PostgreSQL, which runs only during the turns that it is given. This is the other side
// of the turns in lockstep.c, and has the same structures.

import { connect, type Socket } from 'node:net';
import { endianness } from 'node:os';
import { assert } from '../../core/model/assert.ts';
import type { Refusal } from './refusals.ts';

export interface Turn {
  /** The time of day, in microseconds since the epoch. */
  readonly nowUs: number;
  /** What the client has sent since the previous turn. */
  readonly input: Buffer;
  readonly isClientGone: boolean;
  readonly signals: Iterable<number>;
}

export interface TurnResult {
  /** What the backend has sent to its client. */
  readonly output: Buffer;
  /** The signals that it has sent to other backends. */
  readonly signals: readonly { readonly pid: number; readonly signal: number }[];
  /** How the transactions that ended in this turn have ended. */
  readonly outcomes: readonly ('commit' | 'rollback')[];
  /** The commits among them. `rows` counts the changed rows that are in the log. */
  readonly commits: readonly { readonly transactionId: number; readonly rows: number }[];
  /** True if it has begun a command that the server classifies as DDL, even inside a function. */
  readonly hasDefinition: boolean;
  /** Null if the backend has exited. */
  readonly wait: Wait | null;
}

export interface Wait {
  /** The backend's time of day at the end of the turn. */
  readonly nowUs: number;
  /**
   * The type and name of PostgreSQL's wait event, such as `Lock:tuple`. It is `Commit:` before a commit, and
   * `Step:` inside a statement (pauses.c).
   */
  readonly reason: string;
  /** The time at which a sleep or a timeout ends, or infinity. */
  readonly dueUs: number;
  /** The end of the write-ahead log. */
  readonly logPosition: number;
  /** 0 until the transaction writes something. */
  readonly transactionId: number;
  /** True if the turn has written or locked a row. */
  readonly hasTouchedRows: boolean;
  readonly isInTransaction: boolean;
  /** The process id of a backend that holds the awaited lock, or 0. */
  readonly blocker: number;
}

/** Simulated process ids are above all real process ids of Linux. */
export const firstPid = 5_000_000;
const outputMiBMax = 128;
const turnBytes = 32;
const headerBytes = 8;

interface OpenTurn {
  readonly output: Buffer[];
  readonly signals: TurnResult['signals'][number][];
  readonly outcomes: TurnResult['outcomes'][number][];
  readonly commits: TurnResult['commits'][number][];
  outputBytes: number;
  hasDefinition: boolean;
  readonly resolve: (result: TurnResult | Refusal | null) => void;
}

export class Backend {
  readonly #socket: Socket;
  readonly #pid: number;
  readonly #seed: number;
  #unparsed: Buffer = Buffer.alloc(0);
  #turn: OpenTurn | null = null;

  /** Connects to the server, which then starts the process. `seed` determines its random numbers. */
  constructor(socketPath: string, pid: number, seed: number) {
    assert(endianness() === 'LE', 'the frames of a backend are little-endian');
    this.#pid = pid;
    this.#seed = seed;
    this.#socket = connect(socketPath)
      .on('data', (bytes: Buffer) => this.#onData(bytes))
      // An error is followed by `close`.
      .on('error', () => undefined)
      .on('close', () => this.#turn?.resolve(null));
  }

  /** Lets the backend run until it waits or exits. Resolves to null if it has crashed. */
  takeTurn({ nowUs, input, isClientGone, signals }: Turn): Promise<TurnResult | Refusal | null> {
    if (this.#socket.destroyed) return Promise.resolve(null);
    const mask = [...signals].reduce((bits, signal) => bits | (1 << signal), 0);
    const header = Buffer.alloc(turnBytes);
    header.writeDoubleLE(nowUs, 0);
    // The process id is the lower half of the seed, so that each backend has its own random numbers.
    const words = [this.#pid, this.#seed, this.#pid, mask, input.length, Number(isClientGone)];
    for (const [at, word] of words.entries()) header.writeUInt32LE(word, 8 + 4 * at);
    this.#socket.write(Buffer.concat([header, input]));
    return new Promise((resolve) => {
      this.#turn = {
        output: [],
        signals: [],
        outcomes: [],
        commits: [],
        outputBytes: 0,
        hasDefinition: false,
        resolve,
      };
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #onData(bytes: Buffer): void {
    let rest = this.#unparsed.length === 0 ? bytes : Buffer.concat([this.#unparsed, bytes]);
    while (this.#turn !== null && rest.length >= headerBytes) {
      const end = headerBytes + rest.readInt32LE(4);
      if (rest.length < end) break;
      this.#onFrame(this.#turn, rest.toString('latin1', 0, 1), rest.subarray(headerBytes, end));
      rest = rest.subarray(end);
    }
    this.#unparsed = rest;
  }

  #onFrame(turn: OpenTurn, type: string, body: Buffer): void {
    const { output, signals, outcomes, commits, hasDefinition } = turn;
    if (type === 'D') this.#onOutput(turn, body);
    else if (type === 'S') signals.push({ pid: body.readInt32LE(0), signal: body.readInt32LE(4) });
    else if (type === 'A') outcomes.push('rollback');
    else if (type === 'C') {
      outcomes.push('commit');
      commits.push({ transactionId: body.readUInt32LE(0), rows: body.readUInt32LE(4) });
    } else if (type === 'U') turn.hasDefinition = true;
    else {
      const wait = type === 'W' ? decodeWait(body) : null;
      this.#turn = null;
      turn.resolve({
        output: Buffer.concat(output),
        signals,
        outcomes,
        commits,
        hasDefinition,
        wait,
      });
    }
  }

  #onOutput(turn: OpenTurn, bytes: Buffer): void {
    turn.output.push(bytes);
    turn.outputBytes += bytes.length;
    if (turn.outputBytes <= outputMiBMax << 20) return;
    const message = `returns more than ${outputMiBMax} MiB`;
    const hint = 'test with less data, or read it with a cursor';
    turn.resolve({ message, hint });
    this.#turn = null;
    this.close();
  }
}

function decodeWait(body: Buffer): Wait {
  return {
    nowUs: body.readDoubleLE(0),
    dueUs: body.readDoubleLE(8) || Number.POSITIVE_INFINITY,
    logPosition: body.readDoubleLE(16),
    transactionId: body.readUInt32LE(24),
    hasTouchedRows: body.readInt32LE(28) !== 0,
    isInTransaction: body.readInt32LE(32) !== 0,
    blocker: body.readInt32LE(36),
    reason: body.toString('latin1', 40, body.indexOf(0, 40)),
  };
}
