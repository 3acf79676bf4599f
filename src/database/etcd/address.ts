// Addresses of etcd clusters: `etcd://user:password@host:2379,host2:2379?ca=ca.pem&cert=c.pem&key=k.pem`.

import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { DsysError, withoutPassword } from '../../foundation/errors.ts';

export interface EtcdAddress {
  /** `host:port` */
  readonly servers: readonly string[];
  /** null for an unencrypted connection. The system's defaults apply to absent fields. */
  readonly tls: { readonly ca?: Buffer; readonly cert?: Buffer; readonly key?: Buffer } | null;
  readonly login: { readonly name: string; readonly password: string } | null;
}

const pattern = /^etcd:\/\/(?:([^@/?]*)@)?([^@/?]+)\/?(?:\?(.*))?$/;
const defaultPort = 2379;
const files = ['ca', 'cert', 'key'] as const;

/** Reads the named certificates. Throws `invalid-argument`. */
export function parseEtcdUrl(url: string): EtcdAddress {
  const [, login, hosts, query = ''] = pattern.exec(url) ?? [];
  // If the password contains an unescaped `?`, the rest of it is parsed as the query. Reject such an address,
  // or the error about an unknown option would print part of the password.
  const isCutOff = login === undefined && query.includes('@') && !/^(tls|ca|cert|key)=/.test(query);
  if (hosts === undefined || isCutOff)
    throw invalid(`${JSON.stringify(withoutPassword(url))} is not an address`);
  const options = new URLSearchParams(query);
  const known: readonly string[] = ['tls', ...files];
  const unknown = [...options.keys()].find((name) => !known.includes(name));
  if (unknown !== undefined) throw invalid(`the option ${JSON.stringify(unknown)} is not known`);
  const certificates = files.flatMap((name) => {
    const path = options.get(name);
    return path === null ? [] : [[name, readCertificate(path)] as const];
  });
  if (options.has('cert') !== options.has('key'))
    throw invalid('a client certificate needs both cert and key');
  const isEncrypted = certificates.length > 0 || options.get('tls') === 'true';
  return {
    servers: hosts.split(',').map(serverOf),
    tls: isEncrypted ? Object.fromEntries(certificates) : null,
    login: login === undefined ? null : loginOf(login),
  };
}

/**
 * Adds the default port to a host. The error masks text after a colon that is not a port, because it may be
 * a password.
 */
function serverOf(host: string): string {
  if (!/^(\[[0-9a-f:]+\]|[\w.-]+)(:\d{1,5})?$/i.test(host))
    throw invalid(`${JSON.stringify(host.replace(/:(?![\d:]*\]|\d*$).*/s, ':***'))} is not a host`);
  return /:\d+$/.test(host.replace(/^\[.*\]/, '')) ? host : `${host}:${defaultPort}`;
}

/**
 * Parses `user:password`. The password may also come from the environment, where other users cannot see it.
 */
function loginOf(text: string): EtcdAddress['login'] {
  const [, name = '', password] = /^([^:]*)(?::(.*))?$/.exec(text) ?? [];
  return {
    name: decoded(name),
    password: password === undefined ? (process.env.DSYS_ETCD_PASSWORD ?? '') : decoded(password),
  };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch (cause) {
    throw invalid('a % in the user or password must be written as %25', cause);
  }
}

/** Makes the certificate paths in the address absolute, so that it works from other directories. */
export function withAbsolutePaths(url: string): string {
  const option = new RegExp(`([?&](?:${files.join('|')})=)([^&]+)`, 'g');
  return url.replace(
    option,
    (_, name: string, path: string) => name + encodeURIComponent(resolve(decodeURIComponent(path))),
  );
}

function readCertificate(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (cause) {
    throw invalid(`cannot read ${path}: ${cause instanceof Error ? cause.message : cause}`, cause);
  }
}

function invalid(message: string, cause?: unknown): DsysError {
  return new DsysError({
    code: 'invalid-argument',
    message,
    hint: 'use etcd://HOST:2379, with a login etcd://USER:PASSWORD@HOST, with TLS etcd://HOST?ca=FILE',
    cause,
  });
}
