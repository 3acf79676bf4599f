// Decides which active faults can be the cause of an error. The code and the details of the error say which
// parts of which nodes have failed; a fault is blamed only if it acts on one of them, and strongly enough.

import { nodeId } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { DsysError } from '../../foundation/errors.ts';
import { isStreamEffect, type LossRule } from '../../foundation/faults/fault.ts';
import type { ActiveFault } from '../../foundation/faults/file.ts';
import { delayOf, harmfulDelayMs } from '../../foundation/faults/impact.ts';
import { isNetworkEffect, type LiveEffect } from '../../foundation/faults/kinds.ts';
import { healthyLink, linkState } from '../../foundation/faults/links.ts';
import { bytesOf, patternOf } from '../../foundation/wire/key-pattern.ts';
import type { DiskLoss } from './lost-disks.ts';

/**
 * `disk-full`: it has exited because it could not write. `removed`: it has exited because it is no longer a
 * member. `unknown`: the library does not look at processes.
 */
export type ProcessState = 'running' | 'paused' | 'stopped' | 'disk-full' | 'removed' | 'unknown';

export interface ClusterFacts {
  readonly faults: readonly ActiveFault[];
  /** The nodes in cluster.json. */
  readonly nodes: ReadonlyMap<string, ProcessState>;
  readonly diskLoss?: DiskLoss | null;
  /** Set if commands find the cluster only with --name. */
  readonly name?: string | undefined;
}

type Part = 'links' | 'clients' | 'slow disk' | 'full disk' | 'clock';

export interface Symptom {
  readonly parts: readonly Part[];
  /** The nodes that may have caused the error, or null if it can be any node. */
  readonly suspects: readonly string[] | null;
  /** The name of a server that has exited, possibly because it could not reach another one. */
  readonly exited?: unknown;
  /** A node whose join was refused. It is not in cluster.json, but faults would affect its links. */
  readonly joining?: readonly string[];
}

const betweenNodes: readonly Part[] = ['links', 'slow disk', 'full disk'];
const anywhere: readonly Part[] = [...betweenNodes, 'clients'];
/** An operation needs up to this many messages and writes, one after the other. */
const stepsPerOperation = 4;

/** null: the error has nothing to do with faults or with nodes that are down. */
export function symptomOf({ code, details }: DsysError): Symptom | null {
  const named = namesIn(details.nodes ?? details.paused ?? details.node);
  switch (code) {
    case 'unavailable': {
      // Without `replicas`, any part may have failed. With them, a node has responded to the client, so the
      // problem lies between the nodes.
      if (!('replicas' in details))
        return { parts: anywhere, suspects: null, joining: namesIn(details.joining) ?? [] };
      const reachable = namesIn(details.reachable) ?? [];
      const replicas = namesIn(details.replicas);
      // The node reaches enough replicas, but they may not hear it.
      if (details.reason === 'no-leader') return { parts: betweenNodes, suspects: replicas };
      const missing = replicas?.filter((node) => !reachable.includes(node));
      return { parts: betweenNodes, suspects: namesIn(missing) ?? replicas };
    }
    case 'not-at-all':
      return { parts: betweenNodes, suspects: namesIn(details.missing) };
    case 'timeout':
    case 'outcome-unknown':
    case 'lock-lost':
      return { parts: anywhere, suspects: null };
    case 'session-expired':
      return { parts: [...anywhere, 'clock'], suspects: null };
    case 'clock-ahead':
      return { parts: ['clock'], suspects: null };
    case 'overloaded':
      return 'committed' in details ? { parts: ['links', 'slow disk'], suspects: null } : null;
    case 'not-ready':
      if (details.reason === 'not-listening') return null;
      return { parts: anywhere, suspects: 'lastLines' in details ? null : named };
    case 'member-needed':
      return details.reason === 'under-replicated' ? { parts: anywhere, suspects: null } : null;
    case 'not-running':
      if (named === null && details.reason !== 'unreachable') return null;
      return { parts: ['clients', 'full disk'], suspects: named };
    case 'still-running':
      return 'timeoutMs' in details ? { parts: ['slow disk'], suspects: named } : null;
    case 'start-failed':
      // Blame a fault only if a user's server has exited, of which dsys has just the last log lines. A dsys
      // node reports its own reason in `exit`.
      if ('exit' in details || !('lastLines' in details)) return null;
      return { parts: ['links', 'clients'], suspects: null, exited: details.node };
    default:
      return null;
  }
}

