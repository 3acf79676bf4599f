// Describes a timeline in plain sentences, with causes: `node3 was elected leader in term 4, because node1
// was killed`. Events that are too frequent or unimportant get no sentence.

import { byNumber } from '../core/model/ids.ts';
import type {
  EntryEvent,
  MessageEvent,
  OperationEvent,
  RoleEvent,
} from '../database/events/node-events.ts';
import { describeEffect, scopeOf } from '../foundation/faults/description.ts';
import type { Effect } from '../foundation/faults/fault.ts';
import type { ClusterState } from './cluster-state.ts';
import type {
  ConditionEvent,
  FaultEvent,
  GatewayEvent,
  NodeCondition,
  TimelineEvent,
} from './event.ts';
import type { StepEvent } from './program-events.ts';
import { fieldOf, type StateEvent } from './program-events.ts';

/** Events with the same topic become one sentence: `node1 and node3 believe that node2 is dead`. */
interface Statement {
  readonly topic: string;
  /**
   * What the sentence is about, such as a node's condition. Sentences about the same thing, such as
   * "killed" and "started", must keep their order.
   */
  readonly state: string;
  readonly item: string;
  readonly compose: (items: readonly string[]) => string;
}

export interface EventLine {
  /** When the first of its events happened. */
  readonly t: number;
  readonly text: string;
  /** The first of its events. */
  readonly event: TimelineEvent;
}

/**
 * The sentence for an event, or null if it is not worth reporting. `before` is the state just before the
 * event.
 */
export function sentenceOf(event: TimelineEvent, before: ClusterState): string | null {
  const told = toStatement(event, before);
  return told === null ? null : told.compose([told.item]);
}

interface Open extends Statement {
  readonly line: { t: number; text: string; event: TimelineEvent };
  readonly items: string[];
}

const togetherMs = 500;
const openMax = 32;

/** Formats a sequence of events, and merges related ones into one sentence. */
export class EventFormatter {
  #open: Open[] = [];

  /** Returns a new line, or null if the event is not worth reporting or was merged into an earlier line. */
  describe(event: TimelineEvent, before: ClusterState): EventLine | null {
    const told = toStatement(event, before);
    if (told === null) return null;
    this.#open = this.#open.filter(({ line }) => event.t < line.t + togetherMs);
    const at = this.#open.findLastIndex(({ topic }) => topic === told.topic);
    const open = this.#open[at];
    const since = this.#open.slice(at + 1);
    if (open === undefined || since.some((other) => mustComeAfter(other, told))) {
      const line = { t: event.t, text: told.compose([told.item]), event };
      this.#open = [...this.#open.slice(1 - openMax), { ...told, line, items: [told.item] }];
      return line;
    }
    if (!open.items.includes(told.item)) open.items.push(told.item);
    open.items.sort(byNumber);
    open.line.text = told.compose(open.items);
    return null;
  }
}

/**
 * True if the new statement `told` must be printed after this open sentence. Merging `told` into an earlier
 * sentence would then show the events in the wrong order.
 */
function mustComeAfter({ state, item, items, line }: Open, told: Statement): boolean {
  if (told.state !== 'condition') return state === told.state && items.includes(told.item);
  const isElection = line.event.kind === 'role' && item === '';
  return state === 'condition' || isElection;
}

function toStatement(event: TimelineEvent, before: ClusterState): Statement | null {
  switch (event.kind) {
    case 'condition':
      return describeCondition(event, before);
    case 'role':
      if (event.group > 0)
        return before.isPbft || before.isEtcd ? null : describePartitionRole(event, before);
      return before.isPbft ? describeViewChange(event, before) : describeControlRole(event, before);
    case 'belief': {
      const { node, peer, belief } = event;
      const words = beliefWords[belief];
      const wasAlive = (before.nodes.get(node)?.beliefs.get(peer) ?? 'alive') === 'alive';
      if (words === undefined || (belief === 'alive' && wasAlive)) return null;
      const compose = (nodes: readonly string[]): string =>
        `${listOf(nodes)} ${nodes.length === 1 ? 'believes' : 'believe'} that ${peer} ${words}`;
      return { topic: `belief ${peer} ${belief}`, state: `belief ${peer}`, item: node, compose };
    }
    case 'conflict': {
      const text = `Partition ${event.group} merged concurrent writes of the same key`;
      return { ...single(text), topic: text };
    }
    case 'fault':
      return describeFaultEvent(event);
    case 'gateway':
      return single(gatewayText(event));
    case 'removal':
      return single('The cluster was removed');
    case 'note':
      return single(event.node === null ? event.text : `${event.node} ${event.text}`);
    case 'passage':
      // Each passage gets its own topic, so that a repeated step is reported each time.
      return { ...single(event.passage.text), topic: `passage ${event.t}` };
    case 'state':
      return describeState(event, before);
    case 'step':
      return event.role === 'fault' || event.role === 'failure' ? single(stepText(event)) : null;
    case 'verdict':
      return event.verdict === 'invalid' ? single(event.why) : null;
    default:
      return null;
  }
}

