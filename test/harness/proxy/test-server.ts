// The command line of server.mjs, and a client for it.

import { once } from 'node:events';
import { get } from 'node:http';
import { json } from 'node:stream/consumers';

export const server = [process.execPath, new URL('server.mjs', import.meta.url).pathname, '{dir}'];

export async function ask(address = '', path = '/'): Promise<Record<string, string>> {
  const [answer] = await once(get(`http://${address}${path}`, { agent: false }), 'response');
  return (await json(answer)) as Record<string, string>;
}
