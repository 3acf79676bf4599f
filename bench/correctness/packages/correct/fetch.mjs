// `fetch` delivers the response to its own request.

import { expectEchoes, post } from '../echoes.mjs';
import { shop } from '../programs/echo-server.mjs';

export const options = { programs: { shop } };

export const test = () => expectEchoes((order) => post('http://shop/orders', order));
