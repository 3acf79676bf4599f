// `dsys run`: runs a cluster of any servers that use TCP, until Ctrl-C or until a workload has its verdict.

import { existsSync } from 'node:fs';
import { temporaryName } from '../src/cluster/lifecycle/temporary-cluster.ts';
import { serverNodes } from '../src/cluster/services/layout.ts';
import type { NodeReport } from '../src/cluster/status/report.ts';
import { advice, DsysError, dsys, exitCodes, usageError } from '../src/foundation/errors.ts';
import { ranges, serversName } from '../src/foundation/home/settings.ts';
import { partsOfCluster } from '../src/harness/explain/failure-reports.ts';
import { applicationRateDefault } from '../src/harness/runs/applications/application-checks.ts';
import { watchServers, withServers } from '../src/harness/runs/server-cluster.ts';
import {
  assertFaultsOn,
  assertSupportedOn,
  possibleFaults,
} from '../src/harness/runs/workloads/workload.ts';
import { parseCommandFlag } from '../src/harness/servers/command-line.ts';
import type { ServerConfig } from '../src/harness/servers/config-file.ts';
import { otherDatabaseWarnings } from '../src/harness/servers/other-databases.ts';
import { findFileOfAnotherTool } from '../src/harness/servers/other-formats.ts';
import type { PathConfig } from '../src/harness/servers/path-config.ts';
import { configName } from '../src/harness/servers/recipes.ts';
import { describeServers, type ServerSource } from '../src/harness/servers/server-source.ts';
import { type ReportingOutput, withArtifacts } from '../src/ui/cli/artifacts.ts';
import { Args, DsysCommand, Flags, type FlagsOf, type Input } from '../src/ui/cli/command.ts';
import {
  artifactsFlag,
  inHelpGroup,
  numberFlag,
  otherUsersFlag,
  recipeFlag,
  refuseEmptyProgram,
  timeFlag,
  verboseFlag,
} from '../src/ui/cli/flags.ts';
import { withProgress } from '../src/ui/cli/interrupt.ts';
import { type CommandResult, noOutput, type Output } from '../src/ui/cli/output.ts';
import { assertIsolation, isolationFlag, levelNames } from '../src/ui/cli/runs/checking.ts';
import { showFaults, testApplication } from '../src/ui/cli/runs/fault-run.ts';
import { mergePath, requestsFlags, testRequests } from '../src/ui/cli/runs/requests-run.ts';
import {
  keepCrashes,
  presentReady,
  presentVerdict,
  recordOnServers,
} from '../src/ui/cli/runs/server-run.ts';
import {
  faultChoices,
  faultsFlag,
  fitted,
  planOf,
  rateFlag,
  workloadFlags,
} from '../src/ui/cli/runs/workload.ts';
import { crashLines } from '../src/ui/terminal/status-view.ts';
import { paletteFor } from '../src/ui/terminal/text.ts';
import { parseFaultKinds } from '../src/verification/faults/random-faults.ts';
import { workloadNames } from '../src/verification/workloads/workloads.ts';

const defaultTimeoutMs = 30_000;
const workloadExample = dsys`run --recipe etcd --set reads=serializable --workload register`;
const requestsExample = dsys`run --recipe postgres --requests ./happy-path.sh -- npm start`;
const settleWithRequests = 'with --requests, how long background work may take (3s)';
const serverFaults = possibleFaults('servers');

