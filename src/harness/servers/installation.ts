// Whether the programs of a configuration can run on this machine.

import { delimiter, join, resolve } from 'node:path';
import { DsysError } from '../../foundation/errors.ts';
import { isProgram } from '../../foundation/search-path.ts';
import type { CommandLine, ServerFacts } from '../../foundation/wire/server-facts.ts';
import type { Variant } from './variants.ts';

/** Throws if a program is missing. `root` is the parsed file, which may say how to install it. */
export function assertInstalled(root: Variant, { services, setup, env, directory }: ServerFacts) {
  const assertFound = (commands: readonly CommandLine[], path = '', install?: string): void => {
    // Skip programs that are named by a path, because a step may still create them.
    const names = commands
      .flatMap((command) => command.slice(0, 1))
      .filter((name) => !/[/{]/.test(name));
    const places = path.split(delimiter).map((each) => resolve(directory, each));
    const missing = names.find((name) => !places.some((place) => isProgram(join(place, name))));
    if (missing !== undefined) throw notInstalled(missing, install);
  };
  for (const { name, command, init, readyCommand, env: own } of services) {
    const found = root.at('services').at(name);
    const commands = [command, ...init, ...(readyCommand ? [readyCommand] : [])];
    if (own.PATH === undefined) assertFound(commands, env.PATH, found.maybe('install')?.text());
  }
  assertFound(setup, env.PATH);
}

function notInstalled(program: string, install: string | undefined): DsysError {
  return new DsysError({
    code: 'start-failed',
    message: `${program} is not installed, or not on PATH`,
    hint: install?.trim() ?? `install it, add its directory to \`path\`, or write ./${program}`,
    details: { program },
  });
}
