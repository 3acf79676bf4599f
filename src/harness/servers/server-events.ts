// Adds the crashes and the roles of servers to the event history of their cluster. A server does not write
// there itself, so the commands that watch it do.

import type { Cluster } from '../../cluster/cluster.ts';
import { readEvents, recordEvent } from '../../cluster/events.ts';
import { readPidRecord } from '../../cluster/processes/processes.ts';
import { namesError } from '../../cluster/processes/server-exit.ts';
import { crashedNodes } from '../../cluster/status/probe.ts';
import type { CrashReport } from '../../cluster/status/report.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { shortened } from '../../foundation/phrases.ts';
import { askRoles } from './adapters/roles.ts';

const errorLengthMax = 200;

/**
 * Records the crashed nodes in the event history. Nodes without an exit code are skipped, because a node that
 * is just being started also looks crashed.
 */
export function recordCrashes(cluster: Cluster): void {
  for (const { name, crash } of crashedNodes(cluster))
    if (crash !== null && crash.exitCode !== null) recordCrash(cluster, name, crash);
}

/** Records a crash only once per process, although several commands may notice it. */
export function recordCrash({ paths }: Cluster, node: string, crash: CrashReport): void {
  const pid = readPidRecord(nodePaths(paths, node))?.pid ?? null;
  const isKnown = readEvents(paths).some(
    (event) => event.kind === 'crash' && event.node === node && event.detail.pid === pid,
  );
  if (isKnown) return;
  const { exitCode, signal = null, lastLines } = crash;
  const status = signal ?? (exitCode === null ? 'an unknown status' : `exit code ${exitCode}`);
  const error = lastLines.findLast(namesError)?.trim();
  const why = error === undefined ? status : `${status}: ${shortened(error, errorLengthMax)}`;
  recordEvent(paths, { kind: 'crash', node, detail: { pid, exitCode, signal, why } });
}

/** Records the roles now, for moments when they must be exact. A timeline only polls them once a second. */
export async function recordRoles(cluster: Cluster): Promise<void> {
  const { leaders, followers } = (await askRoles(cluster)) ?? {};
  if (leaders) recordEvent(cluster.paths, { kind: 'roles', detail: { leaders, followers } });
}