/** For example `api#2: COMMIT → response lost`. */
export function stepText({ from, connection, text }: StepEvent): string {
  if (from === null) return text;
  // The sender of a response is the database, but its connection says more.
  return `${connection ?? from}: ${text}`;
}

/** Describes the gateway's condition in one sentence, both as an event and as a state. */
export function gatewayText({
  address,
  condition,
}: Pick<GatewayEvent, 'address' | 'condition'>): string {
  if (condition === 'up') return `Redis clients can use ${address}`;
  return `The Redis gateway ${conditionWords[condition]?.[0] ?? `is ${condition}`}`;
}

const beliefWords: Readonly<Record<string, string>> = {
  alive: 'is alive again',
  suspect: 'may have failed',
  dead: 'is dead',
  left: 'has left',
};

function single(text: string): Statement {
  return { topic: text, state: text, item: '', compose: () => text };
}

function describeCondition(event: ConditionEvent, before: ClusterState): Statement | null {
  const { node, condition, why } = event;
  const previous = before.nodes.get(node)?.condition;
  if (previous === condition) return null;
  const words = condition === 'up' ? upWords(previous) : conditionWords[condition];
  if (words === undefined) return null;
  if (why !== undefined) return single(withReason(`${node} ${words[0]}`, event));
  const compose = (nodes: readonly string[]): string => {
    const [one, many] = words;
    return `${listOf(nodes)} ${nodes.length === 1 ? one : many}`;
  };
  return { topic: `condition ${words[0]}`, state: 'condition', item: node, compose };
}

/** For example `crashed with exit code 1`. */
export function withReason(text: string, { why }: ConditionEvent): string {
  return why === undefined ? text : `${text} with ${why}`;
}

/** For example `was killed`. Returns null if the change is not worth reporting. */
export function conditionText(condition: NodeCondition, previous?: NodeCondition): string | null {
  if (previous === condition) return null;
  return (condition === 'up' ? upWords(previous) : conditionWords[condition])?.[0] ?? null;
}

type Words = readonly [one: string, many: string];
const sameWords = (words: string): Words => [words, words];

function upWords(previous: NodeCondition | undefined): Words {
  if (previous === undefined || previous === 'starting') return sameWords('started');
  if (previous === 'paused') return sameWords('resumed');
  if (previous === 'suspect' || previous === 'unreachable') return ['is back', 'are back'];
  return ['was started again', 'were started again'];
}

const conditionWords: Readonly<Partial<Record<NodeCondition, Words>>> = {
  paused: ['was paused', 'were paused'],
  suspect: ['is suspected to have failed', 'are suspected to have failed'],
  unreachable: ['is unreachable', 'are unreachable'],
  stopped: ['was stopped', 'were stopped'],
  killed: ['was killed', 'were killed'],
  crashed: sameWords('crashed'),
  removed: ['was removed from the cluster', 'were removed from the cluster'],
};

function describeControlRole(
  { node, role, term }: RoleEvent,
  before: ClusterState,
): Statement | null {
  const previous = before.nodes.get(node)?.replicas.get(0);
  if (before.isForeign)
    return describeServerRole(node, role === 'leader', previous?.role === 'leader');
  if (role === 'leader') {
    if (previous?.role === 'leader' && previous.term === term) return null;
    const old = before.elected.get(0);
    if (old === undefined) return single(`${node} was elected leader in term ${term}`);
    if (old.node === node) return single(`${node} was elected leader again, in term ${term}`);
    return single(`${node} was elected leader in term ${term}${causeOf(old.node, before)}`);
  }
  if (previous?.role === 'leader') {
    const why = term > previous.term ? `has heard of term ${term}` : 'cannot reach a majority';
    return single(`${node} is no longer the leader: it ${why}`);
  }
  if (role !== 'candidate' && role !== 'pre-candidate') return null;
  const votes = role === 'candidate' ? 'votes' : 'pre-votes';
  const compose = (nodes: readonly string[]): string =>
    `${listOf(nodes)} ${nodes.length === 1 ? 'asks' : 'ask'} the others for their ${votes}`;
  return { topic: role, state: role, item: node, compose };
}

