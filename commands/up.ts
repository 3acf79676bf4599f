// `dsys up`: creates or resumes a cluster and returns when it is ready.

import type { Cluster } from '../src/cluster/cluster.ts';
import type { UpResult } from '../src/cluster/lifecycle/up.ts';
import type { UpOptions, UpPlan } from '../src/cluster/lifecycle/up-plan.ts';
import { readBug } from '../src/cluster/processes/known-bugs.ts';
import type { ClusterReport } from '../src/cluster/status/report.ts';
import { consensusNames } from '../src/core/model/configuration.ts';
import type { ConflictRules } from '../src/core/model/control-row.ts';
import { advice, dsys, exitCodes, quoted, usageError } from '../src/foundation/errors.ts';
import { parseEtcdFlags } from '../src/foundation/home/etcd-settings.ts';
import { checkLabelLists, splitLabels } from '../src/foundation/home/labels.ts';
import { allowOtherUsers } from '../src/foundation/home/other-users.ts';
import {
  engineNames,
  leaderChoices,
  parseConflicts,
  parseZones,
  ranges,
} from '../src/foundation/home/settings.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { count } from '../src/foundation/phrases.ts';
import { formatDuration } from '../src/foundation/units.ts';
import { wrapWords } from '../src/foundation/wrapping.ts';
import { type FaultNotice, faultNotice } from '../src/ui/cli/cluster/active-faults.ts';
import { presentStatus } from '../src/ui/cli/cluster/status.ts';
import { DsysCommand, Flags, type Input } from '../src/ui/cli/command.ts';
import {
  clusterFlag,
  labelFlag,
  numberFlag,
  otherUsersFlag,
  timeFlag,
} from '../src/ui/cli/flags.ts';
import { interruptible } from '../src/ui/cli/interrupt.ts';
import { type CommandResult, noOutput, type Output } from '../src/ui/cli/output.ts';
import { removedLine } from '../src/ui/terminal/status-view.ts';

const defaultTimeoutMs = 30_000;

