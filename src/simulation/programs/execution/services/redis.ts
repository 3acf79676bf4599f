// The Redis gateway as a program of a simulation. It is the real gateway, and keeps its keys in the simulated
// cluster if the run has one, or else in memory. A crash loses its scripts and its connections but no data.

import { DsysError } from '../../../../foundation/errors.ts';
import { Losses } from '../../../../foundation/faults/losses.ts';
import { wrongArgument } from '../../../../foundation/input/arguments.ts';
import { GatewayFaults } from '../../../../redis/faults.ts';
import type { Store } from '../../../../redis/keyspace.ts';
import { loadInterpreter } from '../../../../redis/lua/machine.ts';
import { RedisServer } from '../../../../redis/server.ts';
import { Gateway } from '../../../../redis/session.ts';
import { outside } from '../../../guest/guest.ts';
import { RedisData } from './redis-data.ts';
import { RedisStore } from './redis-store.ts';
import type { Service, ServiceProgram, ServiceRun } from './service.ts';

const host = 'redis';
const port = 6379;
const url = `redis://${host}:${port}`;

export const redis: Service = {
  title: 'Redis',
  url,
  variables: { REDIS_URL: url },
  create(option) {
    if (option !== true) throw wrongArgument('redis', 'true or false', option);
    return { createProgram: (run) => (run.hasCluster ? onCluster(run) : inMemory(run)) };
  },
  // The gateway returns these errors when the cluster behind it has failed.
  explainError: ({ result = '' }, _, history) =>
    /^(CLUSTERDOWN|UNKNOWN) /.test(result) ? history.latestFaultOfCall(host) : null,
  // Clients probe for commands and go on without them, so an unknown one matters only if it fails the run.
  findRefusalIn(failure) {
    const call = /ERR unknown (?:sub)?command '([^']+)'/.exec(failure)?.[1]?.toUpperCase();
    if (call === undefined) return null;
    return new DsysError({
      code: 'not-simulated',
      message: `the Redis command ${call} is not simulated`,
      hint: 'check its spelling, or test without it; docs/guide/redis.md lists the commands',
      details: { call, place: null },
    });
  },
};

function onCluster({ settings }: ServiceRun): ServiceProgram {
  return {
    async serve({ connect }, { guest }) {
      if (settings.faults.includes('failover'))
        throw guest.refuse(
          'a failover of Redis in a test that uses the cluster',
          'Redis then keeps its keys in the cluster, which loses no writes; leave out the fault failover',
        );
      listen(await connect());
    },
  };
}

function inMemory(run: ServiceRun): ServiceProgram {
  const data = new RedisData(run);
  let store: RedisStore | undefined;
  return {
    serve(_, { guest }) {
      store = new RedisStore(data, guest);
      listen(store);
    },
    onAdvance: () => store?.onAdvance(),
    replication: data,
  };
}

function listen(store: Store): void {
  outside(loadInterpreter);
  // Faults come from the simulated network, so the gateway's own fault injection stays unused.
  const faults = new GatewayFaults(host, new Losses(() => () => false));
  new RedisServer(new Gateway(store), faults).listener.listen(port);
}