/** Reports a published state only if the node becomes the leader or stops being it. */
function describeState({ node, fields }: StateEvent, before: ClusterState): Statement | null {
  const leads = fieldOf(fields, 'role')?.toLowerCase() === 'leader';
  if (leads === (before.nodes.get(node)?.replicas.get(0)?.role === 'leader')) return null;
  const term = fieldOf(fields, 'term');
  if (!leads) return single(`${node} is no longer the leader`);
  return single(`${node} became the leader${term === null ? '' : ` in term ${term}`}`);
}

/** The sentence for a user's server. Its adapter reports only who leads, so there is no cause. */
function describeServerRole(node: string, leads: boolean, led: boolean): Statement | null {
  if (leads === led) return null;
  if (led) return single(`${node} is no longer a leader`);
  return { topic: 'leads', state: 'leads', item: node, compose: leadersText };
}

/** For example `db1 and db2 lead`. */
export function leadersText(nodes: readonly string[]): string {
  return `${listOf(nodes)} ${nodes.length === 1 ? 'leads' : 'lead'}`;
}

/** The sentence for a view change of a PBFT cluster, in which the nodes become the primary in turn. */
function describeViewChange(
  { node, role, term: view, leader }: RoleEvent,
  before: ClusterState,
): Statement | null {
  const latest = before.elected.get(0);
  if (leader !== null && view > (latest?.term ?? -1)) {
    const cause =
      latest === undefined || latest.node === leader ? '' : causeOf(latest.node, before);
    return single(`${leader} is the primary in view ${view}${cause}`);
  }
  if (role !== 'candidate' || view <= (latest?.term ?? -1)) return null;
  const compose = (nodes: readonly string[]): string =>
    `${listOf(nodes)} ${nodes.length === 1 ? 'wants' : 'want'} another primary, in view ${view}`;
  return { topic: `view ${view}`, state: 'view', item: node, compose };
}

/** Why the cluster needed a leader other than `old`. */
function causeOf(old: string, { nodes, faults }: ClusterState): string {
  const condition = nodes.get(old)?.condition ?? 'removed';
  const words = conditionWords[condition];
  if (words !== undefined) return `, because ${old} ${words[0]}`;
  const isCut = [...faults.values()].some(({ cuts }) => cuts.some((link) => link.includes(old)));
  return isCut ? `, because ${old} is cut off` : `, after ${old}`;
}

/** Leadership moves in several rounds, so the sentence also says how many partitions the node leads. */
function describePartitionRole(
  { node, role, group }: RoleEvent,
  before: ClusterState,
): Statement | null {
  const replicas = before.nodes.get(node)?.replicas;
  const leads = role === 'leader';
  if (!leads && replicas?.get(group)?.role !== 'leader') return null;
  const change = `${node} ${leads ? 'was elected' : 'stepped down'}`;
  const others = [...(replicas ?? [])].filter(
    ([id, replica]) => id > 0 && id !== group && replica.role === 'leader',
  );
  const total = others.length + (leads ? 1 : 0);
  const compose = (groups: readonly string[]): string => {
    const noun = groups.length === 1 ? 'partition' : 'partitions';
    const where = groups.length <= 5 ? `${noun} ${listOf(groups)}` : `${groups.length} ${noun}`;
    return `${change} in ${where}${leads && total === groups.length ? '' : `, and now leads ${total}`}`;
  };
  return { topic: change, state: 'leads', item: String(group), compose };
}

function describeFaultEvent(event: FaultEvent): Statement | null {
  const { phase, effect, text } = event;
  if (isImpliedByCondition(event)) return null;
  if (phase === 'end') {
    if (effect?.kind === 'wipe') return null;
    return single(
      effect?.kind === 'partition' ? 'The split has ended' : `Ended: ${faultText(event)}`,
    );
  }
  return single(effect === undefined ? `Fault: ${text}` : effectSentence(effect));
}

