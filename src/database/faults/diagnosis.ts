// Corrects the hint of an error with what is known about the cluster. The code that fails sees only that a
// node does not respond, and suggests starting it. This file adds the faults that can be the cause, and
// removes suggestions to start a node that is running, was removed or has lost its disk.

import { type Advice, advice, type Command, DsysError, dsys } from '../../foundation/errors.ts';
import { describeEffect } from '../../foundation/faults/description.ts';
import type { ActiveFault } from '../../foundation/faults/file.ts';
import { type ClusterFacts, faultsBehind, namesIn, type ProcessState, symptomOf } from './blame.ts';
import { canReplaceNodes, lostQuorumAdvice, replacementSteps } from './lost-disks.ts';

const namedMax = 5;

/**
 * Returns the error with a corrected hint, or `cause` itself. Calls `readFacts` only for errors that a
 * fault or a lost disk can cause.
 */
export function diagnose(cause: unknown, readFacts: () => ClusterFacts): unknown {
  if (!(cause instanceof DsysError) || 'faults' in cause.details) return cause;
  const symptom = symptomOf(cause);
  const needsNewDisk =
    (cause.code === 'storage-wiped' && 'node' in cause.details) ||
    contains(cause.advice, ({ dsys: [verb] }) => verb === 'replace');
  if (symptom === null && !needsNewDisk) return cause;
  const facts = readFacts();
  const lostQuorum =
    facts.diskLoss && lostQuorumAdvice(facts.diskLoss, namesIn(cause.details.replicas));
  if (lostQuorum) return withHint(cause, () => lostQuorum);
  if (needsNewDisk && facts.diskLoss && !canReplaceNodes(facts.diskLoss))
    return withHint(cause, () => inOrder(nodeSteps(facts)));
  // An empty list of nodes means that cluster.json could not be read.
  if (symptom === null || facts.nodes.size === 0) return cause;
  const faults = faultsBehind(cause, facts);
  const isWrong = (command: Command) => isWrongStart(command, facts, faults.length > 0);
  if (faults.length === 0 && !contains(cause.advice, isWrong)) return cause;
  const blame = faults.length === 0 ? [] : [blameAdvice(faults, facts)];
  const suspects = symptom.suspects?.filter((node) => facts.nodes.has(node));
  const steps = nodeSteps(facts, suspects);
  const correct = (hint: Advice): Advice => {
    if (cause.code === 'not-running' && !contains(hint, () => true))
      return inOrder([...blame, ...steps]);
    if (!contains(hint, isWrong)) return inOrder([...blame, ...(hint === '' ? [] : [hint])]);
    const remedies = [...blame, ...steps];
    const fallback = advice`see ${onCluster(dsys`status`, facts)}`;
    return replaceClause(hint, isWrong, remedies.length > 0 ? inOrder(remedies) : fallback);
  };
  return withHint(cause, correct, faults);
}

function withHint(
  cause: DsysError,
  correct: (hint: Advice) => Advice,
  faults: readonly ActiveFault[] = [],
): DsysError {
  const { libraryWording, details } = cause;
  const { hint: libraryHint } = libraryWording;
  return cause.with({
    hint: correct(cause.advice),
    libraryWording: { ...libraryWording, ...(libraryHint && { hint: correct(libraryHint) }) },
    details: faults.length === 0 ? details : { ...details, faults: faults.map(({ id }) => id) },
    cause: cause.cause,
  });
}

function blameAdvice(faults: readonly ActiveFault[], facts: ClusterFacts): Advice {
  const named = faults
    .slice(0, namedMax)
    .map(({ id, effect }) => `${id} (${describeEffect(effect)})`);
  const more = faults.length > namedMax ? ` and ${faults.length - namedMax} more` : '';
  const [noun, pronoun] = faults.length === 1 ? ['fault', 'it'] : ['faults', 'them'];
  const ids = faults.map(({ id }) => id);
  const isAll = ids.length > 1 && (ids.length === facts.faults.length || ids.length > namedMax);
  const commands = isAll ? [dsys`heal`] : ids.map((id) => dsys`heal ${id}`);
  const heal = commands.flatMap((command) => [', ', onCluster(command, facts)]).slice(1);
  return advice`the ${noun} ${named.join(', ')}${more} may be the cause; end ${pronoun}: ${heal}`;
}

