// Reads the keys of all partitions as they were at one instant, while writers go on.
//
//   pin all partitions ─► again, until a round returns the same indexes ─► end the hold ─► scan the pins
//   └────────────────── the leaders hold back new writes ─────────────┘
//
// Safety rests only on the two equal rounds. The rules are in docs/internals/transactions.md, "Snapshots".

import { assert } from '../../../core/model/assert.ts';
import type { GroupId, NodeId } from '../../../core/model/ids.ts';
import { limits } from '../../../core/model/limits.ts';
import type { ReadOperation } from '../../../core/model/operation.ts';
import { DsysError, ignoreFailure } from '../../../foundation/errors.ts';
import type { Success } from '../dispatch/call.ts';
import { expectKind, type Requests, type ResultOf } from '../dispatch/requests.ts';
import type { Page, PageQuery } from './merged-scan.ts';

/** Writes that were on their way when the hold began usually end within three rounds. */
const roundsMax = 10;
const attemptsMax = 5;
const holdMsMin = 1000;
/** Lets the writers catch up between two attempts. */
const pauseMs = 500;
/** Holds and pins end by themselves, so a node that does not respond is not worth a long wait. */
const unpinMs = 1000;
/** If a former leader is silent for this long, starting again is quicker than waiting for it. */
const formerLeaderMs = 5000;
/** A node sorts this many keys in a few milliseconds. */
const warmUpKeys = 10_000;

export interface SnapshotOptions {
  readonly prefix: string;
  /** For each request. */
  readonly timeoutMs: number;
  /** The number of keys in the largest partition, if it is known. */
  readonly partitionKeys?: number;
}

export type FetchPage = (query: PageQuery) => Promise<Page>;

/** The attempt cannot be completed, but another one may be. */
class FailedAttempt extends Error {}

/**
 * Calls `read` with the pinned state, and again with a newer one if a pin is lost meanwhile. Returns null
 * when `read` has finished, or else why the last attempt failed. Rejects if the cluster cannot be read.
 */
export async function readSnapshot(
  requests: Requests,
  options: SnapshotOptions & { readonly name: string },
  read: (fetchPage: FetchPage) => Promise<void>,
): Promise<string | null> {
  for (let number = 1; ; number++) {
    const attempt = new Attempt(requests, { ...options, name: `${options.name}/${number}` });
    try {
      await attempt.pin();
      await read((query) => attempt.fetchPage(query));
      return null;
    } catch (error) {
      if (!(error instanceof FailedAttempt)) throw error;
      if (number === attemptsMax) return error.message;
    } finally {
      await attempt.unpin({ keepsKeys: false });
    }
    await requests.sleep(pauseMs);
  }
}

class Attempt {
  readonly #requests: Requests;
  readonly #options: SnapshotOptions & { readonly name: string };
  readonly #pins = new Map<GroupId, ResultOf<'pinned'>>();
  /** The nodes that have a pin, but no longer lead its partition. */
  readonly #formerLeaders = new Map<GroupId, NodeId>();

  constructor(requests: Requests, options: SnapshotOptions & { readonly name: string }) {
    this.#requests = requests;
    this.#options = options;
  }

  async pin(): Promise<void> {
    const groups = await this.#requests.allPartitions();
    await this.#warmUp(groups);
    // A single log orders all writes, so each of its states is one instant.
    if (groups.length === 1) {
      await this.#round(groups, 0);
      return;
    }
    const { nowMs } = this.#requests.platform;
    let holdMs = holdMsMin;
    for (let round = 0; round < roundsMax; round++) {
      const startedAt = nowMs();
      const isUnchanged = await this.#round(groups, Math.min(holdMs, limits.holdMsMax));
      if (isUnchanged) return this.unpin({ keepsKeys: true });
      // The hold must last until the next round renews it, which takes long on a slow network.
      holdMs = Math.max(holdMs, Math.ceil(2 * (nowMs() - startedAt)));
    }
    throw new FailedAttempt('the writes did not pause for long enough');
  }

  async fetchPage(query: PageQuery): Promise<Page> {
    const { name, timeoutMs } = this.#options;
    const pinned = this.#pins.get(query.group);
    assert(pinned !== undefined, 'every partition is pinned');
    const scan = { kind: 'scan', ...query, pin: { name, index: pinned.index } } as const;
    const response = this.#ask(scan, timeoutMs).catch((cause: unknown) => {
      if (pinned.holder === null || this.#formerLeaders.has(query.group)) throw cause;
      this.#formerLeaders.set(query.group, pinned.holder);
      return this.#ask(scan, timeoutMs);
    });
    return expectKind(await response.catch(failAttempt), 'scanned');
  }

  async unpin({ keepsKeys }: { readonly keepsKeys: boolean }): Promise<void> {
    const { name } = this.#options;
    const responses = Array.from(this.#pins.keys(), (group) =>
      this.#ask({ kind: 'unpin', group, name, keepsKeys }, unpinMs).catch(ignoreFailure),
    );
    await Promise.all(responses);
  }

  /**
   * A leader loads and sorts its keys at the first scan. That, and any election, should end before writers
   * have to wait. Large partitions are asked one at a time, so that the node serves writers in between.
   */
  async #warmUp(groups: readonly GroupId[]): Promise<void> {
    const { prefix, timeoutMs, partitionKeys = 1 } = this.#options;
    const scan = (group: GroupId) =>
      this.#requests.run({ kind: 'scan', group, prefix, after: null, limit: 1 }, {}, timeoutMs);
    const step = Math.ceil(warmUpKeys / partitionKeys);
    for (let at = 0; at < groups.length; at += step)
      await Promise.all(groups.slice(at, at + step).map(scan));
  }

  /** Pins every partition. Returns true if all indexes are those of the previous round. */
  async #round(groups: readonly GroupId[], holdMs: number): Promise<boolean> {
    const { name, prefix, timeoutMs } = this.#options;
    const responses = groups.map(async (group) => {
      const previous = this.#pins.get(group)?.index ?? null;
      const pin = { kind: 'pin', group, name, prefix, previous, holdMs } as const;
      const pinned = expectKind(await this.#requests.run(pin, {}, timeoutMs), 'pinned');
      this.#pins.set(group, pinned);
      return pinned.index === previous;
    });
    return (await Promise.all(responses).catch(failAttempt)).every(Boolean);
  }

  /** Asks the leader if possible, because other nodes relay requests to it if the client cannot reach it. */
  async #ask(
    operation: ReadOperation & { readonly group: GroupId },
    timeoutMs: number,
  ): Promise<Success> {
    const via = this.#formerLeaders.get(operation.group);
    if (via === undefined) return this.#requests.run(operation, {}, timeoutMs);
    return this.#requests.run(
      operation,
      { via, consistency: 'one' },
      Math.min(timeoutMs, formerLeaderMs),
    );
  }
}

/** If the cause lasts, the first scans of the next attempt report it. */
function failAttempt(cause: unknown): never {
  const isFinal = !(cause instanceof DsysError) || cause.code === 'unsupported';
  throw isFinal ? cause : new FailedAttempt(cause.message, { cause });
}