/** True for faults that a condition event already reports, such as killing a node. */
export function isImpliedByCondition({ effect }: FaultEvent): boolean {
  return effect !== undefined && ['kill', 'restart', 'pause'].includes(effect.kind);
}

/** Describes a fault, without details that only matter to a simulated network. */
export function faultText({ effect, text }: FaultEvent): string {
  if (effect === undefined) return text;
  if (effect.kind === 'partition') {
    const groups = effect.groups.map((nodes) => nodes.toSorted(byNumber));
    const named = describeEffect({ ...effect, groups, breaks: false });
    return groups.length === 1 ? named.replace(/(, one way)?$/, ' | the others$1') : named;
  }
  return describeEffect('breaks' in effect ? { ...effect, breaks: false } : effect);
}

function effectSentence(effect: Effect): string {
  switch (effect.kind) {
    case 'partition': {
      const [first = '', ...others] = effect.groups.map((nodes) =>
        listOf([...nodes].sort(byNumber)),
      );
      const rest = others.length === 0 ? 'the others' : others.join(', and from ');
      return `A split separates ${first} from ${rest}`;
    }
    case 'isolate':
      return `No message reaches or leaves ${effect.node}`;
    case 'slow':
      return `Messages are slow: ${scopeOf(effect)}`;
    case 'flaky':
      return `${effect.share > 0 ? 'Messages are lost' : 'Connections break'}: ${scopeOf(effect)}`;
    case 'dup':
      return `Messages arrive twice: ${scopeOf(effect)}`;
    case 'reorder':
      return `Messages overtake each other: ${scopeOf(effect)}`;
    case 'corrupt':
      return `A node is corrupt: ${scopeOf(effect)}`;
    case 'skew':
      return `A clock is wrong: ${scopeOf(effect)}`;
    case 'disk-slow':
      return `A disk is slow: ${scopeOf(effect)}`;
    case 'disk-full':
      return `A disk is full: ${effect.node}`;
    case 'wipe':
      return `All data was deleted from the disk of ${effect.node}`;
    default:
      return `Fault: ${describeEffect(effect)}`;
  }
}

/** For example `read_ok {"value":3}`. */
export function messageText({ what, program }: MessageEvent): string {
  const fields = program === undefined || program.fields === '{}' ? '' : ` ${program.fields}`;
  return `${what}${fields}`;
}

/** For example `get x → 2`. */
export function operationText({ text, what, keys, value, outcome }: OperationEvent): string {
  const isTold = outcome === 'ok' || /→ (unknown|refused)$/.test(text ?? '');
  const end = isTold ? '' : ` (${outcome === 'failed' ? outcome : 'outcome unknown'})`;
  if (text !== undefined) return `${text}${end}`;
  const isRead = /^(get|read|scan)/.test(what);
  const data = value === undefined ? '' : `${isRead ? ' → ' : ' = '}${value ?? 'nothing'}`;
  return `${[what, ...keys].join(' ')}${data}${end}`;
}

/** What a client or a log did with a key. */
export function activityOf(
  event: OperationEvent | EntryEvent,
  { isPbft }: Pick<ClusterState, 'isPbft'>,
): string {
  const what = [event.what, ...event.keys].join(' ');
  if (event.kind === 'entry') {
    if (isPbft) return `${event.node} has ${what} in batch ${event.index}`;
    const where = event.group === 0 ? 'the control group' : `partition ${event.group}`;
    return `${event.node} logged ${what}: entry ${event.index} of ${where}`;
  }
  const { client, level, outcome, why, node } = event;
  const result =
    outcome === 'ok' ? 'ok' : [outcome, why].filter((each) => each !== null).join(', ');
  // In PBFT, name the node instead of the client: every node responds, and client names are long keys.
  if (isPbft && node !== null) return `${node} answered ${what}: ${result}`;
  return `${client}: ${what}${level === null ? '' : ` at ${level}`}: ${result}`;
}

/** For example `node1, node2 and node3`. */
export function listOf(words: readonly string[]): string {
  const last = words.at(-1) ?? '';
  return words.length < 2 ? last : `${words.slice(0, -1).join(', ')} and ${last}`;
}
