// Property-based tests generate the same examples in every run. FAST_CHECK_SEED=N generates others.

import fc from 'fast-check';

fc.configureGlobal({ seed: Number(process.env.FAST_CHECK_SEED ?? 1) });
