// Decides which of the active faults affect a connection, and what they do to each of its directions.

import type { NodeId } from '../../../core/model/ids.ts';
import type { Random } from '../../../core/model/random.ts';
import type { ConnectionChoice, LossRule } from '../fault.ts';
import type { NetworkEffect } from '../kinds.ts';
import { isOnLinks, linkState } from '../links.ts';
import type { LossCounter } from '../losses.ts';
import type { ConnectionRules, Direction } from './connection.ts';
import type { StreamRule } from './stream.ts';

/** Who is connected to whom. */
export interface Parties {
  readonly callee: NodeId;
  /** The caller is one of these nodes. Empty if the caller is not a node. */
  readonly callers: readonly NodeId[];
  /** True if the caller is not a node, or is a node of a different service than the callee. */
  readonly isClient: boolean;
}

/** Identifies a connection. Pass the same object for as long as the connection exists. */
interface Connection {
  readonly number: number;
}

interface RuleOptions {
  readonly random: Random;
  readonly counterOf: (rule: LossRule) => LossCounter;
  /** Called when `matched` has grown. */
  readonly onMatch: () => void;
}

interface Active {
  readonly effect: NetworkEffect;
  readonly rule: StreamRule;
  /** The number of the first connection that was opened during the fault. */
  readonly firstNew: number;
  readonly chosen: WeakMap<Connection, boolean>;
  readonly counts: { connections: number; matches: number };
}

export class StreamRules {
  readonly #options: RuleOptions;
  #active: readonly Active[] = [];
  #connections = 0;

  constructor(options: RuleOptions) {
    this.#options = options;
  }

  /** The active faults that have had an effect on some connection. */
  get matched(): readonly NetworkEffect[] {
    return this.#active.filter(({ counts }) => counts.matches > 0).map(({ effect }) => effect);
  }

  /**
   * Replaces the active faults; those that continue keep their counts. The caller must then fetch the rules
   * of all connections again.
   */
  change(effects: readonly NetworkEffect[]): void {
    this.#active = effects.map(
      (effect) => this.#active.find((each) => each.effect === effect) ?? this.#start(effect),
    );
  }

  /** The number of a connection that has just been opened. */
  nextNumber(): number {
    return this.#connections++;
  }

  /**
   * True if some fault may apply. Unlike `rulesOf`, this changes no state, so it can be asked before the
   * parties are known for certain.
   */
  mayAffect(connection: Connection, parties: Parties): boolean {
    return this.#active.some(
      (active) =>
        (active.chosen.get(connection) ?? mayChoose(active, connection)) &&
        directionsOf(active.effect, parties).length > 0,
    );
  }

  rulesOf(connection: Connection, parties: Parties): ConnectionRules {
    const rules: Record<Direction, StreamRule[]> = { requests: [], responses: [] };
    for (const active of this.#active) {
      const directions = directionsOf(active.effect, parties);
      if (directions.length > 0 && this.#choose(active, connection))
        for (const direction of directions) rules[direction].push(active.rule);
    }
    return rules;
  }

  /** Decides whether a fault affects a connection. The decision is made once and then remembered. */
  #choose(active: Active, connection: Connection): boolean {
    const known = active.chosen.get(connection);
    if (known !== undefined) return known;
    const choice = choiceOf(active.effect);
    const isChosen =
      mayChoose(active, connection) &&
      (choice?.kind !== 'share' || this.#options.random.chance(choice.share));
    active.chosen.set(connection, isChosen);
    if (isChosen) active.counts.connections += 1;
    return isChosen;
  }

  #start(effect: NetworkEffect): Active {
    const counts = { connections: 0, matches: 0 };
    const onMatch = (): void => {
      if (counts.matches++ === 0) this.#options.onMatch();
    };
    const rule =
      effect.kind === 'lose' ? this.#searchRuleOf(effect, onMatch) : { ...ruleOf(effect), onMatch };
    return { effect, rule, counts, firstNew: this.#connections, chosen: new WeakMap() };
  }

  #searchRuleOf(effect: LossRule, onMatch: () => void): StreamRule {
    if (effect.containing === undefined) return {};
    const count = this.#options.counterOf(effect);
    const claim = (): boolean => {
      const isLost = count(undefined);
      if (isLost) onMatch();
      return isLost;
    };
    return { search: { text: Buffer.from(effect.containing), before: effect.before, claim } };
  }
}