export default class Up extends DsysCommand<typeof Up> {
  static override summary = 'start or resume a cluster';
  static override group = 'cluster';
  static override flags = {
    ...clusterFlag,
    nodes: numberFlag({ description: 'number of nodes (default 3; with pbft 4)', ...ranges.nodes })(
      {
        char: 'n',
      },
    ),
    config: Flags.string({ description: 'read settings from this file', helpValue: 'dsys.yaml' }),
    'base-port': numberFlag({
      description: 'first port; a stopped cluster moves there, unless it has several etcd servers',
      ...ranges.basePort,
    })(),
    replication: numberFlag({ description: 'copies of each partition', ...ranges.replication })(),
    zones: Flags.custom<readonly string[]>({
      parse: async (text) => parseZones(text),
      description: 'zones to assign to the nodes in turn',
      helpValue: 'a,b,c',
    })(),
    latency: Flags.string({
      description: 'one-way delay between zones: 40ms, or us-eu=40ms,us-ap=90ms,eu-ap=120ms',
      helpValue: 'TIME',
    }),
    label: labelFlag('label for the nodes; the values of role=a,b are assigned in turn'),
    'dead-node-timeout': timeFlag({
      description: 'treat a node as lost after this long (default 10m)',
    }),
    partitions: numberFlag({
      description: 'number of partitions (default 64)',
      ...ranges.partitions,
    })(),
    leaders: Flags.option({ options: leaderChoices })({
      description: 'together: as few nodes as possible lead (default); spread: all nodes do',
    }),
    conflicts: Flags.custom<ConflictRules>({
      parse: async (text) => parseConflicts(text.startsWith('{') ? text : text.toLowerCase()),
      description: 'policy for concurrent writes: lww (default), siblings, or counter',
      helpValue: 'POLICY',
    })(),
    consensus: Flags.option({ options: consensusNames })({
      description: 'raft (default); or pbft, which works while fewer than a third of the nodes lie',
    }),
    engine: Flags.option({ options: engineNames })({
      description: 'dsys (default), or etcd: the nodes are etcd servers',
    }),
    etcd: labelFlag('a flag for the etcd servers; ETCD_* variables work too'),
    redis: numberFlag({
      description: 'also serve Redis clients at this port (see dsys redis)',
      ...ranges.gatewayPort,
    })({ helpValue: 'PORT' }),
    http: numberFlag({
      description: 'also serve HTTP clients at this port; DSYS_TOKEN chooses their token',
      ...ranges.gatewayPort,
    })({ helpValue: 'PORT' }),
    ...otherUsersFlag('let all users of this machine connect to etcd and the Redis gateway'),
    wait: Flags.option({ options: ['ready', 'listening', 'none'] as const })({
      default: 'ready' as const,
      description: 'return once the cluster has reached this state',
    }),
    timeout: timeFlag({ description: 'how long to wait (default 30s)' }),
    foreground: Flags.boolean({ description: 'stay in the foreground; Ctrl-C stops the cluster' }),
    'dry-run': Flags.boolean({ description: 'show what would be done without doing it' }),
    seed: Flags.string({ description: 'seed for the randomness of the nodes' }),
    bug: Flags.string({
      description: 'start nodes with a deliberate bug, to be found by a workload',
      helpValue: 'NAME',
    }),
  };
  static override completions = {
    config: 'files',
    conflicts: ['lww', 'siblings', 'counter'],
  } as const;
  static override examples = [
    '<%= config.bin %> up',
    '<%= config.bin %> up --nodes 5 --name big',
    '<%= config.bin %> up --zones us,eu,ap --latency 40ms',
    '<%= config.bin %> up --consensus pbft --nodes 4',
    '<%= config.bin %> up --engine etcd --etcd quota-backend-bytes=5000000',
    '<%= config.bin %> up --http 8080',
    '<%= config.bin %> up --foreground',
  ];

  async execute({ flags, output }: Input<typeof Up>): Promise<CommandResult> {
    const { timeout = defaultTimeoutMs, 'dry-run': dryRun, ...rest } = flags;
    return interruptible((signal) => {
      const options: UpRequest['options'] = {
        ...rest,
        words: this.argv,
        labels: flags.label && checkLabelLists(splitLabels(flags.label)),
        etcd: flags.etcd && parseEtcdFlags(flags.etcd),
        basePort: flags['base-port'],
        allowsOtherUsers: flags['allow-other-users'],
        deadNodeTimeout: flags['dead-node-timeout'],
        limit: { timeoutMs: timeout, signal },
      };
      return runUp({ options, dryRun, output, signal });
    });
  }
}

interface UpRequest {
  readonly options: UpOptions & { readonly allowsOtherUsers: boolean | undefined };
  readonly dryRun: boolean;
  readonly output: Output;
  readonly signal: AbortSignal;
}

const stopLimitMs = 10_000;

/** Starts the cluster. With --foreground, it then waits for Ctrl-C. */
async function runUp(request: UpRequest): Promise<CommandResult> {
  const { managerOf } = await import('../src/harness/node-managers.ts');
  const { output } = request;
  const options = { ...request.options, managerOf };
  const { planUp } = await import('../src/cluster/lifecycle/up-plan.ts');
  if (request.dryRun) return presentPlan(await planUp(options));
  const { executePlan, withPlan } = await import('../src/cluster/lifecycle/up.ts');
  const { clusterPaths } = await import('../src/foundation/home/home.ts');
  const { readCluster } = await import('../src/cluster/cluster.ts');
  const { gatewayReports, startGateway } = await import('../src/cluster/processes/gateways.ts');
  const phases = await output.phases();
  try {
    const { name, gateways, result } = await withPlan(options, async (plan) => {
      if (options.allowsOtherUsers !== undefined && plan.create === null)
        assertHasNoPassword(readCluster(clusterPaths(plan.name)));
      const isRunning = plan.start.length === 0;
      return {
        ...plan,
        result: isRunning ? null : await executePlan(plan, { options, progress: phases }),
      };
    });
    const cluster = readCluster(clusterPaths(name));
    allowOtherUsers(cluster.paths, options.allowsOtherUsers);
    if (result === null)
      for (const [protocol, port] of gateways) await startGateway(cluster, protocol, port);
    const { http } = gatewayReports(cluster.paths);
    if (result === null) return await presentRunning(cluster, request, httpLines(http));
    const { selectCluster } = await import('../src/ui/cli/cluster/selection.ts');
    const shown = presentResult(result, faultNotice(cluster), await selectCluster(name), http);
    if (options.foreground) return await stay(cluster, shown, request);
    const isImpaired = result.report !== null && !result.isReady;
    return isImpaired ? { ...shown, exitCode: await exitCodeDuringFaults(cluster) } : shown;
  } finally {
    phases.stop();
  }
}

