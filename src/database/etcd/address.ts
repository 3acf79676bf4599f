// Addresses of etcd clusters: `etcd://user:password@host:2379,host2:2379?ca=ca.pem&cert=c.pem&key=k.pem`.
// The endpoints that etcd and etcdctl print work too: `https://a:2379,https://b:2379`, or `a:2379`.

import { readFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { resolve } from 'node:path';
import { DsysError, errorMessage, withoutPassword } from '../../foundation/errors.ts';
import { readVariable } from '../../foundation/input/arguments.ts';
import type { EtcdFacts } from '../../foundation/wire/cluster-file.ts';

export interface EtcdAccess {
  /** null for an unencrypted connection. The system's defaults apply to absent fields. */
  readonly tls: {
    readonly ca?: Buffer;
    readonly cert?: Buffer;
    readonly key?: Buffer;
    /** `ca` is the server's own certificate, so neither its issuer nor its names matter. */
    readonly isPinned?: boolean;
  } | null;
  readonly login: {
    readonly name: string;
    readonly password: string;
    /** The cluster may have no users, so the login waits until a server asks for it. */
    readonly isOnDemand?: boolean;
  } | null;
}

export interface EtcdAddress extends EtcdAccess {
  /** `host:port` */
  readonly servers: readonly string[];
}

/** A login needs a scheme before it, because errors can mask a password only in a complete URL. */
const pattern = /^(?:((?:etcd|https?):\/\/)(?:([^@/?]*)@)?)?([^@?]+)(?:\?(.*))?$/i;
const endpointPattern = /^(?:(etcd|https?):\/\/)?([^/]+)\/?$/i;
const defaultPort = 2379;
const files = ['ca', 'cert', 'key'] as const;

/** Reads the named certificates. Throws `invalid-argument`. */
export function parseEtcdUrl(url: string): EtcdAddress {
  const { login, servers, options } = splitUrl(url);
  const certificates = files.flatMap((name) => {
    const path = options.get(name);
    return path === null ? [] : [[name, readCertificate(path)] as const];
  });
  return {
    servers,
    tls: asksForTls(options) ? Object.fromEntries(certificates) : null,
    login: login === undefined ? null : loginOf(login),
  };
}

/** A cluster that dsys has started is used as root, and with the certificate of its servers. */
export function accessTo({ url, isAttached, settings = {} }: EtcdFacts): EtcdAccess {
  if (isAttached) return parseEtcdUrl(url);
  const password = readVariable('DSYS_ETCD_PASSWORD');
  const login = password ? { name: 'root', password, isOnDemand: true } : null;
  const { 'cert-file': certFile, 'key-file': keyFile = '' } = settings;
  if (certFile === undefined) return { login, tls: null };
  const cert = readCertificate(certFile);
  return { login, tls: { ca: cert, cert, key: readCertificate(keyFile), isPinned: true } };
}

/** The address as cluster.json stores it: with `etcd://`, and with paths that work from any directory. */
export function storedEtcdUrl(url: string): string {
  const { login, servers, options } = splitUrl(url);
  for (const name of files) {
    const path = options.get(name);
    if (path !== null) options.set(name, resolve(path));
  }
  const query = options.size === 0 ? '' : `?${options}`;
  return `etcd://${login === undefined ? '' : `${login}@`}${servers.join(',')}${query}`;
}

/** Validates the address. The scheme `https` becomes the option `tls`. */
function splitUrl(url: string) {
  const [, first = '', login, list = '', query = ''] = pattern.exec(url.trim()) ?? [];
  // If the password contains an unescaped `?`, the rest of it is parsed as the query. Reject such an address,
  // or the error about an unknown option would print part of the password.
  if (login === undefined && query.includes('@') && !/^(tls|ca|cert|key)=/.test(query))
    throw notAnAddress(url);
  const endpoints = `${first}${list}`.split(',').map((endpoint) => {
    const [, scheme = '', host] = endpointPattern.exec(endpoint.trim()) ?? [];
    // A single word is more likely the name of a cluster than that of a host.
    if (host === undefined || (first === '' && !host.includes(':'))) throw notAnAddress(url);
    return { scheme: scheme.toLowerCase(), server: serverOf(host) };
  });
  const options = parseOptions(query);
  const isHttps = endpoints.some(({ scheme }) => scheme === 'https');
  if (options.get('tls') === 'false' && (isHttps || asksForTls(options)))
    throw invalid('the address asks for TLS, but also has tls=false', {
      hint: 'remove one of them',
    });
  if (isHttps) options.set('tls', 'true');
  if (asksForTls(options) && endpoints.some(({ scheme }) => scheme === 'http'))
    throw invalid('the address asks for TLS, but also has http://', {
      hint: 'use https:// for every server',
    });
  return { login, servers: endpoints.map(({ server }) => server), options };
}

function parseOptions(query: string): URLSearchParams {
  const options = new URLSearchParams(query);
  const known: readonly string[] = ['tls', ...files];
  const unknown = [...options.keys()].find((name) => !known.includes(name));
  if (unknown !== undefined) throw invalid(`the option ${JSON.stringify(unknown)} is not known`);
  for (const name of known) {
    const values = options.getAll(name);
    if (values.length > 1) throw invalid(`the option ${name} is given twice`);
    if (values[0] === '') throw invalid(`the option ${name} is empty`);
  }
  if (!['true', 'false'].includes(options.get('tls') ?? 'true'))
    throw invalid('the option tls must be true or false', { hint: 'for TLS, write ?tls=true' });
  if (options.has('cert') !== options.has('key'))
    throw invalid('a client certificate needs both cert and key');
  return options;
}

function asksForTls(options: URLSearchParams): boolean {
  return options.get('tls') === 'true' || files.some((name) => options.has(name));
}

/**
 * Adds the default port to a host. The error masks text after a colon that is not a port, because it may be
 * a password.
 */
function serverOf(host: string): string {
  const [, name, port = defaultPort] =
    /^(\[[0-9a-f:.]+\]|[\w.-]+)(?::(\d{1,5}))?$/i.exec(host) ?? [];
  if (name !== undefined && Number(port) <= 65_535) return `${name}:${port}`;
  if (isIPv6(host))
    throw invalid('an IPv6 address needs brackets', { hint: 'write it like [fd00::1]:2379' });
  throw invalid(`${JSON.stringify(host.replace(/:(?![\d:]*\]|\d*$).*/s, ':***'))} is not a host`);
}

/**
 * Parses `user:password`. The password may also come from the environment, where other users cannot see it.
 */
function loginOf(text: string): EtcdAddress['login'] {
  const [, name = '', password] = /^([^:]*)(?::(.*))?$/.exec(text) ?? [];
  return {
    name: decoded(name),
    password:
      password === undefined ? (readVariable('DSYS_ETCD_PASSWORD') ?? '') : decoded(password),
  };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch (cause) {
    throw invalid('a % in the user or password must be written as %25', { cause });
  }
}

function readCertificate(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (cause) {
    throw invalid(`cannot read ${path}: ${errorMessage(cause)}`, {
      cause,
    });
  }
}

function notAnAddress(url: string): DsysError {
  const message = `${JSON.stringify(withoutPassword(url))} is not an address`;
  if (!url.includes('@')) return invalid(message);
  const hint =
    'use etcd://USER:PASSWORD@HOST:2379; in the password, write / as %2F, ? as %3F and @ as %40, ' +
    'or leave it out and set DSYS_ETCD_PASSWORD';
  return invalid(message, { hint });
}

function invalid(message: string, more: { hint?: string; cause?: unknown } = {}): DsysError {
  return new DsysError({
    code: 'invalid-argument',
    message,
    hint: 'use etcd://HOST:2379, with a login etcd://USER:PASSWORD@HOST, with TLS etcd://HOST?ca=FILE',
    ...more,
  });
}
