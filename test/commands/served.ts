// Starts `dsys serve` for a test.

import { once } from 'node:events';
import type { Lab } from './lab.ts';

export async function startServer(lab: Lab, ...flags: string[]) {
  const child = lab.start(['serve', '--json', ...flags]);
  const { url, token } = JSON.parse((await once(child.stdout, 'data'))[0]);
  const request = (path: string, options: RequestInit = {}) =>
    fetch(`${url}/v1/${path}`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, connection: 'close' },
      ...options,
    });
  const call = async (verb: string, fields?: object) => {
    const answer = await request(verb, { body: JSON.stringify(fields) });
    return { status: answer.status, ...JSON.parse(await answer.text()) };
  };
  return { child, url, token, request, call };
}
