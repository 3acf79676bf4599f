// Each simulated process has its own global variables.

import { expect, test } from 'vitest';
import { enterGlobals, restoreGlobals } from '../../../src/simulation/guest/globals.ts';

test('a global that a process has deleted is missing only for that process', () => {
  const own = new Map();
  const seen: string[] = [];
  enterGlobals(own);
  Reflect.deleteProperty(globalThis, 'escape');
  for (const variables of [new Map(), own, undefined]) {
    enterGlobals(variables);
    seen.push(typeof Reflect.get(globalThis, 'escape'));
  }
  restoreGlobals();
  expect(seen).toEqual(['function', 'undefined', 'function']);
});
