// Reads .oclif.manifest.json, the description of all commands that the build writes. The help, shell
// completion and the HTTP API are made from it, so they cannot differ from the commands.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../../foundation/package.ts';

/** An argument or a flag, as oclif describes it. */
export interface Field {
  readonly name: string;
  /** Absent for an argument. */
  readonly type?: 'boolean' | 'option';
  readonly description?: string;
  readonly required?: boolean;
  readonly multiple?: boolean;
  readonly hidden?: boolean;
  readonly options?: readonly string[];
  readonly default?: unknown;
  /** The short form of a flag. */
  readonly char?: string;
  readonly allowNo?: boolean;
  /** Earlier names, which still work. */
  readonly aliases?: readonly string[];
  /** Stands for the value in the help, such as `FILE`. */
  readonly helpValue?: string;
  readonly helpGroup?: string;
}

/**
 * Values that are looked up when the user presses Tab. `targets`: nodes, roles and quantities. `sources`:
 * clusters and snapshots. `destinations`: clusters and files.
 */
export type ValueSource =
  | 'bugs'
  | 'clusters'
  | 'faults'
  | 'files'
  | 'lessons'
  | 'nodes'
  | 'scenarios'
  | 'recipes'
  | 'snapshots'
  | 'sources'
  | 'destinations'
  | 'targets';

/** What to offer for arguments and flags that have no `options`, by their name. */
export type Completions = Readonly<Record<string, ValueSource | readonly string[]>>;

export interface CommandDescription {
  readonly id: string;
  readonly summary: string;
  readonly description?: string;
  readonly usage?: string;
  readonly group: string;
  readonly examples?: readonly string[];
  readonly completions?: Completions;
  readonly args: Readonly<Record<string, Field>>;
  readonly flags: Readonly<Record<string, Field>>;
}

export interface Manifest {
  readonly version: string;
  /** Sorted by name. */
  readonly commands: readonly CommandDescription[];
}

export function readManifest(): Manifest {
  const text = readFileSync(join(packageRoot(), '.oclif.manifest.json'), 'utf8');
  const { version, commands } = JSON.parse(text);
  const all = Object.values<CommandDescription>(commands);
  return { version, commands: all.sort((a, b) => (a.id < b.id ? -1 : 1)) };
}

/** Sorted by name. */
export function visibleFlags({ flags }: CommandDescription): readonly Field[] {
  return Object.values(flags)
    .filter(({ hidden }) => !hidden)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}
