// Starts and ends the faults of a running cluster. A command changes faults.json, tells the nodes, and
// returns when every running node has confirmed it. If the command is killed in between, the nodes read
// the file by themselves, and `dsys heal` still ends the fault.

import { mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { NodeId } from '../../core/model/ids.ts';
import {
  can,
  capabilityFor,
  expectCapability,
  unsupported,
} from '../../database/client/capabilities.ts';
import { readTextIfAny, writeFileWhole } from '../../foundation/atomic-files.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { describeEffect } from '../../foundation/faults/description.ts';
import { isStreamEffect, type LossRule } from '../../foundation/faults/fault.ts';
import {
  type ActiveFault,
  digestOf,
  faultsMax,
  formatFaultFile,
  isActive,
  parseFaultFile,
  tallyFileOf,
} from '../../foundation/faults/file.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { ifPossible, succeeds } from '../../foundation/if-possible.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import { type Cluster, kindOf } from '../cluster.ts';
import { recordEvent } from '../events.ts';
import { withFaultsLock } from '../lock-files.ts';
import { liveProcess, signalProcess } from '../processes/node-process.ts';
import { readSeenFaults, recordedProcess } from '../processes/processes.ts';
import { hasProxy, proxyName, restartLostProxy } from '../processes/proxy-process.ts';
import { redisGateway } from '../processes/sidecar.ts';
import { waitUntil } from '../wait-until.ts';

const pollMs = 5;
/** A running node responds within milliseconds; more on a very busy machine. */
const confirmMsMax = 10_000;

/** The active faults, oldest first. Throws `config-invalid` if the file is damaged. */
export function activeFaults({ paths }: Pick<Cluster, 'paths'>): readonly ActiveFault[] {
  const now = wallMs();
  return parseFaultFile(readTextIfAny(paths.faults), paths.faults).filter((fault) =>
    isActive(fault, now),
  );
}

/** Are any faults active? A damaged faults.json counts as yes. */
export function hasFaults(cluster: Pick<Cluster, 'paths'>): boolean {
  return !hasReadableFaults(cluster) || activeFaults(cluster).length > 0;
}

function hasReadableFaults(cluster: Pick<Cluster, 'paths'>): boolean {
  return succeeds(() => activeFaults(cluster));
}

interface StartedFaults {
  readonly started: readonly ActiveFault[];
  /** The earlier faults that were replaced, because they had the same kind and target. */
  readonly replaced: readonly ActiveFault[];
}

/** Starts faults. Each replaces any active fault with the same kind and target. */
export async function startFaults(
  cluster: Cluster,
  effects: readonly LiveEffect[],
  forMs: number | null,
): Promise<StartedFaults> {
  for (const effect of effects) {
    expectFault(cluster, effect.kind);
    if (isStreamEffect(effect)) expectStreams(cluster, effect);
    if (effect.kind === 'clients' && effect.first !== null && effect.node !== redisGateway)
      expectCapability(kindOf(cluster), 'counted faults');
    if (effect.kind === 'lose') startTally(cluster, effect);
  }
  const result = await withFaultsLock(cluster.paths, async () => {
    const active = activeFaults(cluster);
    const since = wallMs();
    const expires = forMs === null ? null : since + forMs;
    const last = Math.max(0, ...active.map(({ id }) => Number(id.slice(1))));
    const started = effects.map((effect, at) => ({
      id: `f${last + at + 1}`,
      since,
      expires,
      effect,
    }));
    const isReplaced = (fault: ActiveFault) =>
      effects.some((effect) => placeOf(cluster, effect) === placeOf(cluster, fault.effect));
    const kept = active.filter((fault) => !isReplaced(fault));
    if (kept.length + started.length > faultsMax) throw tooMany();
    writeFaults(cluster, [...kept, ...started]);
    return { started, replaced: active.filter(isReplaced) };
  });
  recordEnd(cluster, result.replaced);
  for (const { id, effect, expires } of result.started) {
    recordEvent(cluster.paths, { kind: 'fault', detail: { id, ...effect, expires } });
  }
  await confirmFaults(cluster);
  return result;
}

function expectStreams(cluster: Cluster, effect: LiveEffect): void {
  expectCapability(kindOf(cluster), 'stream faults');
  if (targetsOf(effect).includes(redisGateway))
    throw unsupported(
      kindOf(cluster),
      'faults of byte streams at its Redis gateway, which has no proxy',
      `name a node, such as ${cluster.nodes[0]}`,
    );
}

function startTally({ paths }: Cluster, rule: LossRule): void {
  const path = join(paths.root, tallyFileOf(rule));
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  writeFileWhole(path, '');
}

/** How many operations the rule has hit so far. */
export function lostBy({ paths }: Pick<Cluster, 'paths'>, rule: LossRule): number {
  const lines = readTextIfAny(join(paths.root, tallyFileOf(rule)))?.match(/.+/g);
  return Math.min(rule.times, new Set(lines).size);
}

/**
 * Returns a warning for each loss rule that has matched nothing, including expired ones. Active rules that
 * search for a text are left to fault-warnings.ts. If `id` is given, only that rule is checked.
 */
export function unmatchedRules(
  { paths }: Pick<Cluster, 'paths'>,
  id: string | null = null,
): string[] {
  if (!hasReadableFaults({ paths })) return [];
  return parseFaultFile(readTextIfAny(paths.faults), paths.faults)
    .filter((fault) => fault.id === (id ?? fault.id))
    .filter((fault) => !isStreamEffect(fault.effect) || !isActive(fault, wallMs()))
    .filter(({ effect }) => effect.kind === 'lose' && lostBy({ paths }, effect) === 0)
    .map((fault) => `no operation has matched ${fault.id} ${describeEffect(fault.effect)}`);
}

/** Throws `unsupported` if the cluster does not support this kind of fault. */
export function expectFault(cluster: Cluster, fault: string): void {
  const capability = capabilityFor(fault);
  if (capability === 'inner faults') expectCapability(kindOf(cluster), 'network faults');
  expectCapability(kindOf(cluster), capability);
}

/** Ends one fault, or all of them. Works even if the file is damaged or the disk is full. */
export async function endFaults(
  cluster: Cluster,
  id: string | null,
): Promise<readonly ActiveFault[]> {
  const ended = id === null ? await endAll(cluster) : await endOne(cluster, id);
  recordEnd(cluster, ended);
  await confirmFaults(cluster);
  return ended;
}

/** Removes a departed node from all faults. Otherwise a later node with the same name would inherit them. */
export async function endFaultsOf(cluster: Cluster, node: string): Promise<void> {
  const isNamed = ({ effect }: ActiveFault) => effectWithout(effect, node) !== effect;
  if (!faultsIfReadable(cluster).some(isNamed)) return;
  const ended = await withFaultsLock(cluster.paths, async () => {
    const active = faultsIfReadable(cluster);
    const kept = active.flatMap((fault) => {
      const effect = effectWithout(fault.effect, node);
      return effect === null ? [] : [{ ...fault, effect }];
    });
    writeFaults(cluster, kept);
    return active.filter(({ id }) => kept.every((fault) => fault.id !== id));
  });
  recordEnd(cluster, ended);
  await confirmFaults(cluster);
}

/**
 * Returns the effect without the node: null if nothing is left, or the same object if it does not name the
 * node.
 */
export function effectWithout(effect: LiveEffect, node: string): LiveEffect | null {
  if ('node' in effect) return effect.node === node ? null : effect;
  const others = (nodes: readonly NodeId[]) => nodes.filter((each) => each !== node);
  if (!targetsOf(effect).includes(node)) return effect;
  if (effect.kind === 'lose')
    return effect.nodes.length === 1 ? null : { ...effect, nodes: others(effect.nodes) };
  if (effect.kind === 'partition') {
    const groups = effect.groups.map(others);
    const isOver = groups.flat().length === 0 || (effect.oneWay && groups[0]?.length === 0);
    return isOver ? null : { ...effect, groups: groups.filter((group) => group.length > 0) };
  }
  const { from, to } = effect;
  const left = others(from);
  const right = others(to);
  // An empty `to` means all other nodes.
  const isOver = left.length === 0 || (to.length > 0 && right.length === 0);
  return isOver ? null : { ...effect, from: left, to: right };
}

function recordEnd({ paths }: Cluster, ended: readonly ActiveFault[]): void {
  if (ended.length === 0) return;
  recordEvent(paths, { kind: 'heal', detail: { faults: ended.map((fault) => fault.id) } });
}

async function endAll(cluster: Cluster): Promise<readonly ActiveFault[]> {
  const { faults } = cluster.paths;
  const remove = (): readonly ActiveFault[] => {
    const ended = faultsIfReadable(cluster);
    rmSync(faults, { force: true });
    return ended;
  };
  // On a full disk the lock cannot be created, so remove the faults without it.
  return withFaultsLock(cluster.paths, async () => remove()).catch(remove);
}

/**
 * Writes faults.json. It is parsed first, to reject what the nodes could not read, such as a delay of a
 * year.
 */
function writeFaults({ paths }: Cluster, faults: readonly ActiveFault[]): void {
  const text = formatFaultFile(faults);
  parseFaultFile(text, paths.faults);
  writeFileWhole(paths.faults, text);
}

function endOne(cluster: Cluster, id: string): Promise<readonly ActiveFault[]> {
  return withFaultsLock(cluster.paths, async () => {
    const active = activeFaults(cluster);
    const kept = active.filter((fault) => fault.id !== id);
    if (kept.length === active.length) throw notFound(id, active);
    writeFaults(cluster, kept);
    return active.filter((fault) => fault.id === id);
  });
}

export function faultsIfReadable(cluster: Pick<Cluster, 'paths'>): readonly ActiveFault[] {
  return ifPossible(() => activeFaults(cluster)) ?? [];
}

/**
 * Signals to the nodes that the file has changed, and waits until all running nodes have read it. A paused
 * node gets the signal when it resumes. If the cluster has a proxy, the proxy confirms for all nodes.
 */
export async function confirmFaults(cluster: Cluster, members = cluster.nodes): Promise<void> {
  if (!can(kindOf(cluster), 'network faults')) return;
  await restartLostProxy(cluster);
  const nodes = [...(hasProxy(cluster) ? [proxyName] : members), redisGateway];
  for (const node of nodes) {
    const record = liveProcess(cluster.paths, node);
    if (record !== null && readSeenFaults(nodePaths(cluster.paths, node), record) !== null)
      signalProcess(record, 'SIGUSR2');
  }
  const waiting = (): readonly string[] => nodes.filter((node) => !hasConfirmed(cluster, node));
  const ask = (): true | null => waiting().length === 0 || null;
  if ((await waitUntil({ ask, everyMs: pollMs, timeoutMs: confirmMsMax })) === null)
    throw unconfirmed(waiting());
}

/**
 * Has the node read the current faults.json? A stopped or paused node counts as yes, because it reads the
 * file as soon as it starts or resumes.
 */
function hasConfirmed(cluster: Cluster, node: string): boolean {
  const record = liveProcess(cluster.paths, node);
  if (record === null || recordedProcess(record).condition !== 'running') return true;
  return (
    readSeenFaults(nodePaths(cluster.paths, node), record) ===
    digestOf(readTextIfAny(cluster.paths.faults))
  );
}

/**
 * Returns a key that is equal for faults that replace each other. All splits have the same key, so only one
 * split is active at a time.
 */
function placeOf(cluster: Cluster, effect: LiveEffect): string {
  if (effect.kind === 'partition') return effect.kind;
  if (effect.kind === 'lose') {
    const { nodes, key, operation, before, containing, links } = effect;
    return JSON.stringify([nodes, key, operation, before, containing, links]);
  }
  // Include the names of the fault's limits in the key. For example, a bandwidth limit then does not replace
  // a fault that slices the data, and the proxy applies both.
  const { direction, connections, ...amounts } = ('stream' in effect && effect.stream) || {};
  const variant = Object.keys(amounts).sort();
  if (effect.kind === 'clients' && effect.node !== redisGateway && hasProxy(cluster))
    return JSON.stringify([effect.node, effect.how, direction ?? 'requests', variant]);
  if ('node' in effect) return `${effect.kind} ${effect.node}`;
  const { kind, from, to, oneWay } = effect;
  const message = kind === 'drop' ? effect.message : '';
  return JSON.stringify([kind, message, from, to, oneWay, variant]);
}

function notFound(id: string, active: readonly ActiveFault[]): DsysError {
  const ids = active.map((fault) => fault.id).join(', ');
  return new DsysError({
    code: 'fault-not-found',
    message: `there is no fault ${id}; ${ids === '' ? 'no fault is active' : `active: ${ids}`}`,
    hint: advice`${dsys`faults`} lists them; ${dsys`heal`} ends all`,
    details: { id },
  });
}

function tooMany(): DsysError {
  return new DsysError({
    code: 'overloaded',
    message: `there can be at most ${faultsMax} faults at a time`,
    hint: advice`end some of them: ${dsys`heal`}`,
  });
}

function unconfirmed(nodes: readonly string[]): DsysError {
  const names = nodes.join(', ');
  return new DsysError({
    code: 'not-ready',
    message: `${names} did not confirm the change of faults within ${formatDuration(confirmMsMax)}`,
    hint: [
      'it is stored, but may not be in effect there; ',
      advice`restart the node: ${dsys`restart ${nodes.includes(proxyName) ? 'all' : nodes.slice(0, 1)}`}`,
    ],
    details: { nodes },
  });
}

// Active faults as the JSON output shows them.

/** An active fault in JSON output. It also contains the fields of the effect. */
export interface FaultReport {
  readonly id: string;
  readonly kind: string;
  /** A readable description, for example `slow node1 100 ms`. */
  readonly summary: string;
  /** The affected nodes. */
  readonly targets: readonly string[];
  /** ISO 8601. */
  readonly since: string;
  readonly expires: string | null;
  /** For a rule of `dsys clients lose`: how many operations it has hit. */
  readonly lost?: number;
}

export function countedFaultReport(
  cluster: Pick<Cluster, 'paths'>,
  fault: ActiveFault,
): FaultReport {
  const { effect } = fault;
  return {
    ...faultReport(fault),
    ...(effect.kind === 'lose' && { lost: lostBy(cluster, effect) }),
  };
}

export function faultReport({ id, since, expires, effect }: ActiveFault): FaultReport {
  return {
    id,
    ...effect,
    summary: describeEffect(effect),
    targets: targetsOf(effect),
    since: new Date(since).toISOString(),
    expires: expires === null ? null : new Date(expires).toISOString(),
  };
}

function targetsOf(effect: LiveEffect): readonly string[] {
  if ('node' in effect) return [effect.node];
  if (effect.kind === 'lose') return effect.nodes;
  const nodes = effect.kind === 'partition' ? effect.groups.flat() : [...effect.from, ...effect.to];
  return [...new Set<string>(nodes)];
}
