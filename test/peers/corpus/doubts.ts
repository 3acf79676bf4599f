// The entries of the corpus for doubts.cjs, and one whose search is cut short.

import type { Entry } from './table.ts';

const entries: readonly Entry[] = [
  {
    bug: 'a service that crashes if a request is repeated',
    id: 'POST /activate: no-control',
    // A control that cannot be completed is a failure by itself.
    accept: ['POST /activate: error: * ended with exit code *', 'POST /activate: error: used'],
  },
  {
    bug: 'a query builder that invents an alias for each statement',
    id: 'POST /promote: no-fault',
    whyOnlyLive: 'a simulated run repeats the random numbers of its control',
  },
  {
    bug: 'a quota that is counted in a file',
    id: 'POST /translate: not-repeatable',
    whyOnlyLive: 'each simulated run has new files',
  },
  {
    bug: 'background work that waits for a batch of two',
    id: 'unfinished-work: accounts',
    path: ['POST /upload'],
    whyOnlyLive: 'each simulated run starts the service again, and waits for all its work',
  },
  {
    bug: 'a lost update that the search has no time to find',
    id: 'out-of-time',
    path: ['POST /withdraw'],
    budgetMs: 1,
  },
];

export const doubts = entries.map((entry): Entry => ({ ...entry, among: 'doubts' }));
