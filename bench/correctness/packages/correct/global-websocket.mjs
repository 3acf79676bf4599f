// The global WebSocket delivers messages unchanged.

import { once } from 'node:events';
import { expectEchoes } from '../echoes.mjs';

async function send(order) {
  const socket = new WebSocket('ws://shop');
  const signal = AbortSignal.timeout(1000);
  try {
    await once(socket, 'open', { signal });
    socket.send(JSON.stringify(order));
    const [{ data }] = await once(socket, 'message', { signal });
    return JSON.parse(await data.text());
  } finally {
    socket.close();
  }
}

export { options } from './ws.mjs';

export const test = () => expectEchoes(send);
