// Shared by kill, stop, start, restart, pause and resume.

import { type Cluster, consensusOf, openCluster } from '../../../cluster/cluster.ts';
import type {
  ActionResult,
  NodeAction,
  NodeOutcome,
} from '../../../cluster/processes/node-actions.ts';
import type { SignalName } from '../../../cluster/processes/node-process.ts';
import { count } from '../../../foundation/phrases.ts';
import { vocabularyOf } from '../../../timeline/cluster-state.ts';
import { removedLine, selectionLine } from '../../terminal/status-view.ts';
import { DsysCommand, type Input } from '../command.ts';
import { targetArgument, targetFlags, timeFlag } from '../flags.ts';
import type { CommandResult, Output } from '../output.ts';
import { faultNotice } from './active-faults.ts';

export interface ActionFlags {
  readonly name: string | undefined;
  readonly seed: string | undefined;
  readonly timeout?: number | undefined;
}

/** `dsys pause TARGET…`, and the others that do one thing to some nodes. */
export abstract class NodeCommand extends DsysCommand<typeof NodeCommand> {
  static override group = 'break';
  static override args = { target: targetArgument };
  static override flags = targetFlags;
  abstract readonly action: NodeAction;

  async execute({ args, flags, output }: Input<typeof NodeCommand>): Promise<CommandResult> {
    return runAction({ action: this.action, words: [args.target].flat(), flags, output });
  }
}

export const waitingFlags = {
  ...targetFlags,
  timeout: timeFlag({
    description: 'how long to wait (default 10s; for a server of dsys run to start, 60s)',
  }),
};

const defaultTimeoutMs = 10_000;
/** A real server may have to recover its data, and is killed again if it is late. */
const serverStartMs = 60_000;
const doneWords: Readonly<Record<NodeAction, string>> = {
  kill: 'killed',
  stop: 'stopped',
  start: 'started',
  restart: 'restarted',
  pause: 'paused',
  resume: 'resumed',
};

export async function runAction(options: {
  readonly action: NodeAction;
  readonly words: readonly string[];
  readonly flags: ActionFlags;
  readonly output: Output;
  readonly signal?: SignalName;
  readonly losesUnsynced?: boolean;
}): Promise<CommandResult> {
  const { action, words, flags, output, signal = 'SIGKILL', losesUnsynced = false } = options;
  const cluster = await openCluster(flags.name);
  const { managerOf } = await import('../../../harness/node-managers.ts');
  const { actOnNodes } = await import('../../../cluster/processes/node-actions.ts');
  const startsServer = cluster.file.servers && (action === 'start' || action === 'restart');
  const timeoutMs = flags.timeout ?? (startsServer ? serverStartMs : defaultTimeoutMs);
  const result = await actOnNodes(managerOf(cluster), {
    action,
    words,
    seed: flags.seed,
    signal,
    losesUnsynced,
    timeoutMs,
    warn: (text) => output.note(text),
  });
  if (action === 'pause') {
    const { faultWarnings } = await import('../../../cluster/faults/fault-warnings.ts');
    const warnings = faultWarnings(cluster).filter(({ kind }) => kind === 'not-paused');
    return { ...presentAction({ cluster, result, words, signal: null, done: action }), warnings };
  }
  if (action !== 'kill')
    return presentAction({ cluster, result, words, signal: null, done: action });
  const { effectOf } = await import('../../../cluster/processes/node-process.ts');
  return presentAction({ cluster, result, words, signal, done: effectOf(signal) });
}

function presentAction(options: {
  readonly cluster: Cluster;
  readonly result: ActionResult;
  readonly words: readonly string[];
  readonly signal: SignalName | null;
  /** What has happened to the nodes. */
  readonly done: NodeAction | 'none';
}): CommandResult {
  const { result, words, signal } = options;
  const { action, nodes, seed, removed } = result;
  const names = nodes.map((node) => node.name);
  const selected = seed === null ? [] : [selectionLine(words, names, seed)];
  const { leader: leading } = vocabularyOf(consensusOf(options.cluster));
  const done = nodes.map((node) => {
    const facts = [...(signal === null ? [] : [signal as string]), `pid ${node.pid}`];
    if (node.droppedBytes !== undefined) facts.push(`${count(node.droppedBytes, 'byte')} dropped`);
    return outcomeLine(
      node,
      options.done,
      result.leader === node.name ? [...facts, leading] : facts,
    );
  });
  const notice = action === 'start' || action === 'restart' ? faultNotice(options.cluster) : null;
  return {
    json: {
      cluster: { name: options.cluster.paths.name },
      action,
      signal,
      targets: words,
      seed,
      nodes,
      removed,
      ...(notice && { faults: notice.faults }),
    },
    text: () => [
      ...selected,
      ...(done.length === 0 ? [`nothing to ${action}`] : done),
      ...removed.map(removedLine),
      ...(notice?.lines ?? []),
    ],
    names,
  };
}

function outcomeLine(
  { name, changed }: NodeOutcome,
  action: NodeAction | 'none',
  facts: readonly string[],
): string {
  if (action === 'none') return `${name} continues to run (${facts.join(', ')})`;
  if (changed) return `${doneWords[action]} ${name} (${facts.join(', ')})`;
  return `${name} is already ${action === 'resume' ? 'running' : doneWords[action]}`;
}
