// What `simulate` and its workers tell each other. A function cannot be sent to another process, so a worker
// runs the user's test again, up to the same call of `simulate`. Test runners use the standard streams
// themselves, so the messages go through a Unix socket, as one line of JSON each.

import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import type { DsysErrorOptions } from '../../../foundation/errors.ts';
import type { TestCall } from '../../search/replay-file.ts';
import type { ProgramRunResult } from '../run-plan.ts';
import type { CallOutcome } from './earlier-calls.ts';

/** Holds the path of a worker's socket. The request is in the same directory. */
export const socketVariable = 'DSYS_WORKER_SOCKET';
export const requestFile = 'request.json';
export const heartbeatMs = 1000;

export interface WorkerRequest {
  readonly caller: TestCall;
  /** How the earlier calls of `simulate` have ended, by `keyOf`. */
  readonly earlier: Readonly<Record<string, CallOutcome>>;
}

/** The parts of a result that are data. */
export type SentResult = Omit<ProgramRunResult, 'uses' | 'cause'>;

/** A worker gets one plan at a time. It also sends heartbeats, which stop if a program never yields. */
export type WorkerMessage =
  { readonly run: SentResult } | { readonly error: DsysErrorOptions } | { readonly isAlive: true };

export function send(socket: Socket, message: unknown): void {
  socket.write(`${JSON.stringify(message)}\n`);
}

export function onMessages<Message>(socket: Socket, listener: (message: Message) => void): void {
  // The `close` event that follows an error tells all that matters.
  const ignore = (): void => undefined;
  socket.on('error', ignore);
  createInterface({ input: socket, crlfDelay: Number.POSITIVE_INFINITY })
    .on('error', ignore)
    .on('line', (line) => {
      // A process that is killed can leave half a line, which arrives when the socket has ended.
      if (!socket.readableEnded) listener(JSON.parse(line));
    });
}