/** The servers of `dsys run` got their password at their first start, so only a new cluster can differ. */
function assertHasNoPassword({ file }: Cluster): void {
  if (file.servers === undefined) return;
  throw usageError(
    `who may connect to ${file.name} was decided when it was created`,
    advice`end it, and pass --allow-other-users to ${dsys`run`} or leave it out`,
  );
}

/** Waits for Ctrl-C and then stops the cluster. */
async function stay(
  cluster: Cluster,
  ready: CommandResult,
  { output, signal }: UpRequest,
): Promise<CommandResult> {
  await output.finish(ready);
  output.note('Ctrl-C stops the cluster');
  const alive = setInterval(() => {}, 60_000);
  await new Promise<void>((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener('abort', () => resolve(), { once: true });
  });
  clearInterval(alive);
  const { stopNodes } = await import('../src/cluster/lifecycle/down.ts');
  await stopNodes(cluster, [], stopLimitMs);
  output.note(`stopped cluster ${cluster.paths.name}; its data is kept`);
  process.exitCode = exitCodes.interrupted;
  return noOutput;
}

/** All nodes are already running; waits until the cluster is available. */
async function presentRunning(
  cluster: Cluster,
  { options }: UpRequest,
  connect: readonly string[],
): Promise<CommandResult> {
  const { restartLostProxy } = await import('../src/cluster/processes/proxy-process.ts');
  await restartLostProxy(cluster);
  const { managerOf } = await import('../src/harness/node-managers.ts');
  const { noProgress: progress } = await import('../src/cluster/wait-until.ts');
  const goal = { occasion: 'resume', wait: 'ready', limit: options.limit, progress } as const;
  const ready =
    options.wait === 'ready' && (await managerOf(cluster).waitUntilReady([], goal)).isReady;
  const { faults, lines } = faultNotice(cluster);
  const shown = await presentStatus(cluster, { faultLines: lines });
  const text: CommandResult['text'] = async (detail) => [
    ...((await shown.text(detail)) as readonly string[]),
    ...connect,
  ];
  const json = { ...shown.json, faults, created: false, ready, started: [], elapsedMs: 0 };
  const isImpaired = options.wait === 'ready' && !ready;
  const exitCode = isImpaired ? await exitCodeDuringFaults(cluster) : exitCodes.done;
  return { ...shown, json, text, exitCode };
}

/** `dsys up && npm test` may go on if a fault only degrades the cluster, but not if it does not work. */
async function exitCodeDuringFaults(cluster: Cluster): Promise<number> {
  const { readStatus } = await import('../src/harness/inspection/status.ts');
  const { health, nodes } = await readStatus(cluster);
  const works = cluster.file.servers
    ? nodes.every(({ state }) => state === 'up')
    : health !== 'unavailable';
  return works ? exitCodes.done : exitCodes.unavailable;
}

