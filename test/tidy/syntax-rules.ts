// Rules for constructs that must not be used, found in the syntax tree.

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

type Check = (node: Node, file: SourceFile, parent: Node | null) => string | null;

const everyNode =
  (rule: string, applies: (path: string) => boolean, check: Check): Rule =>
  (tree) =>
    [...tree.values()]
      .filter((file) => applies(file.path))
      .flatMap((file) => {
        const found: Violation[] = [];
        walk(file.program, (node, parent) => {
          const message = check(node, file, parent);
          if (message !== null)
            found.push({ file: file.path, line: lineAt(file.text, node.start), rule, message });
        });
        return found;
      });

const everywhere = (): boolean => true;

/** `a.b` in a call or property access, otherwise null. */
function dotted(node: Node): string | null {
  if (node.type === 'ChainExpression') return dotted(node.expression);
  if (node.type !== 'MemberExpression' || node.computed) return null;
  const object = node.object.type === 'Identifier' ? node.object.name : '';
  return `${object}.${nameOf(node.property)}`;
}

export const noEmptyCatch = everyNode('empty-catch', everywhere, (node) => {
  const message = 'the error is lost: handle, count or rethrow it';
  if (node.type === 'CatchClause') return node.body.body.length === 0 ? message : null;
  if (node.type !== 'CallExpression' || !(dotted(node.callee) ?? '').endsWith('.catch'))
    return null;
  const [swallow] = node.arguments;
  const empty =
    swallow?.type === 'ArrowFunctionExpression' &&
    swallow.body?.type === 'BlockStatement' &&
    swallow.body.body.length === 0;
  return empty ? message : null;
});

/** The files that may exit the process: the programs in bin/ and the main files of other processes. */
const ownsProcess = (path: string): boolean =>
  path.startsWith('bin/') || /^src\/(database\/node|redis|harness\/proxy)\/main\.ts$/.test(path);

export const exitOnlyAtTheEdge = everyNode(
  'process-exit',
  (path) => !ownsProcess(path),
  (node) => {
    if (node.type !== 'CallExpression') return null;
    const callee = dotted(node.callee);
    if (callee === 'process.exit' || callee === 'process.abort') {
      return 'throw a DsysError, whose code determines the exit code; only bin/ and main.ts may exit';
    }
    const [first] = node.arguments;
    const signal = first?.type === 'Literal' && /^SIG/.test(String(first.value));
    return signal && /^process\.(on|once|addListener|prependListener)$/.test(callee ?? '')
      ? 'use an AbortSignal; only bin/ and main.ts may listen to signals'
      : null;
  },
);

const mayExportDefault = (path: string): boolean =>
  /^commands\/[^/]+$/.test(path) || /\.config\.ts$/.test(path);

export const namedExportsOnly = everyNode(
  'default-export',
  (path) => !mayExportDefault(path),
  (node) =>
    node.type === 'ExportDefaultDeclaration'
      ? 'use a named export; only commands and tool configurations have a default export'
      : null,
);

export const hashPrivate = everyNode('private', isSourceCode, (node) => {
  // A constructor cannot have a #name, so it needs the modifier.
  if (node.type === 'MethodDefinition' && node.kind === 'constructor') return null;
  const accessibility = 'accessibility' in node ? node.accessibility : null;
  return accessibility === 'private' || accessibility === 'protected'
    ? `"${accessibility}" is not enforced at run time: use #name`
    : null;
});

export const erasableSyntax = everyNode('erasable', everywhere, (node) => {
  if (node.type === 'TSEnumDeclaration') return 'use a union of literals instead of an enum';
  return node.type === 'TSModuleDeclaration' && node.kind !== 'global'
    ? 'use a file instead of a namespace'
    : null;
});

export const noPackedLines = everyNode('packed-line', everywhere, (node, _file, parent) => {
  if (node.type === 'SpreadElement' && parent?.type === 'ObjectExpression')
    return node.argument.type === 'ObjectExpression' ? 'write the properties without ...{ }' : null;
  if (node.type !== 'VariableDeclarator' || node.id.type !== 'ArrayPattern') return null;
  const isList =
    node.init?.type === 'ArrayExpression' &&
    node.init.elements.every((each) => each?.type !== 'SpreadElement');
  return isList ? 'write one declaration for each variable' : null;
});

/** etcd and oclif say what happened only in words, and the command sequences test what people read. */
const hasOnlyWords = (path: string): boolean =>
  path.startsWith('src/database/etcd/') ||
  path === 'src/ui/cli/usage-error.ts' ||
  path === 'bench/correctness/sequences/terminal.ts';
const sentences = /^(message|hint|advice|summary|sentence|sentences)$/;
const readers = /^(includes|startsWith|endsWith|match|matchAll|indexOf|search|replace|replaceAll)$/;

