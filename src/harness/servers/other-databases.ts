// Finds variables that would lead an application to a database outside the cluster, such as the developer's
// own. The warnings never show a value, because it may contain a password.

import { join, relative } from 'node:path';
import { envFilesIn, readEnvFile } from '../../foundation/env-files.ts';
import type { ServerFacts, Service } from '../../foundation/wire/server-facts.ts';
import { applicationEnv } from './application.ts';

const databaseUrl =
  /^(jdbc:)?(postgres(ql)?|mysql|mariadb|rediss?|valkey|mongodb|amqps?|nats)(\+\w+)?:\/\/|\bdbname=/;
const hostName =
  /(^|_)(DB|DATABASE|PG|POSTGRES(QL)?|MYSQL|REDIS|MONGO(DB)?|RABBITMQ)_?HOST(NAME|ADDR)?$/;

export function otherDatabaseWarnings(servers: ServerFacts): readonly string[] {
  return servers.services
    .filter(({ isApplication }) => isApplication)
    .flatMap((each) => warningsFor(servers, each));
}

function warningsFor(servers: ServerFacts, application: Service): readonly string[] {
  const { name: service, directory = servers.directory } = application;
  const given = { ...applicationEnv(servers, application), ...application.env };
  const files = [directory, join(directory, 'prisma')].flatMap(envFilesIn);
  const sources = [
    ['the environment', Object.entries(servers.env).filter(([name]) => !(name in given))] as const,
    ...files.map((file) => [relative(directory, file), readEnvFile(file)] as const),
  ];
  return sources.flatMap(([source, variables]) => {
    const names = variables
      .filter(([name, value]) => databaseUrl.test(value) || (hostName.test(name) && value !== ''))
      .map(([name]) => name);
    const warn = (listed: readonly string[], risk: string) =>
      listed.length === 0
        ? []
        : [
            `${source} points to a database outside this cluster with ${listed.join(', ')}, ${risk}`,
          ];
    return [
      ...warn(
        names.filter((name) => !(name in given)),
        `which ${service} may use; set that in its command or in appEnv`,
      ),
      ...warn(
        names.filter((name) => name in given),
        `which ${service} uses if it lets that file override its environment`,
      ),
    ];
  });
}