function choiceOf(effect: NetworkEffect): ConnectionChoice | undefined {
  return 'stream' in effect ? effect.stream?.connections : undefined;
}

function mayChoose({ effect, counts, firstNew }: Active, { number }: Connection): boolean {
  if (effect.kind === 'lose') return counts.matches < effect.times;
  const choice = choiceOf(effect);
  if (choice?.kind === 'first') return counts.connections < choice.count;
  return choice?.kind !== 'open' || number < firstNew;
}

/** The directions in which the fault affects a connection between these parties. */
export function directionsOf(effect: NetworkEffect, parties: Parties): readonly Direction[] {
  const { callee, callers, isClient } = parties;
  if (effect.kind === 'clients')
    return isClient && effect.node === callee ? clientDirectionsOf(effect) : [];
  if (effect.kind === 'lose' && effect.links === undefined) {
    const isHere = effect.nodes.length === 0 || effect.nodes.includes(callee);
    return isClient && isHere && effect.containing !== undefined ? ['requests'] : [];
  }
  const affects = (from: NodeId, to: NodeId): boolean => {
    const links = effect.kind === 'lose' ? effect.links : 'from' in effect ? effect : undefined;
    return (
      from !== to &&
      (links ? isOnLinks(links, { from, to }) : linkState([effect], { from, to }).isCut)
    );
  };
  return [
    ...(callers.some((caller) => affects(caller, callee)) ? (['requests'] as const) : []),
    ...(callers.some((caller) => affects(callee, caller)) ? (['responses'] as const) : []),
  ];
}

type ClientEffect = Extract<NetworkEffect, { kind: 'clients' }>;

function clientDirectionsOf({ how, stream }: ClientEffect): readonly Direction[] {
  const direction = stream?.direction ?? (how === 'lose' ? 'responses' : 'requests');
  return direction === 'both' ? ['requests', 'responses'] : [direction];
}

function ruleOf(effect: Exclude<NetworkEffect, LossRule>): StreamRule {
  switch (effect.kind) {
    case 'partition':
      // A connection cannot break in one direction only.
      return { isCut: true, isBroken: effect.breaks && !effect.oneWay };
    case 'isolate':
      return { isCut: true, isBroken: effect.breaks };
    case 'slow':
      return { delayMs: effect.delayMs, jitterMs: effect.jitterMs, ...speedOf(effect) };
    case 'flaky': {
      const { afterBytes: bytes, isHalfOpen = false } = effect.stream ?? {};
      if (bytes !== undefined) return { limit: { bytes, action: 'reset' } };
      return { loss: effect.share, isHalfOpen };
    }
    case 'clients':
      return clientRuleOf(effect);
    default:
      // Faults of individual messages have no effect here, because TCP hides them.
      return {};
  }
}

function clientRuleOf(effect: ClientEffect): StreamRule {
  const bytes = effect.stream?.afterBytes ?? 0;
  switch (effect.how) {
    case 'refuse':
      return { isBroken: true };
    case 'reset':
      return { limit: { bytes, action: 'reset' } };
    case 'ignore':
    case 'lose':
      return { limit: { bytes, action: 'discard' } };
    case 'slow':
      return { delayMs: effect.delayMs, ...speedOf(effect) };
    case 'half-open':
      return { isHalfOpen: true };
    case 'readonly':
      return {};
  }
}

function speedOf({ stream }: Pick<ClientEffect, 'stream'>): StreamRule {
  return { bytesPerSecond: stream?.bytesPerSecond, sliceBytes: stream?.sliceBytes };
}
