// Compares the settings of `dsys up` with those of a cluster that exists already.

import type { ConflictRules } from '../../core/model/control-row.ts';
import type { Latencies } from '../../core/model/latencies.ts';
import { can } from '../../database/client/capabilities.ts';
import { type Advice, advice, DsysError, dsys } from '../../foundation/errors.ts';
import type { Labels } from '../../foundation/home/labels.ts';
import { formatLatencies, linksBetween, parseLatencies } from '../../foundation/home/latencies.ts';
import type { ClusterConfig } from '../../foundation/home/settings.ts';
import { exactDuration } from '../../foundation/units.ts';
import { labelsOf } from '../../foundation/wire/cluster-file.ts';
import { type Cluster, consensusOf, kindOf } from '../cluster.ts';
import { bugOf } from '../processes/known-bugs.ts';

export type Settings = { readonly [Name in keyof ClusterConfig]?: ClusterConfig[Name] | undefined };

export const defaults = {
  nodes: 3,
  replication: 3,
  partitions: 64,
  leaders: 'together',
  engine: 'dsys',
  consensus: 'raft',
  deadNodeTimeout: 600_000,
} as const;

/**
 * Flags must match the current cluster. dsys.yaml may also match the cluster as it was created,
 * because nobody updates the file when nodes join or leave.
 */
export function assertSameShape(
  cluster: Cluster,
  asked: Settings & { readonly bug?: string | undefined },
  config: ClusterConfig,
): void {
  const { name, settings, birth } = cluster.file;
  const bug = bugOf(cluster.paths);
  if (asked.bug !== undefined && asked.bug !== bug)
    throw otherSetting(name, { flag: 'bug', value: asked.bug, has: bug ?? 'none', isFlag: true });
  const has = consensusOf(cluster);
  const { consensus = config.consensus ?? has } = asked;
  if (consensus !== has) {
    const isFlag = asked.consensus !== undefined;
    throw otherSetting(name, { flag: 'consensus', value: consensus, has, isFlag });
  }
  const nodes = asked.nodes ?? unlessInitial(config.nodes, birth.members.length);
  if (nodes !== undefined && nodes !== cluster.nodes.length)
    throw wrongSize(cluster, { nodes, isFlag: asked.nodes !== undefined });
  assertHasLabels(cluster, asked.labels ?? {});
  assertHasZones(cluster, asked.zones ?? config.zones ?? [], asked.zones !== undefined);
  assertHasLatency(cluster, asked.latency ?? config.latency, asked.latency !== undefined);
  const initial = birth.settings;
  const {
    replication = unlessInitial(config.replication, initial.replicationFactor),
    deadNodeTimeout = unlessInitial(config.deadNodeTimeout, initial.deadNodeTimeoutMs),
    leaders = unlessInitial(config.leaders, initial.leaders ?? defaults.leaders),
  } = asked;
  const pairs = [
    ['replication', replication, settings.replicationFactor],
    [
      'deadNodeTimeout',
      deadNodeTimeout && timeoutText(deadNodeTimeout),
      timeoutText(settings.deadNodeTimeoutMs),
    ],
    ['partitions', asked.partitions ?? config.partitions, settings.partitions],
    ['leaders', leaders, settings.leaders ?? defaults.leaders],
    ['engine', asked.engine ?? config.engine, cluster.file.etcd ? 'etcd' : 'dsys'],
    [
      'conflicts',
      rulesText(asked.conflicts ?? config.conflicts),
      rulesText(birth.conflicts) ?? 'lww',
    ],
  ] as const;
  for (const [flag, value, has] of pairs) {
    if (value === undefined || value === has) continue;
    throw otherSetting(name, { flag, value, has, isFlag: asked[flag] !== undefined });
  }
}

/** As the flag takes it. */
const timeoutText = (ms: number): string => exactDuration(ms).replaceAll(' ', '');

/** The zones of the first nodes still count after those nodes have left. */
function assertHasZones({ file }: Cluster, wanted: readonly string[], isFlag: boolean): void {
  const { name, members, birth } = file;
  const found = new Set([...birth.members, ...members].flatMap(({ zone }) => zone || []));
  if (wanted.slice(0, birth.members.length).every((zone) => found.has(zone))) return;
  const has = [...found].join() || 'none';
  throw otherSetting(name, { flag: 'zones', value: wanted.join(), has, isFlag });
}

