// The cluster that `startCluster` returns. Its methods do the same as the commands with their names.

import { existsSync } from 'node:fs';
import { type Cluster, kindOf, readCluster } from '../../cluster/cluster.ts';
import { deleteAllKeys } from '../../cluster/data/delete-keys.ts';
import { advanceTime } from '../../cluster/faults/advance.ts';
import { clientFaults, lossRule } from '../../cluster/faults/client-faults.ts';
import { endFaults, faultReport, lostBy, startFaults } from '../../cluster/faults/faults.ts';
import {
  linksOf,
  partitionOf,
  selectNodes,
  shapedSplit,
  shapeNamed,
} from '../../cluster/faults/target.ts';
import type { FaultWarning } from '../../cluster/faults/warning.ts';
import { joinNodes } from '../../cluster/membership/join.ts';
import { leaveCluster } from '../../cluster/membership/leave.ts';
import { replaceNode } from '../../cluster/membership/replace.ts';
import type { Reaper } from '../../cluster/processes/child-process.ts';
import { gatewaysOf, runningGateway } from '../../cluster/processes/gateways.ts';
import { actOnNodes, type NodeAction } from '../../cluster/processes/node-actions.ts';
import { recoverySteps } from '../../cluster/status/recovery.ts';
import { noProgress, waitUntil } from '../../cluster/wait-until.ts';
import type { NodeId } from '../../core/model/ids.ts';
import type { ConnectOptions, Db } from '../../database/client/api.ts';
import { can, expectCapability } from '../../database/client/capabilities.ts';
import { connect } from '../../database/client/connect.ts';
import { forCaller } from '../../database/client/validation/caller-errors.ts';
import { adviceText, DsysError } from '../../foundation/errors.ts';
import type { Corruption, LossRule, MessageKind } from '../../foundation/faults/fault.ts';
import type { LiveEffect } from '../../foundation/faults/kinds.ts';
import { flakyLinks, onLinks, slowLinks } from '../../foundation/faults/proxy/settings.ts';
import { clusterPaths } from '../../foundation/home/home.ts';
import { checkLabels } from '../../foundation/home/labels.ts';
import { ranges } from '../../foundation/home/settings.ts';
import { aString, isObject, wrongArgument } from '../../foundation/input/arguments.ts';
import { formatDuration } from '../../foundation/units.ts';
import { withVerdict } from '../../timeline/verdict.ts';
import { writeArtifacts } from '../../verification/artifacts/artifacts.ts';
import { partsOfCluster } from '../explain/failure-reports.ts';
import { type WaitGoal, waitForGoal } from '../inspection/goals.ts';
import { readStatus } from '../inspection/status.ts';
import { pastEventsOf } from '../inspection/timelines.ts';
import { managerOf } from '../node-managers.ts';
import { clientAddress, clusterUrl, endpointOf } from '../servers/endpoints.ts';
import { waitForBackends } from '../servers/start-services.ts';
import type {
  CheckedCalls,
  CheckOptions,
  ClientFault,
  ClientFaultOptions,
  ClusterStatus,
  FlakyOptions,
  Link,
  LoseResponseOptions,
  LostResponses,
  SlowOptions,
  SplitOptions,
  TestCluster,
} from './api.ts';
import { checks, parseDelay, parseOffset, parseShare } from './parameters.ts';
import type { Surprises } from './surprises.ts';
import { TestHistory } from './test-history.ts';

const actionMsMax = 60_000;
const waitMsDefault = 30_000;
const moveLimit = { timeoutMs: 120_000 };
const pollMs = 20;
const delayMsDefault = 100;
const shareDefault = 0.2;
/** How late a reordered message may arrive. */
const windowMs = 50;

/** Returns no nodes instead of failing if the action did not apply, because no node was down or paused. */
function ignoreIfNotApplicable(cause: unknown): readonly string[] {
  if (cause instanceof DsysError && ['not-running', 'still-running'].includes(cause.code))
    return [];
  throw cause;
}

export class LiveTestCluster implements TestCluster {
  readonly home: string;
  readonly #name: string;
  readonly #reaper: Reaper;
  readonly #artifacts: string | null;
  readonly #connections = new Set<Db>();
  readonly #surprises: Surprises;
  /** The recorded history. Null for a user's servers, whose clients dsys does not see. */
  readonly #history: TestHistory | null;

