// The environment variables that point drivers and tools to the private server. A migration tool reads its
// address from the environment or a `.env` file, where it is that of the developer's own database. Loaders
// of such files leave a variable alone if it is set, so the setup gets each of them with another value.

import { dirname } from 'node:path';
import { envFilesIn, readEnvFile } from '../../foundation/env-files.ts';
import { account } from '../../verification/postgres/sessions.ts';

type Variable = readonly [name: string, value: string];

export const port = 5432;
export const socketName = `.s.PGSQL.${port}`;

/** As in libpq, the host may be the directory of a socket. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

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

export function setupUrl({ host, port }: Address, database = account, scheme = 'postgres'): string {
  const place = `${encodeURIComponent(host)}:${port}/${database}`;
  // JDBC would take a user before the host for a part of the host's name.
  if (scheme.startsWith('jdbc:')) return `${scheme}://${place}?user=${account}`;
  return `${scheme}://${account}:${account}@${place}`;
}

/**
 * Returns the changes to the environment of a setup; undefined removes a variable. `directory` is that of
 * the server's socket, and `relay` is its TCP address, if it has one.
 */
export function setupVariables(directory: string, relay?: Address): NodeJS.ProcessEnv {
  const socket = { host: directory, port };
  const address = relay ?? socket;
  const saved = [...envFilesIn('prisma'), ...envFilesUpFrom(process.cwd())].flatMap(readEnvFile);
  const all = [...saved, ...(Object.entries(process.env) as Variable[])];
  const mainDatabases = all
    .filter(([name]) => mainName.test(name))
    .map(([, value]) => urlParts.exec(value)?.[2] ?? value);
  const changes: NodeJS.ProcessEnv = {};
  for (const [name, value] of all) {
    // A tool with a variable for only its host uses the standard port, where a real server may listen.
    const mayMissPort = address.port !== port && lacksCounterpart(name, all);
    const redirected = redirect([name, value], mayMissPort ? socket : address, mainDatabases);
    if (redirected !== undefined || /^PG[A-Z]+$/.test(name)) changes[name] = redirected;
  }
  return { ...changes, ...connectionVariables(setupUrl(address), directory) };
}

/** True for DB_HOST without DB_PORT, and the other way around. */
function lacksCounterpart(name: string, all: readonly Variable[]): boolean {
  const [, prefix, field] = /^(.*)(HOST|HOSTNAME|PORT)$/.exec(name) ?? [];
  const counterparts =
    field === 'PORT' ? [`${prefix}HOST`, `${prefix}HOSTNAME`] : [`${prefix}PORT`];
  return field !== undefined && !all.some(([other]) => counterparts.includes(other));
}

/** Returns undefined if the variable is not part of an address. */
function redirect(
  [name, value]: Variable,
  address: Address,
  mainDatabases: readonly string[],
): string | undefined {
  const [, scheme, database = value, query = ''] = urlParts.exec(value) ?? [];
  const target = mainDatabases.includes(database) ? account : database;
  if (scheme !== undefined) {
    // The main database gets no options, because DATABASE_URL has none in a run.
    const options = mainName.test(name) ? [] : query.split('&');
    const kept = options.filter((each) => each !== '' && !addressParameter.test(each));
    const url = setupUrl(address, target, scheme);
    return kept.length === 0 ? url : `${url}${url.includes('?') ? '&' : '?'}${kept.join('&')}`;
  }
  const [, field = ''] = fieldName.exec(name) ?? [];
  if (/^HOST(NAME)?$/.test(field)) return address.host;
  if (field === 'HOSTADDR') return '';
  if (field === 'PORT') return String(address.port);
  if (/^USER(NAME)?$/.test(field)) return account;
  return /^(NAME|DATABASE|DB)$/.test(field) && target === account ? account : undefined;
}

/** A monorepo keeps its files at the top. The nearest come last, so that their values win. */
function envFilesUpFrom(directory: string): string[] {
  const parent = dirname(directory);
  return [...(parent === directory ? [] : envFilesUpFrom(parent)), ...envFilesIn(directory)];
}
