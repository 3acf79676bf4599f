// The packages of `npm run bench -- packages`, and their tests in bench/correctness/packages.

export interface PublishedBug {
  /** Of its test in bench/correctness/packages/bugs. */
  readonly name: string;
  readonly package: string;
  /** The last version with the bug, and the first one without it. */
  readonly versions: readonly [broken: string, fixed: string];
  /** Matches the error with which the test fails. Any other failure does not count. */
  readonly symptom: RegExp;
}

export const publishedBugs: readonly PublishedBug[] = [
  {
    // https://github.com/redis/ioredis/issues/965
    name: 'ioredis-pipeline',
    package: 'ioredis',
    versions: ['4.16.0', '4.16.1'],
    symptom: /GET \w+ has returned/,
  },
  {
    // https://github.com/redis/ioredis/pull/1318
    name: 'ioredis-health-check',
    package: 'ioredis',
    versions: ['4.24.5', '4.24.6'],
    symptom: /does not reconnect/,
  },
  {
    // https://github.com/redis/ioredis/pull/1497
    name: 'ioredis-scripts',
    package: 'ioredis',
    versions: ['4.28.4', '4.28.5'],
    symptom: /NOSCRIPT/,
  },
  {
    // https://github.com/redis/node-redis/issues/2010
    name: 'redis-shutdown',
    package: 'redis',
    versions: ['4.5.0', '4.5.1'],
    symptom: /connects again/,
  },
  {
    // The changelog of 5.3.1.
    name: 'redis-semaphore',
    package: 'redis-semaphore',
    versions: ['5.3.0', '5.3.1'],
    symptom: /never learns of the loss/,
  },
  {
    // https://github.com/taskforcesh/bullmq/issues/2466, matched by its date and symptom
    name: 'bullmq-idle-worker',
    package: 'bullmq',
    versions: ['5.7.13', '5.7.14'],
    symptom: /takes no job/,
  },
  {
    // https://github.com/websockets/ws/pull/1494
    name: 'ws-close',
    package: 'ws',
    versions: ['6.1.2', '6.1.3'],
    symptom: /does not close/,
  },
  {
    // https://github.com/brianc/node-postgres/issues/2716
    name: 'pg-end',
    package: 'pg',
    versions: ['8.9.0', '8.10.0'],
    symptom: /end\(\) does not settle/,
  },
  {
    // https://github.com/moxystudio/node-proper-lockfile/issues/71
    name: 'proper-lockfile',
    package: 'proper-lockfile',
    versions: ['3.2.0', '4.0.0'],
    symptom: /within the stale threshold/,
  },
  {
    // 1.3.2 has added the fsync, but cannot write a Buffer.
    name: 'write-file-atomic',
    package: 'write-file-atomic',
    versions: ['1.3.1', '1.3.3'],
    symptom: /state\.json contains/,
  },
];

/** A bug for which no fixed version exists, so the benchmark expects to find it. */
export interface OpenBug {
  /** Of its test in bench/correctness/packages/bugs/open. */
  readonly name: string;
  /** What the test needs, with exact versions. The first package has the bug. */
  readonly packages: readonly [withBug: string, ...others: string[]];
  /** Matches the error with which the test fails. Any other failure does not count. */
  readonly symptom: RegExp;
}

