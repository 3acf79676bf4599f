// axios resolves only with a complete response.

import axios from 'axios';
import { expectEchoes } from '../echoes.mjs';
import { shop } from '../programs/echo-server.mjs';

export const options = { programs: { shop } };

export function test() {
  const client = axios.create({ baseURL: 'http://shop', timeout: 1000, proxy: false });
  return expectEchoes(async (order) => (await client.post('/orders', order)).data);
}
