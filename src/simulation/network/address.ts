// Where a socket listens or connects.

/** A socket address. If `ip` is null, it is a Unix domain socket, and `port` is its path. */
export interface Address {
  readonly ip: string | null;
  readonly port: number | string;
  /** True if a listener at `::` accepts only IPv6. By default, it also accepts IPv4. */
  readonly isV6Only?: boolean;
}

export function isLoopback(ip: string): boolean {
  return ip === '::1' || ip.startsWith('127.');
}

/** True if a listener at `bound` gets the connections to `address`. */
export function covers(bound: Address, { ip, port }: Address): boolean {
  if (bound.port !== port) return false;
  const isV6 = ip?.includes(':') === true;
  if (bound.ip === '::') return isV6 || !bound.isV6Only;
  return bound.ip === ip || (bound.ip === '0.0.0.0' && !isV6);
}
