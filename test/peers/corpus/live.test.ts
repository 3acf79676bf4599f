// Runs the corpus with `dsys run --requests`.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe } from 'vitest';
import { createPlace, search } from '../live/shop.ts';
import { type Subject, service, testEntries } from './corpus.ts';
import { table } from './table.ts';

function formatStep(step: Subject['steps'][number]): string {
  const requests = step.map(({ method, target }) => `-X ${method} "$URL${target}"`);
  return `curl -sS -Z --parallel-immediate ${requests.join(' --next ')}`;
}

// A search mostly waits, so several can run at once.
describe.concurrent('on real processes', { timeout: 900_000 }, () => {
  testEntries(table, ({ setup, env, hasWorker, steps, failureQuery, accept = [], budgetMs }) => {
    const name = failureQuery?.[0];
    const unusual = `POST ${steps[0]?.[0]?.target}: unusual-response: ${name}`;
    const place = createPlace();
    writeFileSync(join(place, 'setup.sql'), setup);
    return search(steps.map(formatStep).join(' && '), {
      place,
      setup: 'psql -q -v ON_ERROR_STOP=1 -f setup.sql',
      command: ['node', service],
      env: { ...env, POLL_MS: hasWorker ? '150' : '' },
      flags: [
        ...(hasWorker ? ['--settle', '1s'] : []),
        ...(name ? [unusual] : accept).flatMap((id) => ['--accept', id]),
        ...(budgetMs ? ['--duration', `${budgetMs}ms`] : []),
      ],
    });
  });
});
