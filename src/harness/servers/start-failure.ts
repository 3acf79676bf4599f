// The errors for a server of the user that does not start, or does not become ready.

import type { Cluster } from '../../cluster/cluster.ts';
import {
  errorLines,
  exitOf,
  namesError,
  outputOf,
  waitForExitStatus,
} from '../../cluster/processes/server-exit.ts';
import { serviceOf } from '../../cluster/services/layout.ts';
import { host } from '../../cluster/services/placeholders.ts';
import { type Advice, DsysError } from '../../foundation/errors.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { shortened } from '../../foundation/phrases.ts';
import { launcherHint } from './launcher/installation.ts';

/** Why a node is not ready. */
export interface Obstacle {
  readonly node: string;
  /** What the message begins with. Default: the node. */
  readonly subject?: string;
  readonly what: string;
  readonly hint: string;
  /** True if waiting longer will not help. */
  readonly isFinal?: boolean;
}

/** The hint for a node that does not listen at the port that dsys has chosen. */
export function usePort(cluster: Cluster, node: string): string {
  return serviceOf(cluster, node)?.isApplication
    ? `let the application listen at ${host} and $PORT`
    : `let the server listen at ${host} and {port} or $DSYS_PORT`;
}

/** Describes why a server exited while it was starting. */
export async function earlyEnd(cluster: Cluster, node: string): Promise<Obstacle> {
  const files = nodePaths(cluster.paths, node);
  await waitForExitStatus(files);
  const lines = outputOf(files);
  // The prefix `dsys: ` comes from the shell that starts the server, which runs under that name
  // (child-process.ts).
  if (lines.at(-1)?.startsWith('dsys: '))
    return {
      node,
      what: `did not start: cannot execute ${serviceOf(cluster, node)?.command[0]}`,
      hint: 'name a program on PATH or an executable file (./server), then its arguments',
    };
  const hint = lines.some((line) => /address (already )?in use/i.test(line))
    ? usePort(cluster, node)
    : (launcherHint(lines) ?? 'fix what its log says; a server must stay in the foreground');
  return { node, what: `${exitOf(files).text} before the cluster was ready`, hint };
}

export function startFailure(
  cluster: Cluster,
  code: 'start-failed' | 'not-ready',
  { node, subject = node, what, hint }: Omit<Obstacle, 'hint'> & { readonly hint: Advice },
): DsysError {
  const lines = errorLines(outputOf(nodePaths(cluster.paths, node)));
  const log = [lines.length === 0 ? 'its log is empty' : 'from its log:', ...lines];
  const message = `${subject} ${what}\n  ${log.join('\n    ')}`;
  const refusesRoot = lines.some((line) => /not .*run as root|"root" execution/i.test(line));
  // Each program has its own words for a file that it cannot read, so this does not depend on the log.
  const asNobody = `under root, ${node} runs as the user nobody, who must be able to read its files`;
  return new DsysError({
    code,
    message,
    hint: serviceOf(cluster, node)?.runsAsNobody
      ? [hint, `;\n    ${asNobody}`]
      : refusesRoot
        ? 'give the service `allowRoot: false`, so that it runs as nobody'
        : hint,
    details: { node, lastLines: lines },
  });
}

const quoteLengthMax = 300;

/**
 * Adds the latest error, or else the last line, from the log of a server that has not recovered. By default,
 * that is the first node that `problem` names.
 */
export function withLogLine(
  cluster: Cluster,
  problem: string,
  node = problem.split(/[^\w-]/).find((word) => cluster.nodes.includes(word)),
): string {
  const lines = node === undefined ? [] : errorLines(outputOf(nodePaths(cluster.paths, node)));
  const line = lines.findLast(namesError) ?? lines.at(-1);
  if (line === undefined) return problem;
  return `${problem}; the log of ${node} says: ${shortened(line.trim(), quoteLengthMax)}`;
}