  constructor(options: {
    readonly home: string;
    readonly name: string;
    readonly reaper: Reaper;
    readonly artifacts: string | null;
    readonly surprises: Surprises;
  }) {
    this.home = options.home;
    this.#name = options.name;
    this.#reaper = options.reaper;
    this.#artifacts = options.artifacts;
    this.#surprises = options.surprises;
    const cluster = this.#cluster;
    this.#history = can(kindOf(cluster), 'store') ? new TestHistory(cluster) : null;
  }

  get redisUrl(): string | null {
    const gateway = runningGateway(this.#cluster.paths, 'redis');
    return gateway === null ? null : `redis://127.0.0.1:${gateway.port}`;
  }

  get nodes(): readonly string[] {
    return this.#cluster.nodes;
  }

  get addresses(): readonly string[] {
    const cluster = this.#cluster;
    return cluster.nodes.map((node) => clientAddress(cluster, node));
  }

  get url(): string | null {
    return clusterUrl(this.#cluster);
  }

  get urls(): Readonly<Record<string, string>> {
    const cluster = this.#cluster;
    const endpoints = cluster.file.servers
      ? cluster.nodes.map((node) => endpointOf(cluster, node))
      : [];
    return Object.fromEntries(
      endpoints.flatMap(({ name, url }) => (url === null ? [] : [[name, url]])),
    );
  }

  async connect(options: Pick<ConnectOptions, 'name' | 'consistency'> = {}): Promise<Db> {
    checks.connectOptions(options, 'options', 'connect');
    const db = await connect({ ...options, cluster: this.#name, home: this.home });
    this.#connections.add(db);
    return db;
  }

  async kill(target: string, options: { loseUnsynced?: boolean } = {}): Promise<readonly string[]> {
    checks.target(target, 'target', 'kill');
    checks.killOptions(options, 'options', 'kill');
    return this.#act('kill', target, options.loseUnsynced);
  }

  async pause(target: string): Promise<readonly string[]> {
    checks.target(target, 'target', 'pause');
    const nodes = await this.#act('pause', target);
    this.#surprises.noteFaults(this.#cluster, 'started');
    return nodes;
  }

  async resume(target = 'all'): Promise<readonly string[]> {
    checks.target(target, 'target', 'resume');
    return this.#actWherePossible(['resume'], target);
  }

  async start(target = 'all'): Promise<readonly string[]> {
    checks.target(target, 'target', 'start');
    return this.#actWherePossible(['start', 'resume'], target);
  }

  async restart(target: string): Promise<readonly string[]> {
    checks.target(target, 'target', 'restart');
    return this.#act('restart', target);
  }

  async stopNodes(target: string): Promise<readonly string[]> {
    checks.target(target, 'target', 'stopNodes');
    return this.#act('stop', target);
  }

  async split(...given: readonly (string | readonly string[] | SplitOptions)[]): Promise<void> {
    const last = given.at(-1);
    const options: SplitOptions = isObject(last) ? last : {};
    const groups = isObject(last) ? given.slice(0, -1) : given;
    checks.splitOptions(options, 'options', 'split');
    if (groups.length === 0) checks.group(undefined, 'each group', 'split');
    for (const group of groups) checks.group(group, 'each group', 'split');
    const cluster = this.#cluster;
    const words = groups.map(String);
    const how = { oneWay: options.oneWay ?? false, breaks: options.reset ?? false };
    const shape = shapeNamed(words);
    if (shape !== undefined) return this.#inject([shapedSplit(shape, cluster, how)]);
    const { sets } = await selectNodes(managerOf(cluster), words);
    await this.#inject([partitionOf(sets, { nodes: cluster.nodes, ...how })]);
  }

  async isolate(target: string, options: { reset?: boolean } = {}): Promise<readonly string[]> {
    checks.isolateOptions(options, 'options', 'isolate');
    const breaks = options.reset ?? false;
    return this.#injectAt('isolate', target, (node) => ({ kind: 'isolate', node, breaks }));
  }

  async slow(link: Link, given: number | string | SlowOptions): Promise<void> {
    const options: SlowOptions = isObject(given) ? given : { delayMs: parseDelay(given, 'slow') };
    checks.slowOptions(options, 'options', 'slow');
    if (options.delayMs !== undefined) parseDelay(options.delayMs, 'slow');
    await this.#inject([slowLinks(await this.#linksOf('slow', link, options.oneWay), options)]);
  }

  async flaky(link: Link, given: number | string | FlakyOptions): Promise<void> {
    const options: FlakyOptions = isObject(given) ? given : { share: parseShare(given, 'flaky') };
    checks.flakyOptions(options, 'options', 'flaky');
    const share = options.share === undefined ? undefined : parseShare(options.share, 'flaky');
    const links = await this.#linksOf('flaky', link, options.oneWay);
    await this.#inject([flakyLinks(links, { ...options, share }, shareDefault)]);
  }

  async dup(link: Link, share: number | string): Promise<void> {
    const links = await this.#linksOf('dup', link);
    await this.#inject([{ kind: 'dup', ...links, share: parseShare(share, 'dup') }]);
  }

  async reorder(link: Link, share: number | string): Promise<void> {
    const links = await this.#linksOf('reorder', link);
    await this.#inject([
      { kind: 'reorder', ...links, share: parseShare(share, 'reorder'), windowMs },
    ]);
  }

  async drop(link: Link, kind: string): Promise<void> {
    checks.messageKind(kind, 'kind of message', 'drop');
    const links = await this.#linksOf('drop', link);
    await this.#inject([{ kind: 'drop', ...links, message: kind as MessageKind }]);
  }

  async skew(target: string, offset: number | string): Promise<readonly string[]> {
    const ms = parseOffset(offset);
    return this.#injectAt('skew', target, (node) => ({ kind: 'skew', node, ms }));
  }

  async disk(
    how: 'slow' | 'full',
    target: string,
    delay: number | string = delayMsDefault,
  ): Promise<readonly string[]> {
    checks.diskFault(how, 'disk fault', 'disk');
    const delayMs = parseDelay(delay, 'disk');
    return this.#injectAt('disk', target, (node) =>
      how === 'full' ? { kind: 'disk-full', node } : { kind: 'disk-slow', node, delayMs },
    );
  }

  async corrupt(target: string, how: Corruption = 'wrong-value'): Promise<readonly string[]> {
    checks.corruption(how, 'corruption', 'corrupt');
    return this.#injectAt('corrupt', target, (node) => ({ kind: 'corrupt', node, how }));
  }

  async clients(how: ClientFault, target: string, options: ClientFaultOptions = {}): Promise<void> {
    checks.target(target, 'target', 'clients');
    checks.clientOptions(options, 'options', 'clients');
    const { times } = options;
    const nodes = await this.#serversOf([target]);
    const wanted = { ...options, how };
    if (how === 'lose' && times !== undefined)
      await this.#lose(lossRule(this.#cluster, nodes, wanted));
    else await this.#inject(clientFaults(nodes, wanted));
  }

  async loseResponse(given: LoseResponseOptions = {}): Promise<LostResponses> {
    checks.lossOptions(given, 'options', 'loseResponse');
    const { target, link, ...options } = given;
    if (link !== undefined && (options.containing === undefined || target !== undefined))
      throw wrongArgument('loseResponse: link', 'given with containing, and without target', link);
    const links = link === undefined ? null : await this.#linksOf('loseResponse', link);
    const nodes = await this.#serversOf(target === undefined ? [] : [target]);
    const rule = lossRule(this.#cluster, nodes, options);
    return this.#lose(links === null ? rule : onLinks(rule, links));
  }

  async #lose(rule: LossRule): Promise<LostResponses> {
    const cluster = this.#cluster;
    const { started } = await startFaults(cluster, [rule], null);
    const lost = {
      summary: started.map((fault) => faultReport(fault).summary).join(),
      get count() {
        return lostBy(cluster, rule);
      },
    };
    this.#surprises.rules.push(lost);
    return lost;
  }

  /** Resolves targets to nodes or the Redis gateway. */
  async #serversOf(targets: readonly string[]) {
    const cluster = this.#cluster;
    return (
      await selectNodes(
        managerOf(cluster),
        targets,
        undefined,
        gatewaysOf(cluster.paths, ['redis']),
      )
    ).sets.flat();
  }

