// No usual way to hide an error lets a broken program pass, and none makes a correct one fail.

import { testHiddenBugs } from './hidden-bugs.ts';

testHiddenBugs({ every: 1, seeds: Number(process.env.DSYS_TEST_SEEDS ?? 100) });
