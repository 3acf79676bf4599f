// `import { startCluster } from 'dsys/testing'`: a real cluster inside a test. It has its own directory and
// ports, and ends with the process that started it.

import { mkdtemp, realpath } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readCluster } from '../../cluster/cluster.ts';
import { reapOnExit, startTemporaryCluster } from '../../cluster/lifecycle/temporary-cluster.ts';
import { forCaller } from '../../database/client/validation/caller-errors.ts';
import { DsysError, exitCodes } from '../../foundation/errors.ts';
import { parseEtcdTable } from '../../foundation/home/etcd-settings.ts';
import { clusterPaths } from '../../foundation/home/home.ts';
import {
  artifactsDirectory,
  errorWithArtifacts,
  reportOfError,
} from '../../verification/artifacts/artifacts.ts';
import { logsOfError } from '../explain/failure-reports.ts';
import { managerOf } from '../node-managers.ts';
import { otherDatabaseWarnings } from '../servers/other-databases.ts';
import { describeServers } from '../servers/server-source.ts';
import type { StartOptions, TestCluster } from './api.ts';
import { checks } from './parameters.ts';
import { Surprises } from './surprises.ts';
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
  LoseResponseOptions,
  LostResponses,
  SlowOptions,
  SplitOptions,
  StartOptions,
  StreamFaultOptions,
  TestCluster,
} from './api.ts';

const name = 'test';
const timeoutMsDefault = 60_000;

/** Resolves when every partition has a leader, or every server is ready. A recipe always has a `url`. */
export function startCluster(
  options: StartOptions & { readonly recipe: string | readonly string[] },
): Promise<TestCluster & { readonly url: string }>;
export function startCluster(options?: StartOptions): Promise<TestCluster>;
export async function startCluster(options: StartOptions = {}): Promise<TestCluster> {
  checks.startOptions(options, 'options', 'startCluster');
  const { timeoutMs = timeoutMsDefault, bug, redis, artifacts: kept, ...others } = options;
  const artifacts = artifactsDirectory(kept);
  const {
    command,
    ready,
    recipe,
    config,
    upstream,
    settings: given,
    powerCuts,
    etcd,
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
      startTemporaryCluster(
        name,
        { ...wanted, ...(etcd && { etcd: parseEtcdTable(etcd) }) },
        {
          home,
          bug,
          servers,
          managerOf,
          servesRedis: redis,
          limit: { timeoutMs },
        },
      ),
    );
    const surprises = new Surprises();
    await surprises.noteStart(readCluster(clusterPaths(name, home)));
    return new LiveTestCluster({ home, name, reaper, artifacts, surprises });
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
