// A write that runs out of space may return a count instead of an error, and is shown like that.

import fs from 'node:fs';
import { expect, test } from 'vitest';
import { formatProgramEvent } from '../../../src/verification/trace/format-step.ts';
import type { ProgramEvent } from '../../../src/verification/trace/steps.ts';
import { Machine } from './machine.ts';

test('a short write is shown with its count', async () => {
  const events: ProgramEvent[] = [];
  const count = await new Machine({ capacityBytes: 20_000 }).run(
    () => fs.writeSync(fs.openSync('/data/a', 'w'), Buffer.alloc(30_000)),
    {
      after: (operation, errorCode) =>
        void events.push({ kind: 'file', operation, errorCode, directory: '/data' }),
    },
  );
  expect(events.map((event) => formatProgramEvent(event))).toEqual([
    'create a',
    `write 30000 bytes to a → a short write of ${count} bytes, without an error`,
  ]);
});
