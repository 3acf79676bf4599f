// `dsys test WORKLOAD -- PROGRAM…`: tests a program that reads and writes JSON lines. Exit code 0 for
// valid, 1 for invalid, 2 for unknown.

import { freshSeed } from '../src/cluster/faults/target.ts';
import { didYouMean } from '../src/foundation/did-you-mean.ts';
import { advice, DsysError, dsys, usageError } from '../src/foundation/errors.ts';
import { faultName, kindsIn } from '../src/foundation/faults/kinds.ts';
import { formatAdvice } from '../src/foundation/invocation.ts';
import { parseDuration } from '../src/foundation/units.ts';
import { type TurnKind, turnKinds } from '../src/harness/maelstrom/fault-turns.ts';
import { invariantForms, parseInvariant } from '../src/harness/maelstrom/invariants.ts';
import { distributions } from '../src/harness/maelstrom/network.ts';
import type { OpenSettings } from '../src/harness/maelstrom/simulated/time-scales.ts';
import { languages, writeSamples, writeStarter } from '../src/harness/maelstrom/starters.ts';
import type { TestFaultKind, TestPlan } from '../src/harness/maelstrom/test-run.ts';
import {
  type MaelstromWorkloadName,
  maelstromWorkloads,
  topologies,
} from '../src/harness/maelstrom/workloads.ts';
import type { ReportingOutput } from '../src/ui/cli/artifacts.ts';
import { Args, DsysCommand, Flags, type FlagsOf, type Input } from '../src/ui/cli/command.ts';
import {
  artifactsFlag,
  numberFlag,
  refuseEmptyProgram,
  timeFlag,
  verboseFlag,
} from '../src/ui/cli/flags.ts';
import type { CommandResult } from '../src/ui/cli/output.ts';
import {
  clientsOf,
  clientsRange,
  commandOfBin,
  isolationOf,
  maelstromDefaults,
  maelstromFlags,
  nodesRange,
  shapeOf,
  usesMaelstromFlags,
  withPlainFlags,
} from '../src/ui/cli/runs/maelstrom.ts';
import { pageFlag, viewerFlags } from '../src/ui/cli/viewer.ts';
import { isolations } from '../src/verification/checkers/transactions/anomalies.ts';
import { diskFaultKinds } from '../src/verification/faults/planned-fault.ts';
import {
  parseFaultKinds,
  type RandomFaultKind,
  randomFaultKinds,
} from '../src/verification/faults/random-faults.ts';

const workloads = Object.keys(maelstromWorkloads) as readonly MaelstromWorkloadName[];
const possible = randomFaultKinds.filter((kind) => kindsIn('test').some((each) => each === kind));
/**
 * The default faults of a simulation. Faults that a program can survive only by writing to disk or by
 * detecting duplicate messages are left out.
 */
const simulatedFaults = 'pause,split,isolate,slow,flaky,reorder';
const operationsMax = 1_000_000;
const rateMax = 100_000;

const turnsFlag = (requirement: string) =>
  Flags.custom<readonly TurnKind[]>({
    description: `first give each node these faults in turn (${turnKinds.join(', ')}); ${requirement}`,
    helpValue: 'KINDS',
    parse: async (text) => parseTurnKinds(text),
  })();

