// A model of partitions around the real order and cursor of a watch. It has skewed clocks, elections that
// forget a leader's clock, transactions that are resolved after their response, merges of old writes, and
// watches that stop at any change. The scheduler switches between the processes at every step.

import { expect, test } from 'vitest';
import { groupId, logIndex } from '../../../../src/core/model/ids.ts';
import type { Change } from '../../../../src/core/model/operation.ts';
import { pick, type Random, seededRandom } from '../../../../src/core/model/random.ts';
import {
  parseCursor,
  WatchPositions,
} from '../../../../src/database/client/operations/watch-cursor.ts';
import { WatchOrder } from '../../../../src/database/client/operations/watch-order.ts';
import { version } from '../responses.ts';

const groups = [1, 2, 3].map(groupId);

class Partition {
  readonly log: Change[] = [];
  readonly prepared = new Set<string>();
  logTime = 0;
  clock = 0;

  stamp(seen: number): number {
    this.clock = Math.max(this.clock, seen) + 1;
    this.logTime = this.clock;
    return this.clock;
  }

  append(keys: string[], wallMs: number, txn: string | null): void {
    const written = { ...version(this.log.length + 1), hlc: { wallMs, logical: 0 } };
    for (const key of keys) this.log.push({ key, value: null, version: written, txn });
  }
}

class Model {
  readonly partitions = groups.map(() => new Partition());
  /** For each key, those that must be delivered before it. */
  readonly causes = new Map<string, string[]>();
  readonly delivered: Change[] = [];
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  async pause(): Promise<void> {
    for (let left = pick(this.#random, [1, 2, 5, 40]); left > 0; left--) await null;
  }

  async write(name: string): Promise<void> {
    let seen = 0;
    let earlier: string[] = [];
    for (let step = 0; step < 8; step++) {
      const anchor = pick(this.#random, this.partitions);
      const other = pick(this.#random, this.partitions);
      const txn = other === anchor ? null : `${name}/${step}`;
      const keys = (txn ? ['a', 'b', 'c'] : ['a']).map((part) => `${name}${step}${part}`);
      for (const key of keys) this.causes.set(key, earlier);
      if (txn) {
        other.prepared.add(txn);
        seen = other.stamp(seen);
        await this.pause();
      }
      seen = anchor.stamp(seen);
      anchor.append(keys.slice(0, 1), seen, txn);
      if (txn) void this.#resolve(other, keys.slice(1), seen, txn);
      earlier = keys;
      await this.pause();
    }
  }

  async disturb(): Promise<void> {
    let earlier: string[] = [];
    for (let step = 0; step < 10; step++) {
      const elected = pick(this.#random, this.partitions);
      elected.clock = elected.logTime + pick(this.#random, [0, 0, 1000]);
      // Writes of one key, the later of which may have the older timestamp.
      this.causes.set(`merged${step}`, earlier);
      earlier = [`merged${step}`];
      const first = this.partitions[0] as Partition;
      first.append(earlier, this.#random.between(1, first.stamp(0)), null);
      await this.pause();
    }
  }

  /** Delivers up to `count` changes, and returns the cursor. */
  async watch(from: string, count: number): Promise<string> {
    const cursor = parseCursor(from, null, groups.length);
    const positions = new WatchPositions();
    const order = new WatchOrder();
    positions.begin(groups, cursor);
    order.resumed = cursor.txn;
    const round = async () => {
      for (const group of groups) {
        const { log, prepared } = this.partitions[group - 1] as Partition;
        for (const txn of [...prepared]) while (prepared.has(txn)) await null;
        const changes = positions.report({ group, upTo: logIndex(log.length), changes: log });
        for (const [at, change] of changes.entries())
          order.add({ group, change, isLast: changes[at + 1]?.version !== change.version });
        await this.pause();
      }
    };
    const end = this.delivered.length + count;
    for (let rounds = 0; rounds < 4 && this.delivered.length < end; rounds++) {
      const ready = await order.settle(round);
      for (const [at, { group, change, isLast }] of ready
        .slice(0, end - this.delivered.length)
        .entries()) {
        positions.deliver(group, change, isLast, ready[at + 1]?.change.txn === change.txn);
        this.delivered.push(change);
      }
    }
    return positions.format(null);
  }

  async #resolve(partition: Partition, keys: string[], time: number, txn: string): Promise<void> {
    await this.pause();
    partition.stamp(time);
    partition.append(keys, time, txn);
    partition.prepared.delete(txn);
  }
}

test('in the model, a watch delivers each change once, after its causes, and with its transaction', async () => {
  for (let seed = 1; seed <= 400; seed++) {
    const random = seededRandom(`${seed}`);
    const model = new Model(random);
    let isWriting = true;
    const writers = [model.write('x'), model.write('y'), model.write('z'), model.disturb()];
    void Promise.all(writers).then(() => {
      isWriting = false;
    });
    let cursor = '0.0.0';
    while (isWriting) cursor = await model.watch(cursor, random.between(1, 6));
    await model.watch(cursor, 1000);
    const keys = model.delivered.map(({ key }) => key);
    expect(keys.toSorted(), `seed ${seed}`).toEqual([...model.causes.keys()].sort());
    const isEarly = (key: string, at: number) =>
      model.causes.get(key)?.some((cause) => keys.indexOf(cause) > at);
    expect(keys.find(isEarly), `seed ${seed}`).toBeUndefined();
    const begins = model.delivered.flatMap(({ txn }, at, all) =>
      txn === null || txn === all[at - 1]?.txn ? [] : txn,
    );
    expect(begins, `seed ${seed}`).toEqual([...new Set(begins)]);
  }
});
