// Output of `dsys` and `dsys --help`.

import type { Config } from './command.ts';

const headings: Readonly<Record<string, string>> = {
  cluster: 'Run a cluster',
  data: 'Read and write data',
  grow: 'Resize and maintain',
  break: 'Break things',
  look: 'Observe',
  prove: 'Test and measure',
  more: 'More',
};

export function rootHelp(config: Config): string {
  const sections = Object.entries(headings).flatMap(([group, heading]) =>
    section(heading, commandsOf(config, group)),
  );
  return `${[...opening, ...sections, ...ending].join('\n')}\n`;
}

const opening = [
  'dsys: run a real cluster on one machine, break it, and watch it recover',
  '',
  '  dsys up --nodes 3                        start a cluster of three nodes',
  '  dsys put user:1001 \'{"name":"Alice"}\'    write a value; read it with dsys get',
  '  dsys kill leader                         kill the leader; watch with dsys status',
  '  dsys learn                               lessons on how a cluster works',
];

const ending = ['', 'dsys COMMAND --help shows its flags. Every command accepts --json and -q.'];

interface HelpCommand {
  readonly id: string;
  readonly summary: string;
}

function commandsOf(config: Config, group: string): HelpCommand[] {
  return config.commands
    .filter((command) => !command.hidden && groupOf(command) === group)
    .map(({ id, summary, description }) => ({ id, summary: summary ?? description ?? '' }));
}

function groupOf(command: { readonly [name: string]: unknown }): string {
  const { group } = command;
  return typeof group === 'string' && group in headings ? group : 'more';
}

function section(heading: string, commands: readonly HelpCommand[]): string[] {
  if (commands.length === 0) return [];
  const lines = commands.map(({ id, summary }) => `  ${id.padEnd(15)} ${summary.split('\n')[0]}`);
  return ['', heading, ...lines];
}

type Described = Config['commands'][number];
type Json = Readonly<Record<string, unknown>>;

/** Output of `--help --json`. */
export function rootHelpJson({ version, commands }: Config): Json {
  const verbs = commands
    .filter((command) => !command.hidden)
    .map((command) => ({
      name: command.id,
      group: groupOf(command),
      summary: command.summary ?? null,
    }));
  return { schema: 1, version, verbs };
}

export function commandHelpJson({ id, summary, args, flags }: Described): Json {
  return {
    schema: 1,
    verb: id,
    summary: summary ?? null,
    args: Object.values(args).map(argumentJson),
    flags: Object.values(flags)
      .filter((flag) => !flag.hidden)
      .map(flagJson),
  };
}

function argumentJson({ name, required, multiple, description }: Described['args'][string]): Json {
  return {
    name,
    required: required ?? false,
    multiple: multiple ?? false,
    description: description ?? null,
  };
}

function flagJson(flag: Described['flags'][string]): Json {
  const { name, char, type, required, description } = flag;
  const value = flag.type === 'option' ? flag : null;
  return {
    name,
    char: char ?? null,
    type,
    required: required ?? false,
    multiple: value?.multiple ?? false,
    options: value?.options ?? null,
    default: value?.default ?? null,
    description: description ?? null,
  };
}
