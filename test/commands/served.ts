// Starts `dsys serve` for a test, and sends requests to it.

import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import type { Lab } from './lab.ts';

export async function startServer(lab: Lab, ...flags: string[]) {
  const child = lab.start(['serve', '--json', ...flags]);
  const { url, token } = JSON.parse((await once(child.stdout, 'data'))[0]);
  return { child, ...clientOf(url, token) };
}

export function clientOf(url: string, token: string) {
  const authorization = `Bearer ${token}`;
  const request = (path: string, options: RequestInit = {}) =>
    fetch(`${url}/v1/${path}`, {
      method: 'POST',
      headers: { authorization, connection: 'close' },
      ...options,
    });
  const call = async (verb: string, fields?: object) => {
    const answer = await request(verb, { body: JSON.stringify(fields) });
    return { status: answer.status, ...JSON.parse(await answer.text()) };
  };
  /** Begins a request such as `GET kv/a`. Unlike fetch, this leaves the path as it is. */
  const begin = (target: string, headers = {}) => {
    const [method, path] = target.split(' ');
    return httpRequest(url, {
      method,
      path: `/v1/${path}`,
      headers: { authorization, ...headers },
    });
  };
  const open = async (
    target: string,
    body?: string | Buffer,
    headers = {},
  ): Promise<IncomingMessage> => (await once(begin(target, headers).end(body), 'response'))[0];
  /** Waits for up to a minute, unless the target has a timeout. */
  const send = async (target: string, body?: string | Buffer, headers = {}) => {
    const patient = target.includes('timeout=')
      ? ''
      : `${target.includes('?') ? '&' : '?'}timeout=1m`;
    const response = await open(target + patient, body, headers);
    const bytes = Buffer.concat(await response.toArray());
    return { status: response.statusCode, headers: response.headers, bytes, text: String(bytes) };
  };
  return { url, token, request, call, begin, open, send };
}
