// Tests the command line that scripts rely on: commands, arguments, flags and exit codes. Users
// notice changes here, so these belong in CHANGELOG.md. `vitest -u` updates the snapshot. Requires
// a build.

import { describe, expect, it } from 'vitest';
import { exitCodes } from '../src/foundation/errors.ts';
import { readCommands } from './docs/manifest.ts';
import { describeCommands, shapeOf } from './surface/describe.ts';

const commands = readCommands();

describe('the command line', () => {
  it('has the recorded commands and flags', async () => {
    await expect(describeCommands(commands)).toMatchFileSnapshot('surface/commands.txt');
  });

  it('accepts --json and -q for every command', () => {
    for (const command of commands)
      expect(Object.keys(command.flags)).toEqual(expect.arrayContaining(['json', 'quiet']));
  });

  it('describes each command in one line', () => {
    for (const command of commands)
      expect(`${command.id}: ${command.summary ?? ''}`).toMatch(/^\S+: .{10,}/);
  });

  it('has the documented exit codes', () => {
    expect(exitCodes).toEqual({
      done: 0,
      failed: 1,
      unknown: 2,
      unavailable: 3,
      notFound: 4,
      conflict: 5,
      usage: 64,
      bug: 70,
      interrupted: 130,
    });
  });
});

describe('the described structure of a JSON value', () => {
  it('has one line per field, with the types of all elements combined', () => {
    const value = { a: 1, b: [{ c: null }, { c: null }, { c: 'x' }], d: [] };
    expect(shapeOf(value)).toEqual(['.a: number', '.b[].c: null | string', '.d[]: nothing']);
  });

  it('does not contain keys that are data', () => {
    const value = { peers: { node1: 'up', node2: 'up' } };
    expect(shapeOf(value, ['.peers'])).toEqual(['.peers.{}: string']);
  });
});
