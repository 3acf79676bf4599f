// The parsers of HTTP connections are native code, which Node.js ties to the native handle of a socket. This
// file does for a simulated handle what they would do for a real one.

import { AsyncResource } from 'node:async_hooks';
import type { Socket } from 'node:net';
import process from 'node:process';
import { setImmediate } from '../../../foundation/real-time.ts';
import { type Guest, outside } from '../../guest/guest.ts';
import { replace } from '../../guest/replacement.ts';
import { freeUndiciParserOf } from './undici.ts';

interface Parser {
  /** The parser's callbacks, indexed by constants of its class such as `kOnBody`. */
  [callback: number]: (this: Parser, bytes: Buffer) => void;
  remove(): void;
  close(): void;
}

export interface ParsedSocket {
  parser?: Parser | null;
}

/** The parsers that each guest has finished with. */
const pools = new WeakMap<Guest, Parser[]>();

/** Gives each process its own pool of parsers. Node.js reuses parsers, and a program can modify them. */
export function replaceParserPool(): void {
  const { parsers } = process.getBuiltinModule('_http_common') as { parsers: { ctor(): Parser } };
  replace(parsers, {
    alloc: ({ guest }) => pools.get(guest)?.pop() ?? parsers.ctor(),
    free: ({ guest }, parser: Parser) => (pools.get(guest) ?? createPool(guest)).push(parser) > 0,
  });
}

function createPool(guest: Guest): Parser[] {
  const pool: Parser[] = [];
  pools.set(guest, pool);
  guest.atEnd(() =>
    setImmediate(() => {
      for (const parser of pool.splice(0)) parser.close();
    }),
  );
  return pool;
}

/** Runs the ticks and promises that are pending. */
const runTicks: () => void = Reflect.get(process, '_tickCallback');

/**
 * Like `socket.push`, but runs pending ticks and promises after each part of a request body. A real server
 * does so, because its parser reads directly from the native handle.
 */
export function pushBytes(socket: Socket & ParsedSocket, bytes: Buffer): boolean {
  const { parser } = socket;
  // Push the bytes normally unless the parser would read directly from the native handle. Node.js keeps its
  // `onSocketPause` listener on the socket only in that mode, so the listener tells us which it is.
  if (!parser || !socket.listeners('pause').some(({ name }) => name === 'onSocketPause'))
    return socket.push(bytes);
  const slot: number = Reflect.get(parser.constructor, 'kOnBody');
  const onBody = parser[slot] as Parser[number];
  parser[slot] = (part) => {
    onBody.call(parser, part);
    // Run the pending ticks outside the guest. `runInAsyncScope` restores the guest's async context
    // afterwards.
    new AsyncResource('SimulatedParser').runInAsyncScope(() => outside(runTicks));
  };
  try {
    return socket.push(bytes);
  } finally {
    parser[slot] = onBody;
  }
}

/**
 * Frees the socket's parser, which would otherwise keep itself and its whole program in memory. Node.js
 * frees it when the socket closes, which never happens in a killed process. This is deferred, because the
 * process may have been killed inside one of the parser's callbacks.
 */
export function freeParserOf(socket: ParsedSocket): void {
  outside(() =>
    setImmediate(() => {
      socket.parser?.remove();
      socket.parser?.close();
      socket.parser = null;
      freeUndiciParserOf(socket);
    }),
  );
}
