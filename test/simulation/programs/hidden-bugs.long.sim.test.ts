// A part of the table in which each bug and nearly each way to hide it occurs. The slow test has all of it.

import { testHiddenBugs } from './hidden-bugs.ts';

testHiddenBugs({ every: 7, seeds: 30 });
