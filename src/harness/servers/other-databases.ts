// Finds variables that would lead an application to a database outside the cluster, such as the developer's
// own. The warnings never show a value, because it may contain a password.

import { join, relative } from 'node:path';
import { envFilesIn, readEnvFile } from '../../foundation/env-files.ts';
import type { ServerFacts, Service } from '../../foundation/wire/server-facts.ts';
import { applicationEnv } from './application.ts';

const databaseUrl =
  /^(jdbc:)?(postgres(ql)?|mysql|mariadb|rediss?|valkey|mongodb|amqps?|nats)(\+\w+)?:\/\/|\bdbname=/;
const hostName =
  /(^|_)(DB|DATABASE|PG|POSTGRES(QL)?|MYSQL|REDIS|MONGO(DB)?|RABBITMQ)_?(HOST(NAME|ADDR)?|SERVER)$/;

interface OtherDatabase {
  readonly problem: string;
  readonly risk: string;
  /** True if the environment has another value for a file's variables, which most loaders leave alone. */
  readonly isOverridden: boolean;
}

export function otherDatabaseWarnings(servers: ServerFacts): readonly string[] {
  return findOtherDatabases(servers, []).map(({ problem, risk }) => `${problem}, ${risk}`);
}

/** Leaves out the variables that lead to one of the `allowed` addresses. */
export function findOtherDatabases(
  servers: ServerFacts,
  allowed: readonly string[],
): readonly OtherDatabase[] {
  return servers.services
    .filter(({ isApplication }) => isApplication)
    .flatMap((each) => findFor(servers, each, allowed));
}

/** Without a port, PostgreSQL never counts as allowed, because its host is often that of another server. */
function leadsTo(address: string, name: string, value: string): boolean {
  const [, place = value] = /:\/\/(?:[^/]*@)?([^/?]*)/.exec(value) ?? [];
  const isPostgres = databaseUrl.test(value)
    ? /^(jdbc:)?postgres/.test(value)
    : /DB|DATABASE|PG|POSTGRES/.test(name.replace('MONGODB', ''));
  return place === address || (!isPostgres && address.startsWith(`${place}:`));
}

function findFor(servers: ServerFacts, application: Service, allowed: readonly string[]) {
  const { name: service, directory = servers.directory } = application;
  const given = { ...applicationEnv(servers, application), ...application.env };
  const files = [directory, join(directory, 'prisma')].flatMap(envFilesIn);
  const sources = [
    ['the environment', Object.entries(servers.env).filter(([name]) => !(name in given))] as const,
    ...files.map((file) => [relative(directory, file), readEnvFile(file)] as const),
  ];
  const isOverridden = (name: string) => name in given || servers.env[name] === '';
  return sources.flatMap(([source, variables]) => {
    const names = variables
      .filter(([name, value]) => databaseUrl.test(value) || (hostName.test(name) && value !== ''))
      .filter(([name, value]) => !allowed.some((address) => leadsTo(address, name, value)))
      .map(([name]) => name);
    return [false, true].flatMap((each): readonly OtherDatabase[] => {
      const listed = names.filter((name) => isOverridden(name) === each).join(', ');
      const problem = `${source} points to a database outside this cluster with ${listed}`;
      const risk = each
        ? `which ${service} uses if it lets that file override its environment`
        : `which ${service} may use; set that in its command or in appEnv`;
      return listed === '' ? [] : [{ problem, risk, isOverridden: each }];
    });
  });
}