/** Converts an error detail to a list of node names, or null if it contains none. */
export function namesIn(detail: unknown): readonly string[] | null {
  const names = [detail].flat().filter((each) => typeof each === 'string');
  return names.length === 0 ? null : names;
}

export function faultsBehind(error: DsysError, facts: ClusterFacts): readonly ActiveFault[] {
  const symptom = symptomOf(error);
  if (symptom === null) return [];
  return facts.faults.filter(({ effect }) => canCause(effect, { error, symptom, facts }));
}

interface Incident {
  readonly error: DsysError;
  readonly symptom: Symptom;
  readonly facts: ClusterFacts;
}

function canCause(effect: LiveEffect, incident: Incident): boolean {
  const { error, symptom, facts } = incident;
  const isAt = (part: Part, node: string): boolean =>
    symptom.parts.includes(part) && isSuspect(node, incident) && runs(node, incident);
  const { timeoutMs } = error.details;
  const share = typeof timeoutMs === 'number' ? timeoutMs / stepsPerOperation : harmfulDelayMs;
  // A delay counts if it takes a large share of the timeout. `harmfulDelayMs` counts whatever the timeout is,
  // because such a delay can cause elections.
  const isLong = delayOf(effect) >= Math.min(share, harmfulDelayMs);
  switch (effect.kind) {
    case 'skew':
      return isAt('clock', effect.node) && Math.abs(effect.ms) >= skewMsMin(error);
    case 'disk-full': {
      const hasExited = ['disk-full', 'unknown'].includes(facts.nodes.get(effect.node) ?? '');
      // A full disk makes a node exit, but a node that is still running may be affected too.
      const isAffected = hasExited || runs(effect.node, incident);
      return symptom.parts.includes('full disk') && isSuspect(effect.node, incident) && isAffected;
    }
    case 'disk-slow':
      return isAt('slow disk', effect.node) && isLong;
    case 'clients':
      return isAt('clients', effect.node) && delayOf(effect) >= share;
    case 'lose':
      return symptom.parts.includes('clients') && matches(effect, error);
    default: {
      const liesToClients =
        effect.kind === 'corrupt' && ['silent', 'wrong-value'].includes(effect.how);
      // Any client notices a silent node. Only a PBFT client notices a wrong value, and its error then has
      // the detail `answered`.
      const isNoticed = liesToClients && (effect.how === 'silent' || 'answered' in error.details);
      if (isNoticed && isAt('clients', effect.node)) return true;
      return symptom.parts.includes('links') && isLong && disturbsSuspect(effect, incident);
    }
  }
}

/**
 * The smallest clock skew that can cause this error. `clock-ahead` needs a skew of weeks. Other errors need
 * an hour, which is the time after which sessions expire.
 */
function skewMsMin({ code }: DsysError): number {
  return code === 'clock-ahead' ? limits.issuedAheadMsMax : 3_600_000;
}

function isSuspect(node: string, { symptom }: Incident): boolean {
  return symptom.suspects?.includes(node) ?? true;
}

function runs(node: string, { symptom, facts }: Incident): boolean {
  if (node === symptom.exited || symptom.joining?.includes(node)) return true;
  return ['running', 'unknown'].includes(facts.nodes.get(node) ?? '');
}

/**
 * True if the fault affects a link between a suspect and another running node. Links to stopped nodes carry
 * nothing anyway.
 */
function disturbsSuspect(effect: LiveEffect, incident: Incident): boolean {
  if (!isNetworkEffect(effect)) return false;
  const nodes = [...incident.facts.nodes.keys(), ...(incident.symptom.joining ?? [])];
  const running = nodes.filter((node) => runs(node, incident));
  const disturbs = (from: string, to: string): boolean =>
    linkState([effect], { from: nodeId(from), to: nodeId(to) }) !== healthyLink;
  return running
    .filter((node) => isSuspect(node, incident))
    .some((node) =>
      running.some((peer) => peer !== node && (disturbs(node, peer) || disturbs(peer, node))),
    );
}

function matches(rule: LossRule, { code, details }: DsysError): boolean {
  if (isStreamEffect(rule)) return true;
  const { operation, key } = details;
  if (!['timeout', 'outcome-unknown'].includes(code) || typeof operation !== 'string') return false;
  const isMeant =
    rule.operation === null
      ? ['put', 'del', 'incr', 'transaction'].includes(operation)
      : rule.operation === operation || operation === 'transaction';
  return isMeant && (typeof key !== 'string' || patternOf(bytesOf(rule.key)).matches(bytesOf(key)));
}