export default class Run extends DsysCommand<typeof Run> {
  static override summary = 'run real servers as a cluster, to inject faults';
  static override description = [
    'The nodes come from a recipe, from the services of a configuration file, or from SERVER. Each runs ' +
      'behind a proxy, so kill, split, slow and clients work on it. Ctrl-C deletes the cluster.',
    'With --workload, dsys adds clients and faults, checks the history, and exits like dsys check.',
    'Beside a recipe or file, SERVER is your application, which gets PORT and the URL of the database. ' +
      'With --faults and --duration, dsys checks that it passes --ready again after the faults.',
    'With --requests, it disturbs each request of a happy path, and compares what PostgreSQL stores. ' +
      'The other HAPPY PATH flags need it.',
    'In the arguments of SERVER, {port} is where it must listen, {peers} the addresses of the other nodes, ' +
      '{node} its name, {index} its number and {dir} its directory. Servers with a second port or a ' +
      'shared list of members use {peer-port}, {address}, {peer-address}, {members} and {member-urls}. ' +
      'All are also in the environment, as DSYS_PORT and so on.',
  ].join('\n\n');
  static override usage = 'run [FLAGS] [-- SERVER...]';
  static override group = 'code';
  static override mayBeEmpty = ['SERVER'];
  static override args = {
    server: Args.string({
      name: 'SERVER',
      multiple: true,
      ignoreStdin: true,
      description: 'the program and its arguments, after --',
    }),
  };
  static override flags = {
    recipe: Flags.string({
      description: `${recipeFlag().description}; can be repeated`,
      helpValue: 'NAME',
      multiple: true,
      multipleNonGreedy: true,
    }),
    config: Flags.string({
      description: 'a file with services (default ./dsys.yaml)',
      helpValue: 'FILE',
    }),
    upstream: Flags.string({
      description: 'only the proxy, in front of a server that already runs; can be repeated',
      helpValue: 'HOST:PORT',
      multiple: true,
      multipleNonGreedy: true,
    }),
    set: Flags.string({
      description: 'a setting of the recipe or file, or RECIPE.KEY=VALUE; can be repeated',
      helpValue: 'KEY=VALUE',
      multiple: true,
      multipleNonGreedy: true,
    }),
    name: Flags.string({ description: `name of the cluster (default ${serversName})` }),
    nodes: numberFlag({ description: 'number of nodes (default 3)', ...ranges.nodes })({
      char: 'n',
    }),
    ready: Flags.string({
      description: 'a node is up when this request succeeds (default: when it listens)',
      helpValue: "'GET /PATH'",
    }),
    setup: Flags.string({
      description:
        'runs once before the application starts, with its variables, such as a migration',
      helpValue: 'COMMAND',
    }),
    ...otherUsersFlag('let all users of this machine connect: {password} is empty'),
    ...inHelpGroup('HAPPY PATH', requestsFlags),
    ...inHelpGroup('WORKLOAD AND FAULT', {
      workload: Flags.string({
        description: 'run this workload, and check it',
        helpValue: 'WORKLOAD',
        options: workloadNames.filter((name) => name !== 'lock'),
      }),
      ...workloadFlags,
      rate: rateFlag(`; to an application, ${applicationRateDefault}`),
      faults: faultsFlag(serverFaults, 'power-cut'),
      'power-cuts': Flags.boolean({
        description: 'follow what the servers write and sync, so that kill --lose-unsynced works',
      }),
      isolation: isolationFlag,
    }),
    ...inHelpGroup('TIME AND REPORT', {
      duration: timeFlag({
        description: 'how long it runs (default 10s; with --requests, no limit)',
      }),
      settle: timeFlag({
        description: `${workloadFlags.settle.description}; ${settleWithRequests}`,
      }),
      timeout: timeFlag({
        description:
          'how long a step of the start may take (default 30s); with --requests, also a response (10s)',
      }),
      ...artifactsFlag,
      ...verboseFlag,
    }),
    'base-port': numberFlag({ description: 'first port (default: any)', ...ranges.basePort })(),
  };
  static override completions = {
    server: 'files',
    config: 'files',
    recipe: 'recipes',
    name: [],
    target: [],
    faults: faultChoices([...serverFaults, 'power-cut']),
    isolation: levelNames,
  } as const;
  static override examples = [
    '<%= config.bin %> run --recipe postgres',
    '<%= config.bin %> run --recipe redis-sentinel --workload set --faults split',
    '<%= config.bin %> run --recipe postgres --recipe redis --faults kill -- npm start',
    '<%= config.bin %> run --recipe postgres --requests ./happy-path.sh -- npm start',
    '<%= config.bin %> run -- ./server --port {port} --peers {peers}',
    "<%= config.bin %> run --nodes 5 --name shop --ready 'GET /health' -- node shop.js",
  ];

