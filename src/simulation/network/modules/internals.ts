// Access to members that Node.js keeps behind symbols. The contract tests run on every supported version, so
// they show when one of these changes.

import { assert } from '../../../core/model/assert.ts';

const symbols = new Map<string, symbol>();

/** The own symbol of `owner` with this description. */
export function symbolOf(owner: object, description: string): symbol {
  const found =
    symbols.get(description) ??
    Object.getOwnPropertySymbols(owner).find((each) => each.description === description);
  assert(found !== undefined, `this version of Node.js has no ${description}`);
  symbols.set(description, found);
  return found;
}

export function memberOf<Member>(owner: object, description: string): Member {
  return Reflect.get(owner, symbolOf(owner, description));
}
