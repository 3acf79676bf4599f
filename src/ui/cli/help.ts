// Output of `dsys`, `dsys --help`, `dsys --help --all` and `dsys COMMAND --help`. Lines end between words,
// and have at most 80 columns.

import { join } from 'node:path';
import { assert } from '../../core/model/assert.ts';
import { packageRoot } from '../../foundation/package.ts';
import { terminalWidth, wrapWords } from '../../foundation/wrapping.ts';
import {
  type CommandDescription,
  type Field,
  type Manifest,
  visibleFlags,
} from '../terminal/manifest.ts';

const title = 'dsys: run a replicated key-value cluster on one machine, break it, and check it';

const introduction = `${title}
Nodes are processes that talk over ZeroMQ and agree by Raft or PBFT. Keys are
replicated on a consistent-hash ring, with consistency one, quorum or all.`;

/** These are the first commands of the README, in the same order. */
const firstCommands = `Run a cluster
  dsys up --nodes 3                           start three nodes
  dsys put user:1001 Alice --consistency all  write to all replicas
  dsys kill leader                            the others elect a new leader
  dsys get user:1001                          the value is still there
  dsys status                                 also --view cluster|consensus|data
  dsys start all                              restart the killed node
  dsys join                                   add a node
  dsys leave node1                            move its data away and remove it
  dsys down                                   stop the cluster and keep its data`;

/** Output of `dsys`. It fits a terminal of 24 lines, together with the prompts before and after it. */
export const firstScreen = `${introduction}

${firstCommands}

Learn, and test your code
  dsys learn                                  short lessons on how clusters work
  dsys test --new python                      write and test a node of your own
  dsys run -- ./server --port {port}          run your servers under faults
  Node.js tests can import dsys/testing (real nodes) or dsys/sim (simulated).

More: dsys --help, dsys COMMAND --help, and dsys completion --help for Tab.
`;

interface Use {
  readonly heading: string;
  /** The name of a command, which is shown with its summary, or a row with a text of its own. */
  readonly commands: readonly (string | Row)[];
  /** A note about the library for this use of dsys, which a list of commands would not mention. */
  readonly note?: string;
}

/** The three uses of dsys. Their commands are in the order in which a new user needs them. */
const uses: readonly Use[] = [
  {
    heading: 'Explore and learn',
    commands: [
      'demo',
      'learn',
      'ui',
      ['scan, del', 'list or delete keys'],
      ['watch, lock, txn', 'watch keys, hold a lock, or run a transaction'],
      ['snapshot, copy', 'save and restore a cluster, or import and export keys'],
      ['redis, serve', 'use the cluster from a Redis client, or over HTTP'],
      ['attach, export', 'use an etcd cluster instead, or deploy one'],
      ['pause, split', 'pause nodes, or cut the network; also resume and slow'],
      ['faults, heal', 'list or end the active faults'],
      ['explain, logs', 'explain a key, a failure or an election; show node logs'],
      ['ls, rm', 'list or delete clusters and recorded runs'],
    ],
  },
  {
    heading: 'Test real processes',
    commands: [
      'test',
      'run',
      ['run --recipe', 'test PostgreSQL, Redis, MongoDB or etcd under faults'],
      ['run --requests', 'find races and half-done requests in your service'],
      'init',
      ['workload, check', 'run clients and faults, and check their history'],
    ],
    note: 'In a Node.js test, import dsys/testing to start a cluster and inject faults.',
  },
  {
    heading: 'Simulate your code',
    commands: [
      ['test --simulate', 'test your JavaScript nodes in deterministic simulation'],
      'replay',
    ],
    note: 'In a Node.js test, import dsys/sim to simulate sockets, files and Redis.',
  },
];

/** The path is never wrapped, so that it can be copied. */
const locateManual = (): string => `The manual: ${join(packageRoot(), 'docs/README.md')}`;

/** Output of `dsys --help`. It leaves out the commands that a new user does not need yet. */
export function mainCommandsHelp({ commands }: Manifest): string {
  const summaryRow = (name: string): Row => {
    const command = commands.find(({ id }) => id === name);
    assert(command !== undefined, `the manifest does not describe ${name}`);
    return [name, command.summary];
  };
  const sections = uses.map(({ heading, commands: listed, note }) => {
    const rows = listed.map((each) => (typeof each === 'string' ? summaryRow(each) : each));
    return section(heading, [...table(rows), ...(note === undefined ? [] : [wrapped(note, '  ')])]);
  });
  const count = commands.length;
  const more = `dsys --help --all lists all ${count} commands, and dsys COMMAND --help describes one.`;
  return page([introduction, firstCommands, ...sections, `${wrapped(more)}\n${locateManual()}`]);
}

const headings: Readonly<Record<string, string>> = {
  cluster: 'Run a cluster',
  data: 'Read and write data',
  grow: 'Resize and maintain',
  break: 'Inject faults',
  look: 'Observe',
  code: 'Test your code',
  prove: 'Test the built-in store',
  results: 'Examine the results of either',
  more: 'More',
};

/** Output of `dsys --help --all`. */
export function allCommandsHelp({ commands }: Manifest): string {
  const nameWidth = Math.max(...commands.map(({ id }) => id.length));
  const sections = Object.entries(headings).map(([group, heading]) => {
    const rows = commands
      .filter((command) => command.group === group)
      .map(({ id, summary }): Row => [id.padEnd(nameWidth), summary]);
    return section(heading, table(rows));
  });
  const more = 'dsys COMMAND --help shows its flags. Every command accepts --json and -q.';
  return page([wrapped(title), ...sections, `${wrapped(more)}\n${locateManual()}`]);
}

