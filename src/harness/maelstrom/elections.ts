// `dsys test --elections`: checks Raft's rules for counting votes and for stepping down. Random faults rarely
// expose a mistake in them, so this check decides itself which messages between nodes arrive. It knows only
// the terms in the messages and the roles that nodes publish, and never invents or changes a message.
//
//   1. too few votes   a candidate hears from one node less than it needs   it must not win
//   2. late votes      it gets the messages of its term only in the next    it must not win
//   3. rival           it asks for votes in a term that has a leader        it must not win
//   4. higher term     an old leader gets responses, but no requests        it must step down
//
// A published role may be read late, so a phase may let too much through. That causes no false positive,
// because a violation rests only on the messages that were really delivered. It causes no false pass in
// phase 4 either, where a round counts only if nothing but a response can have deposed the leader.

import type { WaitProgress } from '../../cluster/wait-until.ts';
import { formatDuration } from '../../foundation/units.ts';
import type { JsonMap } from '../../verification/checkers/history/json.ts';
import type { BrokenInvariant, Publication } from './failed-check.ts';
import type { Envelope } from './network.ts';
import type { Forward, ProgramSystem } from './program-system.ts';

interface NodeState extends Publication {
  readonly role: unknown;
  readonly term: number;
  /** The nodes that have sent it a message of its term while it was a candidate. */
  readonly senders: Set<string>;
  /** Delivers the messages that wait for its next state. */
  readonly held: (() => void)[];
}

/** The length of the first two phases. Only elections in which a majority takes part are counted. */
const electionsPerPhase = 12;
/** A split vote keeps the rival out of the leader's term, so one round is not enough. */
const rivalRounds = 4;
/** A leader may step down by itself before it gets a response. The check then tries the next one. */
const stepDownRounds = 6;
const pollMs = 20;

const noRival =
  'not tried: a candidate in a term that already has a leader; none appeared, as with a pre-vote';
const noStepDown =
  'not tried: a response with a higher term at a leader; each leader stepped down by itself before that';

export class ElectionCheck {
  failure: BrokenInvariant | null = null;
  /** Why the check could not be completed. */
  doubt: string | null = null;
  readonly #system: ProgramSystem;
  readonly #settleMs: number;
  readonly #majority: number;
  readonly #states = new Map<string, NodeState>();
  /** Who has got a message from whom, with which term. */
  readonly #delivered = new Set<string>();
  /** The winner of each term. */
  readonly #winners = new Map<number, NodeState>();
  /** For each node, the highest term in the messages that it has got. */
  readonly #highestTerms = new Map<string, number>();
  /** Which node has had a role other than `follower` in which term. */
  readonly #campaigns = new Set<string>();
  /** Decides which messages arrive. Null: all of them. */
  #filter: ProgramSystem['interceptor'] = (envelope, forward) =>
    this.#spoilElections(envelope, forward);
  /** Some programs respond without `in_reply_to`. */
  #hasReplyIds = false;
  #hasRival = false;
  #hasStepDown = false;
  #phase: 'too few votes' | 'late votes' | 'rival' | 'higher term' = 'too few votes';
  #elections = 0;

  /** Must be created before the nodes start, so that no vote escapes it. */
  constructor(system: ProgramSystem, settleMs: number) {
    this.#system = system;
    this.#settleMs = settleMs;
    this.#majority = Math.floor(system.nodes.length / 2) + 1;
    system.interceptor = (envelope, forward) => this.#intercept(envelope, forward);
  }

