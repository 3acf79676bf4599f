// Bundles the source with the packages that it uses. Users then install only the packages with native
// addons, and Node loads a few files instead of hundreds.
//
//   dist/dsys.cjs         the command line, in one file, whose compiled code bin/code-cache.js keeps
//   dist/frequent.cjs     the same with only the commands of bin/frequent.json, which start sooner
//   dist/node.cjs         the program of a node, in one file, which `dsys up --bug` can patch
//   dist/simulator.cjs    the same for simulated nodes
//   dist/monitoring.cjs   what a node needs only for HTTP requests
//   dist/lib/             the library and the other programs, in chunks that they share
//   dist/packages/        large packages that are rarely needed, and the drivers of recipes
//   dist/src, dist/bench  one module for each source file, for tests and benchmarks; not in the package

import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, relative, resolve } from 'node:path';
import { type BuildContext, type BuildOptions, build, context, type Plugin } from 'esbuild';

/** The result of building a part: what it has read, and the files to write. */
export interface Built {
  readonly inputs: readonly string[];
  readonly files: Readonly<Record<string, string | Uint8Array>>;
}

const installed = Object.keys(JSON.parse(readFileSync('package.json', 'utf8')).dependencies);
const frequent: readonly string[] = JSON.parse(readFileSync('bin/frequent.json', 'utf8'));

/** What most commands do not need would slow them all down. */
const rare = ['@grpc/grpc-js', 'execa', 'hdr-histogram-js', 'inquirer', 'ora', 'yaml'];

/** Adapters load them with their `require`, so that recipes need only their server. */
const drivers = ['ioredis', 'pg'];

/** The modules below src/ that package.json exports. */
export const libraries = [
  'database/client/connect',
  'harness/testing/testing',
  'simulation/programs/simulate',
];

/** The modules below src/ that dsys starts as processes or threads, and `dsys/register`. */
const programs = [
  'database/client/platform/socket-process',
  'cluster/processes/reaper',
  'harness/maelstrom/simulated/worker',
  'harness/mail/main',
  'cluster/data/table-thread',
  'harness/proxy/lookup-thread',
  'harness/proxy/main',
  'harness/servers/adapters/worker',
  'harness/servers/launcher/as-nobody',
  'redis/main',
  'simulation/postgres/tcp-relay',
  'simulation/runtime/typescript/register',
];

/** Files that load a native addon next to themselves, which is not next to the bundle. */
const addonLoaders: Plugin = {
  name: 'addon-loaders',
  setup({ onLoad }) {
    onLoad({ filter: /(zeromq\/lib\/load-addon|classic-level\/binding)\.js$/ }, ({ path }) => {
      const [, name = '', folder = ''] = /(zeromq|classic-level)\/(lib)?/.exec(path) ?? [];
      const directory = `require('path').join(require.resolve('${name}/package.json'), '../${folder}')`;
      return { contents: readFileSync(path, 'utf8').replace('__dirname', directory) };
    });
  },
};

const pagesElsewhere: Plugin = {
  name: 'pages-elsewhere',
  setup({ onResolve }) {
    onResolve({ filter: /^\.\/pages\.ts$/ }, () => ({ path: './monitoring.cjs', external: true }));
  },
};

/** Replaces a rare package by a module with the same exports, which loads it from dist/packages. */
const rarePackages: Plugin = {
  name: 'rare-packages',
  setup({ onResolve, onLoad }) {
    const namespace = 'rare';
    onResolve({ filter: new RegExp(`^(${[...rare, ...drivers].join('|')})$`) }, ({ path }) => ({
      path,
      namespace,
    }));
    // `imports` in package.json says where they are.
    onResolve({ filter: /^#packages\// }, ({ path }) => ({ path, external: true }));
    onLoad({ filter: /./, namespace }, async ({ path }) => {
      const names = Object.keys(await import(path)).filter((name) =>
        /^(?!default$)[a-z]\w*$/i.test(name),
      );
      return {
        contents: `const loaded = require('#packages/${path}');
          export const { ${names} } = loaded;
          export default loaded.default ?? loaded;`,
      };
    });
  },
};

/**
 * The parser of oclif imports its help, its plugins and its spinners, but does not use them. They take
 * longer to load than all of the client library, so they are loaded when one of their exports is read.
 */
const lazyOclif: Plugin = {
  name: 'lazy-oclif',
  setup({ onResolve, onLoad }) {
    const namespace = 'lazy';
    const importers = /\/@oclif\/core\/lib\/(command|flags|errors\/handle|parser\/help)\.js$/;
    onResolve({ filter: /^\.\.?\/(config|help|ux)(\/index)?$/ }, ({ path, importer }) =>
      importers.test(importer) ? { path: path.replace(/^\.+/, '.'), namespace } : undefined,
    );
    onLoad({ filter: /./, namespace }, ({ path }) => ({
      contents: `module.exports = new Proxy({}, { get: (_, name) => require('${path}')[name] });`,
      resolveDir: resolve('node_modules/@oclif/core/lib'),
    }));
  },
};

/** Leaves out the other commands. Their names stay in the list, for the help. */
const onlyFrequent: Plugin = {
  name: 'only-frequent',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^\.\.\/[\w-]+\.ts$/ }, ({ path, importer }) => ({
      external:
        importer.endsWith('/entry/commands.ts') && !frequent.includes(basename(path, '.ts')),
    })),
};

