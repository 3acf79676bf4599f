// Decides which settings the servers of a local etcd cluster get: those that it has, then `ETCD_*` variables,
// then what was asked for. The installed etcd is asked which ones exist.

import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { createSecureContext } from 'node:tls';
import { advice, argumentError, DsysError, dsys, errorMessage } from '../../foundation/errors.ts';
import {
  type EtcdSettings,
  nameOfEtcdFlag,
  parseEtcdName,
} from '../../foundation/home/etcd-settings.ts';
import type { ClusterConfig } from '../../foundation/home/settings.ts';
import type { Cluster } from '../cluster.ts';
import { objectionOfEtcd } from '../processes/etcd-program.ts';

export interface EtcdPlan {
  readonly settings: EtcdSettings;
  /** The variables that look like settings, but are none. */
  readonly ignored: readonly string[];
}

const unknownFlag = /^flag provided but not defined/;
const otherVariables = ['ETCD_UNSUPPORTED_ARCH', 'ETCD_VERSION', 'ETCD_HELP'];
const usages = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' };

/** An empty value removes a setting. */
export async function planEtcd(
  asked: EtcdSettings = {},
  kept: EtcdSettings = {},
): Promise<EtcdPlan> {
  const given: Record<string, string> = {};
  const ignored: string[] = [];
  for (const [variable, value] of Object.entries(process.env)) {
    if (!variable.startsWith('ETCD_') || !value || otherVariables.includes(variable)) continue;
    const objection = await objectionOfEtcd(nameOfEtcdFlag(variable), value);
    if (unknownFlag.test(objection ?? '')) ignored.push(variable);
    else given[parseEtcdName(variable)] = value;
  }
  const entries = Object.entries({ ...kept, ...given, ...asked }).filter(
    ([, value]) => value !== '',
  );
  // The servers run in another directory.
  const settings = Object.fromEntries(
    entries.map(([name, value]) => [name, name.endsWith('-file') ? resolve(value) : value]),
  );
  for (const [name, value] of Object.entries(settings)) {
    const objection = value === kept[name] ? null : await objectionOfEtcd(name, value);
    if (objection === null) continue;
    const why = unknownFlag.test(objection)
      ? `the installed etcd has no setting ${name}`
      : `etcd refuses ${name}: ${objection}`;
    throw argumentError(why, 'etcd --help lists its settings');
  }
  checkTls(settings);
  return { settings, ignored };
}

/** The settings can change only while no server runs, because all must have the same. */
export async function replanEtcd(
  cluster: Cluster,
  wanted: ClusterConfig,
  start: readonly string[],
): Promise<EtcdPlan | undefined> {
  const { name, etcd } = cluster.file;
  assertEtcdEngine(etcd !== undefined, wanted);
  if (etcd === undefined) return undefined;
  const { settings: kept = {} } = etcd;
  const plan = await planEtcd(wanted.etcd, kept);
  const changed = Object.keys({ ...kept, ...plan.settings }).filter(
    (each) => kept[each] !== plan.settings[each],
  );
  if (changed.length === 0 || start.length === cluster.nodes.length) return plan;
  throw new DsysError({
    code: 'still-running',
    message: `cluster ${name} is running with another ${changed.join(', ')}`,
    hint: advice`stop it, and then repeat this command: ${dsys`down --name ${name}`}`,
  });
}

export function assertEtcdEngine(isEtcd: boolean, { etcd }: ClusterConfig): void {
  if (isEtcd || etcd === undefined) return;
  throw argumentError('settings for etcd need etcd servers', 'create a cluster with --engine etcd');
}

/** Without a certificate, etcd would ignore the other settings for TLS, and accept everybody. */
function checkTls(settings: EtcdSettings): void {
  const { 'cert-file': certFile, 'key-file': keyFile, 'trusted-ca-file': caFile } = settings;
  const verifiesClients =
    caFile !== undefined || /^(1|t|true)$/i.test(settings['client-cert-auth'] ?? '');
  if (certFile === undefined && keyFile === undefined && !verifiesClients) return;
  if (certFile === undefined || keyFile === undefined)
    throw argumentError(
      'TLS needs both cert-file and key-file',
      'add --etcd cert-file=FILE --etcd key-file=FILE',
    );
  const { keyUsage } = readServerCertificate(certFile, keyFile);
  // The commands connect with the certificate of the servers.
  const roles = verifiesClients
    ? (['serverAuth', 'clientAuth'] as const)
    : (['serverAuth'] as const);
  const missing = roles.find((role) => keyUsage?.includes(usages[role]) === false);
  if (missing === undefined) return;
  throw argumentError(
    `${certFile} is not valid for ${missing}`,
    `use a certificate with extendedKeyUsage = ${roles.join(', ')}`,
  );
}

function readServerCertificate(certFile: string, keyFile: string): X509Certificate {
  try {
    const cert = readFileSync(certFile);
    createSecureContext({ cert, key: readFileSync(keyFile) });
    return new X509Certificate(cert);
  } catch (cause) {
    throw argumentError(
      `cannot use ${certFile} with ${keyFile}: ${errorMessage(cause)}`,
      'name a certificate and its key, both in PEM format',
    );
  }
}
