// Shared by the commands that start faults in a running cluster.

import { type Cluster, openCluster } from '../../../cluster/cluster.ts';
import type { SelectedNodes } from '../../../cluster/faults/target.ts';
import { DsysError, usageError } from '../../../foundation/errors.ts';
import type { LiveEffect } from '../../../foundation/faults/kinds.ts';
import { parseDuration } from '../../../foundation/units.ts';
import { Args, Flags } from '../command.ts';
import { clusterFlag, timeFlag } from '../flags.ts';
import type { CommandResult } from '../output.ts';

export const faultFlags = {
  ...clusterFlag,
  duration: timeFlag({
    description: 'how long the fault lasts (default: until dsys heal)',
  }),
  seed: Flags.string({ description: 'seed for random targets' }),
};

export const oneWayFlag = {
  'one-way': Flags.boolean({
    default: false,
    description: 'only what the first nodes send to the others',
  }),
};

const size = (description: string) => Flags.string({ description, helpValue: 'SIZE' });

/** The flags for clusters behind a proxy. foundation/faults/proxy/settings.ts checks their values. */
export const streamFlags = {
  bandwidth: Flags.string({
    description: 'limit each connection to this rate, such as 10KB/s',
    helpValue: 'RATE',
  }),
  slice: size('pass data on in pieces of at most this size, such as 16B'),
  'after-bytes': size('break each connection after so many bytes, such as 1KB'),
  containing: Flags.string({
    description: 'lose the response to the next request that contains this text',
    helpValue: 'TEXT',
  }),
  connections: Flags.string({
    description: 'only the first N connections, a share such as 30%, or those that are open',
    helpValue: 'N|N%|open',
  }),
};

export const nodesArgument = Args.string({
  name: 'NODE',
  required: true,
  multiple: true,
  ignoreStdin: true,
  description: 'node2, 2, zone=eu, leader, followers, one, minority, majority, all, random',
});

/** `node1`: all its links. `node1 node3`: the links between the two. */
export const linkArgument = Args.string({
  name: 'LINK',
  required: true,
  multiple: true,
  ignoreStdin: true,
  description: 'a node for all its links, or two for those between them; then the amount',
});

type Lines = readonly string[];

export interface FaultInput {
  readonly flags: {
    readonly name: string | undefined;
    readonly duration: number | undefined;
    readonly seed: string | undefined;
  };
  /** The target arguments, each of which is resolved to nodes. */
  readonly words: readonly string[];
  /** An example of what may follow the nodes, such as `100ms`. */
  readonly amount?: string;
  /** True if `redis`, the gateway, is a valid target too. */
  readonly acceptsGateway?: boolean;
  readonly effects: (drawn: SelectedNodes, cluster: Cluster) => readonly LiveEffect[];
  /** Additional lines of the output. */
  readonly notes?: (effects: readonly LiveEffect[], cluster: Cluster) => Lines | Promise<Lines>;
}

export async function runFault({
  flags,
  words,
  amount,
  acceptsGateway,
  effects,
  notes,
}: FaultInput): Promise<CommandResult> {
  const cluster = await openCluster(flags.name);
  const { managerOf } = await import('../../../harness/node-managers.ts');
  const { selectNodes } = await import('../../../cluster/faults/target.ts');
  const { startFaults } = await import('../../../cluster/faults/faults.ts');
  const { gatewaysOf } = await import('../../../cluster/processes/gateways.ts');
  const others = acceptsGateway ? gatewaysOf(cluster.paths, ['redis']) : [];
  const drawn = await selectNodes(managerOf(cluster), words, flags.seed, others).catch(
    (cause: unknown) => {
      throw amount === undefined ? cause : withAmount(cause, words, amount);
    },
  );
  const wanted = effects(drawn, cluster);
  const result = await startFaults(cluster, wanted, flags.duration ?? null);
  const { faultReport } = await import('../../../cluster/faults/faults.ts');
  const { endedFaultLine, faultLine } = await import('../../terminal/status-view.ts');
  const { faultWarnings } = await import('../../../cluster/faults/fault-warnings.ts');
  const started = result.started.map(faultReport);
  const replaced = result.replaced.map(faultReport);
  const noted = (await notes?.(wanted, cluster)) ?? [];
  return {
    json: {
      cluster: { name: cluster.paths.name },
      faults: started,
      replaced: replaced.map(({ id }) => id),
      seed: drawn.seed,
    },
    text: () => [
      ...(drawn.seed === null ? [] : [`selected at random (seed ${drawn.seed})`]),
      ...started.map(faultLine),
      ...replaced.map(endedFaultLine),
      ...noted,
    ],
    names: started.map(({ id }) => id),
    warnings: faultWarnings(cluster, result.started).filter(
      ({ faults }) => faults.length === 0 || started.some(({ id }) => faults.includes(id)),
    ),
  };
}

/** Improves an unknown-node error if the last word may have been meant as an amount. */
function withAmount(cause: unknown, words: readonly string[], amount: string): unknown {
  const word = words.at(-1);
  const isLast = cause instanceof DsysError && cause.details.node === word && words.length > 1;
  if (!isLast || cause.code !== 'node-not-found') return cause;
  const message = `"${word}" is neither a node nor an amount such as ${amount}`;
  const { code, details } = cause;
  return new DsysError({
    code,
    message,
    hint: `for example: ${words[0]} ${amount}`,
    details,
    cause,
  });
}

/** Separates the amount at the end from the nodes: `node1 100ms` or `node1 node3 30%`. */
function splitAmount(
  words: readonly string[],
  isAmount: RegExp,
): { readonly words: readonly string[]; readonly amount: string | null } {
  const last = words.at(-1);
  if (last === undefined || !isAmount.test(last)) return { words, amount: null };
  return { words: words.slice(0, -1), amount: last };
}

const delayMsDefault = 100;

/** Splits off a trailing delay, as in `node1 100ms`. */
export function withDelay(words: readonly string[]): {
  readonly words: readonly string[];
  readonly delayMs: number;
  /** The delay that the user gave, or undefined if `delayMs` is the default. */
  readonly givenMs: number | undefined;
} {
  const { words: nodes, amount } = splitAmount(words, /^\d+(\.\d+)?(ms|s|m|h)$/);
  const givenMs = amount === null ? undefined : parseDuration(amount);
  return { words: nodes, delayMs: givenMs ?? delayMsDefault, givenMs };
}

const shareDefault = 0.2;

/** Splits off a trailing share, as in `node1 30%`. */
export function withShare(words: readonly string[]): {
  readonly words: readonly string[];
  readonly share: number;
  readonly isDefault: boolean;
} {
  const { words: nodes, amount } = splitAmount(words, /^\d+(\.\d+)?%$/);
  const share = amount === null ? shareDefault : Number(amount.slice(0, -1)) / 100;
  if (share > 0 && share <= 1) return { words: nodes, share, isDefault: amount === null };
  throw usageError(`${amount} is not a valid share`, 'use more than 0% and at most 100%');
}

/** Checks that the words name one or two sets of nodes. */
export function expectLink(words: readonly string[]): readonly string[] {
  if (words.length === 1 || words.length === 2) return words;
  throw usageError(
    `expected one or two nodes, found ${words.length === 0 ? 'none' : words.join(' ')}`,
    'name one node for all its links, or two for the links between them',
  );
}