/** docs/reference/found-bugs.md describes them. */
export const openBugs: readonly OpenBug[] = [
  {
    name: 'aedes-qos-2',
    packages: ['aedes-persistence@11.0.0', 'aedes@1.2.0', 'mqtt@5.17.0'],
    symptom: /the subscriber never receives/,
  },
  {
    name: 'socket-io-recovery',
    packages: ['socket.io@4.8.4', 'socket.io-client@4.8.4'],
    symptom: /is connected, and gets nothing/,
  },
  {
    name: 'bee-queue-start',
    packages: ['bee-queue@2.0.0'],
    symptom: /takes no job/,
  },
  {
    name: 'nedb-full-disk',
    packages: ['@seald-io/nedb@4.1.2'],
    symptom: /the note "\w+" is gone/,
  },
  {
    name: 'nedb-fsync',
    packages: ['@seald-io/nedb@4.1.2'],
    symptom: /loading fails with TypeError.*'code'/,
  },
  {
    name: 'tus-power-cut',
    packages: ['@tus/file-store@2.1.1', '@tus/server@2.4.5', 'tus-js-client@4.3.1'],
    symptom: /the file contains zeros/,
  },
  {
    name: 'write-file-atomic-short-write',
    packages: ['write-file-atomic@8.0.0'],
    symptom: /the saved file is cut off/,
  },
  {
    name: 'atomically-short-write',
    packages: ['atomically@2.1.1'],
    symptom: /the saved file is cut off/,
  },
  {
    name: 'conf-short-write',
    packages: ['conf@16.0.0'],
    symptom: /the saved file is cut off/,
  },
  {
    name: 'graphile-worker-start',
    packages: ['graphile-worker@0.17.3'],
    symptom: /takes no job/,
  },
  {
    name: 'proper-lockfile-stale',
    packages: ['proper-lockfile@4.1.2'],
    symptom: /two processes hold the lock/,
  },
  {
    name: 'connect-pg-simple-start',
    packages: ['connect-pg-simple@10.0.0', 'express-session@1.19.0', 'pg@8.23.1'],
    symptom: /saves no session/,
  },
  {
    name: 'rate-limit-redis-start',
    packages: [
      'rate-limit-redis@6.0.1',
      'express-rate-limit@8.7.6',
      'express@5.3.0',
      'redis@6.4.0',
    ],
    symptom: /every request gets 500/,
  },
  {
    name: 'groupmq-stalled',
    packages: ['groupmq@1.1.0', 'ioredis@6.2.0'],
    symptom: /the group is blocked/,
  },
  {
    name: 'groupmq-scripts',
    packages: ['groupmq@1.1.0', 'ioredis@6.2.0'],
    symptom: /accepts no job.*NOSCRIPT/,
  },
  {
    name: 'rotating-file-stream-short-write',
    packages: ['rotating-file-stream@4.0.0'],
    symptom: /the line is cut off/,
  },
  {
    name: 'node-persist-full-disk',
    packages: ['node-persist@4.0.4'],
    symptom: /the cart is lost.*valid storage file/,
  },
  {
    name: 'node-persist-overlap',
    packages: ['node-persist@4.0.4'],
    symptom: /version 2 is acknowledged, but 1 is stored/,
  },
  {
    name: 'keyv-redis-reconnect',
    packages: ['@redis/client@5.12.5', '@keyv/redis@5.1.6', 'keyv@5.6.0'],
    symptom: /a write never settles/,
  },
];

/** Of the tests in bench/correctness/packages/correct. */
export const correctPrograms: readonly string[] = [
  'express',
  'express-services',
  'fastify',
  'nest',
  'axios',
  'fetch',
  'ws',
  'socket-io',
  'ioredis',
  'node-redis',
  'redlock',
  'bullmq',
  'write-file-atomic',
  'nanoid',
  'uuid',
  'p-queue',
  'got',
  'pino',
  'password-hashes',
  'sharp',
  'better-sqlite3',
  'node-sqlite',
  'global-websocket',
];

/** The tests in bench/correctness/packages/postgres, each with the packages that it needs besides pg. */
export const postgresClients: Readonly<Record<string, readonly string[]>> = {
  pg: [],
  'postgres-js': ['postgres@4.3.0'],
  knex: ['knex@3.3.0'],
  drizzle: ['drizzle-orm@0.45.4'],
  kysely: ['kysely@0.28.21'],
  typeorm: ['typeorm@1.1.4'],
  sequelize: ['sequelize@6.37.8'],
  prisma: ['prisma@7.10.1', '@prisma/client@7.10.1', '@prisma/adapter-pg@7.10.1'],
  'pg-boss': ['pg-boss@10.4.2'],
  'graphile-worker': ['graphile-worker@0.17.3'],
};
export const pgPackage = 'pg@8.23.1';

/** What a test gets unless it is about another version. */
export const currentVersions: Readonly<Record<string, string>> = {
  '@nestjs/common': '11.2.14',
  '@nestjs/core': '11.2.14',
  '@nestjs/platform-express': '11.2.14',
  '@node-rs/argon2': '2.2.2',
  '@node-rs/bcrypt': '2.0.0',
  argon2: '0.45.2',
  axios: '1.23.0',
  bcrypt: '6.0.0',
  'better-sqlite3': '12.11.1',
  bullmq: '6.9.0',
  'class-transformer': '0.5.1',
  'class-validator': '0.15.1',
  express: '5.3.0',
  fastify: '5.12.10',
  got: '14.6.6',
  ioredis: '6.2.0',
  nanoid: '5.1.16',
  'p-queue': '9.3.5',
  pino: '10.4.0',
  'pino-pretty': '13.2.0',
  redis: '6.4.0',
  redlock: '4.2.0',
  'reflect-metadata': '0.2.2',
  rxjs: '7.8.2',
  sharp: '0.35.6',
  'socket.io': '4.8.4',
  'socket.io-client': '4.8.4',
  typescript: '5.9.3',
  uuid: '14.0.3',
  'write-file-atomic': '7.0.1',
  ws: '8.23.4',
};
