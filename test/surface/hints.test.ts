// Tests that every command in a message can be typed as printed: the command exists and accepts
// these flags and arguments. Requires a build.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type ManifestCommand, readCommands, visibleFlags } from '../docs/manifest.ts';
import { root } from '../tidy/tree.ts';

/** `dsys`, a command, and the flags, placeholders and values in capitals that follow. */
const token = String.raw`--[a-z][a-z-]*(?:[ =](?:\$\{[^}]*\}|[A-Z]\w*|\d\w*|[a-z]+(?=[\s'\x60),;:.]|$)))?`;
const argument = String.raw`\$\{[^}]*\}|[A-Z][A-Z_]+\b|\[[A-Z]+\]|all\b|leader\b`;
const command = new RegExp(`(?<!_)dsys ([a-z][a-z-]+)((?: (?:${token}|${argument}))*)`, 'g');

interface PrintedCommand {
  readonly place: string;
  readonly command: string;
  readonly rest: string;
}

function commandsIn(path: string, source: string): PrintedCommand[] {
  const text = source
    .replace(/\/\*[\s\S]*?\*\/|\/\/ .*/g, '')
    .replaceAll('dsys`', 'dsys ')
    .replace(/\$\{(?!dsys )[^}]*\}/g, 'VALUE');
  return [...text.matchAll(command)].map(([, command = '', rest = '']) => ({
    place: path,
    command,
    rest,
  }));
}

const files = ['src', 'commands'].flatMap((folder) =>
  readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !name.startsWith('build/'))
    .map((name) => join(folder, name)),
);
const told = files.flatMap((path) => commandsIn(path, readFileSync(join(root, path), 'utf8')));
const commands = new Map(readCommands().map((command) => [command.id, command]));
/** Words that follow "dsys" in sentences and are not commands. */
const prose = [
  'and',
  'choose',
  'does',
  'is',
  'itself',
  'again',
  'that',
  'must',
  'has',
  'runs',
  'says',
  'knows',
  'wrote',
  'reads',
  'changes',
  'needs',
  'nodes',
  'can',
  'cannot',
  'draws',
  'store',
  'chooses',
  'as',
  'adds',
  'checks',
  'in',
  'already',
  'outside',
  'printed',
  'was',
  // The prefix of the launcher's own messages.
  'launcher',
];

function faultOf(
  command: ManifestCommand | undefined,
  { command: name, rest }: PrintedCommand,
): string | null {
  if (command === undefined) return `unknown command ${name}`;
  const flags = [...rest.matchAll(/--([a-z-]+)/g)].map(([, flag = '']) => flag);
  const visible = visibleFlags(command).map((flag) => flag.name);
  const unknown = flags.find((flag) => flag !== 'help' && !visible.includes(flag));
  if (unknown !== undefined) return `${name} has no flag --${unknown}`;
  const values =
    rest.replace(/--[a-z-]+(?:[ =](?:\$\{[^}]*\}|(?!--)\S+))?/g, '').match(/\S+/g) ?? [];
  const room = Object.values(command.args);
  const isOpen = command.strict === false || room.some(({ multiple }) => multiple === true);
  return isOpen || values.length <= room.length ? null : `${name} takes ${room.length} arguments`;
}

describe('the commands in messages', () => {
  it('are found', () => {
    const lines = told.map(({ command, rest }) => `${command}${rest}`);
    expect(lines).toEqual(expect.arrayContaining(['up', 'heal', 'start VALUE', 'logs VALUE']));
    expect(lines.length).toBeGreaterThan(80);
  });

  it.each([
    ["'see dsys stauts'", 'unknown command stauts'],
    ['dsys`up --nodez 3`', 'up has no flag --nodez'],
    ['dsys`get KEY VALUE`', 'get takes 1 arguments'],
    ['dsys`get KEY --via NODE` // not dsys stauts', null],
  ])('are checked in %s', (source, fault) => {
    const found = commandsIn('example.ts', source);
    expect(found.map((one) => faultOf(commands.get(one.command), one))).toEqual([fault]);
  });

  it('are accepted by dsys', () => {
    const faults = told.flatMap((one) => {
      const fault = prose.includes(one.command) ? null : faultOf(commands.get(one.command), one);
      return fault === null ? [] : [`${one.place}: dsys ${one.command}${one.rest}: ${fault}`];
    });
    expect(faults).toEqual([]);
  });
});
