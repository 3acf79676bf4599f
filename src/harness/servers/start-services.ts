// Brings the servers of the user from nothing to a cluster that clients can use.
//
//   for each group of services: files ─► init ─► command ─► ready
//   then, in a new cluster:     setup ─► setUp of the adapter ─► every node has joined, and one leads
//   last, for applications:     files ─► init ─► command ─► ready ─► setUp of an adapter that names one

import type { Cluster } from '../../cluster/cluster.ts';
import { hasFaults } from '../../cluster/faults/faults.ts';
import { limitDuringFaults } from '../../cluster/faults/start-limits.ts';
import { isServing } from '../../cluster/processes/proxy-process.ts';
import { nodesOfService, serviceOf, startOrder } from '../../cluster/services/layout.ts';
import { usesLeaderAddress, waitForLeaderAddress } from '../../cluster/services/leader-address.ts';
import { namesLeader } from '../../cluster/services/placeholders.ts';
import { assertNotInterrupted, type WaitLimit, waitUntil } from '../../cluster/wait-until.ts';
import { DsysError, ifFlag } from '../../foundation/errors.ts';
import { monotonicMs } from '../../foundation/real-time.ts';
import { formatDuration } from '../../foundation/units.ts';
import type { AdapterFile, ServerFacts } from '../../foundation/wire/server-facts.ts';
import { type LoadedAdapter, withAdapter } from './adapters/adapter-thread.ts';
import { AdapterConnection, adaptedNodes } from './adapters/connection.ts';
import { askRoles, hasAdapter, waitUntilFormed } from './adapters/roles.ts';
import { applicationNodes, backendNodes } from './application.ts';
import { serversOf } from './endpoints.ts';
import { installLauncher } from './launcher/launcher.ts';
import { keepAllWrites } from './launcher/power-cuts.ts';
import { prepareForNobody } from './nobody-directory.ts';
import { waitForServers, waitForServersDespiteFaults } from './readiness.ts';
import { runSetup } from './server-program.ts';

const retryMs = 200;

/**
 * Yields those of the nodes whose dependencies are ready. If the cluster is new and has an application, it
 * also sets the cluster up, because the application needs that.
 */
export async function* groupsOfServices(
  cluster: Cluster,
  { nodes, isNew }: { readonly nodes: readonly string[]; readonly isNew: boolean },
  limit: WaitLimit,
): AsyncIterable<readonly string[]> {
  const servers = serversOf(cluster);
  if (isNew) prepareForNobody(cluster, servers);
  await installLauncher(cluster);
  let before: readonly string[] = [];
  const groups = startOrder(servers);
  const firstApplications = groups.find((group) => group.some((each) => each.isApplication));
  for (const services of groups) {
    await waitForServersDespiteFaults(cluster, before, limit);
    if (isNew && services === firstApplications) await setUpServers(cluster, limit);
    before = services.flatMap(nodesOfService).filter((node) => nodes.includes(node));
    if (before.length === 0) continue;
    if (services.some((each) => each.dependsOn.length > 0 && usesLeaderAddress(servers, each)))
      await waitForLeaderAddress(cluster, limitDuringFaults(cluster, limit) ?? limit);
    yield before;
  }
}

/** Yields the servers, and then the applications. Other dependencies may be down, so they are ignored. */
export async function* groupsToRestart(
  cluster: Cluster,
  nodes: readonly string[],
  limit: WaitLimit,
): AsyncIterable<readonly string[]> {
  const applications = nodes.filter((node) => serviceOf(cluster, node)?.isApplication);
  const others = nodes.filter((node) => !applications.includes(node));
  if (others.length > 0) yield others;
  if (applications.length === 0) return;
  await waitForBackends(cluster, limit);
  yield applications;
}

/** Runs the setup steps and the adapter's `setUp` on a new cluster whose nodes are ready. */
async function setUpServers(cluster: Cluster, limit: WaitLimit): Promise<void> {
  const servers = serversOf(cluster);
  const { recipes = [] } = servers;
  for (const { setup, adapter } of recipes) {
    await runSetup(cluster, setup, limit);
    await formCluster(cluster, adapter, limit);
  }
  if (namesLeader(servers.setup)) await waitForLeaderAddress(cluster, limit);
  await runSetup(cluster, servers.setup, limit);
  const { adapter } = servers;
  const isOwn = adapter && recipes.every((each) => each.adapter.path !== adapter.path);
  if (isOwn && !(await adaptsApplication(servers))) await formCluster(cluster, adapter, limit);
  // A real cluster is set up long before its power fails.
  keepAllWrites(cluster);
}

