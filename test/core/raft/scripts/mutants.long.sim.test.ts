// Changes every compared number in etcd's transcripts, one at a time (about 5,500 mutants). The
// comparison must notice each change. comparison.test.ts does the same with a script of our own.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { externalData, hasExternalData, readExternal } from '../../../external-data.ts';
import { deviations } from './deviations.ts';
import { stepsOf } from './excerpt.ts';
import { survivors } from './mutants.ts';
import { play } from './scenario.ts';

const folder = ['etcd-raft', 'testdata'];
const files = hasExternalData ? readdirSync(join(externalData, ...folder)).sort() : [];

describe.skipIf(!hasExternalData)(
  'a changed transcript (skipped without external test data)',
  () => {
    test.each(files)('is noticed for every change of %s', (file) => {
      const steps = stepsOf(file, readExternal(...folder, file));
      const known = deviations[file] ?? [];
      const played = play(steps, (step) => known.find(({ line }) => line === step.line));
      expect(survivors(played)).toEqual([]);
    });
  },
);
