// The Redis gateway as a program of a simulation. It is the real gateway, on the simulated cluster, so a
// crash loses its scripts and its connections but no data.

import { Losses } from '../../../foundation/faults/losses.ts';
import { wrongArgument } from '../../../foundation/input/arguments.ts';
import { GatewayFaults } from '../../../redis/faults.ts';
import { loadInterpreter } from '../../../redis/lua/machine.ts';
import { RedisServer } from '../../../redis/server.ts';
import { Gateway } from '../../../redis/session.ts';
import { outside } from '../../runtime/guest.ts';
import type { World } from '../types.ts';
import type { Service } from './service.ts';

const host = 'redis';
const port = 6379;
const url = `redis://${host}:${port}`;

export const redis: Service = {
  title: 'Redis',
  url,
  variables: { REDIS_URL: url },
  needsCluster: true,
  create(option) {
    if (option !== true) throw wrongArgument('redis', 'true or false', option);
    return { createProgram: () => ({ serve }) };
  },
  // The gateway returns these errors when the cluster behind it has failed.
  explainError: ({ result = '' }, _, history) =>
    /^(CLUSTERDOWN|UNKNOWN) /.test(result) ? history.latestFaultOfCall(host) : null,
};

async function serve({ connect }: World): Promise<void> {
  outside(loadInterpreter);
  // Faults come from the simulated network, so the gateway's own fault injection stays unused.
  const faults = new GatewayFaults(host, new Losses(() => () => false));
  new RedisServer(new Gateway(await connect()), faults).listener.listen(port);
}
