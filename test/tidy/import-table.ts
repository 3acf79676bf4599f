// Defines which folder may import which other folders, packages and Node modules (docs/house.md).
// Everything else is forbidden.

export type Depth = 'values' | 'types';

export interface FolderRules {
  /**
   * The allowed folders, and whether only types may be imported. A folder may always import itself.
   */
  readonly imports: Readonly<Record<string, Depth>>;
  readonly packages: readonly string[];
  /** The allowed Node modules. */
  readonly node: 'all' | readonly string[];
}

const allow = (
  imports: Readonly<Record<string, Depth>>,
  packages: readonly string[] = [],
  node: FolderRules['node'] = [],
): FolderRules => ({ imports, packages, node });

/** What the parts of a node may import: all protocols, and the types of messages. */
const protocols = {
  core: 'types',
  'core/model': 'values',
  'core/raft': 'values',
  'core/pbft': 'values',
  'core/membership': 'values',
  'core/placement': 'values',
  'core/clocks': 'values',
  'core/control': 'values',
  'core/data': 'values',
  'core/transactions': 'values',
} as const;

/** `core/*` stands for every folder in core. */
export const folders: Readonly<Record<string, FolderRules>> = {
  errors: allow({}),
  'real-time': allow({}, [], ['node:perf_hooks', 'node:timers', 'node:vm']),
  'core/model': allow({}),
  'core/raft': allow({ 'core/model': 'values' }),
  'core/pbft': allow({ 'core/model': 'values' }),
  'core/membership': allow({ 'core/model': 'values' }),
  'core/placement': allow({ 'core/model': 'values' }),
  'core/clocks': allow({ 'core/model': 'values' }),
  'core/control': allow({ 'core/model': 'values' }),
  'core/data': allow({ 'core/model': 'values', 'core/clocks': 'values' }),
  'core/transactions': allow({ 'core/model': 'values', 'core/clocks': 'values' }),
  // The parts of a node, from the bottom up: its replicas, the requests of clients, and changes of
  // members and replicas. Each may use the protocols above and the folders before it.
  'core/replicas': allow(protocols),
  'core/calls': allow({ ...protocols, 'core/replicas': 'values' }),
  'core/rebalancing': allow({ ...protocols, 'core/replicas': 'values', 'core/calls': 'values' }),
  // node.ts connects the parts.
  core: allow({ 'core/model': 'values', 'core/*': 'values' }),
  ports: allow({ 'core/model': 'types' }),
  // core/model provides the functions that create ids from decoded text, and the limits for the
  // size of a frame.
  wire: allow(
    { core: 'types', 'core/*': 'types', 'core/model': 'values', errors: 'values' },
    ['msgpackr', 'murmurhash'],
    ['node:crypto', 'node:zlib'],
  ),
  // Shared by real and simulated nodes, so it contains no I/O. It throws an error when the node was
  // removed.
  host: allow({
    core: 'types',
    'core/*': 'types',
    'core/model': 'values',
    ports: 'types',
    wire: 'values',
    errors: 'values',
  }),
  // Faults as data, and the wrappers that play them on the ports.
  faults: allow({
    core: 'types',
    'core/*': 'types',
    'core/model': 'values',
    ports: 'types',
    wire: 'values',
    errors: 'values',
  }),
  // Events of live, recorded and simulated clusters, and what can be concluded from them.
  timeline: allow({
    core: 'types',
    'core/*': 'types',
    'core/model': 'values',
    host: 'types',
    faults: 'values',
  }),
  // The server of the page. It reads timelines and nothing else.
  viewer: allow(
    { timeline: 'values', home: 'values', input: 'values', errors: 'values' },
    [],
    ['node:crypto', 'node:events', 'node:fs', 'node:http', 'node:net', 'node:path', 'node:zlib'],
  ),
  // The commands over HTTP.
  remote: allow(
    { cluster: 'values', home: 'values', terminal: 'values', viewer: 'values', errors: 'values' },
    [],
    'all',
  ),
  // The page itself runs in browsers.
  'viewer/page': allow({ timeline: 'values', viewer: 'values', errors: 'values' }, [
    'preact',
    'uplot',
    'murmurhash',
  ]),
  // Decodes the text and JSON that users give to dsys.
  input: allow({ errors: 'values' }, [], ['node:buffer', 'node:fs']),
  checkers: allow({ 'core/model': 'values', input: 'values' }),
  // What happens on a stage, which is a live or a simulated cluster: scenarios, workloads, random faults.
  world: allow({
    checkers: 'values',
    client: 'values',
    'core/model': 'values',
    faults: 'values',
    home: 'values',
    timeline: 'types',
    wire: 'values',
    errors: 'values',
  }),
  // Simulated clients use the client library with simulated sockets and time.
  simulation: allow({
    'real-time': 'values',
    client: 'values',
    errors: 'values',
    core: 'values',
    'core/*': 'values',
    'core/model': 'values',
    ports: 'types',
    wire: 'values',
    host: 'values',
    faults: 'values',
    world: 'values',
    checkers: 'values',
    timeline: 'values',
  }),
  runtime: allow(
    {
      home: 'values',
      core: 'values',
      'core/*': 'values',
      'core/model': 'values',
      ports: 'types',
      wire: 'values',
      host: 'values',
      faults: 'values',
      timeline: 'values',
      errors: 'values',
    },
    ['zeromq', 'classic-level', 'prom-client'],
    'all',
  ),
  // Files of the user: the selected cluster, its files, and dsys.yaml.
  home: allow(
    { 'core/model': 'values', input: 'values', wire: 'values', errors: 'values' },
    ['yaml'],
    'all',
  ),
  client: allow(
    {
      'core/model': 'values',
      engines: 'values',
      home: 'values',
      ports: 'types',
      wire: 'values',
      'real-time': 'values',
      errors: 'values',
    },
    ['zeromq'],
    [
      ...['node:async_hooks', 'node:child_process', 'node:crypto', 'node:fs', 'node:fs/promises'],
      ...['node:os', 'node:path', 'node:util', 'node:worker_threads'],
    ],
  ),
  // Other databases with the interface of the client library.
  engines: allow(
    {
      client: 'values',
      'core/model': 'values',
      home: 'values',
      wire: 'values',
      'real-time': 'values',
      errors: 'values',
    },
    ['@grpc/grpc-js'],
    'all',
  ),
  cluster: allow(
    {
      simulation: 'types',
      input: 'values',
      'core/model': 'values',
      client: 'values',
      engines: 'values',
      home: 'values',
      ports: 'types',
      wire: 'values',
      faults: 'values',
      world: 'values',
      checkers: 'values',
      timeline: 'values',
      'real-time': 'values',
      errors: 'values',
    },
    ['execa', 'hdr-histogram-js'],
    'all',
  ),
  // Questions and tasks around the steps of scenarios, and what a learner has done.
  lessons: allow(
    {
      'core/model': 'values',
      cluster: 'values',
      home: 'values',
      timeline: 'types',
      world: 'values',
      'real-time': 'values',
      errors: 'values',
    },
    [],
    ['node:path'],
  ),
  // A user's program that reads and writes JSON lines, as a stage.
  programs: allow(
    {
      input: 'values',
      'core/model': 'values',
      checkers: 'values',
      cluster: 'values',
      faults: 'values',
      home: 'values',
      sandbox: 'values',
      search: 'values',
      simulation: 'values',
      timeline: 'values',
      world: 'values',
      'real-time': 'values',
      errors: 'values',
    },
    [],
    ['node:child_process', 'node:events', 'node:fs', 'node:os', 'node:path', 'node:worker_threads'],
  ),
  // Runs the JavaScript of users deterministically. It knows nothing of clusters.
  sandbox: allow(
    { 'core/model': 'types', home: 'values', 'real-time': 'values', errors: 'values' },
    ['memfs', 'sucrase'],
    'all',
  ),
  // Looks for a seed with which a user's program fails, and tells its story.
  search: allow(
    {
      checkers: 'values',
      faults: 'values',
      home: 'values',
      sandbox: 'types',
      simulation: 'values',
      timeline: 'types',
      wire: 'values',
      world: 'values',
      errors: 'values',
    },
    [],
    ['node:crypto', 'node:fs', 'node:inspector', 'node:module', 'node:path', 'node:vm'],
  ),
  // What a test suite imports to run its code against simulated clusters.
  sim: allow(
    {
      'core/model': 'values',
      checkers: 'values',
      client: 'values',
      faults: 'values',
      home: 'values',
      sandbox: 'values',
      search: 'values',
      simulation: 'values',
      terminal: 'values',
      wire: 'values',
      world: 'values',
      errors: 'values',
    },
    [],
    'all',
  ),
  // The process that plays network faults for servers that use TCP.
  proxy: allow(
    {
      'core/model': 'values',
      cluster: 'values',
      faults: 'values',
      home: 'values',
      ports: 'types',
      runtime: 'values',
      engines: 'values',
      'real-time': 'values',
    },
    [],
    ['node:events', 'node:http2', 'node:net', 'node:path', 'node:stream', 'node:util'],
  ),
  // What a test suite imports: clusters that end with the test.
  testing: allow(
    {
      search: 'values',
      terminal: 'values',
      world: 'values',
      'core/model': 'values',
      checkers: 'values',
      client: 'values',
      cluster: 'values',
      faults: 'values',
      home: 'values',
      'real-time': 'values',
      errors: 'values',
    },
    [],
    ['node:fs', 'node:fs/promises', 'node:os', 'node:path'],
  ),
  terminal: allow(
    {
      cluster: 'types',
      client: 'types',
      simulation: 'types',
      faults: 'values',
      timeline: 'values',
      home: 'values',
      errors: 'values',
    },
    ['ora', 'inquirer', 'cli-table3'],
    ['node:fs', 'node:path', 'node:process', 'node:util'],
  ),
  commands: allow({
    'commands/cli': 'values',
    'commands/work': 'values',
    'core/model': 'values',
    cluster: 'values',
    client: 'values',
    home: 'values',
    input: 'values',
    lessons: 'values',
    programs: 'values',
    remote: 'values',
    search: 'values',
    sim: 'values',
    simulation: 'values',
    checkers: 'values',
    faults: 'values',
    world: 'values',
    terminal: 'values',
    timeline: 'values',
    viewer: 'values',
    errors: 'values',
  }),
  // What only one command does. The file has the name of the command, or says what it is for.
  'commands/work': allow(
    {
      checkers: 'values',
      client: 'values',
      cluster: 'values',
      'core/model': 'values',
      engines: 'values',
      errors: 'values',
      home: 'values',
      input: 'values',
      'real-time': 'values',
      timeline: 'values',
      wire: 'values',
      world: 'values',
    },
    [],
    'all',
  ),
  // Finds the command and runs it.
  'commands/entry': allow({
    commands: 'values',
    'commands/cli': 'values',
    home: 'values',
    terminal: 'values',
    errors: 'values',
  }),
  // Steps of the build after the compiler: bundle the programs and describe the commands.
  'commands/build': allow({ 'commands/cli': 'values', home: 'values' }, ['esbuild'], 'all'),
  // Shared by all commands: parsing, exit codes, --json.
  'commands/cli': allow(
    {
      cluster: 'values',
      'commands/work': 'values',
      checkers: 'values',
      programs: 'values',
      client: 'values',
      timeline: 'values',
      faults: 'types',
      home: 'values',
      terminal: 'values',
      viewer: 'values',
      errors: 'values',
    },
    ['@oclif/core'],
    ['node:child_process', 'node:fs', 'node:path', 'node:process'],
  ),
  // Other protocols over the client library.
  gateways: allow(
    {
      home: 'values',
      'core/model': 'values',
      client: 'values',
      faults: 'values',
      runtime: 'values',
      wire: 'values',
      errors: 'values',
    },
    [],
    'all',
  ),
  // Benchmarks use dsys from outside, through the client library and the command line.
  bench: allow(
    {
      sim: 'values',
      'core/model': 'values',
      client: 'values',
      home: 'values',
      cluster: 'values',
      timeline: 'values',
      wire: 'values',
      world: 'values',
      errors: 'values',
    },
    ['@grpc/grpc-js'],
    'all',
  ),
};

