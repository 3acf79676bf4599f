// Checks the rules of test/tidy/ for every file of the repository. A failure names the file, the
// line and the solution. test/tidy/rules.test.ts tests the rules themselves.

import { describe, expect, it } from 'vitest';
import { rules } from './tidy/rules.ts';
import type { Violation } from './tidy/source.ts';
import { readTree } from './tidy/tree.ts';

const tree = readTree();

const show = ({ file, line, rule, message }: Violation): string =>
  `${file}:${line} [${rule}] ${message}`;

describe('tidy', () => {
  it('reads all source files, so that no rule passes because files are missing', () => {
    for (const path of [
      'src/foundation/errors.ts',
      'src/core/model/ids.ts',
      'src/database/client/connect.ts',
      'src/database/node/main.ts',
    ]) {
      expect([...tree.keys()]).toContain(path);
    }
  });

  for (const [sentence, rule] of Object.entries(rules)) {
    it(sentence, () => {
      expect(rule(tree).map(show)).toEqual([]);
    });
  }
});
