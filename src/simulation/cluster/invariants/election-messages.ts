// Invariants on when a node may request a vote and when it may grant one.
//
// Both messages are held back until the term is durable, and the replica may change in the meantime. Each
// rule is therefore evaluated when the replica makes its decision, and a violation is reported when the
// message is sent.

import type { Input, Ready } from '../../../core/contract.ts';
import { type Configuration, majority } from '../../../core/model/configuration.ts';
import type { GroupId, NodeId } from '../../../core/model/ids.ts';
import type { RequestVote } from '../../../core/raft/contract.ts';
import { DefaultMap, type MachineView } from '../observers/observers.ts';
import { Violation } from '../outcome.ts';
import { type ConfigurationRules, membersOf, votingSets } from './configurations.ts';
import type { Invariant, ReplicaView } from './observations.ts';

type Raft = ReplicaView['raft'];

/** Maps the name of a message to the reason why it must not be sent, or to null if it is allowed. */
class Objections extends Map<string, string | null> {
  /**
   * Records why the message must not be sent, or null if it may be. The same message can be evaluated several
   * times, for example when a request arrives twice. Once it has been allowed, it stays allowed.
   */
  add(message: string, objection: string | null): void {
    if (this.get(message) !== null) this.set(message, objection);
  }
}

/**
 * A node grants a vote or pre-vote only to a candidate that has asked for it, in a term that is not
 * over, and whose log is at least as up-to-date as its own (Raft paper, sections 5.2 and 5.4.1). It
 * must be a member according to its own log, so an empty replica never votes (docs/internals/decisions/007).
 */
export class GrantedVotes implements Invariant {
  readonly #configurations: ConfigurationRules;
  readonly #objections = new DefaultMap<MachineView, Objections>(() => new Objections());

  constructor(configurations: ConfigurationRules) {
    this.#configurations = configurations;
  }

  onStart(machine: MachineView): void {
    this.#objections.delete(machine);
  }

  onInput(machine: MachineView, input: Input): void {
    if (input.kind !== 'message' || input.message.kind !== 'group') return;
    const { group, message } = input.message;
    if (message.kind !== 'request-vote') return;
    const raft = machine.node?.replica(group)?.raft;
    const objection =
      raft === undefined
        ? 'it has no replica'
        : this.#objection(machine.name, group, raft, message);
    this.#objections.get(machine).add(voteName(group, input.from, message), objection);
  }

  onReady(machine: MachineView, { messages }: Ready): void {
    for (const { to, message: envelope } of messages) {
      if (envelope.kind !== 'group') continue;
      const { group, message } = envelope;
      if (message.kind !== 'vote' || !message.granted) continue;
      const name = voteName(group, to, message);
      const objection = this.#objections.get(machine).get(name);
      if (objection === null) continue;
      throw new Violation(
        'granted-vote',
        `group ${group}: ${machine.name} granted ${to} its ${kindOf(message)} for term ` +
          `${message.term}, although ${objection ?? 'it was not asked for it'}`,
        { group },
      );
    }
  }

  #objection(self: NodeId, group: GroupId, raft: Raft, request: RequestVote): string | null {
    const view = raft.view();
    const configurations = configurationsInUse(this.#configurations, group, raft);
    if (!configurations.some((each) => membersOf(each).includes(self))) {
      return view.lastIndex === 0 ? 'its replica is empty' : 'it is not a member';
    }
    const earliest = request.pre ? view.term + 1 : view.term;
    if (request.term < earliest) return `it is in term ${view.term}`;
    const lastTerm = raft.termAt(view.lastIndex) ?? 0;
    const order = request.lastTerm - lastTerm || request.lastIndex - view.lastIndex;
    if (order >= 0) return null;
    return (
      `its log ends at index ${view.lastIndex} of term ${lastTerm}, and the candidate's at ` +
      `index ${request.lastIndex} of term ${request.lastTerm}`
    );
  }
}

interface Candidacies {
  readonly objections: Objections;
  /** By `group term`: the nodes that have granted their pre-vote. */
  readonly preVotes: DefaultMap<string, Set<NodeId>>;
  /** The elections, as `group term`, that a leader has requested in order to transfer its leadership. */
  readonly transfers: Set<string>;
  lastGroup: GroupId | null;
}

/**
 * Only a candidate asks for votes, and it states the real end of its log. It must be a voter, so
 * learners, removed members and empty replicas never ask (Ongaro's thesis, section 4.2.2). It
 * starts a new term only after it has won the PreVote (section 9.6), in a new group, or at the
 * request of the leader (section 3.10), and only in that last case may it override the lease.
 */