/** How to end all of the active faults; there must be at least one. */
export function healAdvice(ids: readonly string[], facts: Pick<ClusterFacts, 'name'>): Advice {
  return ids.length === 1
    ? advice`end the fault: ${onCluster(dsys`heal ${ids}`, facts)}`
    : advice`end the faults: ${onCluster(dsys`heal`, facts)}`;
}

/** How to bring back those of the nodes that are paused or down. */
export function nodeSteps(
  facts: Omit<ClusterFacts, 'faults'>,
  among: readonly string[] = [...facts.nodes.keys()],
): Advice[] {
  const { diskLoss } = facts;
  if (!diskLoss) return processSteps(facts, among);
  const lostQuorum = lostQuorumAdvice(diskLoss, null);
  if (lostQuorum !== null) return [lostQuorum];
  // The steps for a lost disk need a quorum, so the nodes outside `among` matter too.
  const intact = [...facts.nodes.keys()].filter((node) => !diskLoss.lost.includes(node));
  return [...processSteps(facts, intact), ...replacementSteps(diskLoss)];
}

function processSteps(
  facts: Pick<ClusterFacts, 'nodes' | 'name'>,
  among: readonly string[],
): Advice[] {
  const nodesThatAre = (...states: readonly ProcessState[]): readonly string[] =>
    among.filter((node) => states.some((state) => state === facts.nodes.get(node)));
  const step = (verb: string, state: string, nodes: readonly string[]): Advice[] => {
    if (nodes.length === 0) return [];
    const command = onCluster(dsys`${verb} ${nodes.join(',')}`, facts);
    return [advice`${verb} the ${state} ${nodes.length === 1 ? 'node' : 'nodes'}: ${command}`];
  };
  const down = nodesThatAre('stopped', 'disk-full');
  if (down.length > 0 && down.length === facts.nodes.size)
    return [advice`start the cluster: ${onCluster(dsys`up`, facts)}`];
  const unknown = advice`if a node is down, start it: ${onCluster(dsys`start all`, facts)}`;
  return [
    ...step('resume', 'paused', nodesThatAre('paused')),
    ...step('start', 'stopped', down),
    ...(nodesThatAre('unknown').length > 0 ? [unknown] : []),
  ];
}

export function onCluster(command: Command, { name }: Pick<ClusterFacts, 'name'>): Command {
  return name === undefined ? command : { dsys: [...command.dsys, '--name', name] };
}

/**
 * True if the command would start a node that is not down, or that has lost its disk. If a fault explains the
 * error (`isExplained`), a node in an unknown state is assumed to be running.
 */
function isWrongStart(
  { dsys: words }: Command,
  facts: ClusterFacts,
  isExplained: boolean,
): boolean {
  const [verb, target] = words;
  const mayBeDown = (state: ProcessState | undefined): boolean =>
    state === 'stopped' || state === 'disk-full' || (state === 'unknown' && !isExplained);
  const states = [...facts.nodes.values()];
  const lost = facts.diskLoss?.lost ?? [];
  if (verb === 'up' && target === undefined)
    return lost.length > 0 || !states.every((state) => mayBeDown(state) || state === 'removed');
  if (verb !== 'start' || target === undefined) return false;
  if (target === 'all') return lost.length > 0 || !states.some(mayBeDown);
  return !target
    .split(',')
    .every((node) => mayBeDown(facts.nodes.get(node)) && !lost.includes(node));
}

function isCommand(piece: Advice): piece is Command {
  return typeof piece !== 'string' && 'dsys' in piece;
}

function contains(hint: Advice, isMeant: (command: Command) => boolean): boolean {
  if (typeof hint === 'string') return false;
  return isCommand(hint) ? isMeant(hint) : hint.some((piece) => contains(piece, isMeant));
}

/** Replaces the `advice` template that contains a matching command. The text around it is kept. */
function replaceClause(hint: Advice, isMeant: (command: Command) => boolean, by: Advice): Advice {
  if (typeof hint === 'string' || isCommand(hint) || !contains(hint, isMeant)) return hint;
  if (hint.some((piece) => isCommand(piece) && isMeant(piece))) return by;
  return hint.map((piece) => replaceClause(piece, isMeant, by));
}

export function inOrder(steps: readonly Advice[]): Advice {
  return steps.flatMap((step) => ['; ', step]).slice(1);
}
