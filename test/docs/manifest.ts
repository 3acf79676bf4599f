// Reads .oclif.manifest.json, the description of the command line that the build creates, and
// returns what users can rely on.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../tidy/tree.ts';

interface ManifestFlag {
  readonly name: string;
  readonly type: 'boolean' | 'option';
  readonly char?: string;
  readonly description?: string;
  readonly helpValue?: string;
  readonly options?: readonly string[];
  readonly default?: unknown;
  readonly multiple?: boolean;
  readonly required?: boolean;
  readonly hidden?: boolean;
  readonly aliases?: readonly string[];
  readonly helpGroup?: string;
}

interface ManifestArgument {
  readonly name: string;
  readonly required?: boolean;
  readonly multiple?: boolean;
  readonly description?: string;
}

export interface ManifestCommand {
  readonly id: string;
  readonly summary?: string;
  readonly description?: string;
  readonly group?: string;
  readonly examples?: readonly string[];
  readonly strict?: boolean;
  readonly flags: Readonly<Record<string, ManifestFlag>>;
  readonly args: Readonly<Record<string, ManifestArgument>>;
}

/** Returns all commands by name. Requires a build. */
export function readCommands(): ManifestCommand[] {
  const text = readFileSync(join(root, '.oclif.manifest.json'), 'utf8');
  const { commands } = JSON.parse(text) as { commands: Record<string, ManifestCommand> };
  return Object.values(commands).sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** Longer lists, such as signals, differ between systems. They are named instead of listed. */
const longestList = 8;

/** For example `--timeout TIME`, `--consistency one|quorum|all` or `-q, --quiet`. */
export function flagText(flag: ManifestFlag): string {
  const listed = (flag.options?.length ?? Infinity) <= longestList ? flag.options?.join('|') : null;
  const value = listed ?? flag.helpValue ?? flag.name.toUpperCase();
  const long = flag.type === 'boolean' ? `--${flag.name}` : `--${flag.name} ${value}`;
  return flag.char === undefined ? long : `-${flag.char}, ${long}`;
}

export function argumentText(argument: ManifestArgument): string {
  const name = argument.name.toUpperCase() + (argument.multiple === true ? '…' : '');
  return argument.required === true ? name : `[${name}]`;
}

export const visibleFlags = (command: ManifestCommand): ManifestFlag[] =>
  Object.values(command.flags)
    .filter((flag) => flag.hidden !== true)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
