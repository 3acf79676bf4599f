// The TypeScript modules of a test, in the form in which Node.js itself loads them.

import { readFileSync } from 'node:fs';
import { transform } from 'sucrase';
import { isDeclaredModule, nodeModule } from '../modules/node-module.ts';
import { CompilerProblem } from './compiler.ts';
import { isTypeScript, locateTyped } from './projects.ts';
import { loadCompiled, withoutTypes } from './typescript.ts';

interface HostModule {
  readonly text: string;
  readonly isModule: boolean;
}

export function hostModule(path: string): HostModule {
  const saved = readFileSync(path, 'utf8').replace(/^\uFEFF/, '');
  try {
    const compiled = loadCompiled(saved, path);
    if (compiled?.isModule === false) return compiled;
    const text = compiled?.text ?? withoutTypes(saved, path);
    const isModule = isDeclaredModule(path);
    return { text: isModule ? text : toCommonJs(text), isModule };
  } catch (error) {
    if (!(error instanceof CompilerProblem)) throw error;
    throw new Error(`dsys cannot load ${error.message}: ${error.hint}`);
  }
}

export function toCommonJs(text: string): string {
  const options = { disableESTransforms: true, preserveDynamicImport: true };
  return transform(text, { transforms: ['imports'], ...options }).code;
}

/**
 * Returns an ES module that requires a CommonJS file and exports its names. Node.js would look for the names
 * in the TypeScript source, and find none.
 */
export function facadeOf(path: string): string {
  const names = [...new Set(exportedNames(path, new Set()))].filter((name) => name !== 'default');
  return [
    `import { createRequire } from 'node:module';`,
    `const all = createRequire(import.meta.url)(${JSON.stringify(path)});`,
    `export default all?.__esModule && 'default' in all ? all.default : all;`,
    ...names.map((name, at) => `const $${at} = all.${name}; export { $${at} as ${name} };`),
  ].join('\n');
}

const exportPattern =
  /(?:\bexports\s*\.\s*|defineProperty\(\s*exports,\s*['"]|ExportFrom\(\w+, ')([\p{L}$_][\p{L}\d$_]*)/gu;
const starPattern = /(?:__exportStar\(\s*|var (\w+) = )require\(\s*['"]([^'"]+)['"]\s*\)/g;

/** Finds the exports in the output of TypeScript or sucrase, including those of `export *`. */
function exportedNames(path: string, seen: Set<string>): readonly string[] {
  if (seen.has(path) || nodeModule.isBuiltin(path)) return [];
  seen.add(path);
  const text = isTypeScript(path) ? hostModule(path).text : readFileSync(path, 'utf8');
  const inherited = [...text.matchAll(starPattern)]
    .filter(([, variable]) => !variable || text.includes(`_createStarExport(${variable})`))
    .map(
      ([, , name = '']) => locateTyped(name, path) ?? nodeModule.createRequire(path).resolve(name),
    )
    .flatMap((file) => exportedNames(file, seen));
  return [...Array.from(text.matchAll(exportPattern), ([, name = '']) => name), ...inherited];
}
