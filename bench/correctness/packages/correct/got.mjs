// got delivers requests and responses unchanged.

import got from 'got';
import { expectEchoes } from '../echoes.mjs';
import { shop } from '../programs/echo-server.mjs';

const send = (json) => got.post('http://shop', { json, timeout: { request: 1000 } }).json();

export const options = { programs: { shop } };

export const test = () => expectEchoes(send);
