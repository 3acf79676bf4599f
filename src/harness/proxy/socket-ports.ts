// The TCP ports of servers that listen on Unix sockets. dsys itself uses them to reach a server without
// faults, for example so that an adapter can ask for its role.

import { createServer, type Server } from 'node:net';
import { pipeline } from 'node:stream';
import type { Cluster } from '../../cluster/cluster.ts';
import { namedPorts } from '../../cluster/processes/proxy-process.ts';
import { connectToSocket, socketOf } from '../../cluster/services/private-sockets.ts';
import { isFromOwner } from '../../foundation/peer-user.ts';
import { loopback, socketOptions } from './tcp-relay.ts';

/** Returns the listeners, which emit `error` if their port is taken. */
export function serveSocketPorts(cluster: Cluster): readonly Server[] {
  return (cluster.file.servers ? cluster.nodes : []).flatMap((node) =>
    namedPorts(cluster, node).flatMap(({ name, own }) => {
      const path = socketOf(cluster, node, name);
      if (path === undefined) return [];
      return createServer({ ...socketOptions, pauseOnConnect: true }, async (client) => {
        if (await isFromOwner(client)) pipeline(client, connectToSocket(path), client, () => null);
        else client.destroy();
      }).listen(own, loopback);
    }),
  );
}
