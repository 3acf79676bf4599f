// The table of built-in services. The name of a row is the option of `simulate` that starts the service, and
// the name of its host. Programs get its URL as `world.NAMEUrl`.

import { postgres } from './postgres.ts';
import { redis } from './redis.ts';
import type { Service } from './service.ts';

export const services = { redis, postgres } as const satisfies Record<string, Service>;

export type ServiceName = keyof typeof services;

export const serviceNames = Object.keys(services) as readonly ServiceName[];

/** Returns the service with this host name, or undefined if there is none. */
export function findService(host: string): Service | undefined {
  return Object.hasOwn(services, host) ? services[host as ServiceName] : undefined;
}