/** The file that imports a third-party package. Replacing the package changes only this file. */
export const packageImporters: Readonly<Record<string, readonly string[]>> = {
  // Client and server have separate files, so that a program which imports the client library does
  // not load the node.
  zeromq: ['src/runtime/transport/zeromq.ts', 'src/client/real-platform.ts'],
  'classic-level': ['src/runtime/storage/engine.ts'],
  memfs: ['src/sandbox/directory.ts'],
  sucrase: ['src/sandbox/sources.ts'],
  msgpackr: ['src/wire/msgpack.ts'],
  'prom-client': ['src/runtime/monitoring/metrics.ts'],
  // In browsers, keys are hashed without Node's Buffer.
  murmurhash: ['src/wire/key-hash.ts', 'src/viewer/page/key-partition.ts'],
  execa: ['src/cluster/child-process.ts'],
  yaml: ['src/home/yaml.ts'],
  'hdr-histogram-js': ['src/cluster/bench.ts'],
  'cli-table3': ['src/terminal/columns.ts'],
  ora: ['src/terminal/phases.ts'],
  inquirer: ['src/terminal/prompts.ts'],
  '@oclif/core': ['commands/cli/command.ts'],
  preact: ['src/viewer/page/preact.ts'],
  uplot: ['src/viewer/page/chart.tsx'],
  // Only for the build.
  esbuild: ['commands/build/bundle.ts', 'commands/build/bugs.ts', 'commands/build/page.ts'],
  // Generated code.
  '@bufbuild/protobuf': ['src/engines/etcd/rpc.ts'],
  // The benchmark has a client of its own, which does nothing else.
  '@grpc/grpc-js': ['src/engines/etcd/rpc-connection.ts', 'bench/standard-channel.ts'],
};

