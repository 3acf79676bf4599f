// Creates the tables, as Payload does at each start outside production.

import { getPayload } from 'payload';
import { config } from './config.mjs';

await getPayload({ config });
process.exit();
