// Checks the options of `simulate` that name programs and outside hosts. A program with `instances` becomes
// several programs here.

import { expectAmong, isObject, wrongArgument } from '../../foundation/input/arguments.ts';
import { stackHere } from '../guest/source-locations.ts';
import { resolveGivenFile } from './given-file.ts';
import type { HostHandler, Program, ProgramFile, SimulateOptions } from './types.ts';

export interface FileProgram extends Required<Pick<ProgramFile, 'args' | 'env'>> {
  /** The absolute path of the file, without symbolic links. */
  readonly path: string;
  /** The modules that the program shares with the test instead of loading its own copy, by name. */
  readonly shared: Readonly<Record<string, unknown>>;
}

export interface OutsideHost {
  readonly name: string;
  readonly handler: HostHandler;
  /** The stack of the call of `simulate`, which an error names if the handler is not the user's code. */
  readonly stack: string;
}

export interface ProgramSettings {
  /** These three have the names of instances, such as `api-2`. */
  readonly programs: Readonly<Record<string, Program | FileProgram>>;
  readonly reliable: readonly string[];
  readonly sharedDisk: readonly string[];
  /** The instances of each program that has several. */
  readonly instances: ReadonlyMap<string, readonly string[]>;
  readonly hosts: ReadonlyMap<string, OutsideHost>;
}

const instancesMax = 32;

/** `services` are the names of the built-in services that run. */
export function parsePrograms(
  options: SimulateOptions,
  services: readonly string[],
  shared: FileProgram['shared'],
): ProgramSettings {
  const { programs = {}, reliable = [] } = options;
  const names = Object.keys(programs);
  const instances = new Map(names.flatMap((name) => parseInstances(name, Object(programs[name]))));
  const expand = (name: string) => instances.get(name) ?? [name];
  const hosts = parseHosts(options);
  const all = [...services, ...names, ...[...instances.values()].flat(), ...hosts.keys()];
  const taken = all.find(
    (name, at) => /^(test|setup|leader|node\d+)$/.test(name) || all.indexOf(name) < at,
  );
  if (taken !== undefined) throw wrongArgument('the name of a program', 'free', taken);
  if (!Array.isArray(reliable)) throw wrongArgument('reliable', 'a list of programs', reliable);
  for (const name of reliable) expectAmong('program in reliable', name, [...all, 'test']);
  const sharedDisk = parseSharedDisk(options, names, expand);
  const spared = reliable.flatMap(expand);
  const sharers = sharedDisk.filter((name) => spared.includes(name));
  if (sharers.length > 0 && sharers.length < sharedDisk.length)
    throw wrongArgument(
      'reliable',
      'a list with all programs of sharedDisk or none',
      sharers.join(', '),
    );
  const parsed = Object.entries(programs).flatMap(([name, program]) =>
    expand(name).map((instance) => [instance, parseProgram(name, program, shared)]),
  );
  return {
    programs: Object.fromEntries(parsed),
    reliable: [...spared, ...hosts.keys()],
    sharedDisk,
    instances,
    hosts,
  };
}

/** The name that the options have for a program or its instance. */
export function programOf(instance: string, { instances }: ProgramSettings): string {
  return [...instances].find(([, names]) => names.includes(instance))?.[0] ?? instance;
}

/** The line that adds a host to the options. */
export function adviseOnUnknownHost(name: string): string {
  return `add hosts: { '${name}': (request) => Response.json({}) }, or a program with that name`;
}

function parseInstances(
  name: string,
  { instances = 1 }: ProgramFile,
): [string, readonly string[]][] {
  if (!Number.isInteger(instances) || instances < 1 || instances > instancesMax)
    throw wrongArgument(
      `instances of ${name}`,
      `a whole number from 1 to ${instancesMax}`,
      instances,
    );
  return instances === 1
    ? []
    : [[name, Array.from({ length: instances }, (_, at) => `${name}-${at + 1}`)]];
}

function parseHosts({ hosts = {} }: SimulateOptions): ProgramSettings['hosts'] {
  if (!isObject(hosts))
    throw wrongArgument('hosts', 'an object with a function for each host', hosts);
  const parsed = Object.entries(hosts).map(([name, handler]): [string, OutsideHost] => {
    if (!/^[\w-]+(\.[\w-]+)*$/.test(name) || /^(localhost|[\d.]+)$/i.test(name))
      throw wrongArgument(
        'a key of hosts',
        "the name of another host, such as 'api.payments.test'",
        name,
      );
    if (typeof handler !== 'function')
      throw wrongArgument(`the handler of ${name}`, 'a function from Request to Response', handler);
    return [name, { name, handler, stack: stackHere() }];
  });
  return new Map(parsed);
}

function parseProgram(
  name: string,
  program: Program | ProgramFile,
  shared: FileProgram['shared'],
): Program | FileProgram {
  if (typeof program === 'function') return program;
  if (typeof program !== 'object' || program === null)
    throw wrongArgument(name, 'a function or { file }', program);
  for (const key of Object.keys(program))
    expectAmong(`option of ${name}`, key, ['file', 'args', 'env', 'instances']);
  const { file, args = [], env = {} } = program;
  if (!Array.isArray(args)) throw wrongArgument(`args of ${name}`, 'a list', args);
  if (typeof env !== 'object' || env === null)
    throw wrongArgument(`env of ${name}`, 'an object', env);
  const texts = Object.entries(env).map(([key, value]) => [key, String(value)]);
  return {
    path: resolveGivenFile(`the file of ${name}`, file, 'a file that exists'),
    args: args.map(String),
    env: Object.fromEntries(texts),
    shared,
  };
}

function parseSharedDisk(
  { sharedDisk }: SimulateOptions,
  programs: readonly string[],
  expand: (name: string) => readonly string[],
): readonly string[] {
  if (sharedDisk === undefined) return [];
  const isList = Array.isArray(sharedDisk) && sharedDisk.every((name) => typeof name === 'string');
  if (!isList || new Set(sharedDisk.flatMap(expand)).size < 2)
    throw wrongArgument('sharedDisk', 'a list with the names of two or more programs', sharedDisk);
  for (const name of sharedDisk) expectAmong('program in sharedDisk', name, [...programs, 'test']);
  return sharedDisk.flatMap(expand);
}
