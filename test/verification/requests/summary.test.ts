// The lines that summarize a search of `requests`.

import { expect, it } from 'vitest';
import { type Finding, formatFinding } from '../../../src/verification/requests/report/findings.ts';
import { formatSummary } from '../../../src/verification/requests/report/summary.ts';
import { ofCommand as wording } from '../../../src/verification/requests/report/wording.ts';
import type { RequestSearch } from '../../../src/verification/requests/requests.ts';

it('refers a request only to its own failures, although another has the same message', () => {
  const findingOf = (name: string) => ({ kind: 'lost', plan: { experiment: { name } } }) as Finding;
  const example = findingOf('POST /a');
  const message = formatFinding(example, wording);
  const row = { skipped: null, races: 1, faults: 0, left: 0, notes: [], doubts: [], warnings: [] };
  const search: Partial<RequestSearch> = {
    causes: [
      { id: 'POST /a: lost: feed', example, findings: [example] },
      { id: 'POST /a, POST /b: lost: log', example, findings: [example, findingOf('POST /b')] },
    ],
    rows: [
      { ...row, request: 'POST /a', failures: [message, message] },
      { ...row, request: 'POST /b', failures: [message] },
    ],
    left: { runs: 0, requests: 0 },
    accepted: [],
    doubts: [],
    warnings: [],
    notCompared: [],
    wording,
  };
  expect(formatSummary(search as RequestSearch).slice(0, 2)).toEqual([
    '  ✖ POST /a  1 race: see 1, 2',
    '  ✖ POST /b  1 race: see 2',
  ]);
});
