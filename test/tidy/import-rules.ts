// Rules for imports: the table of allowed imports, the files that may import packages, relative
// paths, and no re-exports.

import { builtinModules } from 'node:module';
import { posix } from 'node:path';
import { folderOf, folders, packageImporters } from './import-table.ts';
import type { Import, Rule, SourceFile, SourceTree, Violation } from './source.ts';

const builtin = new Set(builtinModules);

/** Returns the file that a relative import refers to, or null for packages and Node modules. */
export function targetOf(file: SourceFile, specifier: string): string | null {
  if (!specifier.startsWith('.')) return null;
  return posix.normalize(posix.join(posix.dirname(file.path), specifier));
}

/** For example `@oclif/core/ux` → `@oclif/core`. */
export function packageOf(specifier: string): string {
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

/** A folder may import only what the table allows, and only types where the table says so. */
export const importTable: Rule = (tree) => eachImport(tree, checkRow, 'import-table');

function checkRow(file: SourceFile, found: Import): string | null {
  const own = folderOf(file.path);
  if (own === null) return null;
  const row = folders[own];
  if (row === undefined) return `folder "${own}" is missing in test/tidy/import-table.ts: add it`;
  if (isNodeModule(found.specifier)) {
    if (row.node === 'all' || row.node.includes(found.specifier)) return null;
    return `${own} may not import ${found.specifier}: use an interface from ports/ or an option`;
  }
  const target = targetOf(file, found.specifier);
  if (target === null) {
    const name = packageOf(found.specifier);
    if (row.packages.includes(name)) return null;
    return `${own} may not import the package ${name}: use a folder that may`;
  }
  return checkFolder(own, folderOf(target), found);
}

function checkFolder(own: string, other: string | null, found: Import): string | null {
  if (other === own) return null;
  if (other === null)
    return `${found.specifier} is not part of the source code: move what you need to src/`;
  const row = folders[own]?.imports ?? {};
  const depth =
    row[other] ?? (other.startsWith('core/') && other !== 'core/model' ? row['core/*'] : undefined);
  if (depth === undefined)
    return `${own} may not import ${other}: pass the value as an option, or move the code to core/model`;
  if (depth === 'types' && !found.typeOnly)
    return `${own} may import only types from ${other}: use "import type"`;
  return null;
}

/** Each package may be imported by a single file. Imports of types count, too. */
export const onePackageOneFile: Rule = (tree) => {
  const users = new Map<string, { file: string; line: number }[]>();
  for (const file of tree.values()) {
    if (folderOf(file.path) === null) continue;
    for (const found of file.imports) {
      if (targetOf(file, found.specifier) !== null || isNodeModule(found.specifier)) continue;
      const name = packageOf(found.specifier);
      users.set(name, [...(users.get(name) ?? []), { file: file.path, line: found.line }]);
    }
  }
  return [...users].flatMap(([name, places]) => packageViolations(name, places));
};

function packageViolations(
  name: string,
  places: readonly { file: string; line: number }[],
): Violation[] {
  const rule = 'package-import';
  const allowed = packageImporters[name];
  if (allowed === undefined) {
    const message = `${name} is not listed: add it to test/tidy/import-table.ts and docs/dependencies.md`;
    return places.slice(0, 1).map((place) => ({ ...place, rule, message }));
  }
  const message = `only ${allowed.join(' and ')} may import ${name}: import that file instead`;
  return places
    .filter((place) => !allowed.includes(place.file))
    .map((place) => ({ ...place, rule, message }));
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
  'src/client/connect.ts',
  'src/testing/testing.ts',
  'src/sim/sim.ts',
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
