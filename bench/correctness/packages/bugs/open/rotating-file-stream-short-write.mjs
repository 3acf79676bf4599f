// If a line is written to a log without an error, the whole line is in the file.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createStream } from 'rotating-file-stream';
import { ignore } from '../../waiting.mjs';

const line = 'GET /orders 200\n';

async function logger({ dir }) {
  const log = createStream('access.log', { path: dir, size: '1M' }).on('error', ignore);
  const error = await new Promise((resolve) => log.write(line, resolve));
  if (error) return;
  const text = readFileSync(`${dir}/access.log`, 'utf8');
  assert.ok(text === line, `the line is cut off: ${JSON.stringify(text)}`);
}

export const options = { programs: { logger }, faults: ['disk-full'] };
