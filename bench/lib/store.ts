// The interface through which the comparison uses both stores, so that the same code measures them.

export interface Session {
  /** Resolves when the write is durable on a majority. */
  put(key: string, value: Uint8Array): Promise<unknown>;
  /** A linearizable read. Returns whether the key exists. */
  get(key: string): Promise<boolean>;
  /**
   * Pauses the servers while other stores are measured, or resumes them. Otherwise the work that they have
   * put off, such as saving their state, would be done in the time of another store.
   */
  setPaused?(isPaused: boolean): void;
  close(): Promise<void>;
}

export interface Store {
  readonly name: string;
  /** Starts an empty cluster of three nodes and waits for the first committed write. */
  start(): Promise<void>;
  /** Connects in the way that gives the highest throughput. */
  connect(): Promise<Session>;
  /**
   * Kills the leader while `key` is being written. Returns the milliseconds from the kill to the
   * end of the first successful write that started after it. Then restarts the killed process.
   */
  failOver(key: string): Promise<number>;
  stop(): Promise<void>;
}

export const smallValue = new Uint8Array(100).fill(120);

/** How often and for how long a write is retried. etcd is slow to start with a million keys. */
const everyMs = 20;
const limitMs = 180_000;

/**
 * Starts a write every 20 ms and resolves when the first one succeeds. A write that was sent to the
 * dead leader may time out much later, so the others do not wait for it.
 */
export function firstPut(put: () => Promise<unknown>): Promise<void> {
  return new Promise((resolve, reject) => {
    let last: unknown = new Error('no put got a response');
    const fail = (error: unknown): void => {
      last = error;
    };
    const attempt = (): void => void put().then(succeed, fail);
    const timer = setInterval(attempt, everyMs);
    const limit = setTimeout(() => finish(() => reject(last)), limitMs);
    const finish = (settle: () => void): void => {
      clearInterval(timer);
      clearTimeout(limit);
      settle();
    };
    const succeed = (): void => finish(resolve);
    attempt();
  });
}
