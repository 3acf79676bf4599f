// A NestJS server in TypeScript, with decorators and the paths of a tsconfig, returns what it was sent.

import { expectEchoes, post } from '../echoes.mjs';

const file = new URL('../programs/nest/main.ts', import.meta.url);

export const options = { programs: { shop: { file } } };

export const test = () => expectEchoes((order) => post('http://shop/orders', order));
