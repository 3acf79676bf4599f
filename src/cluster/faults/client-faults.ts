// Validates the arguments of `dsys clients` and of its equivalents in tests, and turns them into faults.

import { randomUUID } from 'node:crypto';
import { type NodeId, nodeId } from '../../core/model/ids.ts';
import { can, unsupported } from '../../database/client/capabilities.ts';
import { usageError } from '../../foundation/errors.ts';
import { type ClientFault, clientWays, type LossRule } from '../../foundation/faults/fault.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import { lossOperations } from '../../foundation/faults/losses.ts';
import {
  clientStream,
  defaultDelayMs,
  expectLosses,
  expectNoStream,
  type SearchSettings,
  type StreamSettings,
  searchRule,
} from '../../foundation/faults/proxy/settings.ts';
import { hasTls } from '../../foundation/wire/cluster-file.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import { gatewaysOf } from '../processes/gateways.ts';
import { hasProxy } from '../processes/proxy-process.ts';
import { redisGateway } from '../processes/sidecar.ts';

interface WantedClientFault extends StreamSettings {
  readonly how: ClientFault['how'];
  readonly delayMs?: number | undefined;
  readonly times?: number | undefined;
  readonly after?: boolean | undefined;
}

/** The faults that do not support `times`, each with the reason. */
const uncounted: Partial<Record<WantedClientFault['how'], string>> = {
  refuse: 'no request arrives that could be counted',
  'half-open': 'it affects connections, not requests',
  readonly: 'it lasts until a client connects again',
};

export function checkClientFault(wanted: WantedClientFault): void {
  const { how, times, after } = wanted;
  if (!clientWays.includes(how))
    throw usageError(`${how} is no fault of clients`, `use ${clientWays.join(', ')}`);
  if (times !== undefined && uncounted[how])
    throw usageError(
      `--times cannot be used with ${how}: ${uncounted[how]}`,
      'use reset, ignore, slow or lose',
    );
  if (after && how !== 'reset')
    throw usageError(`--after cannot be used with ${how}`, 'use it with reset');
  clientStream(how, wanted);
}

export function clientFaults(nodes: readonly NodeId[], wanted: WantedClientFault): LiveEffect[] {
  checkClientFault(wanted);
  const { how, times: first = null, after } = wanted;
  if ((after || how === 'readonly') && nodes.some((node) => node !== redisGateway))
    throw usageError(
      `${after ? '--after' : how} works only for Redis clients`,
      'use redis as the node',
    );
  const delayMs = how === 'slow' ? (wanted.delayMs ?? defaultDelayMs(wanted)) : 0;
  return nodes.map((node) => ({
    kind: 'clients',
    how,
    delayMs,
    first,
    node,
    ...(after && { after }),
    ...clientStream(how, wanted),
  }));
}

interface Loss extends SearchSettings, StreamSettings {
  readonly key?: string | undefined;
  readonly operation?: string | undefined;
}

/** Creates a rule for losing requests or responses. An empty `named` means all nodes and the gateway. */
export function lossRule(cluster: Cluster, named: readonly NodeId[], wanted: Loss): LossRule {
  if (hasTls(cluster.file.etcd))
    throw unsupported(
      kindOf(cluster),
      'choosing requests, which TLS hides from the proxy',
      'use clients reset or ignore, or a cluster without TLS',
    );
  if (wanted.containing !== undefined) {
    if ((wanted.key ?? wanted.operation) === undefined) return searchRule(named, wanted);
    throw usageError(
      '--containing cannot be used with --key or --operation',
      'use only one of them',
    );
  }
  if (!can(kindOf(cluster), 'store'))
    throw unsupported(
      kindOf(cluster),
      'choosing requests by key, operation or count, because dsys does not know their protocol',
      'choose them by a text, such as --containing COMMIT',
    );
  expectNoStream('--key, --operation, --times or --before', wanted);
  const { key = '*', times = 1, before = false } = wanted;
  const operation = wanted.operation?.toLowerCase() ?? null;
  const gateways = gatewaysOf(cluster.paths, ['redis']).map(nodeId);
  if (typeof key !== 'string' || key === '')
    throw usageError('the key must be a pattern', "use one such as 'order:*'");
  expectLosses(times);
  // etcd has no increment operation. The client library implements `incr` there as a read and a put.
  const known = lossOperations.filter((name) => name !== 'incr' || !hasProxy(cluster));
  const mayBeOfRedis = gateways.length > 0 && /^\w+$/.test(operation ?? '');
  if (operation !== null && !known.includes(operation) && !mayBeOfRedis)
    throw usageError(`this cluster has no operation "${operation}"`, `use ${known.join(', ')}`);
  // If no nodes are named and the cluster has a Redis gateway, apply some rules only at the gateway. Reads,
  // and all requests to etcd, do not say who sent them. A node could not tell that such a request has already
  // passed the gateway, so the rule would hit it twice.
  const isAnonymous = operation === 'get' || hasProxy(cluster);
  const nodes = named.length === 0 && isAnonymous ? gateways : named;
  return { kind: 'lose', nodes, key, operation, times, before, tally: randomUUID() };
}
