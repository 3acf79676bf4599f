// The architecture as data (docs/internals/architecture.md): the order of the layers, and of their folders.

/** A layer may import itself and the layers before it. */
export const layers = [
  'src/core',
  'src/foundation',
  'src/database',
  'src/redis',
  'src/timeline',
  'src/cluster',
  'src/verification',
  'src/simulation',
  'src/harness',
  'src/ui',
  'commands',
  'bench',
  '.build',
] as const;

export type Layer = (typeof layers)[number];

/** In these layers, a folder may import only itself and the folders before it. Types count, too. */
export const folderOrders: Readonly<Partial<Record<Layer, readonly string[]>>> = {
  'src/simulation': [
    'guest',
    'time',
    'files',
    'network',
    'runtime',
    'postgres',
    'search',
    'cluster',
    'programs',
  ],
  'src/harness': [
    'servers',
    'node-managers.ts',
    'mail',
    'proxy',
    'inspection',
    'runs',
    'requests',
    'maelstrom',
    'explain',
    'testing',
    'lessons',
  ],
};

/** null for files outside the layers, such as tests. */
export function layerOf(path: string): Layer | null {
  return layers.find((layer) => path.startsWith(`${layer}/`)) ?? null;
}

export function isSourceCode(path: string): boolean {
  return path.startsWith('src/') || layerOf(path) !== null;
}