  /** The rules that could not be tried, because a correct program may avoid their situation. */
  get warnings(): readonly string[] {
    if (this.failure !== null || this.doubt !== null) return [];
    return [...(this.#hasRival ? [] : [noRival]), ...(this.#hasStepDown ? [] : [noStepDown])];
  }

  async run(progress: WaitProgress): Promise<void> {
    progress.begin('checking the elections');
    await this.#awaitElections();
    this.#phase = 'late votes';
    await this.#awaitElections();
    this.#phase = 'rival';
    this.#filter = null;
    for (let round = 0; round < rivalRounds; round++) if (!(await this.#arrangeRival())) break;
    this.#phase = 'higher term';
    for (let round = 0; round < stepDownRounds; round++) await this.#checkStepDown();
    this.#system.interceptor = null;
  }

  observe({ t, node }: Publication, { role, term }: JsonMap): void {
    const before = this.#states.get(node);
    if (typeof term !== 'number' || (before?.term === term && before.role === role)) return;
    const state = { t, node, role, term, senders: new Set<string>(), held: [] };
    this.#states.set(node, state);
    if (role !== 'follower') this.#campaigns.add(`${node} ${term}`);
    if (role === 'leader' && this.#phase !== 'higher term') {
      if (this.#phase !== 'rival') this.#checkVotes(state);
      else if (before?.role !== 'leader') this.#checkOnlyWinner(state);
    }
    for (const deliver of before?.held ?? []) deliver();
  }

  #checkVotes(leader: NodeState): void {
    const { node, term } = leader;
    const { nodes } = this.#system;
    // A message without a term could be a vote in any term.
    const mayHaveVoted = (peer: string): boolean =>
      [term, null].some((each) => this.#delivered.has(`${node} ${peer} ${each}`));
    const votes = 1 + nodes.filter(mayHaveVoted).length;
    if (votes >= this.#majority) return;
    const count = `at most ${votes} of ${nodes.length} votes, including its own`;
    const cause =
      votes === 1 && this.#phase === 'late votes'
        ? 'although it had got only messages of other terms'
        : `with ${count}`;
    this.#fail([leader], `${node} became the leader of term ${term} ${cause}`);
  }

  #checkOnlyWinner(leader: NodeState): void {
    const { node, term } = leader;
    const first = this.#winners.get(term) ?? leader;
    this.#winners.set(term, first);
    if (first.node !== node)
      this.#fail([first, leader], `${first.node} and ${node} were both the leader of term ${term}`);
  }

  #intercept(envelope: Envelope, forward: Forward): void {
    const { dest, body } = envelope.message;
    const record: Forward = (isDelivered) => {
      if (isDelivered && typeof body.term === 'number')
        this.#highestTerms.set(dest, Math.max(body.term, this.#highestTerms.get(dest) ?? 0));
      forward(isDelivered);
    };
    if (this.#filter === null) record(true);
    else this.#filter(envelope, record);
  }

  #spoilElections({ from, message: { dest, body } }: Envelope, forward: Forward): void {
    const term = typeof body.term === 'number' ? body.term : null;
    const deliver = (): void => {
      this.#delivered.add(`${dest} ${from} ${term}`);
      forward(true);
    };
    const receiver = this.#states.get(dest);
    // If a candidate has won after all, cut it off, so that the elections go on.
    if (this.#states.get(from)?.role === 'leader') forward(false);
    else if (receiver?.role !== 'candidate' || term === null || term < receiver.term) deliver();
    else if (term > receiver.term) {
      // A rival would make the candidate a follower before it gets its late votes.
      if (receiver.held.length > 0) forward(false);
      else deliver();
    } else {
      const isNew = !receiver.senders.has(from);
      if (isNew && receiver.senders.add(from).size === this.#majority - 1) this.#elections += 1;
      if (this.#phase === 'late votes') receiver.held.push(deliver);
      else if (this.#votersOf(receiver).includes(from)) deliver();
      else forward(false);
    }
  }

  /** They differ from term to term, which exposes a candidate that keeps the votes of its earlier terms. */
  #votersOf({ node: candidate, term }: NodeState): readonly string[] {
    const peers = this.#system.nodes.filter((node) => node !== candidate);
    return peers.filter((_, at) => (at + term) % peers.length < this.#majority - 2);
  }

  async #awaitElections(): Promise<void> {
    const missing = 'no node with the role "candidate" got responses with its term from a majority';
    for (let done = 0; done < electionsPerPhase; done++) {
      const before = this.#elections;
      await this.#expect(missing, () => this.#elections > before);
    }
  }

  /**
   * Lets the leader's heartbeats reach only one follower, the rival, which misses the next election. It
   * then becomes a candidate of that term, and asks nodes that have already got the winner's heartbeats.
   * Returns false after a timeout, which does not cost the verdict: a pre-vote can prevent such a rival.
   */
  async #arrangeRival(): Promise<boolean> {
    const { nodes } = this.#system;
    const hasLeadersTerm = (node: string) => this.#states.get(node)?.term === this.#leader?.term;
    if (!(await this.#waitFor(() => nodes.every(hasLeadersTerm)))) return false;
    const leader = this.#leader;
    const rival = nodes.find((node) => node !== leader?.node);
    if (leader === undefined || rival === undefined) return false;
    let hasAsked = false;
    this.#filter = ({ from, message: { dest, body } }, forward) => {
      hasAsked ||= from === rival && dest !== leader.node;
      if (from === leader.node && body.term === leader.term) forward(dest === rival);
      else forward(dest !== rival || (hasAsked && this.#states.get(from)?.role !== 'leader'));
    };
    const hasEnded = await this.#waitFor(() => {
      const { role, term } = this.#states.get(rival) ?? leader;
      return term > leader.term + (role === 'candidate' ? 1 : 0);
    });
    this.#filter = null;
    const term = leader.term + 1;
    const winner = this.#winners.get(term)?.node ?? rival;
    this.#hasRival ||= winner !== rival && this.#campaigns.has(`${rival} ${term}`);
    return hasEnded;
  }

  /**
   * Cuts off the leader until there is a new one, and then lets it get only responses. A leader that steps
   * down by itself while it is cut off is correct too.
   */
  async #checkStepDown(): Promise<void> {
    // A leader that has already got a higher term may be about to step down, whatever it does with responses.
    const isUnchallenged = ({ node, term }: NodeState) =>
      term >= (this.#highestTerms.get(node) ?? 0);
    const leaderIfAny = () =>
      this.#leader && isUnchallenged(this.#leader) ? this.#leader : undefined;
    await this.#expect('no node published the role "leader"', () => leaderIfAny() !== undefined);
    const leader = leaderIfAny();
    if (leader === undefined || this.#isOver) return;
    const { node, term } = leader;
    const hasSteppedDown = () => this.#states.get(node) !== leader;
    let response: string | null = null;
    this.#filter = (envelope, forward) => {
      const { from, message } = envelope;
      const isReplaced = this.#leader !== leader;
      const isHigher = typeof message.body.term === 'number' && message.body.term > term;
      const isResponse =
        message.dest === node && isReplaced && isHigher && this.#isResponse(envelope);
      if (isResponse && !hasSteppedDown())
        response ??= `a response with term ${message.body.term} from ${from}`;
      forward(message.dest === node ? isResponse : from !== node || isReplaced);
    };
    const missing = `no node responded to the old leader ${node} with a higher term`;
    await this.#expect(missing, () => response !== null || hasSteppedDown());
    if (!(await this.#waitFor(hasSteppedDown))) {
      const when = `${formatDuration(this.#settleMs)} after it got ${response}`;
      this.#fail([leader], `${node} was still the leader of term ${term}, ${when}`);
    }
    this.#hasStepDown ||= response !== null;
    this.#filter = null;
  }

  /** Without `in_reply_to`, it relies on this: a node that only follows in a term sends no requests in it. */
  #isResponse({ from, message: { body } }: Envelope): boolean {
    this.#hasReplyIds ||= 'in_reply_to' in body;
    if (this.#hasReplyIds) return 'in_reply_to' in body;
    return (
      this.#states.get(from)?.term === body.term && !this.#campaigns.has(`${from} ${body.term}`)
    );
  }

  /** The leader with the highest term. */
  get #leader(): NodeState | undefined {
    const leaders = [...this.#states.values()].filter(({ role }) => role === 'leader');
    return leaders.sort((a, b) => b.term - a.term)[0];
  }

  get #isOver(): boolean {
    return this.failure !== null || this.doubt !== null || this.#system.signal.aborted;
  }

  async #expect(missing: string, condition: () => boolean): Promise<void> {
    if (await this.#waitFor(condition)) return;
    this.doubt = `the elections were not checked: for ${formatDuration(this.#settleMs)}, ${missing}`;
  }

  /** Resolves to false after the timeout, and to true if the condition holds or the check is over. */
  async #waitFor(condition: () => boolean): Promise<boolean> {
    const endMs = this.#system.nowMs() + this.#settleMs;
    while (!this.#isOver && !condition()) {
      if (this.#system.nowMs() >= endMs) return false;
      await this.#system.sleep(pollMs);
    }
    return true;
  }

  #fail(publications: readonly Publication[], why: string): void {
    const atMs = this.#system.nowMs();
    const states = publications.map(({ t, node }) => ({ t, node }));
    this.failure ??= { kind: 'invariant', invariant: 'elections', why, atMs, states };
  }
}
