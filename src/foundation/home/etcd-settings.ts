// The settings that the servers of `dsys up --engine etcd` get, by the names of etcd's flags.

import { usageError } from '../errors.ts';

export type EtcdSettings = Readonly<Record<string, string>>;

const reasons: readonly (readonly [RegExp, string])[] = [
  [
    /^(name|(initial-(advertise|cluster)|listen|advertise|discovery|proxy).*|force-new-cluster)$/,
    'chooses the members and their addresses',
  ],
  [
    /^(data-dir|wal-dir|log-outputs?|enable-log-rotation)$/,
    'keeps the data and the logs in DSYS_HOME',
  ],
  [/^config-file$/, 'passes flags, which etcd ignores if it has a file'],
  [/^peer-/, 'connects the members through its proxy, which their certificates do not name'],
  [/distributed-tracing/, 'keeps the traffic of a cluster on this machine'],
  [/^auto-tls$/, 'needs the certificate before the start: use cert-file and key-file'],
];

/** Accepts `--quota-backend-bytes` and `ETCD_QUOTA_BACKEND_BYTES`. */
export function nameOfEtcdFlag(given: string): string {
  return given
    .replace(/^(--?|ETCD_)/, '')
    .toLowerCase()
    .replaceAll('_', '-');
}

/** Throws if dsys must own the setting. */
export function parseEtcdName(given: string): string {
  const name = nameOfEtcdFlag(given);
  const [, reason] = reasons.find(([pattern]) => pattern.test(name)) ?? [];
  if (reason !== undefined)
    throw usageError(`${given} cannot be set, because dsys ${reason}`, 'leave it out');
  if (/^[a-z][a-z0-9-]*$/.test(name) && !['help', 'h', 'version'].includes(name)) return name;
  throw usageError(
    `${JSON.stringify(given)} is not a setting of etcd`,
    'use NAME=VALUE; etcd --help lists the names',
  );
}

/** Parses `NAME=VALUE`. As for etcd, a name alone means true. */
export function parseEtcdFlags(flags: readonly string[]): EtcdSettings {
  const pairs = flags.map((flag) => /^([^=]*)(?:=(.*))?$/s.exec(flag) ?? []);
  return Object.fromEntries(
    pairs.map(([, name = '', value = 'true']) => [parseEtcdName(name), value]),
  );
}

export function parseEtcdTable(table: object): EtcdSettings {
  return parseEtcdFlags(
    Object.entries(table).map(([name, value]) => {
      if (['string', 'number', 'boolean'].includes(typeof value)) return `${name}=${value}`;
      throw usageError(`${name} must be text or a number`, 'write it as for the flag of etcd');
    }),
  );
}
