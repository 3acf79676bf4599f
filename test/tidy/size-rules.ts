// Limits for the size of files, functions and lines.

import { isSourceCode } from './layers.ts';
import {
  lineAt,
  type Node,
  nameOf,
  type Rule,
  type SourceFile,
  type Violation,
  walk,
} from './source.ts';

export const sizes = {
  fileLines: 600,
  functionLines: 70,
  runLines: 24,
  columns: 110,
  parameters: 4,
  constructorParameters: 7,
} as const;

export const fileSize: Rule = (tree) =>
  [...tree.values()]
    .filter((file) => file.lines.length - 1 > sizes.fileLines)
    .map((file) => ({
      file: file.path,
      line: sizes.fileLines,
      rule: 'file-size',
      message: `${file.lines.length - 1} lines, at most ${sizes.fileLines}: split the file`,
    }));

/** Test names are exempt, because some quote long sentences of papers. */
const counted = (file: SourceFile, text: string): string =>
  file.path.startsWith('test/') ? text.replace(/(['"`]).*\1/, '') : text;

/** The formatter wraps code at 100 columns, but not comments and strings. */
export const lineLength: Rule = (tree) =>
  [...tree.values()].flatMap((file) =>
    file.lines.flatMap((text, index) => {
      const columns = [...counted(file, text)].length;
      if (columns <= sizes.columns) return [];
      const message = `${columns} columns, at most ${sizes.columns}: wrap the line`;
      return [{ file: file.path, line: index + 1, rule: 'line-length', message }];
    }),
  );

interface FunctionSize {
  readonly node: Node;
  readonly name: string;
  readonly lines: number;
  readonly parameters: number;
}

function functionsOf(file: SourceFile): FunctionSize[] {
  const found: FunctionSize[] = [];
  walk(file.program, (node, parent) => {
    if (
      node.type !== 'FunctionDeclaration' &&
      node.type !== 'FunctionExpression' &&
      node.type !== 'ArrowFunctionExpression'
    ) {
      return;
    }
    const whole = parent !== null && parent.type === 'MethodDefinition' ? parent : node;
    const lines = lineAt(file.text, whole.end) - lineAt(file.text, whole.start) + 1;
    found.push({
      node: whole,
      name: functionName(node, parent),
      lines,
      parameters: node.params.length,
    });
  });
  return found;
}

function functionName(node: Node, parent: Node | null): string {
  if (parent !== null && 'key' in parent) return nameOf(parent.key as Node);
  if (parent !== null && parent.type === 'VariableDeclarator') return nameOf(parent.id);
  return 'id' in node && node.id !== null && node.id !== undefined
    ? nameOf(node.id as Node)
    : 'a function';
}

const isSource = (file: SourceFile): boolean => isSourceCode(file.path);

export const functionSize: Rule = (tree) =>
  [...tree.values()].filter(isSource).flatMap((file) =>
    functionsOf(file)
      .filter(({ lines }) => lines > sizes.functionLines)
      .map(
        ({ node, name, lines }): Violation => ({
          file: file.path,
          line: lineAt(file.text, node.start),
          rule: 'function-size',
          message: `${name} has ${lines} lines, at most ${sizes.functionLines}: split the function`,
        }),
      ),
  );

/** What a constructor needs are plain parameters; what callers choose are named options. */
export const parameterCount: Rule = (tree) =>
  [...tree.values()].filter(isSource).flatMap((file) =>
    functionsOf(file).flatMap(({ node, name, parameters }): readonly Violation[] => {
      const most = name === 'constructor' ? sizes.constructorParameters : sizes.parameters;
      if (parameters <= most) return [];
      const message = `${name} has ${parameters} parameters, at most ${most}: use an options object`;
      return [
        { file: file.path, line: lineAt(file.text, node.start), rule: 'parameters', message },
      ];
    }),
  );

/**
 * A command parses its arguments, calls one function and prints the result. More code belongs in
 * src/.
 */
export const shortRun: Rule = (tree) =>
  [...tree.values()]
    .filter((file) => file.path.startsWith('commands/'))
    .flatMap((file) =>
      functionsOf(file)
        .filter(
          ({ name, lines }) => (name === 'run' || name === 'execute') && lines > sizes.runLines,
        )
        .map(
          ({ node, name, lines }): Violation => ({
            file: file.path,
            line: lineAt(file.text, node.start),
            rule: 'short-run',
            message: `${name}() has ${lines} lines, at most ${sizes.runLines}: move code to src/`,
          }),
        ),
    );
