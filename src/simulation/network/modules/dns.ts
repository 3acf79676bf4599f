// `node:dns` for guests. Each program's name resolves to its host, and no other names exist.

import dns from 'node:dns';
import { isIP } from 'node:net';
import os from 'node:os';
import { getSystemErrorMap } from 'node:util';
import { type Guest, outside } from '../../guest/guest.ts';
import { type AnyFunction, type Call, replace } from '../../guest/replacement.ts';
import { startEntry } from '../../time/performance-observers.ts';
import { hasSockets, socketsOf } from '../process-sockets.ts';

type LookupOptions = number | dns.LookupOptions | undefined;

/** Returns the results for a callback, or throws. */
type Query = (guest: Guest, name: string, options?: never) => readonly unknown[];

const queryMs = 1;

export function replaceDns(): void {
  const first = (addresses: unknown) => addresses;
  for (const owner of [dns, dns.Resolver.prototype])
    replace(owner, { resolve4: withCallback(resolve4), resolve6: withCallback(resolve6) });
  for (const owner of [dns.promises, dns.promises.Resolver.prototype])
    replace(owner, {
      resolve4: withPromise(resolve4, first),
      resolve6: withPromise(resolve6, first),
    });
  // A resolver has a real handle, but all methods that would send a query are replaced or refused.
  const Resolver = ({ real }: Call, ...given: unknown[]) => outside(() => real(...given));
  replace(dns, { lookup: checkedLookup, Resolver });
  replace(dns.promises, {
    lookup: withPromise(lookup, (address, family) => (family ? { address, family } : address)),
    Resolver,
  });
  replace(os, {
    hostname: ({ guest, real }) =>
      hasSockets(guest) ? socketsOf(guest, 'os.hostname').host.name : real(),
  });
}

/** Leaves invalid arguments and IP addresses to the real `lookup`, which needs no resolver for them. */
function checkedLookup(call: Call, name: string, ...rest: unknown[]): unknown {
  socketsOf(call.guest, 'dns.lookup');
  if (!name || typeof name !== 'string' || isIP(name) !== 0) return call.real(name, ...rest);
  call.real(
    '127.0.0.1',
    ...rest.map((each) => (typeof each === 'function' ? () => undefined : each)),
  );
  return withCallback(lookup)(call, name, ...rest);
}

function lookup(guest: Guest, name: string, options: LookupOptions): readonly unknown[] {
  const { family = 0, all = false } =
    typeof options === 'number' ? { family: options } : { ...options };
  const address = addressOf(guest, name, family === 6 || family === 'IPv6');
  if (address === undefined) {
    const [errno] = [...getSystemErrorMap()].find(([, [code]]) => code === 'EAI_NONAME') ?? [];
    throw notFound('getaddrinfo', name, errno);
  }
  return all ? [[{ address, family: isIP(address) }]] : [address, isIP(address)];
}

function resolve4(guest: Guest, name: string): readonly unknown[] {
  const address = addressOf(guest, name, false);
  if (address === undefined) throw notFound('queryA', name, undefined);
  return [[address]];
}

/** Hosts have no IPv6 addresses. */
function resolve6(guest: Guest, name: string): never {
  throw notFound('queryAaaa', name, undefined, addressOf(guest, name, false) && 'ENODATA');
}

function addressOf(guest: Guest, name: string, isV6: boolean): string | undefined {
  if (isIP(name) !== 0) return name;
  if (/^localhost$/i.test(name)) return isV6 ? '::1' : '127.0.0.1';
  return isV6 ? undefined : socketsOf(guest, 'dns.lookup').lookUp(name);
}

function notFound(
  syscall: string,
  hostname: string,
  errno: number | undefined,
  code = 'ENOTFOUND',
): Error {
  const error = new Error(`${syscall} ${code} ${hostname}`);
  return Object.assign(error, { errno, code, syscall, hostname });
}

function ask(query: Query, guest: Guest, name: string, options: unknown) {
  socketsOf(guest, 'dns.lookup');
  const endEntry = startEntry(guest, 'dns', query === lookup ? 'lookup' : 'queryA');
  return guest.sleep(queryMs).then(() => {
    const results = query(guest, String(name), options as never);
    const addresses = [results[0]].flat().map((each) => Object(each).address ?? each);
    endEntry?.(
      query === lookup ? { hostname: name, addresses } : { host: name, result: addresses },
    );
    return results;
  });
}

function withCallback(query: Query) {
  return ({ guest }: Call, name: string, ...rest: unknown[]): void => {
    const callback = rest.at(-1) as AnyFunction;
    // Call back outside the promise, so that an error in the callback is an uncaught exception, as in
    // Node.js.
    const finish = (...results: unknown[]) => process.nextTick(callback, ...results);
    ask(query, guest, name, rest.at(-2)).then((results) => finish(null, ...results), finish);
  };
}

function withPromise(query: Query, shape: AnyFunction) {
  return ({ guest }: Call, name: string, options: unknown) =>
    ask(query, guest, name, options).then((results) => shape(...results));
}
