// Tests the command line that scripts rely on: commands, arguments, flags and exit codes. Users
// notice changes here, so these belong in CHANGELOG.md. `vitest -u` updates the snapshot. Requires
// a build.

import { describe, expect, it } from 'vitest';
import { exitCodes } from '../src/foundation/errors.ts';
import { readCommands, visibleFlags } from './docs/manifest.ts';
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

describe('the names of flags', () => {
  // Maelstrom's flags keep their names.
  const flags = commands.flatMap((command) =>
    visibleFlags(command)
      .filter(({ helpGroup }) => helpGroup !== 'MAELSTROM')
      .map((flag) => ({ ...flag, place: `${command.id} --${flag.name}` })),
  );
  const namesWith = (value: string) =>
    [
      ...new Set(flags.filter(({ helpValue }) => helpValue === value).map(({ name }) => name)),
    ].sort();

  it('are --duration for how long something lasts, and --timeout for how long to wait', () => {
    const otherTimes = ['jitter', 'latency', 'settle', 'ttl', 'window'];
    const isUsual = (name: string) => /^duration$|timeout$/.test(name) || otherTimes.includes(name);
    expect(namesWith('TIME').filter((name) => !isUsual(name))).toEqual([]);
    const times = flags.filter(({ name }) => isUsual(name));
    expect(times.filter(({ helpValue }) => helpValue !== 'TIME')).toEqual([]);
  });

  it('are --times for repetitions, and never a unit of time', () => {
    const synonyms = /^(first|count|repeat|repetitions|time|seconds|minutes|ticks|(.*-)?ms)$/;
    const found = flags.filter(({ name }) => synonyms.test(name)).map(({ place }) => place);
    // Neither is a repetition: one takes the number of nodes, and the other asks for a number.
    expect(found).toEqual(['join --count', 'scan --count']);
    expect(namesWith('N')).toContain('times');
  });

  it('are the current ones in all examples', () => {
    for (const { id, examples = [] } of commands)
      for (const example of examples) {
        const [, name = id, rest = ''] = /%> (\S+)(.*?)(?: -- |$)/.exec(example) ?? [];
        const used = (rest.match(/--[a-z][\w-]*/g) ?? []).map((flag) => flag.slice(2));
        const command = commands.find((each) => each.id === name) ?? expect.unreachable();
        const visible = visibleFlags(command).map((flag) => flag.name);
        expect(visible, example).toEqual(expect.arrayContaining(used));
      }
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
