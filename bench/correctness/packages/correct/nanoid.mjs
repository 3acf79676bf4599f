// Ids from nanoid are unique.

import { expectUniqueIds } from '../unique-ids.mjs';

const file = new URL('../programs/id-server.mjs', import.meta.url);

export const options = { programs: { ids: { file, args: ['nanoid'] } } };

export const test = () => expectUniqueIds('http://ids');