function assertHasLatency({ file }: Cluster, text: string | undefined, isFlag: boolean): void {
  if (text === undefined) return;
  const { latencies = [], members } = file.birth;
  const zones = [...members.map(({ zone }) => zone), ...latencies.flatMap((each) => each.zones)];
  const describe = (each: Latencies) => formatLatencies(linksBetween(each, zones));
  if (latencies.length > 0 && describe(parseLatencies(text, zones)) === describe(latencies)) return;
  const has = formatLatencies(latencies) || 'none';
  throw otherSetting(file.name, { flag: 'latency', value: text, has, isFlag });
}

/** Only new nodes get labels, so a flag with a label that no node has would be lost unnoticed. */
function assertHasLabels({ file }: Cluster, wanted: Labels): void {
  for (const [name, list] of Object.entries(wanted)) {
    const found = new Set(file.members.flatMap((member) => labelsOf(file, member)[name] ?? []));
    if (list.split(',', file.members.length).every((value) => found.has(value))) continue;
    const has = found.size === 0 ? `${name} unset` : `${name}=${[...found].join()}`;
    throw otherSetting(file.name, { flag: 'label', value: `${name}=${list}`, has, isFlag: true });
  }
}

/** Formats conflict rules as --conflicts and dsys.yaml accept them. Equal rules give equal texts. */
function rulesText(rules: ConflictRules | undefined): string | undefined {
  if (rules === undefined) return undefined;
  const entries = Object.entries(rules).filter(
    ([prefix, policy]) => prefix !== '' || policy !== 'lww',
  );
  if (entries.every(([prefix]) => prefix === '')) return rules[''] ?? 'lww';
  return JSON.stringify(Object.fromEntries(entries.sort()));
}

export function unlessInitial<Value>(
  value: Value | undefined,
  initial: Value | undefined,
): Value | undefined {
  return value === initial ? undefined : value;
}

/** What to do if a setting does not match an existing cluster. */
export function keepHint(
  name: string,
  { flag, has, isFlag }: { flag: string; has: string | number; isFlag: boolean },
): Advice {
  if (isFlag) return advice`start it unchanged: ${dsys`up --name ${name}`}`;
  return has === 'none' ? `remove ${flag} from dsys.yaml` : `set ${flag}: ${has} in dsys.yaml`;
}

function wrongSize(
  { file, nodes: names }: Cluster,
  { nodes, isFlag }: { nodes: number; isFlag: boolean },
): DsysError {
  const { name } = file;
  const found = names.length;
  const kind = kindOf({ file });
  const change =
    nodes > found ? dsys`join --count ${nodes - found}` : dsys`leave ${names.slice(nodes).join()}`;
  const resize = can(kind, 'members') ? advice`resize it: ${change}; ` : '';
  const ofEtcd = dsys`up --engine etcd --nodes ${nodes} --name NAME`;
  const another = {
    raft: dsys`up --nodes ${nodes} --name NAME`,
    pbft: dsys`up --consensus pbft --nodes ${nodes} --name NAME`,
    etcd: ofEtcd,
    attached: ofEtcd,
    servers: dsys`run --nodes ${nodes} --name NAME -- SERVER`,
  }[kind];
  return new DsysError({
    code: 'wrong-size',
    message: `cluster ${name} has ${found} ${found === 1 ? 'node' : 'nodes'}, not ${nodes}`,
    hint: [
      advice`${keepHint(name, { flag: 'nodes', has: found, isFlag })}; `,
      advice`${resize}or create another: ${another}`,
    ],
    details: { cluster: name, nodes: found, asked: nodes },
  });
}

function otherSetting(
  name: string,
  setting: {
    readonly flag: string;
    readonly value: string | number;
    readonly has: string | number;
    readonly isFlag: boolean;
  },
): DsysError {
  const { value, has } = setting;
  const flag = setting.flag === 'deadNodeTimeout' ? 'dead-node-timeout' : setting.flag;
  const canChange = ['replication', 'dead-node-timeout', 'leaders'].includes(flag);
  const change = canChange ? advice`change it: ${dsys`configure --${flag} ${value}`}; ` : '';
  return new DsysError({
    code: 'already-exists',
    message: `cluster ${name} already exists with ${flag} ${has}, not ${value}`,
    hint: [
      advice`${keepHint(name, setting)}; `,
      advice`${change}or create another: ${dsys`up --name NAME --${flag} ${value}`}`,
    ],
    details: { cluster: name },
  });
}
