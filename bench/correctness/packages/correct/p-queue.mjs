// Tickets that are issued in a p-queue are unique.

import { expectUniqueIds } from '../unique-ids.mjs';

const file = new URL('../programs/ticket-server.mjs', import.meta.url);

export const options = { programs: { tickets: { file } } };

export const test = () => expectUniqueIds('http://tickets');