  async execute({ args, flags, output }: Input<typeof Run>): Promise<CommandResult> {
    refuseEmptyProgram(this.argv, args.server);
    const { workload } = flags;
    // Only a file can still say that there is a happy path.
    const mayHavePath =
      flags.requests !== undefined || (flags.recipe ?? flags.upstream) === undefined;
    if (workload === undefined && !mayHavePath) assertNoWorkloadFlags(flags);
    assertIsolation(flags.isolation);
    const config = await describeServers(await sourceOf([args.server ?? []].flat(), flags));
    const path = choosePath(config, flags);
    if (workload === undefined && path === null) assertNoWorkloadFlags(flags);
    for (const warning of path === null ? otherDatabaseWarnings(config.servers) : [])
      process.stderr.write(`warning: ${warning}\n`);
    const title = ['run', flags.recipe ?? [], workload ?? (path ? 'requests' : [])]
      .flat()
      .join(' ');
    return withArtifacts({ title, flags, output, configuration: config }, (reporting) => {
      const stepMs = flags.timeout ?? defaultTimeoutMs;
      if (path !== null) return testRequests(config, path, { ...flags, stepMs }, reporting);
      if (workload !== undefined) return test(config, flags, reporting);
      if (flags.duration !== undefined) return testWithoutWorkload(config, flags, reporting);
      return serve(config, flags, { output, reporting });
    });
  }
}

type RunFlags = FlagsOf<typeof Run>;

/** With a workload or faults, the happy path of a file is not run. */
function choosePath(config: ServerConfig, flags: RunFlags): PathConfig | null {
  const firstOf = (names: readonly string[]) => names.find((name) => Reflect.get(flags, name));
  const other = firstOf(['workload', 'faults']);
  const path = other && flags.requests === undefined ? null : mergePath(config, flags);
  const own = firstOf(Object.keys(requestsFlags));
  if (path === null && own !== undefined) throw usage(`--${own} needs --requests`, requestsExample);
  const unfit =
    other ?? firstOf(['clients', 'lose', 'isolation', 'rate', 'seed', 'target', 'power-cuts']);
  if (path !== null && unfit !== undefined)
    throw usage(`--requests chooses its own faults, and takes no --${unfit}`, requestsExample);
  return path;
}

function assertNoWorkloadFlags(flags: RunFlags): void {
  const firstOf = (...names: (keyof RunFlags)[]) => names.find((name) => flags[name] !== undefined);
  const ofWorkload = firstOf('clients', 'lose', 'isolation');
  if (ofWorkload !== undefined) throw usage(`--${ofWorkload} needs --workload`);
  const ofFaults = firstOf('duration', 'settle', 'seed', 'rate');
  if (ofFaults !== undefined && flags.faults === undefined)
    throw usage(`--${ofFaults} needs --workload or --faults`);
  if (flags.settle !== undefined && flags.duration === undefined)
    throw usage('--settle needs --workload or --duration');
}

function hasCheckedApplication({ servers }: ServerConfig): boolean {
  return servers.services.some(({ isApplication, readyPath }) => isApplication && readyPath);
}

function needsApplication(flag: string): DsysError {
  const error = usage(`${flag} needs --workload, or an application and a request that checks it`);
  return error.with({ hint: "end the command with: --ready 'GET /health' -- npm start" });
}

function planFor({ servers }: ServerConfig, flags: RunFlags) {
  const rate = flags.rate ?? (flags.workload === undefined ? applicationRateDefault : undefined);
  return fitted(
    planOf(flags.workload ?? '', { ...flags, rate }),
    { nodes: serverNodes(servers), servers },
    flags,
  );
}

async function sourceOf(
  words: readonly string[],
  { recipe, config, upstream: upstreams, set = [], ready, nodes, faults, ...flags }: RunFlags,
): Promise<ServerSource> {
  const settings = set.map((text) => {
    const [, key, value] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
    if (key === undefined) throw usage(`--set expects KEY=VALUE, found ${JSON.stringify(text)}`);
    return [key, value];
  });
  const isNamed = words.length > 0 || (recipe ?? config ?? upstreams) !== undefined;
  if (!isNamed && !existsSync(configName)) throw await missingSource();
  const command = words.length > 0 ? words : undefined;
  return {
    command,
    upstreams,
    recipe,
    config: isNamed ? config : configName,
    ready,
    setup: flags.setup === undefined ? undefined : parseCommandFlag('--setup', flags.setup),
    nodes,
    settings: Object.fromEntries(settings),
    allowsOtherUsers: flags['allow-other-users'],
    powerCuts:
      flags['power-cuts'] || (faults !== 'all' && parseFaultKinds(faults).includes('power-cut')),
  };
}

