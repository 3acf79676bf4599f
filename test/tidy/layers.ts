// The architecture as data (docs/internals/architecture.md): the order of the layers, and the entry points.

/** A layer may import itself and the layers before it. */
export const layers = [
  'src/core',
  'src/foundation',
  'src/database',
  'src/redis',
  'src/timeline',
  'src/verification',
  'src/simulation',
  'src/harness',
  'src/ui',
  'commands',
  'bench',
  '.build',
] as const;

export type Layer = (typeof layers)[number];

/** null for files outside the layers, such as tests. */
export function layerOf(path: string): Layer | null {
  return layers.find((layer) => path.startsWith(`${layer}/`)) ?? null;
}

export function isSourceCode(path: string): boolean {
  return path.startsWith('src/') || layerOf(path) !== null;
}

/** Source files that cannot be reached from these are unused. */
export const entries = {
  /** The exports of the package, the programs that dsys starts, and a module that the manual names. */
  files: [
    'src/database/client/connect.ts',
    'src/harness/testing/testing.ts',
    'src/simulation/programs/simulate.ts',
    'src/database/node/main.ts',
    'src/redis/main.ts',
    'src/database/client/platform/socket-process.ts',
    'src/simulation/cluster/scenario-entry.ts',
    'src/harness/cluster/processes/reaper.ts',
    'src/harness/maelstrom/simulated/worker.ts',
    'src/harness/proxy/main.ts',
    'src/harness/proxy/lookup-thread.ts',
    'src/harness/servers/adapters/worker.ts',
    'src/ui/viewer/page/main.tsx',
    'src/core/clocks/dotted-version-vectors.ts',
  ],
  folders: ['commands/', 'bench/', '.build/'],
} as const;