export class VoteRequests implements Invariant {
  readonly #configurations: ConfigurationRules;
  readonly #nodes = new DefaultMap<MachineView, Candidacies>(() => ({
    objections: new Objections(),
    preVotes: new DefaultMap(() => new Set()),
    transfers: new Set(),
    lastGroup: null,
  }));

  constructor(configurations: ConfigurationRules) {
    this.#configurations = configurations;
  }

  onStart(machine: MachineView): void {
    this.#nodes.delete(machine);
  }

  /**
   * Looks at the replica before it handles each message of its group. The message may change a candidate's
   * log or end its candidacy, and afterwards we could not tell whether its vote requests were justified.
   * A new connection can end a candidacy too, so it also looks at the replica that got the previous input.
   */
  onInput(machine: MachineView, input: Input): void {
    const candidacies = this.#nodes.get(machine);
    if (candidacies.lastGroup !== null) this.#observe(machine, candidacies.lastGroup);
    candidacies.lastGroup = null;
    if (input.kind !== 'message' || input.message.kind !== 'group') return;
    const { group, message } = input.message;
    candidacies.lastGroup = group;
    if (message.kind === 'timeout-now') {
      candidacies.transfers.add(`${group} ${message.term + 1}`);
    } else if (message.kind === 'vote' && message.pre && message.granted) {
      candidacies.preVotes.get(`${group} ${message.term}`).add(input.from);
    }
    this.#observe(machine, group);
  }

  onView(machine: MachineView, { group }: ReplicaView): void {
    this.#observe(machine, group);
  }

  onReady(machine: MachineView, { messages }: Ready): void {
    for (const { message: envelope } of messages) {
      if (envelope.kind !== 'group') continue;
      const { group, message } = envelope;
      if (message.kind !== 'request-vote') continue;
      // Look at the replica now, because its view does not show whether the last entry was replaced between
      // two campaigns.
      this.#observe(machine, group);
      const { objections, transfers } = this.#nodes.get(machine);
      const objection =
        message.transfer && !transfers.has(`${group} ${message.term}`)
          ? 'no leader has transferred its leadership, as the request claims'
          : objections.get(requestName(group, message));
      if (objection === null) continue;
      const log = `a log that ends at index ${message.lastIndex} of term ${message.lastTerm}`;
      throw new Violation(
        'vote-request',
        `group ${group}: ${machine.name} asked for a ${kindOf(message)} for term ${message.term}, ` +
          `although ${objection ?? `it was no candidate with ${log}`}`,
        { group },
      );
    }
  }

  /** If the replica is a candidate, decides whether it may send the request that it would send now. */
  #observe(machine: MachineView, group: GroupId): void {
    const raft = machine.node?.replica(group)?.raft;
    if (raft?.role !== 'candidate' && raft?.role !== 'pre-candidate') return;
    const { role, term, lastIndex } = raft.view();
    const pre = role === 'pre-candidate';
    const lastTerm = raft.termAt(lastIndex) ?? 0;
    const request = { pre, term: pre ? term + 1 : term, lastIndex, lastTerm };
    const { objections } = this.#nodes.get(machine);
    const objection = this.#objection(machine, group, raft);
    objections.add(requestName(group, request), objection);
    // Allow the matching pre-vote request too. A new group starts its first election without waiting for a
    // message, so this invariant may never have seen the replica in its PreVote phase.
    if (!pre && term === 1)
      objections.add(requestName(group, { ...request, pre: true }), objection);
  }

  #objection(machine: MachineView, group: GroupId, raft: Raft): string | null {
    const { name } = machine;
    const configurations = configurationsInUse(this.#configurations, group, raft);
    if (!configurations.flatMap(votingSets).flat().includes(name)) return 'it is not a voter';
    const { role, term, configuration } = raft.view();
    const { preVotes, transfers } = this.#nodes.get(machine);
    if (role === 'pre-candidate' || term === 1 || transfers.has(`${group} ${term}`)) return null;
    const granted = preVotes.get(`${group} ${term}`);
    const hasMajority = (set: readonly NodeId[]) =>
      set.filter((node) => node === name || granted.has(node)).length >= majority(set.length);
    return votingSets(configuration).every(hasMajority) ? null : 'it has not won the PreVote';
  }
}

/** The last configuration in the log, and the one before it until the last one is committed. */
function configurationsInUse(
  configurations: ConfigurationRules,
  group: GroupId,
  raft: Raft,
): readonly Configuration[] {
  const { configuration, configurationIndex, commitIndex } = raft.view();
  if (configurationIndex <= commitIndex) return [configuration];
  const before = configurations.before(group, raft, configurationIndex);
  return before === null ? [configuration] : [configuration, before.configuration];
}

type Election = { readonly term: number; readonly pre: boolean };

function kindOf({ pre }: Election): string {
  return pre ? 'pre-vote' : 'vote';
}

function voteName(group: GroupId, candidate: NodeId, { term, pre }: Election): string {
  return `${group} ${term} ${pre} ${candidate}`;
}

function requestName(
  group: GroupId,
  request: Election & { readonly lastIndex: number; readonly lastTerm: number },
): string {
  return `${group} ${request.term} ${request.pre} ${request.lastIndex} ${request.lastTerm}`;
}
