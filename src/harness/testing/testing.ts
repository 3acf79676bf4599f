// `import { startCluster } from 'dsys/testing'`: a real cluster inside a test. It has its own directory and
// ports, and ends with the process that started it.

import { mkdtemp, realpath } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { reapOnExit, startTemporaryCluster } from '../../cluster/lifecycle/temporary-cluster.ts';
import { type ConsensusName, consensusNames } from '../../core/model/configuration.ts';
import type { ConflictRules } from '../../core/model/control-row.ts';
import { forCaller } from '../../database/client/validation/caller-errors.ts';
import { DsysError, exitCodes } from '../../foundation/errors.ts';
import { type EngineName, engineNames } from '../../foundation/home/settings.ts';
import {
  aBoolean,
  aNumber,
  anArray,
  anObject,
  anything,
  aString,
  milliseconds,
  oneOf,
  optionsOf,
} from '../../foundation/input/arguments.ts';
import {
  artifactsDirectory,
  errorWithArtifacts,
  reportOfError,
} from '../../verification/artifacts/artifacts.ts';
import { logsOfError } from '../explain/failure-reports.ts';
import { managerOf } from '../node-managers.ts';
import { otherDatabaseWarnings } from '../servers/other-databases.ts';
import { describeServers } from '../servers/server-source.ts';
import type { TestCluster } from './api.ts';
import { LiveTestCluster } from './test-cluster.ts';

export type { FaultWarning } from '../../cluster/faults/warning.ts';
export type {
  Evidence,
  FaultEvidence,
  Omission,
  Recovery,
} from '../../verification/checkers/evidence.ts';
export type { Balances, ListStep, Transfer } from '../../verification/workloads/operations.ts';
export type {
  AdapterContext,
  AdapterModule,
  AdapterNode,
  AdapterWorkloads,
  ClientAdapter,
} from '../servers/adapters/adapter.ts';
export type {
  CheckedCalls,
  CheckOptions,
  ClientFault,
  ClientFaultOptions,
  ClusterStatus,
  FlakyOptions,
  LoseAnswerOptions,
  LoseResponseOptions,
  LostAnswers,
  LostResponses,
  SlowOptions,
  SplitOptions,
  StreamFaultOptions,
  TestCluster,
} from './api.ts';

export interface StartOptions {
  /** The number of nodes. Default: 3, or 4 with `pbft`. */
  readonly nodes?: number;
  /** `etcd`: the nodes are etcd servers (docs/guide/etcd.md). Default: dsys. */
  readonly engine?: EngineName;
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

/** Settings of dsys.yaml that take effect although `StartOptions` does not list them. */
const otherSettings = {
  partitions: aNumber,
  leaders: aString,
  zones: anArray,
  deadNodeTimeout: milliseconds,
};

const checkOptions = optionsOf<StartOptions>({
  nodes: aNumber,
  engine: oneOf(engineNames),
  command: anything,
  ready: aString,
  recipe: (value, ...place) => {
    for (const each of [value].flat()) aString(each, ...place);
  },
  config: aString,
  upstream: anything,
  settings: anObject,
  powerCuts: aBoolean,
  consensus: oneOf(consensusNames),
  replication: aNumber,
  conflicts: anObject,
  labels: anObject,
  redis: aBoolean,
  bug: aString,
  timeoutMs: milliseconds,
  artifacts: aString,
  ...otherSettings,
});

const name = 'test';
const timeoutMsDefault = 60_000;

/** Resolves when every partition has a leader, or every server is ready. A recipe always has a `url`. */
export function startCluster(
  options: StartOptions & { readonly recipe: string | readonly string[] },
): Promise<TestCluster & { readonly url: string }>;
export function startCluster(options?: StartOptions): Promise<TestCluster>;
export async function startCluster(options: StartOptions = {}): Promise<TestCluster> {
  checkOptions(options, 'options', 'startCluster');
  const { timeoutMs = timeoutMsDefault, bug, redis, artifacts: kept, ...others } = options;
  const artifacts = artifactsDirectory(kept ?? undefined);
  const {
    command,
    ready,
    recipe,
    config,
    upstream,
    settings: given,
    powerCuts,
    ...wanted
  } = others;
  const settings = Object.fromEntries(
    Object.entries(given ?? {}).map(([key, value]) => [key, String(value)]),
  );
  const upstreams = upstream === undefined ? undefined : [upstream].flat().map(String);
  const source = { command, upstreams, ready, recipe, config, settings, nodes: wanted.nodes };
  const isStore = (command ?? ready ?? recipe ?? config ?? upstream ?? given) === undefined;
  const servers = isStore
    ? undefined
    : (await forCaller(describeServers({ ...source, powerCuts }))).servers;
  for (const warning of servers ? otherDatabaseWarnings(servers) : [])
    process.emitWarning(warning, { type: 'DsysWarning', code: 'other-database' });
  const home = await realpath(await mkdtemp(join(tmpdir(), 'dsys-test-')));
  const reaper = reapOnExit({ root: home });
  try {
    await forCaller(
      startTemporaryCluster(name, wanted, {
        home,
        bug,
        servers,
        managerOf,
        servesRedis: redis,
        limit: { timeoutMs },
      }),
    );
    return new LiveTestCluster({ home, name, reaper, artifacts });
  } catch (cause) {
    await reaper.end();
    if (artifacts === null || !(cause instanceof DsysError) || cause.exitCode === exitCodes.usage)
      throw cause;
    const parts = { logs: logsOfError(cause), configuration: servers };
    throw await errorWithArtifacts(cause, artifacts, {
      ...reportOfError('cluster start', cause),
      ...parts,
    });
  }
}
