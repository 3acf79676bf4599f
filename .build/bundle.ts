// Build step: bundles the compiled modules with the packages that they use. Users then install only the
// packages with native addons, and Node loads a few files instead of hundreds.
//
//   dist/dsys.cjs         the command line, in one file, whose compiled code bin/code-cache.js keeps
//   dist/frequent.cjs     the same with only the commands of bin/frequent.json, which start sooner
//   dist/node.cjs         the program of a node, in one file, which `dsys up --bug` can patch
//   dist/simulator.cjs    the same for simulated nodes
//   dist/monitoring.cjs   what a node needs only for HTTP requests
//   dist/lib/             the library and the other programs, in chunks that they share
//   dist/packages/        large packages that are rarely needed, and the drivers of recipes

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, join } from 'node:path';
import { type BuildOptions, build, type Plugin } from 'esbuild';
import { packageRoot } from '../src/foundation/package.ts';

const root = packageRoot();
const dist = join(root, 'dist');
const installed = Object.keys(
  JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).dependencies,
);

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

/** `dsys/register`, which exports nothing and so has no types. */
const register = 'simulation/runtime/typescript/register';

/** The modules below src/ that dsys starts as processes or threads. Each of them becomes a bundle. */
const programs = [
  'database/client/platform/socket-process',
  'cluster/processes/reaper',
  'harness/maelstrom/simulated/worker',
  'harness/proxy/lookup-thread',
  'harness/proxy/main',
  'harness/servers/adapters/worker',
  'harness/servers/launcher/as-nobody',
  'redis/main',
  'simulation/postgres/tcp-relay',
  'simulation/runtime/typescript/import-hooks',
];

function bundledPath(_: string, name: string): string {
  if (!programs.includes(name)) throw new Error(`add ${name} to the programs in .build/bundle.ts`);
  return `'dist/lib/${name}.js'`;
}

/** The package has no dist/src, so bundles start the bundled programs. */
const bundledPrograms: Plugin = {
  name: 'bundled-programs',
  setup({ onLoad }) {
    onLoad({ filter: /\/dist\/src\/.*\.js$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replaceAll(/'dist\/src\/([\w/-]+)\.js'/g, bundledPath),
    }));
  },
};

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

const monitoring = 'monitoring.cjs';

const pagesElsewhere: Plugin = {
  name: 'pages-elsewhere',
  setup({ onResolve }) {
    onResolve({ filter: /^\.\/pages\.js$/ }, () => ({ path: `./${monitoring}`, external: true }));
  },
};

/** Replaces a rare package by a module with the same exports, which loads it from dist/packages. */
const rarePackages: Plugin = {
  name: 'rare-packages',
  setup({ onResolve, onLoad }) {
    const namespace = 'rare';
    onResolve({ filter: new RegExp(`^(${rare.join('|')})$`) }, ({ path }) => ({ path, namespace }));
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
      resolveDir: join(root, 'node_modules/@oclif/core/lib'),
    }));
  },
};

const frequent: readonly string[] = JSON.parse(
  readFileSync(join(root, 'bin/frequent.json'), 'utf8'),
);

/** Leaves out the other commands. Their names stay in the list, for the help. */
const onlyFrequent: Plugin = {
  name: 'only-frequent',
  setup({ onLoad }) {
    onLoad({ filter: /\/dist\/commands\/[\w-]+\.js$/ }, ({ path }) =>
      frequent.includes(basename(path, '.js')) ? undefined : { contents: '' },
    );
  },
};

const shared: BuildOptions = {
  absWorkingDir: root,
  bundle: true,
  platform: 'node',
  target: 'node20',
  minifyWhitespace: true,
  lineLimit: 200,
  legalComments: 'none',
  logLevel: 'warning',
};

const oneFile: BuildOptions = {
  ...shared,
  format: 'cjs',
  external: installed.map((name) => `${name}/package.json`),
  define: { 'import.meta.url': 'moduleUrl' },
  banner: { js: 'const moduleUrl = require("node:url").pathToFileURL(__filename).href;' },
};

export const nodeBundle: BuildOptions = {
  ...oneFile,
  plugins: [addonLoaders, pagesElsewhere],
  // With `require`, a program in another directory finds the file too (dsys up --bug).
  supported: { 'dynamic-import': false },
  entryPoints: [join(dist, 'src/database/node/main.js')],
  outfile: join(dist, 'node.cjs'),
};

export const simulatorBundle: BuildOptions = {
  ...oneFile,
  plugins: [rarePackages],
  entryPoints: [join(dist, 'src/simulation/cluster/scenario-entry.js')],
  outfile: join(dist, 'simulator.cjs'),
};

const pages: BuildOptions = {
  ...oneFile,
  entryPoints: [join(dist, 'src/database/node/monitoring/pages.js')],
  outfile: join(dist, monitoring),
};

const commandLine = {
  ...oneFile,
  plugins: [addonLoaders, bundledPrograms, rarePackages, lazyOclif],
  // Code from the cache (bin/code-cache.js) cannot use `import()`.
  supported: { 'dynamic-import': false },
  entryPoints: [join(dist, 'commands/entry/main.js')],
  outfile: join(dist, 'dsys.cjs'),
} satisfies BuildOptions;

const frequentCommands = {
  ...commandLine,
  plugins: [onlyFrequent, ...commandLine.plugins],
  outfile: join(dist, 'frequent.cjs'),
} satisfies BuildOptions;

const packages: BuildOptions = {
  ...oneFile,
  entryPoints: [
    ...rare.map((name) => ({ in: name, out: name })),
    ...drivers.map((name) => ({ in: createRequire(import.meta.url).resolve(name), out: name })),
  ],
  outdir: join(dist, 'packages'),
  outExtension: { '.js': '.cjs' },
};

const chunks: BuildOptions = {
  ...shared,
  // Users meet the library's code in stack traces and debuggers.
  minifyWhitespace: false,
  format: 'esm',
  splitting: true,
  external: installed,
  plugins: [bundledPrograms, rarePackages],
  // Bundled CommonJS code needs it.
  banner: {
    js: 'import { createRequire as loader } from "node:module"; const require = loader(import.meta.url);',
  },
  entryPoints: [...libraries, register, ...programs].map((out) => ({
    in: join(dist, `src/${out}.js`),
    out,
  })),
  outdir: join(dist, 'lib'),
  chunkNames: 'chunks/[name]-[hash]',
};

// The names of chunks change with their content.
rmSync(join(dist, 'lib'), { recursive: true, force: true });
const results = await Promise.all(
  [nodeBundle, simulatorBundle, pages, commandLine, frequentCommands, packages, chunks].map(
    (options) => build({ ...options, metafile: true }),
  ),
);

// One character beyond ASCII makes V8 decode the whole file, and store it with two bytes per character.
// esbuild escapes them only in strings.
for (const { outfile } of [commandLine, frequentCommands]) {
  const escaped = readFileSync(outfile, 'utf8').replace(
    /[\u0080-\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  writeFileSync(outfile, escaped);
}

/** All files that were bundled, relative to the root. */
export const programInputs = results.flatMap(({ metafile }) => Object.keys(metafile.inputs));
