// Makes dist/bugs.json: what each deliberate bug of `--bug` changes in the bundle of a node and in that of
// the simulator. The bundles themselves have no such bug.

import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { type BuildOptions, context, type Plugin } from 'esbuild';
import { type Difference, knownBugs } from '../src/cluster/processes/known-bugs.ts';
import { type Built, bundles, inMemory } from './bundles.ts';

type Bug = ReturnType<typeof readMutant>;

export async function buildBugs(): Promise<Built> {
  const bugs = Object.entries(knownBugs()).map(([name, bug]) => ({
    name,
    ...bug,
    ...readMutant(bug.id),
  }));
  const [node, simulator] = await Promise.all([
    compare(bundles.node, bugs),
    compare(bundles.simulator, bugs),
  ]);
  const entries = bugs.map(({ name, story, workload }, at) => [
    name,
    { story, workload, node: node.differences[at], simulator: simulator.differences[at] },
  ]);
  const lists = ['templates/bugs.json', ...bugs.map(({ path }) => path)];
  return {
    inputs: [...lists, ...node.inputs, ...simulator.inputs],
    files: {
      'dist/simulator.cjs': simulator.correct,
      'dist/bugs.json': JSON.stringify(Object.fromEntries(entries)),
    },
  };
}

function readMutant(id: string) {
  const path = `test/mutants/bugs/${id}.json`;
  const { story, file, replace, by } = JSON.parse(readFileSync(path, 'utf8'));
  const source = readFileSync(file, 'utf8');
  const contents = source.replace(replace.join('\n'), () => by.join('\n'));
  if (contents === source) throw new Error(`${file} has changed; adapt ${path}`);
  return { path, story, file, contents };
}

/** Bundles the program once with each bug. The builds share a context, so other files are parsed once. */
async function compare({ plugins = [], ...options }: BuildOptions, bugs: readonly Bug[]) {
  let bug: Bug | undefined;
  const insert: Plugin = {
    name: 'bug',
    setup: ({ onLoad }) =>
      onLoad({ filter: new RegExp(bugs.map(({ file }) => file).join('|')) }, ({ path }) =>
        bug && path === resolve(bug.file) ? { contents: bug.contents, loader: 'ts' } : undefined,
      ),
  };
  const builds = await context({
    ...options,
    ...inMemory,
    plugins: [insert, ...plugins],
    sourcemap: false,
  });
  try {
    const { outputFiles, metafile } = await builds.rebuild();
    const correct = outputFiles[0]?.text ?? '';
    const differences = [];
    for (bug of bugs)
      differences.push(difference(correct, (await builds.rebuild()).outputFiles[0]?.text ?? ''));
    return { correct, differences, inputs: Object.keys(metafile.inputs) };
  } finally {
    await builds.dispose();
  }
}

function difference(before: string, after: string): Difference {
  let at = 0;
  while (at < before.length && before[at] === after[at]) at++;
  let end = 0;
  const most = Math.min(before.length, after.length) - at;
  while (end < most && before.at(-1 - end) === after.at(-1 - end)) end++;
  return { at, removed: before.length - end - at, text: after.slice(at, after.length - end) };
}
