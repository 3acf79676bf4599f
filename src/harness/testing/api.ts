// What a test can do with its cluster. Its types refer only to types that the package contains, so they
// compile in any project.

import type { FaultWarning } from '../../cluster/faults/warning.ts';
import type { ConsensusName } from '../../core/model/configuration.ts';
import type { ConflictRules } from '../../core/model/control-row.ts';
import type { ConnectOptions, Db } from '../../database/client/api.ts';
import type { HealthReport } from '../../database/status/health.ts';
import type { EngineName } from '../../foundation/home/settings.ts';
import type { Evidence } from '../../verification/checkers/evidence.ts';

export interface StartOptions {
  /** The number of nodes. Default: 3, or 4 with `pbft`. */
  readonly nodes?: number;
  /** `etcd`: the nodes are etcd servers (docs/guide/etcd.md). Default: dsys. */
  readonly engine?: EngineName;
  /** With `engine: 'etcd'`: flags for the servers, such as `{ 'quota-backend-bytes': 5_000_000 }`. */
  readonly etcd?: Readonly<Record<string, string | number | boolean>>;
  /**
   * The command that starts your own server as each node, with placeholders such as `{port}`
   * (docs/guide/your-own-servers.md). With `recipe` or `config`, it starts your application as `app1`.
   */
  readonly command?: readonly string[];
  /** With `command`: a node is up when this succeeds, such as `GET /health`. Default: when it listens. */
  readonly ready?: string;
  /** Runs real servers from a recipe such as `postgres`, or from several (docs/reference/recipes.md). */
  readonly recipe?: string | readonly string[];
  /** Runs the services of this configuration file as the nodes (docs/reference/configuration.md). */
  readonly config?: string;
  /** `HOST:PORT` of servers that already run. The cluster is only the proxy in front of them. */
  readonly upstream?: string | readonly string[];
  /** With `recipe` or `config`: values of its settings, like `--set`. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>;
  /**
   * With `command`, `recipe` or `config`: allows `kill` with `loseUnsynced` (docs/guide/power-cuts.md).
   */
  readonly powerCuts?: boolean;
  /** With `pbft`, one of four nodes may lie, or two of seven. Default: raft. */
  readonly consensus?: ConsensusName;
  /** Copies of each key. Default: as many as there are nodes, at most 3. */
  readonly replication?: number;
  /** What happens to concurrent writes at `one`, by key prefix. Default: the latest wins. */
  readonly conflicts?: ConflictRules;
  /** Zones for the nodes, assigned in turn. The copies of a key are in different zones. */
  readonly zones?: readonly string[];
  /** The one-way delay between zones, such as `40ms` or `us-eu=40ms,us-ap=90ms,eu-ap=120ms`. */
  readonly latency?: string;
  /** Labels for the nodes. The values of `{ role: 'worker,cache' }` are assigned in turn. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Also serve Redis clients, at `redisUrl`. */
  readonly redis?: boolean;
  /** A deliberate bug in all nodes, as in `dsys up --bug`. */
  readonly bug?: string;
  /** How long the start may take. Default 60,000. */
  readonly timeoutMs?: number;
  /**
   * Directory that keeps the page, history and logs if `check()` or the start fails (docs/guide/ci.md).
   * Default: DSYS_ARTIFACTS, or none.
   */
  readonly artifacts?: string;
}

export interface TestCluster extends AsyncDisposable {
  /** The cluster's DSYS_HOME, for running commands alongside the test: `DSYS_HOME=… dsys status`. */
  readonly home: string;
  /** `redis://127.0.0.1:…`, if the cluster was started with `redis: true`. */
  readonly redisUrl: string | null;
  /** Names of all nodes. */
  readonly nodes: readonly string[];
  /** Where clients connect to each node, as `HOST:PORT`, in the order of `nodes`. */
  readonly addresses: readonly string[];
  /** With `recipe` or `config`: the URL for a driver, such as `postgres://…`. null if there is none. */
  readonly url: string | null;
  /** The URL of each node that has one, by its name. */
  readonly urls: Readonly<Record<string, string>>;
  /** Opens another client, which is closed when the cluster stops. */
  connect(options?: Pick<ConnectOptions, 'name' | 'consistency'>): Promise<Db>;

