// Enough of the PostgreSQL protocol to accept a client and to answer its queries without rows.

import { createServer } from 'node:net';
import { ignore } from '../waiting.mjs';

function message(type, body) {
  const header = Buffer.alloc(5, type);
  header.writeInt32BE(4 + body.length, 1);
  return Buffer.concat([header, Buffer.from(body)]);
}

const readyForQuery = message('Z', 'I');
const authenticated = Buffer.concat([message('R', '\0\0\0\0'), readyForQuery]);
const completed = Buffer.concat([message('C', 'SELECT 0\0'), readyForQuery]);

function serve(socket) {
  let unread = Buffer.alloc(0);
  // Only the startup message has no type before its length.
  let typeBytes = 0;
  socket.on('error', ignore).on('data', (bytes) => {
    unread = Buffer.concat([unread, bytes]);
    while (unread.length >= typeBytes + 4) {
      const length = typeBytes + unread.readInt32BE(typeBytes);
      if (unread.length < length) return;
      const type = unread.toString('latin1', 0, typeBytes);
      if (type === 'X') socket.end();
      else socket.write(type === '' ? authenticated : completed);
      unread = unread.subarray(length);
      typeBytes = 1;
    }
  });
}

export function postgres() {
  createServer(serve).listen(5432);
}
