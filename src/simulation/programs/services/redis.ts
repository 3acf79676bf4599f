// The Redis gateway as a program of a simulation. It is the real gateway, on the simulated cluster, so a
// crash loses its scripts and its connections but no data.

import { Losses } from '../../../foundation/faults/losses.ts';
import { GatewayFaults } from '../../../redis/faults.ts';
import { loadInterpreter } from '../../../redis/lua/machine.ts';
import { RedisServer } from '../../../redis/server.ts';
import { Gateway } from '../../../redis/session.ts';
import { outside } from '../../runtime/guest.ts';
import type { Service } from './service.ts';

const host = 'redis';
const port = 6379;

export const redis: Service = {
  title: 'Redis',
  url: `redis://${host}:${port}`,
  variable: 'REDIS_URL',
  needsCluster: true,
  async program({ connect }) {
    outside(loadInterpreter);
    // Faults come from the simulated network, so the gateway's own fault injection stays unused.
    const faults = new GatewayFaults(host, new Losses(() => () => false));
    new RedisServer(new Gateway(await connect()), faults).listener.listen(port);
  },
  isClusterFailure: ({ result = '' }) => /^(CLUSTERDOWN|UNKNOWN) /.test(result),
};