function presentPlan(plan: UpPlan): CommandResult {
  const { name, nodes, basePort, start } = plan;
  const action = plan.create === null ? 'resume' : 'create';
  return {
    json: { cluster: { name, nodes }, action, basePort, start },
    text: () => [
      `would ${action} cluster ${name}: ${count(nodes, 'node')}, ports from ${basePort}`,
      start.length === 0 ? 'all nodes are already running' : `would start ${start.join(' ')}`,
    ],
    names: start,
  };
}

function presentResult(
  { plan, pids, elapsedMs, removed, report, isReady }: UpResult,
  { faults, lines: faultLines }: FaultNotice,
  selection: readonly string[],
  http: ClusterReport['http'],
): CommandResult {
  const { name } = plan;
  const start = plan.start.filter((node) => !removed.includes(node));
  const isImpaired = report !== null && !isReady;
  const time = formatDuration(elapsedMs);
  return {
    json: {
      ...(report ?? { cluster: { name, nodes: plan.nodes } }),
      http,
      created: plan.create !== null,
      faults,
      ready: isReady,
      started: start.map((node) => ({ name: node, pid: pids[node] ?? null })),
      basePort: plan.basePort,
      elapsedMs: Math.round(elapsedMs),
    },
    text: () => [
      isImpaired
        ? `Cluster ${name} started in ${time}, but faults keep it from working fully`
        : `Cluster ${name} is ${isReady ? 'ready' : 'started'} in ${time}`,
      ...removed.map(removedLine),
      ...bugLines(report?.cluster.bug ?? null),
      ...(report?.cluster.command || isImpaired
        ? []
        : [firstWrite(), ...nextSteps(), ...(http ? [] : [connectLine()])]),
      ...httpLines(http),
      ...endpointLines(report?.cluster.endpoints),
      ...selection,
      ...faultLines,
    ],
    names: start,
  };
}

/** Returns the sample write command. The default level is omitted if the line would exceed 80 columns. */
function firstWrite(): string {
  const line = (...level: readonly string[]) =>
    formatAdvice(advice`  write     ${dsys`put user:1001 '{"name":"Alice"}' ${level}`}`);
  const whole = line('--consistency', 'quorum');
  return whole.length <= 80 ? whole : line();
}

/** Returns the suggested next commands, on one line unless npx or --name make it longer than 80 columns. */
function nextSteps(): readonly string[] {
  const line = formatAdvice(
    advice`  break it  ${dsys`kill leader`}    watch  ${dsys`status --watch`}    stop  ${dsys`down`}`,
  );
  if (line.length <= 80) return [line];
  return [
    advice`break it  ${dsys`kill leader`}`,
    advice`watch     ${dsys`status --watch`}`,
    advice`stop      ${dsys`down`}`,
  ].map((step) => `  ${formatAdvice(step)}`);
}

function connectLine(): string {
  return formatAdvice(advice`  connect   ${dsys`up --http 8080`}    for any language`);
}

/** The token itself is not printed, because the output of `up` often ends up in the logs of CI. */
function httpLines(http: ClusterReport['http']): readonly string[] {
  if (http === null) return [];
  return [
    `  connect   export DSYS_TOKEN=$(cat ${quoted(http.tokenFile)})`,
    '            curl -H "Authorization: Bearer $DSYS_TOKEN" -X PUT -d Alice \\',
    `              '${http.url}/v1/kv/user:1001?consistency=quorum'`,
  ];
}

/** Returns the line that tells etcd clients where to connect. */
function endpointLines(endpoints: readonly string[] | undefined): string[] {
  return endpoints ? [`  connect   etcdctl --endpoints ${endpoints.join(',')}`] : [];
}

function bugLines(name: string | null): string[] {
  const bug = name === null ? undefined : readBug(name);
  if (bug === undefined) return [];
  return [
    wrapWords(`  BUG       ${bug.story}`, { width: 80, indent: ' '.repeat(12) }),
    formatAdvice(advice`  find it   ${dsys`workload ${bug.workload.split(' ')}`}`),
  ];
}
