// The steps of a scenario that look at the cluster itself: who runs, who leads in which term, where a key
// lives, and what moves when a node joins.

import type { GroupStatus } from '../../core/model/status.ts';
import {
  answering,
  controlStatuses,
  placementOf,
  placeOf,
  type Stage,
} from '../system-under-test.ts';
import type { Cast } from './bindings.ts';
import type { Finding, Step, StepOf } from './scenario.ts';

export async function survey(step: StepOf<'survey'>, stage: Stage, cast: Cast): Promise<Finding> {
  const { verb, subject } = step;
  switch (verb) {
    case 'count':
      return count(subject, stage);
    case 'role':
    case 'term': {
      const node = await cast.node(subject);
      const status = (await controlStatuses(stage)).get(node);
      const asked = `${verb} of ${node}`;
      if (status === undefined) return { asked, found: 'down', isUndecided: true, isFailure: true };
      if (verb === 'term') return { asked, ...termOf(step, status, cast) };
      return { asked, found: status.role === 'pre-candidate' ? 'candidate' : status.role };
    }
    case 'replicas': {
      const { partition, replicas } = await placeOf(stage, subject);
      const shown = `partition ${partition}, on ${replicas.join(' ')}`;
      return { asked: `replicas of ${subject}`, found: String(replicas.length), shown };
    }
    case 'join':
      return join(subject, stage);
  }
}

async function count(what: string, stage: Stage): Promise<Finding> {
  if (what === 'members') return { asked: 'members', found: String(stage.nodes.length) };
  const { length } = await answering(stage);
  const isUndecided = length < stage.nodes.length;
  return { asked: 'running nodes', found: String(length), isUndecided };
}

/** How many elections were needed differs from run to run, so scenarios compare terms. */
function termOf(step: Step, { term }: GroupStatus, cast: Cast): Omit<Finding, 'asked'> {
  const { since } = step.options;
  const before = since === undefined ? null : Number(cast.recall(since));
  cast.remember(step, String(term));
  if (before === null) return { found: String(term) };
  const found = term === before ? 'same' : term > before ? 'higher' : 'lower';
  return { found, shown: String(term) };
}

/** Finds the share of all replicas that moved, such as `25%`. */
async function join(node: string, stage: Stage): Promise<Finding> {
  const before = await placementOf(stage);
  await stage.join(node);
  const after = await placementOf(stage);
  const moved = after.flatMap((nodes, at) => nodes.filter((each) => !before[at]?.includes(each)));
  const all = after.flat().length;
  const receivers = [...new Set(moved)].sort().join(' ') || 'it';
  return {
    asked: `join ${node}`,
    found: `${Math.round((100 * moved.length) / all)}%`,
    shown: `${moved.length} of ${all} replicas moved to ${receivers}`,
  };
}
