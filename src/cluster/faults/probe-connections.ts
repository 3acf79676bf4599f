// dsys asks servers for their roles at their own ports, so that no fault interferes. A driver may keep such a
// connection in a pool, as `fetch` does, where it would look like a client that bypasses the proxy.

import type { PortPair } from '../ports/port-occupant.ts';

/** For each adapter thread of this process, the open connections that a probe was the last to use. */
export const probeConnections = new Map<object, readonly PortPair[]>();

export function isProbeConnection(ends: PortPair): boolean {
  return [...probeConnections.values()].some((connections) => connections.includes(ends));
}
