// What a service with `allowRoot: false` needs to run as `nobody`. It is in the cluster's open directory:
//
//   NODE/       the node's data and undo logs, which belong to nobody, in a directory that belongs to root
//   SERVICE/    if nobody cannot enter the service's working directory: the files that its commands name
//   node.bin/   Node.js, if it is needed and installed in a private directory, as with nvm

import {
  chmodSync,
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { basename, delimiter, dirname, isAbsolute, join, normalize } from 'node:path';
import type { Cluster } from '../../cluster/cluster.ts';
import type { LaunchOptions } from '../../cluster/processes/child-process.ts';
import { createOpenDirectory, openDirectoryOf } from '../../cluster/processes/open-directory.ts';
import { nodesOfService } from '../../cluster/services/layout.ts';
import { isOpenToOthers, nobody, searchVariables } from '../../foundation/nobody.ts';
import type { ServerFacts, Service } from '../../foundation/wire/server-facts.ts';

const programsName = 'node.bin';

/** Call it once, before the first node of a new cluster starts. */
export function prepareForNobody({ paths }: Cluster, servers: ServerFacts): void {
  const services = servers.services.filter(({ runsAsNobody }) => runsAsNobody);
  if (services.length === 0) return;
  const open = createOpenDirectory(paths.root);
  for (const service of services) {
    for (const node of nodesOfService(service)) share(join(open, node));
    const directory = realpathSync(service.directory ?? servers.directory);
    if (isOpenToOthers(directory)) continue;
    const names = wordsOf(service)
      .map(normalize)
      .filter((name) => isFileIn(directory, name));
    share(join(open, service.name), directory, names);
  }
  if (services.flatMap(wordsOf).includes('node') && !isOpenToOthers(process.execPath))
    share(join(open, programsName), dirname(process.execPath), [basename(process.execPath)]);
}

/** Returns the user, the working directory and the inherited variables for the commands of the service. */
export function placeForNobody(
  { paths }: Cluster,
  { name }: Service,
  { cwd, env }: Omit<LaunchOptions, 'command'>,
): Omit<LaunchOptions, 'command'> {
  const open = openDirectoryOf(paths.root) ?? paths.root;
  const PATH = [join(open, programsName), env.PATH].join(delimiter);
  const copies = join(open, name);
  return {
    user: nobody,
    cwd: existsSync(copies) ? copies : cwd,
    env: searchVariables({ ...env, PATH }),
  };
}

/**
 * Returns every text that may name a file: each argument, the value in `--flag=value`, and the quoted texts
 * and words of a script, because --setup runs in `sh -c`.
 */
function wordsOf({ command, init, setup = [], readyCommand = [] }: Service): readonly string[] {
  const all = [command, ...init, setup, readyCommand].flat();
  return all.flatMap((word) => [
    word,
    word.slice(word.indexOf('=') + 1),
    ...word.split(/['"]/),
    ...word.split(/[\s'"=;&|<>()]/),
  ]);
}

function isFileIn(directory: string, name: string): boolean {
  const path = join(directory, name);
  const isInside = !isAbsolute(name) && !name.startsWith('../');
  return isInside && existsSync(path) && statSync(path).isFile();
}

/** Creates a directory with copies of the files, which `nobody` can read and execute, but not change. */
function share(directory: string, source = '', names: readonly string[] = []): void {
  mkdirSync(directory, { mode: 0o700 });
  for (const name of new Set(names)) {
    mkdirSync(join(directory, dirname(name)), { recursive: true });
    copyFileSync(join(source, name), join(directory, name));
    for (let path = name; path !== '.'; path = dirname(path))
      chmodSync(join(directory, path), 0o755);
  }
  chownSync(directory, 0, nobody.gid);
  chmodSync(directory, 0o750);
}
