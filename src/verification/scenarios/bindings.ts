// What the words of a scenario stand for: `leader`, `follower`, `node2`, `zone=eu`, and the names that steps
// have given with `as` to a node, a term or a lock.

import { DsysError } from '../../foundation/errors.ts';
import { expectLabel, isLabel } from '../../foundation/home/labels.ts';
import {
  leaderOf,
  placeOf,
  repeatUntil,
  respondingNodes,
  type SystemUnderTest,
  storeOf,
} from '../system-under-test.ts';
import { placeholder, type Step } from './scenario.ts';

export type Names = Readonly<Record<string, string>>;

export const roles: readonly string[] = ['leader', 'follower', 'replica'];

export class Bindings {
  readonly #system: SystemUnderTest;
  readonly #names: Map<string, string>;
  readonly #waitMs: number;

  /** `waitMs` is how long to wait for some node to take a role such as `leader`. */
  constructor(system: SystemUnderTest, names: Names, waitMs: number) {
    this.#system = system;
    this.#names = new Map(Object.entries(names));
    this.#waitMs = waitMs;
  }

  get names(): Names {
    return Object.fromEntries(this.#names);
  }

  /** Does nothing if the step gives no name. */
  remember({ options }: Step, value: string): void {
    if (options.as !== undefined) this.#names.set(options.as, value);
  }

  recall(name: string): string {
    return this.#names.get(name) ?? '';
  }

  fill(text: string): string {
    return fillPlaceholders(text, this.names);
  }

  /** The nodes to which the step applies. */
  async choose(step: Step): Promise<readonly string[]> {
    if (step.subject === 'all') return this.#system.nodes;
    const nodes: string[] = [];
    for (const word of step.subject.split(' '))
      nodes.push(
        ...(isLabel(word) ? this.#labeled(word) : [await this.node(word, step.options.of)]),
      );
    this.remember(step, nodes[0] ?? '');
    return nodes;
  }

  /**
   * Resolves a word to a node. For the word `replica`, `key` says whose replica is meant. Of the nodes with a
   * label, one that responds is preferred.
   */
  async node(word: string, key = ''): Promise<string> {
    if (isLabel(word)) {
      const labeled = this.#labeled(word);
      const up = labeled.length > 1 ? await respondingNodes(this.#system) : [];
      return labeled.find((node) => up.includes(node)) ?? labeled[0] ?? '';
    }
    const { nodes } = this.#system;
    // If no node is called `node2`, that word means the second node. After nodes have left and joined, its
    // real name may be node4, for example.
    const position = /^node(\d+)$/.exec(word)?.[1];
    const named = nodes.includes(word) ? word : nodes[Number(position ?? 0) - 1];
    const node = this.#names.get(word) ?? named ?? (await this.#waitFor(word, key));
    if (node !== null) return node;
    throw new DsysError({
      code: 'node-not-found',
      message: `the scenario names "${word}", but the nodes are ${nodes.join(', ')}`,
      hint: 'use a node, a label, leader, follower, or a name that an earlier step gave with `as`',
    });
  }

  #labeled(label: string): readonly string[] {
    return expectLabel(label, this.#system.labels ?? new Map());
  }

  async #waitFor(role: string, key: string): Promise<string | null> {
    if (!roles.includes(role)) return null;
    const find = () => this.#find(role, key);
    return repeatUntil(this.#system, this.#waitMs, find, (node) => node !== null);
  }

  /**
   * Finds a node with this role. For `follower` and `replica`, it is a running node that no step has named
   * yet.
   */
  async #find(role: string, key: string): Promise<string | null> {
    const leader = await leaderOf(this.#system);
    if (role === 'leader' || leader === null) return leader;
    const taken = [...this.#names.values()];
    const free = (await respondingNodes(this.#system)).filter((node) => !taken.includes(node));
    const followers = await this.#system.adapter?.followers();
    if (role === 'follower')
      return free.find((node) => followers?.includes(node) ?? node !== leader) ?? null;
    const { replicas } = await placeOf(storeOf(this.#system), key);
    return free.find((node) => replicas.includes(node)) ?? null;
  }
}

/** Replaces placeholders such as `{old}` with the values that steps have given these names. */
export function fillPlaceholders(text: string, names: Names): string {
  return text.replaceAll(placeholder, (found, name: string) => names[name] ?? found);
}
