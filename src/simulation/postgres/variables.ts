// The environment variables that point drivers and tools to the private server. A migration tool reads its
// address from the environment or a `.env` file, where it is that of the developer's own database. Loaders
// of such files leave a variable alone if it is set, so the setup gets each of them with another value.

import { dirname } from 'node:path';
import { envFilesIn, readEnvFile } from '../../foundation/env-files.ts';

type Variable = readonly [name: string, value: string];

/** The user, the password and the database. The server accepts any password. */
export const account = 'postgres';
export const port = 5432;
/**
 * The URL of the setup names the directory of the socket in its parameter `host`. A driver that ignores that
 * parameter must not reach a real server instead, so the URL's own host is a name that never resolves.
 */
export const unusedHost = 'dsys.invalid';

/** `URL` cannot parse several hosts, or the placeholders of a `.env` file. */
const urlParts = /^((?:jdbc:)?postgres(?:ql)?(?:\+\w+)?):\/\/(?:[^?]*@)?[^/?]*\/?([^?]*)\??(.*)/;
const addressParameter = /^(host|hostaddr|port|service|user|password|ssl\w*|channel_binding)=/;
/** A name that has only these words, such as DIRECT_URL, is about the service's main database. */
const mainName =
  /^((APP|TEST|DIRECT|DATABASE|DB|PG|POSTGRES(QL)?|TYPEORM|CONNECTION|STRING|UR[IL]|DSN|NAME)_?)+$/;
const fieldName = /(?:^|_)(?:DATABASE|DB|PG|POSTGRES(?:QL)?|TYPEORM)_?(?:\w+_)?([A-Z]+)$/;

export function connectionVariables(url: string, host: string): Record<string, string> {
  const names = { PGUSER: account, PGPASSWORD: account, PGDATABASE: account };
  return { DATABASE_URL: url, PGHOST: host, PGPORT: String(port), ...names };
}

/** `directory` is that of the server's socket. */
export function setupUrl(directory: string, database = account, scheme = 'postgres'): string {
  return `${scheme}://${account}:${account}@${unusedHost}/${database}?host=${directory}`;
}

/** Returns the changes to the environment of a setup; undefined removes a variable. */
export function setupVariables(directory: string): NodeJS.ProcessEnv {
  const saved = [...envFilesIn('prisma'), ...envFilesUpFrom(process.cwd())].flatMap(readEnvFile);
  const all = [...saved, ...(Object.entries(process.env) as Variable[])];
  const mainDatabases = all
    .filter(([name]) => mainName.test(name))
    .map(([, value]) => urlParts.exec(value)?.[2] ?? value);
  const changes: NodeJS.ProcessEnv = {};
  for (const [name, value] of all) {
    const redirected = redirect([name, value], directory, mainDatabases);
    if (redirected !== undefined || /^PG[A-Z]+$/.test(name)) changes[name] = redirected;
  }
  return { ...changes, ...connectionVariables(setupUrl(directory), directory) };
}

/** Returns undefined if the variable is not part of an address. */
function redirect(
  [name, value]: Variable,
  directory: string,
  mainDatabases: readonly string[],
): string | undefined {
  const [, scheme, database = value, query = ''] = urlParts.exec(value) ?? [];
  const target = mainDatabases.includes(database) ? account : database;
  if (scheme !== undefined) {
    // The main database gets no options, because DATABASE_URL has none in a run.
    const options = mainName.test(name) ? [] : query.split('&');
    const kept = options.filter((each) => each !== '' && !addressParameter.test(each));
    return [setupUrl(directory, target, scheme), ...kept].join('&');
  }
  const [, field = ''] = fieldName.exec(name) ?? [];
  if (/^HOST(NAME)?$/.test(field)) return directory;
  if (field === 'HOSTADDR') return '';
  if (field === 'PORT') return String(port);
  if (/^USER(NAME)?$/.test(field)) return account;
  return /^(NAME|DATABASE|DB)$/.test(field) && target === account ? account : undefined;
}

/** A monorepo keeps its files at the top. The nearest come last, so that their values win. */
function envFilesUpFrom(directory: string): string[] {
  const parent = dirname(directory);
  return [...(parent === directory ? [] : envFilesUpFrom(parent)), ...envFilesIn(directory)];
}
