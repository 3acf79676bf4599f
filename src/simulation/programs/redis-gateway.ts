// The Redis gateway as a program of a simulation. It is the real gateway, on the simulated cluster, so a
// crash loses its scripts and its connections but no data.

import { Losses } from '../../foundation/faults/losses.ts';
import { GatewayFaults } from '../../redis/faults.ts';
import { loadInterpreter } from '../../redis/lua/machine.ts';
import { RedisServer } from '../../redis/server.ts';
import { Gateway } from '../../redis/session.ts';
import type { Message } from '../network/protocols/message.ts';
import { outside } from '../runtime/guest.ts';
import type { Program } from './types.ts';

export const redisHost = 'redis';
const port = 6379;
export const redisUrl = `redis://${redisHost}:${port}`;

/** The two replies with which the gateway passes on a failure of its cluster. */
export function isClusterFailure({ result = '' }: Message): boolean {
  return /^(CLUSTERDOWN|UNKNOWN) /.test(result);
}

export const redisGateway: Program = async ({ connect }) => {
  outside(loadInterpreter);
  // The simulated network has the faults, so the gateway's own stay unused.
  const faults = new GatewayFaults(redisHost, new Losses(() => () => false));
  new RedisServer(new Gateway(await connect()), faults).listener.listen(port);
};
