// `dsys run --requests` with Redis, a worker, mail and a mock. test/peers/corpus/stack.test.ts has more cases.

import { describe, expect, it } from 'vitest';
import { payments, searchDepot, worker } from './depot.ts';
import { posts } from './shop.ts';

describe.concurrent('the usual stack', { timeout: 900_000 }, () => {
  it('shows a job that runs before its commit, and --bail ends the search there', async () => {
    const result = await searchDepot(posts('early', 'event'), {
      services: { worker },
      flags: ['--bail'],
    });
    expect(result).toMatchObject({ code: 1, failures: ['POST /early: early-job: items.is_done'] });
    expect(result.requests[1].skipped).toBe('--bail has ended the search');
  });

  it('shows a repeated charge, apart from a table with the name of its mock', async () => {
    const stack = { services: { payments }, schema: 'CREATE TABLE payments ()', flags: ['--bail'] };
    const { failures } = await searchDepot(posts('pay'), stack);
    expect(failures).toEqual(['POST /pay: leftover: payments-mock']);
  });

  it('shows a mail before a rollback, and lets the path follow its link', async () => {
    const link = `curl -fsS "$MAIL_URL?wait=1" | sed 's/.*"links":."//; s/".*//'`;
    const result = await searchDepot(`${posts('invite')} && curl -fsS "$(${link})"`, {
      recipes: ['mail'],
    });
    expect(result).toMatchObject({ verdict: 'valid', warnings: ['POST /invite: partial: mail'] });
    expect(result.requests[1]).toMatchObject({ request: 'GET /join', skipped: null });
  });

  it('ends with an error if a mock crashes', async () => {
    const { error } = await searchDepot(posts('pay'), {
      services: { payments },
      env: { CALLS_MAX: '2' },
    });
    expect(error.message).toMatch(/the mock payments1 ended.*too many calls/);
  });
});
