// Copies the logs of servers to a place that outlasts their cluster.

import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DsysError } from '../../foundation/errors.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import type { Cluster } from '../cluster.ts';

/**
 * Copies each process's log to NODE.log in `directory`, by default a new one. Returns the directory, or
 * null on failure.
 */
export function keepLogs({ paths }: Pick<Cluster, 'paths'>, directory?: string): string | null {
  try {
    const entries = readdirSync(paths.root, { withFileTypes: true });
    const names = entries
      .map(({ name }) => name)
      .filter((name) => existsSync(nodePaths(paths, name).log));
    const to = directory ?? mkdtempSync(join(tmpdir(), 'dsys-logs-'));
    mkdirSync(to, { recursive: true, mode: 0o700 });
    for (const name of names) copyFileSync(nodePaths(paths, name).log, join(to, `${name}.log`));
    return to;
  } catch {
    // The cluster was deleted, or the disk is full.
    return null;
  }
}

/**
 * Saves the logs of a failed start and adds their location to the error, because the cluster is about to be
 * deleted.
 */
export function withKeptLogs(cluster: Cluster, cause: unknown): unknown {
  if (!(cause instanceof DsysError) || !['start-failed', 'not-ready'].includes(cause.code))
    return cause;
  const logs = keepLogs(cluster);
  if (logs === null) return cause;
  const { libraryWording } = cause;
  const message = `${cause.message}\n  all logs: ${logs}`;
  return cause.with({
    message,
    details: { ...cause.details, logs },
    libraryWording,
    cause: undefined,
  });
}
