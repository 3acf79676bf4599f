// Finds the installed PostgreSQL, and checks that the simulator can use it.

import { realpathSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { DsysError } from '../../foundation/errors.ts';
import { extendedPath, findProgram } from '../../foundation/search-path.ts';

export interface Installation {
  /** For example `15.4`. */
  readonly version: string;
  readonly postgres: string;
  readonly initdb: string;
  readonly psql: string;
}

/** Packages keep the server's programs off PATH. The recipe `postgres` looks in the same places. */
const packageDirectories = ['/usr/lib/postgresql/*/bin', '/usr/pgsql-*/bin'];
const versions = { min: 15, max: 18 };
const installHint =
  `install PostgreSQL ${versions.min} to ${versions.max} (sudo apt install postgresql), ` +
  'or put its bin directory first on PATH';

/** Rejects with `not-simulated` if no usable PostgreSQL is installed. */
export async function findInstallation(): Promise<Installation> {
  if (process.platform !== 'linux')
    throw unusable('the option postgres needs Linux', 'run the test in a Linux container');
  const path = extendedPath(packageDirectories, '.');
  const postgres = expectProgram('postgres', path);
  // Prefer the programs beside the server, because PATH may have those of another version.
  const beside = [dirname(realpathSync(postgres)), path].join(delimiter);
  const initdb = expectProgram('initdb', beside);
  const psql = expectProgram('psql', beside);
  const { execa } = await import('execa');
  const { stdout } = await execa(postgres, ['--version'], { reject: false, cleanup: false });
  const [, version = '', major] = /\(PostgreSQL\) ((\d+)\S*)/.exec(stdout) ?? [];
  if (major === undefined) throw unusable(`${postgres} --version prints no version`, installHint);
  if (Number(major) < versions.min || Number(major) > versions.max)
    throw unusable(`${postgres} has version ${version}, which is not supported`, installHint);
  return { version, postgres, initdb, psql };
}

function expectProgram(name: string, path: string): string {
  const program = findProgram(name, path);
  if (program !== null) return program;
  throw unusable(`the option postgres needs PostgreSQL, but ${name} is not installed`, installHint);
}

function unusable(message: string, hint: string): DsysError {
  return new DsysError({ code: 'not-simulated', message, hint });
}