  /**
   * Kills the target nodes and returns their names. A target is a node name such as `node1`, or `leader`,
   * `followers`, `one`, `minority`, `majority` or `all`.
   */
  kill(target: string, options?: { readonly loseUnsynced?: boolean }): Promise<readonly string[]>;
  pause(target: string): Promise<readonly string[]>;
  /** Resumes the target nodes that are paused. Default: all. */
  resume(target?: string): Promise<readonly string[]>;
  /** Starts nodes that are down, and resumes paused ones. Default: all. */
  start(target?: string): Promise<readonly string[]>;
  restart(target: string): Promise<readonly string[]>;
  /** Stops nodes gracefully, like `dsys stop`. */
  stopNodes(target: string): Promise<readonly string[]>;

  /**
   * Separates the groups from each other and from all other nodes. Clients still reach all nodes. In
   * `split('ring')` and `split('bridge')`, the groups overlap. A new split replaces the last one.
   */
  split(...groups: readonly Group[]): Promise<void>;
  split(...groupsAndOptions: readonly [...groups: Group[], options: SplitOptions]): Promise<void>;
  /** Cuts each of the nodes off from all other nodes. Returns their names. */
  isolate(target: string, options?: Pick<SplitOptions, 'reset'>): Promise<readonly string[]>;
  /** Delays all messages by milliseconds, or by a time such as `'100ms'`. */
  slow(link: Link, delay: number | string): Promise<void>;
  /**
   * For clusters behind a proxy, the options can also limit the bandwidth or affect only some connections.
   */
  slow(link: Link, options: SlowOptions): Promise<void>;
  /** Loses a share of the messages, such as `0.3` or `'30%'`. */
  flaky(link: Link, share: number | string): Promise<void>;
  /** For clusters behind a proxy, the options can also break connections. */
  flaky(link: Link, options: FlakyOptions): Promise<void>;
  /** Delivers a share of the messages twice. */
  dup(link: Link, share: number | string): Promise<void>;
  /** Delivers a share of the messages up to 50 ms late, after newer ones. */
  reorder(link: Link, share: number | string): Promise<void>;
  /** Loses all messages of one kind, such as `append`; `dsys drop --help` lists the kinds. */
  drop(link: Link, kind: string): Promise<void>;
  /** Sets the clocks of the nodes forward, or back with `-2000` or `'-2s'`. Returns their names. */
  skew(target: string, offset: number | string): Promise<readonly string[]>;
  /** `slow` delays every write (default: by 100 ms). `full` refuses writes, which stops the node. */
  disk(how: 'slow' | 'full', target: string, delay?: number | string): Promise<readonly string[]>;
  /** Makes the nodes send false messages, like `dsys corrupt`. Default: `wrong-value`. */
  corrupt(
    target: string,
    how?: 'wrong-value' | 'equivocate' | 'silent' | 'replay' | 'bad-signature',
  ): Promise<readonly string[]>;
  /** Breaks or delays the connections of clients, like `dsys clients`. The target can also be `redis`. */
  clients(how: ClientFault, target: string, options?: ClientFaultOptions): Promise<void>;
  /**
   * The next matching operation takes effect, but its client gets no response. If none ever matches,
   * `cleanup` or `stop` rejects with `not-as-expected`.
   */
  loseResponse(options?: LoseResponseOptions): Promise<LostResponses>;
  /** Ends all faults. It neither starts nor resumes nodes. */
  heal(): Promise<void>;
  /**
   * Reports why faults currently have no effect, for example because servers bypass the proxy. A fault that
   * has missed its target makes `cleanup` and `stop` reject, unless the test has read its warning here.
   */
  warnings(): Promise<readonly FaultWarning[]>;