  async heal(): Promise<void> {
    this.#surprises.noteFaults(this.#cluster, 'ending');
    await endFaults(this.#cluster, null);
  }

  async warnings(): Promise<readonly FaultWarning[]> {
    return this.#surprises.readWarnings(this.#cluster);
  }

  async join(options: Parameters<TestCluster['join']>[0] = {}): Promise<string> {
    checks.joinOptions(options, 'options', 'join');
    if (options.zone !== undefined && (options.labels?.zone ?? options.zone) !== options.zone)
      throw wrongArgument('join: zone', 'the same as the label zone', options.zone);
    const labels = checkLabels({ ...options.labels, ...(options.zone && { zone: options.zone }) });
    const { name, count } = options;
    if (
      count !== undefined &&
      (name !== undefined || !Number.isInteger(count) || count < 1 || count > ranges.nodes.max)
    )
      throw wrongArgument(
        'join: count',
        `a whole number from 1 to ${ranges.nodes.max}, without a name`,
        count,
      );
    const wanted = {
      names: name?.split(',') ?? [],
      count,
      labels,
      wait: 'ready',
      limit: moveLimit,
    } as const;
    const { nodes } = await forCaller(joinNodes(this.#cluster, wanted, noProgress));
    return nodes.map(({ node }) => node).join();
  }

  async leave(node: string, options: { force?: boolean } = {}): Promise<void> {
    aString(node, 'node', 'leave');
    checks.leaveOptions(options, 'options', 'leave');
    const wanted = { words: [node], force: options.force ?? false, limit: moveLimit };
    await forCaller(leaveCluster(this.#cluster, wanted, noProgress));
  }

  async replace(node: string): Promise<void> {
    aString(node, 'node', 'replace');
    await forCaller(replaceNode(this.#cluster, { node, limit: moveLimit }, noProgress));
  }

  async status(): Promise<ClusterStatus> {
    const report = await forCaller(readStatus(this.#cluster));
    const status = { ...report, hints: recoverySteps(report).map((step) => adviceText(step)) };
    return status;
  }

  async waitFor(goal: WaitGoal, options: { timeoutMs?: number } = {}): Promise<void> {
    checks.goal(goal, 'goal', 'waitFor');
    checks.waitOptions(options, 'options', 'waitFor');
    await forCaller(waitForGoal(this.#cluster, goal, options.timeoutMs ?? waitMsDefault));
  }

  async advance(
    time: string | number,
    options: { timeoutMs?: number } = {},
  ): ReturnType<TestCluster['advance']> {
    checks.time(time, 'time', 'advance');
    checks.waitOptions(options, 'options', 'advance');
    return advanceTime(this.#cluster, time, options.timeoutMs ?? waitMsDefault);
  }

  async reset(): Promise<void> {
    const db = await connect({ cluster: this.#name, home: this.home, consistency: 'quorum' });
    try {
      await (this.#history as TestHistory).reset(this.#cluster, () => deleteAllKeys(db));
    } finally {
      await db.close();
    }
  }

  async cleanup(options: { timeoutMs?: number } = {}): Promise<void> {
    checks.waitOptions(options, 'options', 'cleanup');
    await this.#surprises.noteEnd(this.#cluster);
    const timeoutMs = options.timeoutMs ?? waitMsDefault;
    await this.heal();
    const all = ['all', ...gatewaysOf(this.#cluster.paths)].join();
    // Resume paused nodes first, because a starting node waits for the others.
    await this.#actWherePossible(['resume', 'start'], all);
    await this.waitFor('all-up', { timeoutMs });
    if (this.#history === null) await waitForBackends(this.#cluster, { timeoutMs });
    else await this.#deleteEverywhere(timeoutMs);
    this.#surprises.expectNone();
  }

  /**
   * Deletes all keys once all writes at `one` are merged. An unmerged one would reappear after the
   * deletion.
   */
  async #deleteEverywhere(timeoutMs: number): Promise<void> {
    const ask = async () => {
      const { unavailable, pendingOneWrites } = (await this.status()).data;
      return unavailable + pendingOneWrites === 0 || null;
    };
    if ((await waitUntil({ ask, everyMs: pollMs, timeoutMs })) === null)
      throw new DsysError({
        code: 'not-ready',
        message: `cleanup: after ${formatDuration(timeoutMs)}, data is unavailable or writes are not merged`,
        hint: 'stop clients that still write; a larger timeoutMs waits longer',
      });
    await this.reset();
    await this.waitFor('converged', { timeoutMs });
  }

  async check(options: CheckOptions = {}): Promise<CheckedCalls> {
    checks.checkOptions(options, 'options', 'check');
    expectCapability(kindOf(this.#cluster), 'store');
    return (this.#history as TestHistory).check(this.#cluster, options, this.#artifacts);
  }

  async saveArtifacts(name = ''): Promise<string | null> {
    aString(name, 'name', 'saveArtifacts');
    if (this.#artifacts === null) return null;
    const cluster = this.#cluster;
    const why = 'the test failed; its test runner says why';
    const report = { title: `cluster ${name}`.trim(), verdict: 'unknown', lines: [why] } as const;
    const { path, warnings } = await writeArtifacts(this.#artifacts, {
      ...report,
      ...partsOfCluster(cluster),
      ...this.#history?.parts(cluster),
      events: async () => withVerdict(await pastEventsOf(cluster), { verdict: 'unknown', why }),
    });
    for (const warning of warnings) process.emitWarning(warning, { type: 'DsysWarning' });
    return path;
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#connections].map((db) => db.close()));
    try {
      const exists = existsSync(clusterPaths(this.#name, this.home).clusterFile);
      await this.#surprises.noteEnd(exists ? this.#cluster : null);
    } finally {
      await this.#reaper.end();
    }
    this.#surprises.expectNone();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  /** Read each time, because members may change. */
  get #cluster(): Cluster {
    return readCluster(clusterPaths(this.#name, this.home));
  }

  async #act(
    action: NodeAction,
    target: string,
    losesUnsynced = false,
  ): Promise<readonly string[]> {
    if (['kill', 'stop', 'restart'].includes(action))
      await this.#surprises.noteEnding(this.#cluster, target);
    if (action === 'restart') await this.#surprises.noteCrashes(this.#cluster, target.split(','));
    const { nodes } = await actOnNodes(managerOf(this.#cluster), {
      action,
      words: [target],
      signal: 'SIGKILL',
      losesUnsynced,
      timeoutMs: actionMsMax,
      warn: () => undefined,
    });
    await this.#surprises.noteStart(this.#cluster);
    return nodes.filter(({ changed }) => changed).map(({ name }) => name);
  }

  /** Skips the nodes to which an action does not apply. */
  async #actWherePossible(
    actions: readonly NodeAction[],
    target: string,
  ): Promise<readonly string[]> {
    await this.#surprises.noteCrashes(this.#cluster, target.split(','));
    const changed: string[] = [];
    // Act on one target at a time, because a list is rejected as a whole if the action does not apply to
    // one node.
    for (const action of actions)
      for (const word of target.split(','))
        changed.push(...(await this.#act(action, word).catch(ignoreIfNotApplicable)));
    return changed.sort();
  }

  async #linksOf(method: string, link: Link, oneWay = false): Promise<ReturnType<typeof linksOf>> {
    checks.link(link, 'target', method);
    return linksOf((await selectNodes(managerOf(this.#cluster), [link].flat())).sets, oneWay);
  }

  /** Starts one fault for each node of the target, and returns the nodes. */
  async #injectAt(
    method: string,
    target: string,
    effectAt: (node: NodeId) => LiveEffect,
  ): Promise<readonly string[]> {
    checks.target(target, 'target', method);
    const nodes = (await selectNodes(managerOf(this.#cluster), [target])).sets.flat();
    await this.#inject(nodes.map(effectAt));
    return nodes;
  }

  async #inject(effects: readonly LiveEffect[]): Promise<void> {
    await startFaults(this.#cluster, effects, null);
    this.#surprises.noteFaults(this.#cluster, 'started');
  }
}
