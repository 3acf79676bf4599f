// The parts of the build. Each records its inputs in dist/parts, and is built again when one has changed.

import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { dirname, join } from 'node:path';
import { findChangedInput, readBuildRecord } from '../src/foundation/build.ts';
import { buildBugs } from './bugs.ts';
import { type Built, buildModules, bundle, bundles, libraries, listSources } from './bundles.ts';
import { buildLicenses } from './licenses.ts';
import { buildPage } from './page.ts';

type Parts = Record<string, () => Built | Promise<Built>>;

/** The quick ones come first, so that `npm run dev` has them ready soonest. */
const always: Parts = {
  packages: () => bundle(bundles.packages),
  node: () => bundle(bundles.node),
  monitoring: () => bundle(bundles.monitoring),
  frequent: () => bundle(bundles.frequent),
  dsys: () => bundle(bundles.dsys),
  manifest: () => ({
    inputs: ['dist/dsys.cjs', ...listSources('templates')],
    files: {
      '.oclif.manifest.json': execFileSync(process.execPath, ['.build/manifest.js'], {
        stdio: 'pipe',
      }),
    },
  }),
  lib: () => bundle(bundles.lib),
};

const atFirstUse: Parts = { 'viewer.html': buildPage, 'bugs.json': buildBugs };
const bundled = { ...always, ...atFirstUse };

const parts: Parts = {
  ...bundled,
  modules: buildModules,
  licenses: () =>
    buildLicenses(
      Object.keys(bundled).flatMap((name) => Object.keys(readBuildRecord(name)?.inputs ?? {})),
    ),
  types: buildTypes,
};

/** Inputs of every part. */
const configuration = ['package.json', 'tsconfig.json', 'bin/frequent.json'];

/** Updates the parts that are always needed, and the wanted ones, which may be `all`. */
export async function build(wanted: readonly string[], onBuilt?: (name: string) => void) {
  // Without records, files of an earlier build would stay and be packed.
  if (!fs.existsSync('dist/parts'))
    for (const name of ['lib', ...Object.keys(atFirstUse)])
      fs.rmSync(`dist/${name}`, { recursive: true, force: true });
  // dsys builds these only if they are missing. Delete them first, in case the build fails halfway.
  for (const name of Object.keys(atFirstUse))
    if (findChangedInput(readBuildRecord(name)?.inputs))
      for (const file of [name, `parts/${name}.json`]) fs.rmSync(`dist/${file}`, { force: true });
  for (const [name, make] of Object.entries(parts)) {
    const last = readBuildRecord(name);
    if (last?.outputs.every(fs.existsSync) && !findChangedInput(last.inputs)) continue;
    if (!(name in always || wanted.includes(name) || wanted.includes('all'))) continue;
    const startedAt = Date.now();
    const { inputs, files } = await make();
    for (const [path, contents] of Object.entries(files)) replaceFile(path, contents);
    for (const path of last?.outputs ?? []) if (!(path in files)) fs.rmSync(path, { force: true });
    const record = { inputs: readTimes(inputs, startedAt), outputs: Object.keys(files) };
    replaceFile(`dist/parts/${name}.json`, JSON.stringify(record));
    onBuilt?.(name);
  }
}

/** A file that has changed during the build gets the time 0, because the build may have missed that. */
export function readTimes(inputs: readonly string[], startedAt = Date.now()) {
  const paths = [...configuration, ...listSources('.build'), ...inputs].filter(fs.existsSync);
  const known = (ms: number) => (ms > startedAt + 1 && ms < Date.now() ? 0 : ms);
  return Object.fromEntries(paths.map((path) => [path, known(fs.statSync(path).mtimeMs)]));
}

/** A command that starts during a build must not read half a file. */
function replaceFile(path: string, contents: string | Uint8Array): void {
  fs.mkdirSync(dirname(path), { recursive: true });
  fs.writeFileSync(`${path}.${process.pid}`, contents);
  fs.renameSync(`${path}.${process.pid}`, path);
}

/** Checks all types, and returns only the declarations that the libraries refer to. */
function buildTypes(): Built {
  execFileSync('node_modules/.bin/tsc', { stdio: 'inherit' });
  const files: Record<string, string> = {};
  const modules = new Set(libraries);
  for (const name of modules) {
    const text = fs.readFileSync(`dist/types/src/${name}.d.ts`, 'utf8');
    files[`dist/lib/${name}.d.ts`] = text;
    for (const [, path = ''] of text.matchAll(/(?:from |import[ (])['"](\.[^'"]+)\.[jt]s['"]/g))
      modules.add(join(dirname(name), path));
  }
  return { inputs: ['src', 'commands', 'bench'].flatMap(listSources), files };
}