/** The entry points. Source files that cannot be reached from them are unused. */
export const entries = {
  /**
   * Named in package.json: the client library and the process of a node. Named in the documentation: pure
   * functions for other programs.
   */
  files: [
    'src/client/connect.ts',
    'src/client/socket-process.ts',
    'src/testing/testing.ts',
    'src/sim/sim.ts',
    'src/simulation/with-bug.ts',
    'src/programs/trial-thread.ts',
    'src/cluster/guard.ts',
    'src/gateways/redis/main.ts',
    'src/proxy/main.ts',
    'src/runtime/main.ts',
    'src/viewer/page/main.tsx',
    'src/core/clocks/dotted-version-vectors.ts',
  ],
  folders: ['commands/', 'bench/'],
} as const;

const notCommands = ['cli', 'entry', 'build', 'work'];

function folderOfCommands(name: string): string {
  return notCommands.includes(name) ? `commands/${name}` : 'commands';
}

/**
 * For example `src/core/raft/log.ts` → `core/raft`. null for files without rules, such as tests.
 */
export function folderOf(path: string): string | null {
  const parts = path.split('/');
  if (parts[0] === 'bench') return 'bench';
  if (parts[0] === 'commands') return folderOfCommands(parts[1] ?? '');
  if (parts[0] !== 'src') return null;
  if (parts[1] === 'core') return parts.length > 3 ? `core/${parts[2]}` : 'core';
  if (parts[1] === 'viewer' && parts[2] === 'page') return 'viewer/page';
  return (parts[1] ?? '').replace(/\.ts$/, '');
}