/**
 * Runs the servers until Ctrl-C. Their readiness is printed at once, but the report waits until they have
 * stopped.
 */
async function serve(
  config: ServerConfig,
  flags: RunFlags,
  { output, reporting }: { readonly output: Output; readonly reporting: ReportingOutput },
): Promise<CommandResult> {
  const { servers } = config;
  if (flags.rate !== undefined && !hasCheckedApplication(config)) throw needsApplication('--rate');
  const plan = await planFor(config, flags);
  assertFaultsOn(servers, plan);
  const name = flags.name ?? config.name ?? serversName;
  const report = (node: Pick<NodeReport, 'name' | 'crash'>): void =>
    output.note(crashLines(node, paletteFor(process.stderr)).join('\n'));
  return withProgress(output, flags.timeout ?? defaultTimeoutMs, async (limit, progress) => {
    await withServers(
      name,
      // The user works with these servers from another terminal, also with `up` and `down`.
      { servers, basePort: flags['base-port'], limit, progress, isTemporary: false },
      async (cluster, elapsedMs) => {
        await output.finish(await presentReady(cluster, elapsedMs));
        const deleted = new AbortController();
        const signal = AbortSignal.any([limit.signal, deleted.signal]);
        const onCrash = output.json || output.quiet ? null : report;
        await Promise.all([
          watchServers(cluster, onCrash, signal).finally(() => deleted.abort()),
          plan.faults.length > 0 && showFaults(cluster, plan, { output, signal }),
        ]);
        if (reporting.keepsArtifacts) await keepCrashes(cluster, reporting);
      },
    );
    output.note(`cluster ${name} is stopped and deleted`);
    if (limit.signal?.aborted) process.exitCode = exitCodes.interrupted;
    return noOutput;
  });
}

/** Injects faults for a given time, and checks that the application works afterwards. */
async function testWithoutWorkload(
  config: ServerConfig,
  flags: RunFlags,
  output: ReportingOutput,
): Promise<CommandResult> {
  const { servers } = config;
  if (!hasCheckedApplication(config)) throw needsApplication('--duration');
  const plan = await planFor(config, flags);
  assertFaultsOn(servers, plan);
  const name = flags.name ?? temporaryName('run');
  return withProgress(output, flags.timeout ?? defaultTimeoutMs, (limit, progress) =>
    withServers(name, { servers, basePort: flags['base-port'], limit, progress }, (cluster) =>
      testApplication(cluster, plan, { output, signal: limit.signal }),
    ),
  );
}

/** Runs a workload on the servers. The cluster gets a unique name, so that several runs can go on at once. */
async function test(
  config: ServerConfig,
  flags: RunFlags,
  output: ReportingOutput,
): Promise<CommandResult> {
  const { servers } = config;
  const plan = { ...(await planFor(config, flags)), isolation: flags.isolation };
  await assertSupportedOn(servers, plan);
  const name = flags.name ?? temporaryName('run');
  const result = await withProgress(output, flags.timeout ?? defaultTimeoutMs, (limit, progress) =>
    withServers(name, { servers, basePort: flags['base-port'], limit, progress }, (cluster) =>
      recordOnServers(cluster, plan, { signal: limit.signal, progress }).catch(async (cause) => {
        await output.keepError(cause, () => partsOfCluster(cluster));
        throw cause;
      }),
    ),
  );
  return presentVerdict(plan, result, output, config);
}

/** Beside the file of another tool, the error has the dsys.yaml that corresponds to it. */
async function missingSource(): Promise<DsysError> {
  const error = usage('SERVER, --recipe, --config or --upstream is missing');
  const config = findFileOfAnotherTool();
  const refusal = config && (await describeServers({ config }).catch((cause) => cause));
  if (!(refusal instanceof DsysError)) return error;
  return error.with({ message: `${error.message}; ${refusal.message}`, hint: refusal.advice });
}

function usage(message: string, example = workloadExample): DsysError {
  return usageError(message, advice`for example: ${example}`);
}
