// Generates parts of the documentation from tables in the code: errors, exit codes, settings and the
// command reference.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorCodes, exitCodes } from '../../src/foundation/errors.ts';
import {
  type FaultPlace,
  type FaultRow,
  faultName,
  faultTable,
} from '../../src/foundation/faults/kinds.ts';
import { root } from '../tidy/tree.ts';
import { argumentText, flagText, type ManifestCommand, visibleFlags } from './manifest.ts';

const global = new Set(['json', 'quiet']);

export function errorTable(): string {
  const rows = Object.entries(errorCodes).map(
    ([code, { exit, retryable, meaning }]) =>
      `| \`${code}\` | ${exit} | ${retryable ? 'yes' : 'no'} | ${meaning} |`,
  );
  return ['| code | exit | retryable | meaning |', '| --- | --- | --- | --- |', ...rows].join('\n');
}

const placeTitles = {
  command: 'commands',
  workload: '`workload`',
  proxy: '`run`, etcd',
  test: '`test`',
  sim: '`sim`',
  simulate: '`dsys/sim`',
} as const satisfies Record<Exclude<FaultPlace, 'simulated-test'>, string>;

export function faultPlaceTable(): string {
  const columns = Object.keys(placeTitles) as readonly FaultPlace[];
  const rows = Object.entries<FaultRow>(faultTable).map(([kind, { description, places }]) => {
    const marks = columns.map((place) => {
      if (place === 'test' && places.includes('simulated-test')) return 'simulated';
      return places.includes(place) ? 'yes' : '';
    });
    return [`\`${faultName(kind)}\``, description, ...marks];
  });
  const titles = ['fault', 'what happens', ...Object.values(placeTitles)];
  return [titles, titles.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.join(' | ')} |`)
    .join('\n');
}

const meanings: Readonly<Record<keyof typeof exitCodes, string>> = {
  done: 'success; also `status` of a degraded cluster, unless `--exit-code` is given',
  failed: 'failed without effect, or a check found a violation',
  unknown: 'unknown outcome: no response in time, the operation may still take effect',
  unavailable: 'unavailable: too few replicas are reachable, or there is no leader',
  notFound: 'the cluster, node or key does not exist',
  conflict: 'conflict: port in use, already running, different size',
  usage: 'invalid command line',
  bug: 'a bug in dsys',
  interrupted: 'interrupted by Ctrl-C',
};

export function exitTable(): string {
  const rows = Object.entries(exitCodes).map(
    ([name, code]) => `| ${code} | ${meanings[name as keyof typeof exitCodes]} |`,
  );
  return ['| code | meaning |', '| --- | --- |', ...rows].join('\n');
}

interface Group {
  readonly heading: string;
  readonly commands: readonly ManifestCommand[];
}

/** The groups of `dsys --help --all`, in its order: a heading, then one indented line for each command. */
function groupsOf(commands: readonly ManifestCommand[]): Group[] {
  const help = execFileSync(process.execPath, [join(root, 'bin/dsys.js'), '--help', '--all'], {
    encoding: 'utf8',
    env: { NO_COLOR: '1' },
  });
  const groups = help.split('\n\n').map((paragraph) => {
    const [heading = '', ...lines] = paragraph.split('\n');
    const ids = lines.map((line) => /^ {2}(\S+) /.exec(line)?.[1]);
    return { heading, commands: ids.flatMap((id) => commands.filter((each) => each.id === id)) };
  });
  const unlisted = commands.find((each) => !groups.some((group) => group.commands.includes(each)));
  if (unlisted !== undefined) throw new Error(`dsys --help --all does not list ${unlisted.id}`);
  return groups.filter((group) => group.commands.length > 0);
}

export function commandReference(commands: readonly ManifestCommand[]): string {
  const groups = groupsOf(commands);
  const withoutName = commands.filter(({ flags }) => flags.name === undefined);
  const rows = groups.map(({ heading, commands }) => `| ${heading} | ${links(commands)} |`);
  return [
    `All commands take \`--name\`, except for ${links(withoutName)}.`,
    ['| group | commands |', '| --- | --- |', ...rows].join('\n'),
    ...groups.flatMap(({ heading, commands }) => [`## ${heading}`, ...commands.map(section)]),
  ].join('\n\n');
}

const links = (commands: readonly ManifestCommand[]): string =>
  commands.map(({ id }) => `[\`${id}\`](#dsys-${id})`).join(', ');

/** The page describes these once, at its top. `dsys run` has a `--name` with another meaning. */
const isCommon = ({ name, description = '' }: { name: string; description?: string }): boolean =>
  global.has(name) || (name === 'name' && description.includes('DSYS_CLUSTER'));

function section(command: ManifestCommand): string {
  const usage = ['dsys', command.id, ...Object.values(command.args).map(argumentText)].join(' ');
  const flags = visibleFlags(command).filter((flag) => !isCommon(flag));
  const tables = [...new Set(flags.map(({ helpGroup = '' }) => helpGroup))].sort().map((group) => {
    const rows = flags
      .filter(({ helpGroup = '' }) => helpGroup === group)
      .map((flag) => `| \`${flagText(flag).replaceAll('|', '\\|')}\` | ${aboutFlag(flag)} |`);
    const heading = `${group.slice(0, 1)}${group.slice(1).toLowerCase()} flag`;
    return [`| ${heading.trim()} | meaning |`, '| --- | --- |', ...rows].join('\n');
  });
  const summary = firstLine(command.summary ?? '');
  const examples = (command.examples ?? []).map((example) =>
    example.replaceAll('<%= config.bin %>', 'dsys').replace(/^/gm, '    '),
  );
  // A dollar sign or a tilde would begin a formula or a deletion on GitHub.
  const description = command.description?.replaceAll(/[$~]/g, '\\$&') ?? [];
  return [
    `### dsys ${command.id}`,
    `\`${usage}\`: ${summary}`,
    examples.join('\n'),
    description,
    tables,
  ]
    .flat()
    .join('\n\n');
}

/** The template of `dsys init` has a comment above each key, and then the key with an example. */
export function settingTable(): string {
  const [, ...entries] = readFileSync(join(root, 'templates/dsys.yaml'), 'utf8')
    .trim()
    .split('\n\n');
  const rows = entries.map((entry) => {
    const lines = entry.split('\n').map((line) => line.replace(/^# /, ''));
    return `| \`${lines.pop()}\` | ${lines.join(' ')} |`;
  });
  return ['| key, with an example | meaning |', '| --- | --- |', ...rows].join('\n');
}

const firstLine = (text: string): string => (text.split('\n')[0] ?? '').replaceAll('|', '\\|');

function aboutFlag(flag: { description?: string; default?: unknown }): string {
  const text = firstLine(flag.description ?? '');
  const plain = typeof flag.default === 'string' || typeof flag.default === 'number';
  return plain ? `${text} (default ${flag.default})` : text;
}

/** The text between `<!-- name -->` and `<!-- /name -->`, without the surrounding empty lines. */
export function blockOf(text: string, name: string): string | null {
  const found = new RegExp(`<!-- ${name} -->\\n([\\s\\S]*?)\\n<!-- /${name} -->`).exec(text);
  return found?.[1]?.trim() ?? null;
}

export function withBlock(
  text: string,
  block: { readonly name: string; readonly content: string },
): string {
  const { name, content } = block;
  const place = new RegExp(`<!-- ${name} -->\\n[\\s\\S]*?\\n<!-- /${name} -->`);
  return text.replace(place, () => `<!-- ${name} -->\n\n${content}\n\n<!-- /${name} -->`);
}