export function commandHelp(command: CommandDescription): string {
  const { summary, description, usage = usageOf(command), examples = [] } = command;
  const flags = visibleFlags(command);
  const named = flags.map(({ helpGroup }) => helpGroup).filter((group) => group !== 'GLOBAL');
  const groups = new Set([undefined, ...named.sort(), 'GLOBAL']);
  const paragraphs = description?.split('\n').map((line) => line && wrapped(line, '  '));
  return page([
    wrapped(summary),
    section('USAGE', [shellLine(`dsys ${usage}`)]),
    section('ARGUMENTS', table(Object.values(command.args).map(argumentRow))),
    ...[...groups].map((group) =>
      section(
        group === undefined ? 'FLAGS' : `${group} FLAGS`,
        table(flags.filter(({ helpGroup }) => helpGroup === group).map(flagRow)),
      ),
    ),
    section('DESCRIPTION', paragraphs ?? []),
    section(
      'EXAMPLES',
      examples.map((example) => shellLine(example.replaceAll('<%= config.bin %>', 'dsys'))),
    ),
  ]);
}

function usageOf(command: CommandDescription): string {
  const args = Object.values(command.args).map((each) =>
    each.required ? argumentName(each) : `[${argumentName(each)}]`,
  );
  const required = visibleFlags(command).filter((flag) => flag.required);
  return [command.id, ...args, ...required.map(flagUsage), '[FLAGS]'].join(' ');
}

function argumentName({ name, multiple }: Field): string {
  return `${name.toUpperCase()}${multiple ? '...' : ''}`;
}

function flagUsage({ name, type, allowNo, helpValue = name.toUpperCase() }: Field): string {
  return type === 'option' ? `--${name} ${helpValue}` : `--${allowNo ? '[no-]' : ''}${name}`;
}

type Row = readonly [name: string, text: string];

function argumentRow(argument: Field): Row {
  return [argumentName(argument), explanation(argument)];
}

function flagRow(flag: Field): Row {
  const short = flag.char === undefined ? '' : `-${flag.char}, `;
  return [`${short}${flagUsage(flag)}`, explanation(flag)];
}

/** Adds the default, and the possible values unless the description names them all. */
function explanation({ description = '', options = [], default: usual }: Field): string {
  const words = description.split(/[^\w-]+/);
  const isListed = options.every((option) => words.includes(option));
  const notes = [
    ...(isListed ? [] : [options.join(', ').replace(/, (?=[^,]+$)/, ' or ')]),
    ...(usual === undefined || typeof usual === 'boolean' ? [] : [`default ${usual}`]),
  ];
  return notes.length === 0 ? description : `${description} (${notes.join('; ')})`;
}

const widthMax = 80;
const width = (): number => Math.min(widthMax, terminalWidth());

function table(rows: readonly Row[]): readonly string[] {
  const nameWidth = Math.max(0, ...rows.map(([name]) => name.length));
  return rows.map(([name, text]) => wrapped(text, `  ${name.padEnd(nameWidth)}  `).trimEnd());
}

/** Wraps the text after `opening`, and indents the following lines to match. */
function wrapped(text: string, opening = ''): string {
  const [first = '', ...others] = text.split(' ');
  const indent = ' '.repeat(opening.length);
  return wrapWords([opening + first, ...others], { width: width(), indent });
}

/** A command that can be copied into a shell, even if it needs several lines. */
function shellLine(command: string): string {
  const line = `  $ ${command}`;
  if (line.length <= width()) return line;
  const lines = wrapWords(line.split(/ (?=--)/), { width: width() - 2, indent: '      ' });
  return lines.replaceAll('\n', ' \\\n');
}

function section(heading: string, lines: readonly string[]): string {
  return lines.length === 0 ? '' : [heading, ...lines].join('\n');
}

function page(sections: readonly string[]): string {
  return `${sections.filter((text) => text !== '').join('\n\n')}\n`;
}

type Json = Readonly<Record<string, unknown>>;

/** Output of `--help --json`. It has all commands, even without `--all`, because scripts read it. */
export function rootHelpJson({ version, commands }: Manifest): Json {
  const verbs = commands.map(({ id, group, summary }) => ({ name: id, group, summary }));
  return { schema: 1, version, verbs };
}

export function commandHelpJson({ id, summary, args, flags }: CommandDescription): Json {
  return {
    schema: 1,
    verb: id,
    summary,
    args: Object.values(args).map(argumentJson),
    flags: Object.values(flags)
      .filter((flag) => !flag.hidden)
      .map(flagJson),
  };
}

function argumentJson({ name, required, multiple, description }: Field): Json {
  return {
    name,
    required: required ?? false,
    multiple: multiple ?? false,
    description: description ?? null,
  };
}

function flagJson(flag: Field): Json {
  const { name, char, type, required, multiple, options, description } = flag;
  return {
    name,
    char: char ?? null,
    type,
    required: required ?? false,
    multiple: multiple ?? false,
    options: options ?? null,
    default: type === 'option' ? (flag.default ?? null) : null,
    description: description ?? null,
  };
}