/** Does what is left of the setup when all nodes of a new cluster are ready. */
export async function finishSetup(cluster: Cluster, limit: WaitLimit): Promise<void> {
  const servers = serversOf(cluster);
  if (applicationNodes(servers).length === 0) return setUpServers(cluster, limit);
  if (servers.adapter === undefined || !(await adaptsApplication(servers))) return;
  await formCluster(cluster, servers.adapter, limit);
  keepAllWrites(cluster);
}

/** An adapter that names an application cannot be used before that has started. */
function adaptsApplication(servers: ServerFacts): Promise<boolean> {
  return withAdapter(servers, ({ services, clients }) =>
    servers.services.some(
      ({ name, isApplication }) =>
        isApplication && (services?.includes(name) || clients?.includes(name)),
    ),
  );
}

/**
 * Gives the servers time to elect a leader and to join their cluster. Many applications exit if their
 * first query fails. It does not wait while a server is down or a fault is active.
 */
export async function waitForBackends(cluster: Cluster, limit: WaitLimit): Promise<void> {
  if (!isWhole(cluster) || !hasAdapter(cluster)) return;
  const servers = serversOf(cluster);
  const own = (await adaptsApplication(servers)) ? [] : [servers];
  for (const { adapter } of [...own, ...(servers.recipes ?? [])])
    await withAdapter({ ...servers, adapter }, (loaded) => waitUntilFormed(cluster, loaded, limit));
}

/** True if all servers run, apart from applications, and no fault is active. */
export function isWhole(cluster: Cluster): boolean {
  return (
    !hasFaults(cluster) &&
    backendNodes(serversOf(cluster)).every((node) => isServing(cluster, node))
  );
}

async function formCluster(cluster: Cluster, file: AdapterFile, limit: WaitLimit): Promise<void> {
  await withAdapter({ ...serversOf(cluster), adapter: file }, async (adapter) => {
    // Close the adapter on abort, or Ctrl-C would wait for a `setUp` that hangs.
    limit.signal?.addEventListener('abort', () => adapter.thread.close());
    if (adapter.functions.includes('setUp')) await setUpAdapter(cluster, adapter, limit);
    const missing = await waitUntilFormed(cluster, adapter, limit);
    assertNotInterrupted(limit);
    if (missing === null) return;
    // First check whether a node has exited, which would be the more useful error.
    await assertNoneHasExited(cluster, limit);
    if (adapter.thread.bug !== null) throw adapterFailed(adapter, missing);
    throw new DsysError({
      code: 'not-ready',
      message: `the cluster is not ready after ${formatDuration(limit.timeoutMs)}: ${missing}`,
      hint: ['see the logs of the nodes', ifFlag('timeout', ', or allow more time with --timeout')],
      libraryWording: { hint: 'see the logs of the nodes, or raise timeoutMs' },
    });
  });
}

/**
 * Calls the adapter's `setUp`, trying each node in turn, because only the one that won the first election
 * may accept writes.
 */
async function setUpAdapter(cluster: Cluster, adapter: LoadedAdapter, limit: WaitLimit) {
  const adapted = adaptedNodes(cluster, adapter);
  const service = serviceOf(cluster, adapted[0] ?? '');
  const candidates = adapted.filter((node) => serviceOf(cluster, node) === service);
  const endsAt = monotonicMs() + limit.timeoutMs;
  let node = '';
  let refusals = 0;
  let failure = null as DsysError | null;
  const ask = async (): Promise<true | null> => {
    const roles = refusals === 0 ? null : await askRoles(cluster);
    const leader = roles?.leaders.find((each) => adapted.includes(each));
    node = leader ?? candidates[refusals % candidates.length] ?? '';
    const connection = new AdapterConnection(adapter, cluster, node);
    const leftMs = Math.max(adapter.timeoutMs, Math.round(endsAt - monotonicMs()));
    const call = connection.call('setUp', [connection.endpoints], leftMs);
    failure = await call.then(
      () => null,
      (cause: DsysError) => cause,
    );
    await connection.close();
    if (failure?.details.hadNoEffect) refusals += 1;
    // First check whether a node has exited, which would be the more useful error.
    if (failure !== null) await assertNoneHasExited(cluster, limit);
    return failure?.outcome !== 'failed' || adapter.thread.bug !== null || null;
  };
  await waitUntil({ ...limit, everyMs: retryMs, ask });
  assertNotInterrupted(limit);
  if (failure !== null) throw adapterFailed(adapter, `setUp fails at ${node}: ${failure.message}`);
}

function assertNoneHasExited(cluster: Cluster, limit: WaitLimit): Promise<void> {
  return waitForServers(cluster, backendNodes(serversOf(cluster)), limit, 'listening');
}

function adapterFailed({ thread }: LoadedAdapter, what: string): DsysError {
  return new DsysError({
    code: 'start-failed',
    message: `${thread.name}: ${what}`,
    hint: 'fix the adapter, or see the logs of the nodes',
  });
}
