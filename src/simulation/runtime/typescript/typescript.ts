// Turns a TypeScript file into JavaScript with the same line numbers.
//
//   a project with `experimentalDecorators`, or a file that needs it ─► compiler.ts ─► layout.ts
//   any other file ─► sucrase, which only removes the types and is much faster

import { dirname } from 'node:path';
import * as acorn from 'acorn';
import { type Options, transform } from 'sucrase';
import { type Layout, loadedLayouts } from '../../guest/source-positions.ts';
import { isDeclaredModule } from '../modules/node-module.ts';
import { remembered } from '../modules/remembered.ts';
import { type Compiler, CompilerProblem, compilerIn, emit } from './compiler.ts';
import { restoreLayout } from './layout.ts';
import { projectOf } from './projects.ts';

/** Compiles a file in order to run it. Returns null if it is enough to remove its types. */
export function loadCompiled(text: string, path: string): Layout | null {
  if (!prefersCompiler(text, path) && decoratorLine(text, path) === null) return null;
  const layout = compile(text, path);
  loadedLayouts.set(path, layout);
  return layout;
}

/** True if the project has a compiler, whose output may differ from the text without its types. */
function prefersCompiler(text: string, path: string): boolean {
  const project = projectOf(path);
  if (project?.problem !== null || compilerOf(path) === undefined) return false;
  const { options } = project;
  if (options.experimentalDecorators) return true;
  const definesFields =
    options.useDefineForClassFields ?? !/^es(5|6|201\d|202[01])$/i.test(options.target ?? '');
  const mayExportTypes = !options.isolatedModules && !options.verbatimModuleSyntax;
  return (
    /^(export )?namespace \w/m.test(text) ||
    (!definesFields && /\bclass\b/.test(text)) ||
    (mayExportTypes && /^export\s*\{\s*\w/m.test(text))
  );
}

/** Returns JavaScript that matches the stack traces of a file, even if a test runner has loaded it. */
export function tracedJavaScript(text: string, path: string): string {
  const layout =
    loadedLayouts.get(path) ?? (decoratorLine(text, path) ? compile(text, path) : null);
  return layout?.text ?? withoutTypes(text, path);
}

export function withoutTypes(text: string, filePath: string): string {
  const options = { filePath, disableESTransforms: true, preserveDynamicImport: true };
  const jsx = filePath.endsWith('.tsx') && jsxOptions(filePath);
  const { code } = transform(text, { transforms: ['typescript'], ...options, ...jsx });
  // As an ES module, a file that mixes `import` with `exports` would export nothing.
  const isMixed = /^(module\.)?exports[.\w]* *=/m.test(code) && /^import /m.test(code);
  if (!isMixed || isDeclaredModule(filePath)) return code;
  return transform(code, { transforms: ['imports'], ...options }).code;
}

function jsxOptions(path: string): Options {
  const { jsx, jsxFactory, jsxFragmentFactory, jsxImportSource } = projectOf(path)?.options ?? {};
  return {
    transforms: ['typescript', 'jsx'],
    production: true,
    jsxRuntime: jsx === 'react' ? 'classic' : 'automatic',
    jsxPragma: jsxFactory ?? 'React.createElement',
    jsxFragmentPragma: jsxFragmentFactory ?? 'React.Fragment',
    jsxImportSource: jsxImportSource ?? 'react',
  };
}

function compilerOf(path: string): Compiler | undefined {
  return compilerIn(dirname(projectOf(path)?.path ?? path)) ?? compilerIn(dirname(path));
}

const compile = remembered((text: string, path: string): Layout => {
  const project = projectOf(path);
  const compiler = compilerOf(path);
  const refuse = (hint: string): CompilerProblem =>
    new CompilerProblem(`the decorator in line ${decoratorLine(text, path)} of ${path}`, hint);
  if (project === undefined)
    throw refuse('add a tsconfig.json that says how to compile it, or simulate the compiled file');
  if (project.problem !== null)
    throw refuse(`to compile it, fix ${project.path}: ${project.problem}`);
  if (compiler === undefined)
    throw refuse('install its compiler: npm install --save-dev typescript');
  const emitted = emit(path, project, compiler);
  try {
    return restoreLayout(emitted);
  } catch (error) {
    throw new CompilerProblem(
      `the output of TypeScript ${compiler.version} for ${path} (${error})`,
      `check that it compiles with \`tsc -p ${project.path}\`, or set a lower "target" there`,
    );
  }
});

/** Returns the line of the first decorator. That is where a parser of JavaScript stops. */
function decoratorLine(text: string, path: string): number | null {
  if (!/(?<![\w'"`]|\* )@[\w$(]/.test(text)) return null;
  let parsed = text;
  try {
    parsed = withoutTypes(text, path);
    acorn.parse(parsed, { ecmaVersion: 'latest', sourceType: 'module' });
    return null;
  } catch (error) {
    return decoratorLineAt(error, parsed);
  }
}

/** Returns the line of a syntax error if there is a decorator at its place. */
export function decoratorLineAt(error: unknown, text: string): number | null {
  const { line, column } = Object(Object(error).loc);
  // Allow for an offset of one, because parsers count columns differently.
  const rest = text.split('\n')[line - 1]?.slice(Math.max(0, column - 1));
  return /^.?@[\w$(]/.test(rest ?? '') ? line : null;
}
