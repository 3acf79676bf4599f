// The etcd servers of `dsys up --engine etcd`.

import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { etcdMemberDirectory, hasLostEtcdData } from '../../database/faults/lost-disks.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { EtcdSettings } from '../../foundation/home/etcd-settings.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { hasTls } from '../../foundation/wire/cluster-file.ts';
import type { Cluster } from '../cluster.ts';
import { removeSockets, socketOf } from '../services/private-sockets.ts';
import { runProgram } from './child-process.ts';
import { databaseAfter } from './etcd-database.ts';
import { killProcess, spawnNode } from './node-process.ts';
import type { PidRecord } from './processes.ts';
import { confirmAddresses, ownPorts, publicPorts } from './proxy-process.ts';

const versionMsMax = 10_000;

export async function assertEtcdInstalled(): Promise<void> {
  const { ok, output } = await runProgram({
    file: 'etcd',
    args: ['--version'],
    timeoutMs: versionMsMax,
  });
  const [, major = '0', minor = '0'] = /etcd Version: (\d+)\.(\d+)/.exec(output) ?? [];
  if (ok && (Number(major) > 3 || (Number(major) === 3 && Number(minor) >= 4))) return;
  throw new DsysError({
    code: 'start-failed',
    message: ok ? `etcd ${major}.${minor} is too old` : 'the program etcd is not installed',
    hint: 'install etcd 3.4 or newer, for example with apt-get install etcd-server, and add it to PATH',
  });
}

/** Lets etcd parse a flag without starting. Returns its message, or null if it accepts the flag. */
export async function objectionOfEtcd(name: string, value: string): Promise<string | null> {
  const args = [`--${name}=${value}`, '--version'];
  const { ok, output } = await runProgram({ file: 'etcd', args, timeoutMs: versionMsMax });
  return ok ? null : (output.split('\n')[0] ?? '');
}

/**
 * Rejects with `storage-wiped` if the server has lost its data. etcd would start as a new member, and a
 * majority of those would discard acknowledged writes.
 */
export async function spawnEtcd(cluster: Cluster, node: string): Promise<PidRecord> {
  const paths = nodePaths(cluster.paths, node);
  const directory = etcdMemberDirectory(paths);
  if (hasLostEtcdData(paths))
    throw new DsysError({
      code: 'storage-wiped',
      message: `${node} did not start: ${directory} is missing: the data directory was deleted or emptied`,
      details: { node },
    });
  const { versionsAbove } = cluster.file.birth;
  const isRestoring = versionsAbove !== undefined && !existsSync(directory);
  mkdirSync(join(directory, 'snap'), { recursive: true, mode: 0o700 });
  if (isRestoring)
    writeFileSync(join(directory, 'snap', 'db'), databaseAfter(versionsAbove), { mode: 0o600 });
  // A member that is added later must begin with a snapshot. From the log alone, it would count its revisions
  // from 1.
  const extra = isRestoring ? { 'snapshot-count': '1' } : {};
  removeSockets(cluster, node);
  const record = await spawnNode(cluster.paths, node, etcdCommand(cluster, node, extra));
  await confirmAddresses(cluster.paths, [node]).catch(async (cause: unknown) => {
    await killProcess(record);
    throw cause;
  });
  return record;
}

/** The data directory comes last, so that the process can be recognized (processes.ts). */
export function etcdCommand(
  cluster: Cluster,
  node: string,
  extra: EtcdSettings = {},
): readonly string[] {
  const { file, paths, nodes } = cluster;
  const own = ownPorts(cluster, node);
  const advertised = publicPorts(cluster, node);
  const settings = { ...file.etcd?.settings, ...extra };
  const secure = { client: hasTls(file.etcd) ? 's' : '', peer: '' };
  const url = (port: number, name: 'client' | 'peer' = 'peer') =>
    `http${secure[name]}://127.0.0.1:${port}`;
  const ownUrl = (name: 'client' | 'peer') => {
    const socket = socketOf(cluster, node, name);
    return socket === undefined
      ? url(own[name], name)
      : `unix${secure[name]}://${basename(socket)}`;
  };
  const flags = {
    name: node,
    'listen-client-urls': ownUrl('client'),
    'advertise-client-urls': url(advertised.client, 'client'),
    'listen-peer-urls': ownUrl('peer'),
    'initial-advertise-peer-urls': url(advertised.peer),
    'initial-cluster': nodes
      .map((name) => `${name}=${url(publicPorts(cluster, name).peer)}`)
      .join(','),
    'initial-cluster-token': file.clusterId,
    'data-dir': dirname(etcdMemberDirectory(nodePaths(paths, node))),
  };
  return [
    'etcd',
    ...Object.entries(settings).map(([name, value]) => `--${name}=${value}`),
    ...Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]),
  ];
}
