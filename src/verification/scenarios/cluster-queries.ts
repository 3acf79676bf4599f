// The steps of a scenario that look at the cluster itself: who runs, who leads in which term, where a key
// lives, and what moves when a node joins.

import type { GroupStatus } from '../../core/model/status.ts';
import {
  type Adapted,
  controlStatuses,
  placementOf,
  placeOf,
  respondingNodes,
  type StoreUnderTest,
  type SystemUnderTest,
  storeOf,
} from '../system-under-test.ts';
import type { Bindings } from './bindings.ts';
import type { Step, StepOf, StepResult } from './scenario.ts';

export async function queryCluster(
  step: StepOf<'survey'>,
  system: SystemUnderTest,
  bindings: Bindings,
): Promise<StepResult> {
  const { verb, subject } = step;
  switch (verb) {
    case 'count':
      return count(subject, system);
    case 'role':
    case 'term': {
      const node = await bindings.node(subject);
      const asked = `${verb} of ${node}`;
      if (system.adapter !== undefined)
        return { asked, ...(await serverRole(system.adapter, node)) };
      const status = (await controlStatuses(system)).get(node);
      if (status === undefined) return { asked, found: 'down', isUndecided: true, isFailure: true };
      if (verb === 'term') return { asked, ...termOf(step, status, bindings) };
      return { asked, found: status.role === 'pre-candidate' ? 'candidate' : status.role };
    }
    case 'replicas': {
      const { partition, replicas } = await placeOf(storeOf(system), subject);
      const shown = `partition ${partition}, on ${replicas.join(' ')}`;
      return { asked: `replicas of ${subject}`, found: String(replicas.length), shown };
    }
    case 'join':
      return join(subject, storeOf(system));
  }
}

async function serverRole(adapter: Adapted, node: string): Promise<Omit<StepResult, 'asked'>> {
  if ((await adapter.leaders()).includes(node)) return { found: 'leader' };
  if ((await adapter.followers()).includes(node)) return { found: 'follower' };
  return { found: 'down', isUndecided: true, isFailure: true };
}

async function count(what: string, system: SystemUnderTest): Promise<StepResult> {
  if (what === 'members') return { asked: 'members', found: String(system.nodes.length) };
  const { length } = await respondingNodes(system);
  const isUndecided = length < system.nodes.length;
  return { asked: 'running nodes', found: String(length), isUndecided };
}

/**
 * Implements the step `term`. The number of elections differs between runs, so scenarios compare terms
 * instead of naming them.
 */
function termOf(step: Step, { term }: GroupStatus, bindings: Bindings): Omit<StepResult, 'asked'> {
  const { since } = step.options;
  const before = since === undefined ? null : Number(bindings.recall(since));
  bindings.remember(step, String(term));
  if (before === null) return { found: String(term) };
  const found = term === before ? 'same' : term > before ? 'higher' : 'lower';
  return { found, shown: String(term) };
}

/** Adds a node, and reports the share of all replicas that moved, such as `25%`. */
async function join(node: string, system: StoreUnderTest): Promise<StepResult> {
  const before = await placementOf(system);
  await system.join(node);
  const after = await placementOf(system);
  const moved = after.flatMap((nodes, at) => nodes.filter((each) => !before[at]?.includes(each)));
  const all = after.flat().length;
  const receivers = [...new Set(moved)].sort().join(' ') || 'it';
  return {
    asked: `join ${node}`,
    found: `${Math.round((100 * moved.length) / all)}%`,
    shown: `${moved.length} of ${all} replicas moved to ${receivers}`,
  };
}
