// Rules for the graph of imports: no cycles, no unreachable files, no unused exports.

import { targetOf } from './import-rules.ts';
import { entries, isSourceCode } from './layers.ts';
import {
  lineAt,
  type Node,
  nameOf,
  type Rule,
  type SourceFile,
  type SourceTree,
  type Violation,
} from './source.ts';

const targets = (tree: SourceTree, file: SourceFile): string[] =>
  file.imports
    .map((found) => targetOf(file, found.specifier))
    .filter((path) => path !== null && tree.has(path)) as string[];

/**
 * Imports of types count, too. Two files that import each other should be one file, or need a third
 * one.
 */
export const noCycles: Rule = (tree) => {
  const state = new Map<string, 'open' | 'done'>();
  const violations: Violation[] = [];
  const visit = (path: string, trail: readonly string[]): void => {
    if (state.get(path) === 'done') return;
    if (state.get(path) === 'open') {
      const circle = [...trail.slice(trail.indexOf(path)), path].join(' → ');
      const message = `cycle ${circle}: move the shared code into a file that both import`;
      violations.push({ file: path, line: 1, rule: 'cycle', message });
      return;
    }
    state.set(path, 'open');
    const file = tree.get(path);
    if (file !== undefined) for (const next of targets(tree, file)) visit(next, [...trail, path]);
    state.set(path, 'done');
  };
  for (const path of [...tree.keys()].filter((each) => isSourceCode(each)).sort()) visit(path, []);
  return violations;
};

/** Every file of src/ must be reachable from an entry point. Imports in tests do not count. */
export const noDeadFiles: Rule = (tree) => {
  const isEntry = (path: string): boolean =>
    entries.files.includes(path as (typeof entries.files)[number]) ||
    entries.folders.some((folder) => path.startsWith(folder));
  const reached = new Set<string>();
  const queue = [...tree.keys()].filter(isEntry);
  for (let path = queue.pop(); path !== undefined; path = queue.pop()) {
    const file = tree.get(path);
    if (reached.has(path) || file === undefined) continue;
    reached.add(path);
    queue.push(...targets(tree, file));
  }
  return [...tree.keys()]
    .filter((path) => path.startsWith('src/') && !reached.has(path))
    .map((file) => ({
      file,
      line: 1,
      rule: 'dead-file',
      message: 'this file is not reachable from an entry point: use it or delete it',
    }));
};

/**
 * Every exported value of src/ must be imported by another file or a test. Types are exempt because
 * they may be needed in signatures.
 */
export const noDeadExports: Rule = (tree) => {
  const asked = new Map<string, Set<string>>();
  for (const file of tree.values()) {
    for (const found of file.imports) {
      const path = targetOf(file, found.specifier);
      if (path === null) continue;
      const names = asked.get(path) ?? new Set();
      for (const name of found.names) names.add(name);
      asked.set(path, names);
    }
  }
  const isDead = (path: string, name: string): boolean => {
    const names = asked.get(path) ?? new Set();
    return !names.has(name) && !names.has('*');
  };
  return [...tree.values()]
    .filter(
      (file) =>
        file.path.startsWith('src/') &&
        !entries.files.includes(file.path as (typeof entries.files)[number]),
    )
    .flatMap((file) =>
      exportsOf(file)
        .filter(({ name }) => isDead(file.path, name))
        .map(({ name, line }) => ({
          file: file.path,
          line,
          rule: 'dead-export',
          message: `${name} is never imported: remove "export" or delete the code`,
        })),
    );
};

function exportsOf(file: SourceFile): { name: string; line: number }[] {
  if (file.program.type !== 'Program') return [];
  return file.program.body.flatMap((node) => {
    if (node.type !== 'ExportNamedDeclaration' || node.source !== null) return [];
    const names = [
      ...node.specifiers.map((each) => nameOf(each.exported)),
      ...declaredNames(node.declaration),
    ];
    return names.map((name) => ({ name, line: lineAt(file.text, node.start) }));
  });
}

function declaredNames(node: Node | null): string[] {
  if (node === null) return [];
  if (node.type === 'VariableDeclaration') {
    return node.declarations.map((each) => (each.id.type === 'Identifier' ? each.id.name : ''));
  }
  const isValue = node.type === 'FunctionDeclaration' || node.type === 'ClassDeclaration';
  return isValue && node.id !== null ? [nameOf(node.id)] : [];
}
