// Transactions that have conflicted on a key take turns with it, as on dsys nodes (core/calls/reads.ts). etcd
// has no such queue, so each client keeps its own, and backs off while other clients win.

import { type LogIndex, logIndex } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { TransactOperation } from '../../core/model/operation.ts';
import { clearTimeout, monotonicMs, setTimeout } from '../../foundation/real-time.ts';
import type { Success } from '../client/dispatch/call.ts';
import type { ResultOf } from '../client/dispatch/requests.ts';
import { backOff } from './key-operations.ts';
import { refusal } from './rpc-failures.ts';
import type { EtcdCall } from './servers.ts';

type Read = ResultOf<'read'>;

interface Queue {
  readonly waiting: Set<() => void>;
  /** How many turns in a row have ended with a conflict. */
  conflicts: number;
  /** What the transaction that has the turn has read. null while it reads or commits. */
  turn: { readonly version: LogIndex; readonly timer: NodeJS.Timeout } | null;
}

export class Turns {
  readonly #queues = new Map<string, Queue>();

  /** Reads the key when it is this call's turn. The turn ends with its commit, or after a short time. */
  async take(call: EtcdCall, key: string, read: () => Promise<Read>): Promise<Read> {
    const isFree = !this.#queues.has(key);
    const queue = this.#queues.getOrInsert(key, { waiting: new Set(), conflicts: 1, turn: null });
    if (!isFree) await waitIn(queue, call);
    try {
      if (queue.conflicts > 0 && !call.hasEnded) await backOff(call, queue.conflicts);
      const found = await read();
      const timer = setTimeout(() => this.#pass(key, queue), limits.turnTicks * limits.tickMs);
      queue.turn = {
        version: found.value === null ? logIndex(0) : (found.version?.index ?? logIndex(0)),
        timer,
      };
      return { ...found, turn: true };
    } catch (error) {
      this.#pass(key, queue);
      throw error;
    }
  }

  /** Ends the turns that this transaction has, once it has committed or failed. */
  async during({ parts }: TransactOperation, commit: () => Promise<Success>): Promise<Success> {
    const held = parts
      .flatMap(({ part }) => part.reads)
      .flatMap(({ key, version }) => {
        const queue = this.#queues.get(key);
        if (queue?.turn?.version !== version) return [];
        clearTimeout(queue.turn.timer);
        queue.turn = null;
        return { key, queue };
      });
    let result: Success | undefined;
    try {
      result = await commit();
      return result;
    } finally {
      for (const { key, queue } of held) {
        const hasConflicted = result?.kind === 'transacted' && result.why?.name === key;
        queue.conflicts = hasConflicted ? queue.conflicts + 1 : 0;
        this.#pass(key, queue);
      }
    }
  }

  #pass(key: string, queue: Queue): void {
    queue.turn = null;
    const [next] = queue.waiting;
    if (next === undefined) this.#queues.delete(key);
    else next();
  }
}

function waitIn({ waiting }: Queue, call: EtcdCall): Promise<void> {
  return new Promise((resolve, reject) => {
    const begin = () => {
      waiting.delete(begin);
      clearTimeout(timer);
      resolve();
    };
    const timer = setTimeout(() => {
      waiting.delete(begin);
      reject(refusal(call, 'timeout', { message: 'other transactions were ahead of it' }));
    }, call.deadline - monotonicMs());
    waiting.add(begin);
  });
}
