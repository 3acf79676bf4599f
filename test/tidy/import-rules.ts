// Rules for imports: the order of the layers, relative paths, and no re-exports.

import { builtinModules } from 'node:module';
import { posix } from 'node:path';
import { folderOrders, isSourceCode, layerOf, layers } from './layers.ts';
import type { Import, Rule, SourceFile, SourceTree, Violation } from './source.ts';

const builtin = new Set(builtinModules);

/** Returns the file that a relative import refers to, or null for packages and Node modules. */
export function targetOf(file: SourceFile, specifier: string): string | null {
  if (!specifier.startsWith('.')) return null;
  return posix.normalize(posix.join(posix.dirname(file.path), specifier));
}

/** For example `@oclif/core/ux` → `@oclif/core`. */
function packageOf(specifier: string): string {
  const parts = specifier.split('/');
  return specifier.startsWith('@') ? parts.slice(0, 2).join('/') : (parts[0] ?? '');
}

const isNodeModule = (specifier: string): boolean =>
  specifier.startsWith('node:') || builtin.has(packageOf(specifier));

const isBarrel = (path: string): boolean => /(^|\/)index\.[jt]s$/.test(path);

function eachImport(
  tree: SourceTree,
  check: (file: SourceFile, found: Import) => string | null,
  rule: string,
): Violation[] {
  const violations: Violation[] = [];
  for (const file of tree.values()) {
    for (const found of file.imports) {
      const message = check(file, found);
      if (message !== null) violations.push({ file: file.path, line: found.line, rule, message });
    }
  }
  return violations;
}

export const layerOrder: Rule = (tree) => eachImport(tree, checkLayers, 'layer-order');

function checkLayers(file: SourceFile, { specifier }: Import): string | null {
  if (!isSourceCode(file.path)) return null;
  const own = layerOf(file.path);
  if (own === null) return `move this file into one of ${layers.join(', ')}`;
  const target = targetOf(file, specifier);
  if (target === null)
    return own === 'src/core' ? `core may not import ${specifier}: take it as an option` : null;
  const other = layerOf(target);
  if (other === null) return `${specifier} is not part of the source code: move it to src/`;
  return layers.indexOf(other) <= layers.indexOf(own)
    ? null
    : `${own} may not import ${other}: pass the value as an option, or move the code to an earlier layer`;
}

export const folderOrder: Rule = (tree) => eachImport(tree, checkFolders, 'folder-order');

function checkFolders(file: SourceFile, { specifier }: Import): string | null {
  const layer = layerOf(file.path);
  const order = layer && folderOrders[layer];
  const target = targetOf(file, specifier);
  if (!order || target === null || layerOf(target) !== layer) return null;
  const folderOf = (path: string) => posix.relative(layer, path).split('/')[0] ?? '';
  const own = folderOf(file.path);
  const other = folderOf(target);
  const unlisted = [own, other].find((folder) => !order.includes(folder));
  if (unlisted !== undefined) return `add ${unlisted} to folderOrders in test/tidy/layers.ts`;
  return order.indexOf(other) <= order.indexOf(own)
    ? null
    : `${own}/ may not import ${other}/: pass the value as an option, or move the code to an earlier folder`;
}

/** The parts of the harness that start a simulation, or check that one can start. */
const simulatorUsers = [
  'src/harness/maelstrom/simulated/',
  'src/harness/testing/reproduction.ts',
  'src/harness/inspection/doctor.ts',
];

export const realHarness: Rule = (tree) => eachImport(tree, checkHarness, 'real-harness');

function checkHarness(file: SourceFile, { specifier }: Import): string | null {
  if (layerOf(file.path) !== 'src/harness') return null;
  if (simulatorUsers.some((path) => file.path.startsWith(path))) return null;
  return targetOf(file, specifier)?.startsWith('src/simulation/')
    ? 'real runs may not import src/simulation: move the shared code to src/verification'
    : null;
}

/** The simulated Redis service runs the gateway on a store of its own, and reports lost keys. */
const redisFormatUsers = [
  'src/cluster/data/user-entries.ts',
  'src/simulation/programs/execution/services/redis-data.ts',
];

export const redisFormat: Rule = (tree) => eachImport(tree, checkRedisFormat, 'redis-format');

function checkRedisFormat(file: SourceFile, { specifier }: Import): string | null {
  const layer = layerOf(file.path);
  if (layer === null || layer === 'src/redis' || redisFormatUsers.includes(file.path)) return null;
  return targetOf(file, specifier)?.startsWith('src/redis/storage/')
    ? 'only the Redis gateway knows its stored format: use src/cluster/data/user-entries.ts'
    : null;
}

/** Relative imports must name an existing file with its extension. */
export const importsResolve: Rule = (tree) =>
  eachImport(
    tree,
    (file, found) => {
      const target = targetOf(file, found.specifier);
      if (
        target === null ||
        tree.has(target) ||
        /\.(json|css)$/.test(target) ||
        target.startsWith('dist/')
      )
        return null;
      return `${found.specifier} does not exist: write the path with the extension .ts`;
    },
    'import-resolves',
  );

/** Imports of Node modules need the prefix, so that no package can replace them. */
export const nodePrefix: Rule = (tree) =>
  eachImport(
    tree,
    (_file, { specifier }) =>
      !specifier.startsWith('node:') && !specifier.startsWith('.') && isNodeModule(specifier)
        ? `write "node:${specifier}"`
        : null,
    'node-prefix',
  );

const libraries = [
  'src/database/client/connect.ts',
  'src/harness/testing/testing.ts',
  'src/simulation/programs/simulate.ts',
  'bin/types/index.d.ts',
  'bin/types/testing.d.ts',
  'bin/types/sim.d.ts',
];

/**
 * No re-exports: import the file that defines a name. Only what programs import may re-export types.
 */
export const noBarrels: Rule = (tree) => [
  ...[...tree.keys()].filter(isBarrel).map((file) => ({
    file,
    line: 1,
    rule: 'barrel',
    message: 'index files are not used: name the file after its content',
  })),
  ...eachImport(
    tree,
    (file, found) =>
      !found.reExport || libraries.includes(file.path)
        ? null
        : `do not re-export ${found.names.join(', ')}: import ${found.specifier} directly`,
    'barrel',
  ),
];
