// The options with which `dsys run --requests` runs the service in office.cjs.

import { join } from 'node:path';

export const file = join(import.meta.dirname, 'office.cjs');
export const schema = join(import.meta.dirname, 'office.sql');
export const office = { setup: `psql -q -f ${schema}`, command: ['node', file] };