export default class Test extends DsysCommand<typeof Test> {
  static override summary = 'test your own nodes (Maelstrom protocol, any language)';
  static override description =
    'Each node is one process of PROGRAM, which reads messages from stdin and writes them to ' +
    'stdout as JSON lines. Programs and command lines of Maelstrom work unchanged. Its flags select ' +
    'its defaults: 60 s, 5 operations per second, one client for each node, a timeout of 5 s.';
  static override usage = 'test WORKLOAD [FLAGS] -- PROGRAM...';
  static override group = 'code';
  static override mayBeEmpty = ['WORKLOAD'];
  static override args = {
    // The workload and the program are one argument, because oclif allows no optional argument before a
    // list.
    workload: Args.string({
      name: 'WORKLOAD',
      multiple: true,
      ignoreStdin: true,
      description: `${workloads.join(', ')}; then -- and the program`,
    }),
  };
  static override flags = {
    new: Flags.option({ options: [...languages, 'samples'] as const })({
      description:
        'write a first program, a complete Raft, the Raft course or all samples into this directory',
      helpValue: 'LANGUAGE',
    }),
    nodes: numberFlag({ description: 'number of nodes', ...nodesRange })({ default: 5 }),
    duration: timeFlag({
      description: 'how long it runs (default 10s; with --simulate, longer for slow timers)',
    }),
    rate: Flags.custom<number>({
      description: 'operations per second (default 100)',
      helpValue: 'N',
      parse: async (text) => rateOf(text),
    })(),
    clients: numberFlag({
      description: 'number of clients (default: two for each node)',
      ...clientsRange,
    })(),
    faults: Flags.string({
      description:
        `random faults: all, none, or some of ${possible.map(faultName).join(', ')}; ` +
        `with --simulate, you can also name ${diskFaultKinds.join(', ')}`,
      helpValue: 'KINDS',
    }),
    availability: Flags.custom<number>({
      description: 'share of requests that must succeed: total, or 0 to 1 (default: any)',
      helpValue: 'SHARE',
      parse: async (text) => availabilityOf(text),
    })(),
    tolerate: turnsFlag('writes must succeed at the others'),
    'recover-from': turnsFlag('writes must succeed afterwards'),
    'read-anywhere': Flags.boolean({ description: 'first require every node to serve a read' }),
    elections: Flags.boolean({ description: "first check Raft's rules for votes and terms" }),
    invariant: Flags.string({
      description: `rule for the states that nodes publish: ${invariantForms}`,
      helpValue: 'RULE',
      multiple: true,
      multipleNonGreedy: true,
      parse: async (text) => parseInvariant(text),
    }),
    latency: Flags.string({
      description: 'mean delay of messages between nodes (default: none)',
      helpValue: 'TIME',
    }),
    'latency-dist': Flags.option({ options: distributions })({
      description: 'distribution of the delays',
      helpValue: 'KIND',
      default: 'constant' as const,
    }),
    topology: Flags.option({ options: topologies })({
      description: 'broadcast: the neighbors that are suggested',
      default: 'grid' as const,
    }),
    isolation: Flags.string({
      description: 'transactions: what they promise',
      helpValue: 'LEVEL',
      options: isolations.map(({ name }) => name),
      default: 'strict-serializable',
    }),
    timeout: timeFlag({ description: 'timeout of a request (default: 1s plus 10 latencies)' }),
    'start-timeout': timeFlag({ description: 'timeout of the response to init (default 10s)' }),
    settle: timeFlag({
      description:
        'how long the nodes may take to agree at the end, or to serve for a check (default 10s)',
    }),
    seed: Flags.string({ description: 'seed for operations, faults and delays' }),
    simulate: Flags.boolean({
      description: 'run JavaScript or TypeScript in simulated time, where a seed repeats exactly',
    }),
    seeds: numberFlag({
      description: 'number of simulated runs (default 100; with --seed, 1)',
      min: 1,
      max: 1_000_000,
    })({ dependsOn: ['simulate'] }),
    ui: Flags.boolean({ description: 'show the test as a page while it runs, until Ctrl-C' }),
    ...viewerFlags(['ui']),
    html: pageFlag(),
    ...artifactsFlag,
    ...verboseFlag,
    ...maelstromFlags,
  };
  static override completions = {
    workload: workloads,
    faults: ['all', 'none', ...possible.map(faultName), ...diskFaultKinds],
    tolerate: turnKinds,
    'recover-from': turnKinds,
    nemesis: ['partition'],
  } as const;
  static override examples = [
    '<%= config.bin %> test --new python',
    '<%= config.bin %> test echo -- python3 node.py',
    '<%= config.bin %> test broadcast --nodes 25 --latency 100ms -- ./broadcast',
    '<%= config.bin %> test lin-kv --faults kill,pause,split -- node raft.js',
    "<%= config.bin %> test lin-kv --tolerate isolate --invariant 'one leader per term' -- ./raft",
    '<%= config.bin %> test lin-kv --simulate --seeds 200 -- node raft.js',
    '<%= config.bin %> test -w broadcast --bin ./broadcast --node-count 5 --time-limit 20 --rate 10',
  ];

  override run(): Promise<void> {
    this.argv = withPlainFlags(this.argv, Object.keys(Test.flags));
    return super.run();
  }

  async execute({ args, flags, output }: Input<typeof Test>): Promise<CommandResult> {
    refuseEmptyProgram(this.argv);
    if (flags.new !== undefined) return presentStarter(flags.new);
    const plan = planOf(targetOf([args.workload ?? []].flat(), flags), flags);
    const { withArtifacts } = await import('../src/ui/cli/artifacts.ts');
    const title = `test ${plan.workload}${flags.simulate ? ', simulated' : ''}`;
    return withArtifacts({ title, flags, output }, (output) => test(plan, flags, output));
  }
}

