// Starts a process that runs beside the nodes of a cluster: a gateway or its proxy.

import { join } from 'node:path';
import type { ClusterPaths } from '../../foundation/home/home.ts';
import { packageRoot } from '../../foundation/package.ts';
import { waitUntil } from '../wait-until.ts';
import { killProcess, spawnNode } from './node-process.ts';
import { nodeArguments, type PidRecord, recordedProcess } from './processes.ts';

export interface Sidecar {
  readonly name: string;
  /** Relative to the root of the package. */
  readonly program: string;
  readonly args?: readonly string[];
  readonly isReady: (record: PidRecord) => boolean;
}

/** The protocols in which a gateway can serve a cluster. Each is also a flag of `dsys up`. */
export const protocols = ['redis', 'http'] as const;
export type Protocol = (typeof protocols)[number];
export const protocolTitles = { redis: 'Redis', http: 'HTTP' } as const;

export const gatewayName = (protocol: Protocol): string => `${protocol}.gateway`;
export const gatewayNames = protocols.map(gatewayName);
export const redisGateway = gatewayName('redis');

const startMsMax = 60_000;
const pollMs = 10;

/** Starts the process. Returns null if it exited, or was killed because it was not ready in time. */
export async function startSidecar(
  paths: ClusterPaths,
  { name, program, args = [], isReady }: Sidecar,
): Promise<PidRecord | null> {
  const command = [process.execPath, join(packageRoot(), program), ...args];
  const record = await spawnNode(paths, name, [...command, ...nodeArguments(paths.root, name)]);
  const ask = (): boolean | null =>
    recordedProcess(record).condition === 'gone' ? false : isReady(record) || null;
  if (await waitUntil({ ask, everyMs: pollMs, timeoutMs: startMsMax })) return record;
  await killProcess(record);
  return null;
}
