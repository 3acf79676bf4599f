// The happy path of `dsys run --requests` and its options, from the key `requests` of a configuration file.

import { readBoolean, type YamlValue } from '../../foundation/home/yaml.ts';
import { parseDuration } from '../../foundation/units.ts';
import type { CommandLine } from '../../foundation/wire/server-facts.ts';
import { readCommand } from './command-line.ts';

const listKeys = ['accept', 'ignore', 'atLeastOnce', 'except', 'idempotent', 'allow'] as const;
/** A test checks that this list matches the JSON Schema. */
export const pathKeys = [
  'command',
  ...listKeys,
  'allowRealCalls',
  'failOnWarnings',
  'bail',
  'settle',
  'duration',
];

type ListKey = (typeof listKeys)[number];
type Lists = Readonly<Record<ListKey, readonly string[]>>;

export interface PathConfig extends Lists {
  readonly command: CommandLine;
  /** If true, the search starts even where dsys cannot refuse connections to other servers. */
  readonly allowsRealCalls?: boolean;
  readonly failOnWarnings?: boolean;
  readonly bails?: boolean;
  readonly settleMs?: number | undefined;
  readonly durationMs?: number | undefined;
}

/** The command is empty if only the flag gives one. */
export function readPathConfig(found: YamlValue): PathConfig {
  found.expectKeys(pathKeys, 'a mapping with the `command` of the happy path');
  const command = found.maybe('command');
  const readList = (key: string) => (found.maybe(key)?.oneOrMore() ?? []).map(readItem);
  return {
    ...collectLists(readList),
    command: command === null ? [] : readCommand(command),
    allowsRealCalls: readBoolean(found.maybe('allowRealCalls')) ?? false,
    failOnWarnings: readBoolean(found.maybe('failOnWarnings')) ?? false,
    bails: readBoolean(found.maybe('bail')) ?? false,
    settleMs: found.maybe('settle')?.parsed(parseDuration),
    durationMs: found.maybe('duration')?.parsed(parseDuration),
  };
}

export function collectLists(listOf: (key: ListKey) => readonly string[]): Lists {
  return Object.fromEntries(listKeys.map((key) => [key, listOf(key)])) as Lists;
}

function readItem(found: YamlValue): string {
  if (typeof found.value === 'object' && found.value !== null)
    found.fail('expected a text', 'an id has colons, so put it in quotes');
  return found.text();
}
