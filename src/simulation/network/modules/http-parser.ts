// The parsers of HTTP connections are native code, which Node.js ties to the native handle of a socket. This
// file does for a simulated handle what they would do for a real one.

import { AsyncResource } from 'node:async_hooks';
import type { Socket } from 'node:net';
import process from 'node:process';
import { setImmediate } from '../../../foundation/real-time.ts';
import { type Guest, outside } from '../../runtime/guest.ts';
import { replace } from '../../runtime/replacement.ts';
import { freeUndiciParserOf } from './undici.ts';

interface Parser {
  /** Its callbacks, by the numbers that its class has. */
  [callback: number]: (this: Parser, bytes: Buffer) => void;
  remove(): void;
  close(): void;
}

export interface ParsedSocket {
  parser?: Parser | null;
}

/** The parsers that each guest has finished with. */
const pools = new WeakMap<Guest, Parser[]>();

/** Node.js reuses parsers. Each process has its own, because a program can change them. */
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
 * As `socket.push`. The parser of a server reads straight from a real handle, so ticks and promises run after
 * each part of a body, and before the request is complete.
 */
export function pushBytes(socket: Socket & ParsedSocket, bytes: Buffer): boolean {
  const { parser } = socket;
  // Node.js removes this listener when it makes the parser read through the socket.
  if (!parser || !socket.listeners('pause').some(({ name }) => name === 'onSocketPause'))
    return socket.push(bytes);
  const slot: number = Reflect.get(parser.constructor, 'kOnBody');
  const onBody = parser[slot] as Parser[number];
  parser[slot] = (part) => {
    onBody.call(parser, part);
    // The scope restores the context of the guest afterwards.
    new AsyncResource('SimulatedParser').runInAsyncScope(() => outside(runTicks));
  };
  try {
    return socket.push(bytes);
  } finally {
    parser[slot] = onBody;
  }
}

/**
 * A parser keeps itself alive, and with it its whole program. Node.js frees it when the socket closes, which
 * never happens in a process that has been killed. It is freed later, because the process may have been
 * killed in a callback of this parser.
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