/** What dsys writes for people is made from data, which programs must read instead. */
export const noReadSentences = everyNode(
  'read-sentence',
  (path) => isSourceCode(path) && !hasOnlyWords(path),
  (node) => {
    const message =
      'this reads a sentence that dsys wrote: read the code, or the data it is made of';
    const isSentence = (each: Node | undefined): boolean => {
      if (each?.type === 'ChainExpression') return isSentence(each.expression);
      if (each?.type === 'Identifier') return sentences.test(each.name);
      return each?.type === 'MemberExpression' && sentences.test(nameOf(each.property));
    };
    const isText = (each: Node): boolean =>
      each.type === 'Literal' && typeof each.value === 'string' && each.value !== '';
    if (node.type === 'BinaryExpression' && /^[!=]==?$/.test(node.operator)) {
      const { left, right } = node;
      return (isSentence(left) && isText(right)) || (isSentence(right) && isText(left))
        ? message
        : null;
    }
    if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return null;
    const method = nameOf(node.callee.property);
    const [first] = node.arguments;
    // A placeholder such as `{reach}` is filled, not read.
    const isFilled = first?.type === 'Literal' && /^\{\w+\}$/.test(String(first.value));
    const isRead = readers.test(method) && isSentence(node.callee.object) && !isFilled;
    return isRead || (/^(test|exec)$/.test(method) && isSentence(node.arguments[0]))
      ? message
      : null;
  },
);

/** A command in plain text would lack `npx` and `--name` when it is printed. */
export const commandsAreData = everyNode('command-in-text', isSourceCode, (node) => {
  const hint = hintIn(node);
  if (hint === undefined) return null;
  const texts: string[] = [];
  walk(hint, (each) => {
    if (each.type === 'Literal') texts.push(String(each.value));
    if (each.type === 'TemplateElement') texts.push(each.value.raw);
  });
  return texts.some((text) => /(^|[^\w.-])dsys (--)?[a-z]+ ?(--|[A-Z]{2}|$|[;,)])/.test(text))
    ? 'write the command as data, with the functions `advice` and `dsys` of src/foundation/errors.ts'
    : null;
});

function hintIn(node: Node): Node | undefined {
  if (node.type === 'CallExpression' && /^(usage|argument)Error$/.test(nameOf(node.callee) ?? ''))
    return node.arguments[1];
  return node.type === 'Property' && nameOf(node.key) === 'hint' ? (node.value as Node) : undefined;
}

const isQuickTest = (path: string): boolean =>
  /\.test\.ts$/.test(path) && !/\.process\.test\.ts$/.test(path);
const timers = new Set(['setTimeout', 'setInterval']);

/**
 * Fast tests use virtual time. Tests with real processes have a shared function that waits for a
 * condition.
 */
export const noSleepingTests = everyNode('sleeping-test', isQuickTest, (node, _file, parent) => {
  const message = 'use virtual time or wait for an event; only a .process.test may use real time';
  if (node.type === 'ImportDeclaration' && /^(node:)?timers/.test(node.source.value))
    return message;
  const called =
    node.type === 'CallExpression' &&
    node.callee.type === 'Identifier' &&
    timers.has(node.callee.name);
  const passed =
    node.type === 'Identifier' &&
    timers.has(node.name) &&
    parent?.type === 'CallExpression' &&
    parent.callee !== node;
  return called || passed ? message : null;
});

const clocks = new Set(['Date.now', 'performance.now']);

/** Tests of other programs replace the global clocks and timers while they use a cluster. */
export const realTime = everyNode(
  'real-time',
  (path) => /^src\/(database\/client|cluster|harness\/(runs|servers|testing))\//.test(path),
  (node, file) => {
    const message = 'a test may have replaced it: import it from src/foundation/real-time.ts';
    if (node.type === 'NewExpression' && nameOf(node.callee) === 'Date')
      return node.arguments.length === 0 ? message : null;
    if (node.type === 'MemberExpression') return clocks.has(dotted(node) ?? '') ? message : null;
    const isTimer =
      node.type === 'CallExpression' && /^set(Timeout|Immediate)$/.test(nameOf(node.callee));
    return isTimer && !file.text.includes('/real-time.ts') ? message : null;
  },
);

export const noLonelyTests = everyNode(
  'lonely-test',
  (path) => path.startsWith('test/'),
  (node) => {
    if (node.type !== 'MemberExpression') return null;
    const callee = dotted(node) ?? '';
    return /^(it|test|describe)\.(only|skip|todo|fails)$/.test(callee)
      ? `${callee} skips this test or others: run it or delete it`
      : null;
  },
);
