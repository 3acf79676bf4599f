// An object as the search sees it: a deterministic state machine whose states and kinds of
// operations are small integers. Operations with the same request and the same result have the same
// kind.

import type { Conventions, Operation } from '../history/history.ts';
import type { Json } from '../history/json.ts';

/** Returned by `step` if the operation cannot have had its result in this state. */
export const impossible = -1;

export interface Model {
  readonly initial: number;
  /** Returns the state after an operation of `kind` in `state`, or `impossible`. */
  step(state: number, kind: number): number;
  /**
   * An optional way to prune the search. Returns false if, after a move from state `before` to `after`, one
   * of the operations that must still take effect has become impossible. `requiredLeft` is their number.
   */
  canFollow?(before: number, after: number, requiredLeft: number): boolean;
  /** Returns true if operations of this kind never change the state. */
  isPure(kind: number): boolean;
  /** Returns true if the result of such an operation is possible only in some states. */
  observes(kind: number): boolean;
  /** Returns true if no observing operation is possible in this state or in any later one. */
  isBlind(state: number): boolean;
  /** null if only `step` can tell what an operation does, as for appends. */
  readonly roles: Roles | null;
  /** Describes the state for users. */
  describe(state: number): string;
}

/**
 * Describes the states that each kind of operation needs and produces, for models that know them in
 * advance, such as registers without appends.
 */
export interface Roles {
  /** Number of states. */
  readonly states: number;
  /** The state that stands for all states on which no remaining operation depends. */
  readonly forgotten: number;
  roleOf(kind: number): OperationRole;
}

export interface OperationRole {
  /** The only state in which the result is possible. null: any state. */
  readonly needs: number | null;
  /** The only state in which the result is impossible. */
  readonly rejects: number | null;
  /** The state after the operation. null: unchanged. */
  readonly makes: number | null;
}

/** An operation as the search sees it. */
export interface Interval {
  /** Rank of the call. All ranks of a problem are distinct. */
  readonly call: number;
  /** Rank of the return. null if the operation may take effect at any time after its call. */
  readonly return: number | null;
  /** The operation may also never take effect. */
  readonly isOptional: boolean;
  readonly kind: number;
}

/**
 * Asks for an order of `intervals` that respects real time and in which the model allows every
 * result.
 */
export interface SearchProblem {
  readonly intervals: readonly Interval[];
  readonly model: Model;
}

// The kinds of objects that can be checked. Each says which operations matter and translates them
// into a problem for the search.

/** An operation to check. If `isRelaxed` is true, the search may also assume that it never took effect. */
export interface ModelEntry {
  readonly operation: Operation;
  readonly isRelaxed: boolean;
}

export interface ObjectKind {
  readonly name: string;
  /** Returns false if the operation cannot contradict any others, so that it can be ignored. */
  says(operation: Operation, conventions: Conventions): boolean;
  /**
   * Returns true if the operation changes nothing. A linearizable history remains so without it.
   */
  isReadOnly(operation: Operation): boolean;
  problemOf(entries: readonly ModelEntry[], initial: Json): SearchProblem;
  /** Finds a violation without a search, if possible, and returns its operations. */
  shortcut?(operations: readonly Operation[], initial: Json): readonly Operation[] | null;
  /**
   * Set if every result depends on all operations before it, so that a part of the history proves
   * nothing.
   */
  readonly isIndivisible?: true;
  /** For example `write 4` or `read → 1`. */
  show(operation: Operation): string;
}

/** The time in which the entry can take effect, and its kind. */
export function intervalOf({ operation, isRelaxed }: ModelEntry, kind: number): Interval {
  const isUnknown = operation.outcome === 'unknown';
  return {
    call: operation.call,
    return: isUnknown ? null : operation.return,
    isOptional: isRelaxed || isUnknown,
    kind,
  };
}
