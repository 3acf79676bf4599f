// A program that holds the sockets of clients in worker threads. socket-relay.ts starts it, and it ends with
// the thread, because the channel between them closes then.

import type { ClientSocket, ConnectionFault } from './platform.ts';
import { loadSockets } from './real-platform.ts';
import type { SocketCommand, SocketReport } from './socket-relay.ts';

const sockets = new Map<number, ClientSocket>();

function report(message: SocketReport): void {
  // The empty callback swallows the error that occurs if the thread has ended.
  process.send?.(message, undefined, {}, () => undefined);
}

const openSocket = await loadSockets();

async function follow(order: SocketCommand): Promise<void> {
  const { id } = order;
  if (order.kind === 'open') {
    const events = {
      onUp: () => report({ id, kind: 'up' }),
      onDown: (fault: ConnectionFault) => report({ id, kind: 'down', fault }),
      onFrame: (frame: Uint8Array) => report({ id, kind: 'frame', frame }),
    };
    sockets.set(id, openSocket({ address: order.address, keys: order.keys, events }));
  } else if (order.kind === 'send') {
    await sockets.get(id)?.send(order.frame);
    report({ id, kind: 'sent' });
  } else {
    await sockets.get(id)?.close();
    sockets.delete(id);
    report({ id, kind: 'closed' });
  }
}

process.on('message', (order: SocketCommand) => void follow(order));
process.on('disconnect', () => {
  for (const socket of sockets.values()) void socket.close();
});