  /**
   * Adds a node, or `count` of them, and moves their share of the data to them. Returns a target for the new
   * nodes, such as `node4` or `node4,node5`.
   */
  join(options?: {
    readonly count?: number;
    readonly name?: string;
    readonly zone?: string;
    readonly labels?: Readonly<Record<string, string>>;
  }): Promise<string>;
  /** Removes the nodes of a target after moving their data. With `force`, even if they are down. */
  leave(node: string, options?: { readonly force?: boolean }): Promise<void>;
  /** Starts a node that is down with an empty disk, and copies its data back to it. */
  replace(node: string): Promise<void>;

  /** Asks every node for its state. */
  status(): Promise<ClusterStatus>;
  /**
   * Waits for a goal. `leader`: every partition has a leader. `all-up`: every node responds. `converged`:
   * the replicas are equal.
   */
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
  /** Deletes all keys. Faults and nodes stay as they are. */
  reset(): Promise<void>;
  /**
   * Leaves a healthy, empty cluster for the next test: `afterEach(() => cluster.cleanup())`. Ends all faults,
   * starts and resumes all nodes, deletes all keys, and waits until the replicas are equal. After that, it
   * rejects with `not-as-expected` if a rule of `loseResponse` has never matched, a fault has missed its
   * target, or one of your own servers or applications had crashed. Locks that clients still hold, the
   * members and the time stay as they are.
   */
  cleanup(options?: { readonly timeoutMs?: number }): Promise<void>;
  /**
   * Checks what all clients of this cluster have done since its start or the last reset. Rejects with
   * `not-as-expected` if that is not linearizable (`details.verdict` is `invalid`), or if it proves too
   * little (`unknown`). If the clients have only written, it first reads their keys.
   */
  check(options?: CheckOptions): Promise<CheckedCalls>;
  /**
   * Saves the page, the history and the logs of a test that failed for a reason other than `check`. They go
   * to a new directory in `artifacts`, whose path is returned. Call it before `cleanup` or `stop`. Without
   * `artifacts` or DSYS_ARTIFACTS, it does nothing and returns null.
   */
  saveArtifacts(name?: string): Promise<string | null>;
  /** Ends all nodes and deletes their files. It then rejects for the same reasons as `cleanup`. */
  stop(): Promise<void>;
}

/** A target, or several. */
type Group = string | readonly string[];

/** One target, meaning all links of its nodes, or a pair of targets, meaning the links between them. */
export type Link = string | readonly [string, string];

export interface SplitOptions {
  /** Only what the first group sends is lost. */
  readonly oneWay?: boolean;
  /** Breaks the connections, so that nodes notice at once. */
  readonly reset?: boolean;
}

/** The main fields of `dsys status --json`. The value has all the others too. */
export interface ClusterStatus extends HealthReport {
  readonly nodes: readonly {
    readonly name: string;
    readonly state:
      | 'starting'
      | 'up'
      | 'paused'
      | 'suspect'
      | 'unreachable'
      | 'stopped'
      | 'killed'
      | 'crashed';
    readonly pid: number | null;
    readonly address: string;
    readonly keys: number | null;
    readonly labels: Readonly<Record<string, string>>;
    /** The node's role, for servers with an adapter. Null if the node does not report one. */
    readonly role?: 'leader' | 'follower' | null;
  }[];
  readonly consensus: {
    /** The control group. Its leader is the node that the target `leader` selects. */
    readonly control: {
      readonly leader: string | null;
      readonly term: number;
      readonly voters: readonly string[];
    };
    readonly partitions: readonly {
      readonly id: number;
      readonly leader: string | null;
      readonly replicas: readonly string[];
      readonly available: boolean;
    }[];
  };
  readonly data: {
    readonly keys: number;
    /** The number of partitions with too few reachable replicas. */
    readonly underReplicated: number;
    readonly unavailable: number;
    readonly pendingOneWrites: number;
    readonly conflicts: number;
  };
  readonly faults: readonly {
    readonly id: string;
    /** The kind as it appears in JSON output, where a split is called `partition`. */
    readonly kind: string;
    readonly summary: string;
    readonly targets: readonly string[];
  }[];
}

