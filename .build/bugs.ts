// Build step: writes dist/bugs.json, what each deliberate bug changes in the program of a node and in that of
// the simulator, for `--bug`. The bugs come from test/mutants. The programs themselves have none of them.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type BuildOptions, context, type Plugin, transform } from 'esbuild';
import { packageRoot } from '../src/foundation/package.ts';
import { nodeBundle, simulatorBundle } from './bundle.ts';

interface Listed {
  /** Of the description in test/mutants/bugs. */
  readonly id: string;
  /** The workload that shows it. */
  readonly workload: string;
}

/** By the name for users. `npm run bugs` checks that the workloads find them. */
const bugs: Readonly<Record<string, Listed>> = {
  'stale-read': { id: 'read-without-confirmation', workload: 'register --faults pause' },
  'no-fsync': { id: 'append-acknowledged-before-durable', workload: 'register --faults power-cut' },
  'no-fsync-at-one': {
    id: 'tentative-acknowledged-before-durable',
    workload: 'set --consistency one --faults power-cut',
  },
  'forgotten-write': {
    id: 'tentative-forgotten-at-offer',
    workload: 'set --consistency one --faults kill,flaky,slow',
  },
  'double-vote': { id: 'double-vote', workload: 'register --faults kill,flaky,slow' },
  'early-commit': {
    id: 'heartbeat-commit-unclamped',
    workload: 'register --faults split,isolate',
  },
  'log-cut': { id: 'log-repair-cuts-committed', workload: 'register --faults reorder,dup,slow' },
  'stuck-follower': {
    id: 'conflict-hint-off-by-one',
    workload: 'register --faults split,isolate',
  },
  'applied-twice': { id: 'applied-index-behind-state', workload: 'counter --faults kill' },
  'read-skew': { id: 'read-ignores-transactions', workload: 'append --faults slow,pause' },
  'write-skew': { id: 'transaction-reads-unchecked', workload: 'append' },
  'no-read-locks': { id: 'transaction-without-read-locks', workload: 'append' },
};

interface Description {
  readonly story: string;
  readonly file: string;
  readonly replace: readonly string[];
  readonly by: readonly string[];
}

const root = packageRoot();

/** An installed package has no sources, and needs none. */
const folder = join(root, 'test/mutants/bugs');
if (existsSync(folder)) {
  const described = Object.entries(bugs).map(([name, { id, workload }]) => {
    const bug = JSON.parse(readFileSync(join(folder, `${id}.json`), 'utf8')) as Description;
    return { name, workload, ...bug };
  });
  const modules = await Promise.all(described.map(moduleWith));
  const [node, simulator] = await Promise.all(
    [nodeBundle, simulatorBundle].map((bundle) => differencesIn(bundle, modules)),
  );
  const entries = described.map(({ name, story, workload }, at) => [
    name,
    { story, workload, node: node?.[at], simulator: simulator?.[at] },
  ]);
  writeFileSync(join(root, 'dist/bugs.json'), `${JSON.stringify(Object.fromEntries(entries))}\n`);
}

/** A compiled file with a bug. */
interface Module {
  readonly path: string;
  readonly contents: string;
}

async function moduleWith({ file, replace, by }: Description): Promise<Module> {
  const source = readFileSync(join(root, file), 'utf8');
  const text = replace.join('\n');
  if (!source.includes(text))
    throw new Error(`${file} has changed; adapt its bug in test/mutants/bugs`);
  const { code } = await transform(
    source.replace(text, () => by.join('\n')),
    { loader: 'ts' },
  );
  const path = join(root, 'dist', file.replace(/\.ts$/, '.js'));
  return { path, contents: code.replace(/\.ts(?=['"])/g, '.js') };
}

/** Bundles the program once with each module. The builds share a context, so other files are parsed once. */
async function differencesIn(bundle: BuildOptions, modules: readonly Module[]) {
  let current: Module | undefined;
  const names = modules.map(({ path }) => basename(path, '.js'));
  const insert: Plugin = {
    name: 'bug',
    setup: ({ onLoad }) => {
      onLoad({ filter: new RegExp(`/(${names.join('|')})\\.js$`) }, ({ path }) =>
        path === current?.path ? { contents: current.contents } : undefined,
      );
    },
  };
  const { plugins = [], ...options } = bundle;
  const builds = await context({ ...options, plugins: [insert, ...plugins], write: false });
  const correct = readFileSync(bundle.outfile ?? '', 'utf8');
  const differences = [];
  try {
    for (current of modules) {
      const { outputFiles } = await builds.rebuild();
      differences.push(difference(correct, outputFiles?.[0]?.text ?? ''));
    }
  } finally {
    await builds.dispose();
  }
  return differences;
}

/** Replacing `removed` characters at `at` by `text` turns one program into the other. */
function difference(
  before: string,
  after: string,
): { readonly at: number; readonly removed: number; readonly text: string } {
  let at = 0;
  while (at < before.length && before[at] === after[at]) at++;
  let end = 0;
  const most = Math.min(before.length, after.length) - at;
  while (end < most && before.at(-1 - end) === after.at(-1 - end)) end++;
  return { at, removed: before.length - end - at, text: after.slice(at, after.length - end) };
}