async function test(
  plan: TestPlan,
  flags: FlagsOf<typeof Test>,
  output: ReportingOutput,
): Promise<CommandResult> {
  if (flags.simulate) {
    const { presentSearch } = await import('../src/ui/cli/simulation/program.ts');
    return presentSearch(
      { test: plan, open: openSettingsOf(flags) },
      flags.seeds ?? (flags.seed === undefined ? 100 : 1),
      flags,
      output,
    );
  }
  const { presentTestRun } = await import('../src/ui/cli/runs/test-run.ts');
  return presentTestRun(plan, flags, output);
}

function presentStarter(language: (typeof languages)[number] | 'samples'): CommandResult {
  const starter = language === 'samples' ? writeSamples() : writeStarter(language);
  const { files, build, command, sampleOf = 'echo' } = starter;
  return {
    json: { language, files, build, command, workload: sampleOf },
    text: () => [
      ...(files.length > 2
        ? files.map((file) => `wrote ${file}`)
        : [`wrote ${files.join(' and ')}`]),
      ...(build === null ? [] : [`  build it  ${build}`]),
      formatAdvice(advice`  test it   ${dsys`test ${sampleOf} -- ${command}`}`),
    ],
    names: files,
  };
}

/**
 * Parses --latency. A bare number would mean seconds in dsys but milliseconds in Maelstrom, so it is
 * allowed only with Maelstrom's flags.
 */
function latencyOf(text: string, isMaelstrom: boolean): number {
  if (/^0(m?s)?$/.test(text)) return 0;
  if (!/^\d+(\.\d+)?$/.test(text.trim())) return parseDuration(text);
  if (isMaelstrom) return parseDuration(`${text.trim()}ms`);
  throw usageError(`--latency: ${text} has no unit`, `did you mean ${text}ms?`);
}

const decimal = /^(\d+\.?\d*|\.\d+)$/;

function rateOf(text: string): number {
  if (decimal.test(text) && Number(text) > 0 && Number(text) <= rateMax) return Number(text);
  const message = `${JSON.stringify(text)} is not a number above 0 and up to ${rateMax}`;
  throw usageError(message, 'use a number in this range');
}

function availabilityOf(text: string): number {
  if (text === 'total') return 1;
  if (decimal.test(text) && Number(text) <= 1) return Number(text);
  throw usageError(`${JSON.stringify(text)} is not a share`, 'use total, or a number such as 0.95');
}

function parseTurnKinds(text: string): readonly TurnKind[] {
  return text.split(',').map((word) => {
    const kind = turnKinds.find((each) => each === word.trim());
    if (kind !== undefined) return kind;
    const message = `${JSON.stringify(word)} is not a fault that nodes can get in turn`;
    throw usageError(message, `use some of ${turnKinds.join(', ')}`);
  });
}

type Target = Pick<TestPlan, 'workload' | 'command'>;

/** Finds the workload and the program. With --bin, the words are the program's arguments. */
function targetOf(words: readonly string[], { workload, bin }: FlagsOf<typeof Test>): Target {
  const isFirst =
    workload === undefined && (bin === undefined || workloads.some((name) => name === words[0]));
  const name = workloadOf(isFirst ? words[0] : (workload ?? maelstromDefaults.workload));
  const rest = words.slice(isFirst ? 1 : 0);
  if (bin !== undefined) return { workload: name, command: commandOfBin(bin, rest) };
  if (rest.length > 0) return { workload: name, command: rest };
  throw usageError(
    'missing argument: PROGRAM',
    advice`for example: ${dsys`test ${name} -- python3 node.py`}`,
  );
}

function workloadOf(word: string | undefined): MaelstromWorkloadName {
  const found = workloads.find((name) => name === word);
  if (found !== undefined) return found;
  const all = advice`use one of ${workloads.join(', ')}; or begin with ${dsys`test --new python`}`;
  if (word === undefined) throw usageError('missing argument: WORKLOAD', all);
  const similar = didYouMean(word, workloads);
  throw usageError(
    `unknown workload ${JSON.stringify(word)}`,
    similar === null ? all : `did you mean ${similar}?`,
  );
}

