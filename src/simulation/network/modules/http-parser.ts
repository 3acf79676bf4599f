// The parser of an HTTP connection is a native object that keeps itself alive, and with it its whole program.
// Node.js frees it when the socket closes, which never happens in a process that has been killed.

import { setImmediate } from '../../../foundation/real-time.ts';
import { outside } from '../../runtime/guest.ts';

export interface ParsedSocket {
  parser?: { remove(): void; close(): void } | null;
}

/** Later, because the process may have been killed in a callback of this parser. */
export function freeParserOf(socket: ParsedSocket): void {
  outside(() =>
    setImmediate(() => {
      socket.parser?.remove();
      socket.parser?.close();
      socket.parser = null;
    }),
  );
}