export type ClientFault =
  'refuse' | 'reset' | 'ignore' | 'slow' | 'lose' | 'half-open' | 'readonly';

/**
 * Options for faults of clusters behind a proxy (docs/guide/proxy.md). Sizes are bytes, or strings such as
 * `'10KB'`.
 */
export interface StreamFaultOptions {
  /** For `slow`: bytes per second for each connection, or a string such as `'10KB/s'`. */
  readonly bandwidth?: number | string;
  /** For `slow`: data arrives in pieces of at most this size. */
  readonly slice?: number | string;
  /**
   * For `flaky`, `reset`, `ignore` and `lose`: how many bytes of each connection pass before the fault
   * applies.
   */
  readonly afterBytes?: number | string;
  /**
   * Limits the fault to the first N connections, to a share such as `'30%'`, or to those that are open now.
   */
  readonly connections?: number | `${number}%` | 'open';
}

export interface SlowOptions extends Omit<StreamFaultOptions, 'afterBytes'> {
  /** Default: 100, but 0 with `bandwidth` or `slice`. */
  readonly delayMs?: number;
  /** Affects only what the first target sends. */
  readonly oneWay?: boolean;
}

/** Give one of `share`, `afterBytes` and `halfOpen`. */
export interface FlakyOptions extends Pick<StreamFaultOptions, 'afterBytes' | 'connections'> {
  /** Such as `0.3` or `'30%'`. Default: 0.2. */
  readonly share?: number | string;
  /** Closes one side of each connection without notifying the other. */
  readonly halfOpen?: boolean;
  /** Affects only what the first target sends. */
  readonly oneWay?: boolean;
}

export interface ClientFaultOptions extends StreamFaultOptions {
  /** For `slow`. Default: 100, but 0 with `bandwidth` or `slice`. */
  readonly delayMs?: number;
  /** For `reset`, `ignore`, `slow` and `lose`: how many requests to affect. */
  readonly times?: number;
  /** For `reset` at `redis`: resets the connection after the command has taken effect. */
  readonly after?: boolean;
  /**
   * For `reset`, `slow` and `half-open` behind a proxy. Default: `requests`, but `both` with `bandwidth`,
   * `slice` or `afterBytes`.
   */
  readonly direction?: 'requests' | 'responses' | 'both';
}

export interface LoseResponseOptions {
  /** A pattern such as `order:*`. Default: any key. */
  readonly key?: string;
  /** `put`, `get`, `del`, `incr`, `transaction`, or a command of Redis. Default: any write. */
  readonly operation?: string;
  /** Behind a proxy, instead of `key` and `operation`: a text in the request, such as `COMMIT`. */
  readonly containing?: string;
  /** With `containing`, instead of `target`: matches requests between nodes instead of those of clients. */
  readonly link?: Link;
  /** How many responses to lose. Default: 1. */
  readonly times?: number;
  /** Loses the request instead of the response, so the operation has no effect. */
  readonly before?: boolean;
  /** Limits the rule to these nodes, or to `redis`. */
  readonly target?: string;
}

export interface LostResponses {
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
   * True: a value that no recorded client wrote is a warning instead of a violation. On etcd, which
   * programs may use without dsys, such a value leaves the check without a verdict by default.
   */
  readonly allowUnwritten?: boolean;
}

export interface CheckedCalls {
  /** The number of operations in the history. */
  readonly operations: number;
  /**
   * The keys that could not be checked as registers, because they had siblings or were incremented at level
   * `one`.
   */
  readonly excluded: readonly string[];
  readonly evidence: Evidence;
}