function planOf(target: Target, flags: FlagsOf<typeof Test>): TestPlan {
  const isMaelstrom = usesMaelstromFlags(flags);
  const meanMs = latencyOf(flags.latency ?? '0', isMaelstrom);
  const own = { timeMs: 10_000, rate: 100, clientsPerNode: 2, timeoutMs: 1000 + 10 * meanMs };
  const defaults = isMaelstrom ? maelstromDefaults : own;
  const { topology, concurrency, rate = defaults.rate, 'consistency-models': models } = flags;
  const nodes = flags['node-count'] ?? flags.nodes;
  const timeMs = flags.duration ?? flags['time-limit'] ?? defaults.timeMs;
  if ((rate * timeMs) / 1000 > operationsMax)
    throw usageError('a test has at most a million operations', 'lower --rate or --duration');
  if (flags['read-anywhere'] && (target.workload === 'echo' || target.workload === 'unique-ids'))
    throw usageError(`the workload ${target.workload} has no reads`, 'leave out --read-anywhere');
  if (flags.elections && nodes < 3)
    throw usageError('--elections needs at least three nodes', 'use --nodes 5');
  if (flags.tolerate !== undefined && nodes === 1)
    throw usageError(
      '--tolerate needs other nodes that serve',
      'use more nodes, or --recover-from',
    );
  return {
    ...target,
    nodes,
    rate,
    topology,
    timeMs,
    isolation: models === undefined ? flags.isolation : isolationOf(models),
    clients: flags.clients ?? clientsOf(concurrency ?? `${defaults.clientsPerNode}n`, nodes),
    faults: faultsOf(
      flags.faults ?? flags.nemesis ?? (flags.simulate ? simulatedFaults : 'none'),
      flags.simulate === true,
    ),
    latency: { meanMs, distribution: flags['latency-dist'] },
    timeoutMs: flags.timeout ?? defaults.timeoutMs,
    startMs: flags['start-timeout'] ?? 10_000,
    settleMs: flags.settle ?? 10_000,
    seed: flags.seed ?? String(freshSeed()),
    ...(flags.availability !== undefined && { availability: flags.availability }),
    ...(flags.tolerate && { tolerate: flags.tolerate }),
    ...(flags['recover-from'] && { recoverFrom: flags['recover-from'] }),
    ...(flags['read-anywhere'] && { readAnywhere: true }),
    ...(flags.elections && { elections: true }),
    ...(flags.invariant && { invariants: flags.invariant }),
    ...(flags['node-count'] !== undefined && { firstNode: 0 }),
    ...(isMaelstrom && {
      isMaelstrom,
      shape: shapeOf(flags),
      faultIntervalMs: flags['nemesis-interval'] ?? maelstromDefaults.faultIntervalMs,
    }),
  };
}

/**
 * Returns which settings dsys may adjust by itself, because the user has not chosen them. With Maelstrom's
 * flags, Maelstrom's defaults count as chosen. --availability also fixes the timeout.
 */
function openSettingsOf(flags: FlagsOf<typeof Test>): OpenSettings {
  const isOpen = (value: unknown): boolean => value === undefined && !usesMaelstromFlags(flags);
  return {
    timeMs: isOpen(flags.duration),
    rate: isOpen(flags.rate),
    timeoutMs: isOpen(flags.timeout ?? flags.availability),
    settleMs: flags.settle === undefined,
  };
}

/** Parses --faults. `all` excludes disk faults, so that it means the same as in a live test. */
function faultsOf(text: string, isSimulated: boolean): readonly TestFaultKind[] {
  if (text === 'none') return [];
  const faults = text.split(',').flatMap((word): readonly TestFaultKind[] => {
    const ofDisk = diskFaultKinds.filter((kind) => kind === word.trim());
    if (ofDisk.length === 0) return word.trim() === 'all' ? possible : possibleIn(word);
    if (isSimulated) return ofDisk;
    throw new DsysError({
      code: 'unsupported',
      message: `the fault ${ofDisk} needs a simulated disk, but a live node writes to the real one`,
      hint: 'add --simulate, which works for JavaScript and TypeScript',
    });
  });
  return [...new Set(faults)];
}

function possibleIn(word: string): readonly RandomFaultKind[] {
  if (didYouMean(word, [...randomFaultKinds, 'disk-error']) === 'disk-error')
    throw usageError(`unknown fault ${JSON.stringify(word)}`, 'did you mean disk-error?');
  const faults = parseFaultKinds(word);
  if (faults.every((kind) => possible.includes(kind))) return faults;
  throw new DsysError({
    code: 'unsupported',
    message: `the fault ${faults} needs the clock or the files of a node, which a program uses directly`,
    hint: `use all, or ${possible.map(faultName).join(', ')}`,
  });
}
