// What a test can do with its cluster. Its types refer only to types that the package contains, so they
// compile in any project.

import type { ConnectOptions, Db } from '../../database/client/api.ts';
import type { FaultWarning } from '../../database/faults/warning.ts';
import type { Evidence } from '../../verification/checkers/evidence.ts';

export interface TestCluster extends AsyncDisposable {
  /** For commands beside the test: `DSYS_HOME=… dsys status`. */
  readonly home: string;
  /** `redis://127.0.0.1:…`, if the cluster was started with `redis: true`. */
  readonly redisUrl: string | null;
  /** Names of all nodes. */
  readonly nodes: readonly string[];
  /** Where clients connect to each node, as `HOST:PORT`, in the order of `nodes`. */
  readonly addresses: readonly string[];
  /** Another client. It is closed with the cluster. */
  connect(options?: Pick<ConnectOptions, 'name'>): Promise<Db>;

  /**
   * Targets are node names such as `node1`, or `leader`, `followers`, `one`, `minority`, `majority`,
   * `all`. Returns the names of the nodes.
   */
  kill(target: string, options?: { readonly loseUnsynced?: boolean }): Promise<readonly string[]>;
  pause(target: string): Promise<readonly string[]>;
  /** Starts nodes that were killed, and resumes paused ones. */
  start(target?: string): Promise<readonly string[]>;

  /** Separates the groups from each other and from all other nodes. Clients still reach all nodes. */
  partition(...groups: readonly (string | readonly string[])[]): Promise<void>;
  /**
   * Delays all messages between these nodes and others, or between two sets of nodes, by milliseconds
   * or by a time such as `'100ms'`.
   */
  slow(target: string | readonly [string, string], delay: number | string): Promise<void>;
  /** Injects faults into the connections of clients, like `dsys clients`. The target can also be `redis`. */
  clients(how: ClientFault, target: string, options?: ClientFaultOptions): Promise<void>;
  /**
   * The next matching operation takes effect, but its client gets no response. If none ever matches, `stop`
   * rejects with `not-as-expected`.
   */
  loseAnswer(options?: LoseAnswerOptions): Promise<LostAnswers>;
  /** Ends all partitions, delays and faults of clients. */
  heal(): Promise<void>;
  /**
   * Why faults miss their target at the moment, for example because servers bypass the proxy. Faults, `heal`
   * and `stop` also emit these as process warnings of the type `DsysWarning`.
   */
  warnings(): Promise<readonly FaultWarning[]>;

  /** `leader`: every partition has one. `all-up`: every node answers. `converged`: all replicas are equal. */
  waitFor(
    goal: 'leader' | 'all-up' | 'converged',
    options?: { readonly timeoutMs?: number },
  ): Promise<void>;
  /**
   * Lets the time of the cluster jump forward, by `'1h'` or by milliseconds, and waits until the values and
   * locks that are due have expired. `settled` is false if some partitions cannot do that yet.
   */
  advance(
    time: string | number,
    options?: { readonly timeoutMs?: number },
  ): Promise<{ readonly now: Date; readonly aheadMs: number; readonly settled: boolean }>;
  /** Deletes all keys. */
  reset(): Promise<void>;
  /**
   * Checks what all clients of this cluster have done since its start or the last reset. Rejects with
   * `not-as-expected` if that is not linearizable (`details.verdict` is `invalid`), or if nothing could be
   * checked (`unknown`).
   */
  check(options?: CheckOptions): Promise<CheckedCalls>;
  /** Ends all nodes and deletes their files. */
  stop(): Promise<void>;
}

export type ClientFault = 'refuse' | 'reset' | 'ignore' | 'slow' | 'lose' | 'readonly';

export interface ClientFaultOptions {
  /** For `slow`. Default: 100. */
  readonly delayMs?: number;
  /** For `reset`, `ignore` and `slow`: only so many requests. */
  readonly first?: number;
  /** For `reset` at `redis`: the command takes effect first. */
  readonly after?: boolean;
}

export interface LoseAnswerOptions {
  /** A pattern such as `order:*`. Default: any key. */
  readonly key?: string;
  /** `put`, `get`, `del`, `incr`, `transaction`, or a command of Redis. Default: any write. */
  readonly operation?: string;
  /** Default: 1. */
  readonly times?: number;
  /** The request is lost instead, so it has no effect. */
  readonly before?: boolean;
  /** Only at these nodes, or at `redis`. */
  readonly target?: string;
}

export interface LostAnswers {
  /** How many operations the rule has hit so far. */
  readonly count: number;
}

export interface CheckOptions {
  /**
   * After a violation, the run is saved as a scenario, and the simulator looks for this long for a seed that
   * fails in the same way. Default: 3000.
   */
  readonly simulateMs?: number;
  /**
   * True: a value that no recorded client wrote is a warning instead of a violation. Default: only on etcd,
   * which programs may use without dsys.
   */
  readonly allowUnwritten?: boolean;
}

export interface CheckedCalls {
  /** Those in the history. */
  readonly operations: number;
  /** Keys that are no registers: they had siblings, or were incremented at level `one`. */
  readonly excluded: readonly string[];
  readonly evidence: Evidence;
}