const separateModules: Plugin = {
  name: 'separate-modules',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^\..*\.ts$/ }, ({ path, kind }) =>
      kind === 'entry-point' ? undefined : { path: path.replace(/ts$/, 'js'), external: true },
    ),
};

export const inMemory = {
  bundle: true,
  write: false,
  metafile: true,
  legalComments: 'none',
} as const;

const forNode = {
  platform: 'node',
  target: 'node26',
  // Only src/foundation/stack-traces.ts reads the maps.
  sourcemap: 'external',
  sourcesContent: false,
} as const;

function oneFile(entryPoints: Record<string, string>, ...plugins: Plugin[]): BuildOptions {
  return {
    ...forNode,
    entryPoints,
    plugins,
    outdir: 'dist',
    outExtension: { '.js': '.cjs' },
    format: 'cjs',
    minifyWhitespace: true,
    minifySyntax: true,
    lineLimit: 200,
    // Code from the cache (bin/code-cache.js) cannot use `import()`.
    supported: { 'dynamic-import': false },
    external: installed.map((name) => `${name}/package.json`),
    // The package lacks the addon that pg would load with NODE_PG_FORCE_NATIVE.
    define: { 'import.meta.url': 'moduleUrl', 'process.env.NODE_PG_FORCE_NATIVE': 'false' },
    banner: { js: 'const moduleUrl = require("node:url").pathToFileURL(__filename).href;' },
  };
}

const forCommands = [addonLoaders, rarePackages, lazyOclif];
const packages = Object.fromEntries([
  ...rare.map((name) => [name, name]),
  ...drivers.map((name) => [name, createRequire(import.meta.url).resolve(name)]),
]);

export const bundles = {
  node: oneFile({ node: 'src/database/node/main.ts' }, addonLoaders, pagesElsewhere),
  monitoring: oneFile({ monitoring: 'src/database/node/monitoring/pages.ts' }),
  simulator: oneFile({ simulator: 'src/simulation/cluster/scenario-entry.ts' }, rarePackages),
  frequent: oneFile({ frequent: 'commands/entry/main.ts' }, onlyFrequent, ...forCommands),
  dsys: oneFile({ dsys: 'commands/entry/main.ts' }, ...forCommands),
  packages: {
    ...oneFile({ ...packages, lua: 'node_modules/wasmoon-lua5.1/dist/liblua5.1.wasm' }),
    outdir: 'dist/packages',
    loader: { '.wasm': 'copy' },
    sourcemap: false,
  },
  // It is not minified, because users meet its code in debuggers.
  lib: {
    ...forNode,
    entryPoints: [...libraries, ...programs].map((name) => `src/${name}.ts`),
    plugins: [rarePackages],
    outdir: 'dist/lib',
    chunkNames: 'chunks/[name]-[hash]',
    format: 'esm',
    splitting: true,
    external: installed,
    // Bundled CommonJS code needs it.
    banner: {
      js: 'import { createRequire as loader } from "node:module"; const require = loader(import.meta.url);',
    },
  },
} satisfies Record<string, BuildOptions>;

let contexts: Map<BuildOptions, BuildContext<typeof inMemory>> | undefined;

/** Makes later builds faster, and keeps this process running. */
export function keepParsedFiles(): void {
  contexts = new Map();
}

export async function bundle(options: BuildOptions): Promise<Built> {
  const all = { ...options, ...inMemory };
  contexts?.set(options, contexts.get(options) ?? (await context(all)));
  const { outputFiles, metafile } = await (contexts?.get(options)?.rebuild() ?? build(all));
  const files = outputFiles.map((file) => [
    relative('.', file.path),
    /\/(dsys|frequent)\.cjs$/.test(file.path) ? toAscii(file.text) : file.contents,
  ]);
  return { inputs: Object.keys(metafile.inputs), files: Object.fromEntries(files) };
}

/** One character beyond ASCII makes V8 store two bytes for each. esbuild escapes them only in strings. */
function toAscii(code: string): string {
  const hex = (character: string) => character.charCodeAt(0).toString(16).padStart(4, '0');
  return code.replace(/[\u0080-\uffff]/g, (character) => `\\u${hex(character)}`);
}

/** Lists the folder, and the files and folders in it. A new file changes only the time of its folder. */
export function listSources(folder: string): string[] {
  const entries = readdirSync(folder, { withFileTypes: true })
    .filter(({ name }) => !/^(\.|node_modules$)|~$/.test(name))
    .flatMap((entry) => {
      const path = `${folder}/${entry.name}`;
      return entry.isDirectory() ? listSources(path) : path;
    });
  return [folder, ...entries];
}

export async function buildModules(): Promise<Built> {
  const inputs = ['src', 'bench'].flatMap(listSources);
  const entryPoints = inputs.filter(
    (path) => path.endsWith('.ts') && !/\/(page|packages)\//.test(path),
  );
  const options = { outdir: 'dist', format: 'esm', packages: 'external' } as const;
  return {
    ...(await bundle({ ...forNode, ...options, entryPoints, plugins: [separateModules] })),
    inputs,
  };
}
