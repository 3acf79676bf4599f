// Rewrites an ES module as a generator function, which can be compiled once and called for every process.
// The modules of node:vm need a flag, must be compiled for each instance, and are never freed.
//
// Imports become variables, and a module reports each assignment to what it exports, as in the format
// System.register. All lines stay where they are, and so do the columns of nearly all of them.

import * as acorn from 'acorn';
import { full } from 'acorn-walk';

/** Replaces `import` in `import()` and `import.meta`. It has the same length, so columns do not shift. */
export const importName = '$mport';
/** The variable behind `export default`. */
export const defaultName = '$dflt';

/** An export of another module. If `name` is null, it is the module's namespace. */
export interface Reference {
  readonly from: string;
  readonly name: string | null;
}

export interface ModuleSyntax {
  /** The modules that it depends on, in the order of their evaluation. */
  readonly requests: string[];
  /** The module's imports, by local variable name. */
  readonly imports: Map<string, Reference>;
  /** The module's own variables that it exports. */
  readonly variables: string[];
  /** The module's exports by name: either one of `variables` or a re-export from another module. */
  readonly exports: Map<string, string | Reference>;
  /** The modules of `export * from`. */
  readonly stars: string[];
}

export interface RewrittenModule extends ModuleSyntax {
  /** The module's function declarations, which have a value before it runs. */
  readonly functions: readonly string[];
  readonly hasTopLevelAwait: boolean;
  /** The beginning of the function, without a line break. */
  readonly head: string;
  readonly body: string;
}

/** The hooks that a rewritten module calls. The numbers are indexes into `variables`. */
export interface ModuleHooks {
  declare(getters: readonly (() => unknown)[], setters: readonly ((to: unknown) => void)[]): void;
  assigned<Value>(value: Value, ...variables: number[]): Value;
}

/**
 * Rewrites a module as a generator. It yields once after `declare`, when its function declarations can be
 * imported.
 */
export function rewriteModule(text: string): RewrittenModule {
  const program = acorn.parse(text, { ecmaVersion: 'latest', sourceType: 'module' });
  const edits = new Edits(text);
  const syntax = declarationsOf(program, edits);
  const awaits: acorn.Node[] = [];
  const functions: acorn.AnyNode[] = [];
  full(program, (node) => {
    renameImport(node, edits);
    reportAssignment(node, syntax.variables, edits);
    if (isAwait(node)) awaits.push(node);
    if (node.type.includes('Function')) functions.push(node);
  });
  const hasTopLevelAwait = awaits.some(
    (node) => !functions.some(({ start, end }) => start <= node.start && node.end <= end),
  );
  const imported = [...syntax.imports.keys()];
  const getters = syntax.variables.map((name) => `() => ${name}`);
  const setters = imported.map((name) => `($to) => ${name} = $to`);
  const head = [
    `${hasTopLevelAwait ? 'async ' : ''}function* (${['$hooks', importName, ...imported]}) {`,
    `'use strict'; $hooks.declare([${getters}], [${setters}]); yield;`,
  ].join('');
  const declared = functions.flatMap((node) =>
    node.type === 'FunctionDeclaration' ? (node.id?.name ?? defaultName) : [],
  );
  return { ...syntax, functions: declared, hasTopLevelAwait, head, body: edits.apply() };
}

/** CommonJS can use `import()` too. */
export function rewriteCommonJs(text: string): string {
  if (!/\bimport\s*\(/.test(text)) return text;
  const edits = new Edits(text);
  const program = acorn.parse(text, { ecmaVersion: 'latest', sourceType: 'commonjs' });
  full(program, (node) => renameImport(node, edits));
  return edits.apply();
}

/** Collects the `import` and `export` declarations, and removes them from the text. */
function declarationsOf(program: acorn.Program, edits: Edits): ModuleSyntax {
  const syntax: ModuleSyntax = {
    requests: [],
    imports: new Map(),
    variables: [],
    exports: new Map(),
    stars: [],
  };
  for (const node of program.body) {
    const from = 'source' in node && node.source ? String(node.source.value) : null;
    if (from !== null) {
      syntax.requests.push(from);
      addReferences(node, from, syntax);
      edits.replace(node.start, node.end, ';');
    } else if (node.type === 'ExportDefaultDeclaration')
      syntax.exports.set('default', declareDefault(node, edits));
    else if (node.type === 'ExportNamedDeclaration') {
      for (const name of namesIn(node.declaration)) syntax.exports.set(name, name);
      for (const { exported, local } of node.specifiers)
        syntax.exports.set(nameOf(exported), nameOf(local));
      edits.replace(node.start, node.declaration?.start ?? node.end, ';');
    }
  }
  for (const [name, variable] of syntax.exports) {
    if (typeof variable !== 'string') continue;
    const reference = syntax.imports.get(variable);
    if (reference !== undefined) syntax.exports.set(name, reference);
    else if (!syntax.variables.includes(variable)) syntax.variables.push(variable);
  }
  return syntax;
}

function addReferences(node: acorn.AnyNode, from: string, syntax: ModuleSyntax): void {
  if (node.type === 'ImportDeclaration')
    for (const each of node.specifiers) {
      const implied = each.type === 'ImportDefaultSpecifier' ? 'default' : null;
      const name = each.type === 'ImportSpecifier' ? nameOf(each.imported) : implied;
      syntax.imports.set(each.local.name, { from, name });
    }
  else if (node.type === 'ExportNamedDeclaration')
    for (const { exported, local } of node.specifiers)
      syntax.exports.set(nameOf(exported), { from, name: nameOf(local) });
  else if (node.type === 'ExportAllDeclaration' && node.exported)
    syntax.exports.set(nameOf(node.exported), { from, name: null });
  else syntax.stars.push(from);
}

/** Returns the name of the variable. */
function declareDefault(node: acorn.ExportDefaultDeclaration, edits: Edits): string {
  const { declaration, start } = node;
  const [name] = declaration.type === 'Identifier' ? [] : namesIn(declaration);
  if (name !== undefined) edits.replace(start, declaration.start, ';');
  else if (declaration.type === 'FunctionDeclaration') {
    edits.replace(start, declaration.start, ';');
    edits.insert(edits.find(acorn.tokTypes.parenL, declaration).start, ` ${defaultName}`);
  } else
    edits.replace(start, edits.find(acorn.tokTypes._default, node).end, `;let ${defaultName}=`);
  return name ?? defaultName;
}

function renameImport(node: acorn.AnyNode, edits: Edits): void {
  const isMeta = node.type === 'MetaProperty' && node.meta.name === 'import';
  if (isMeta || node.type === 'ImportExpression')
    edits.replace(node.start, node.start + importName.length, importName);
}

/**
 * Rewrites each assignment to an exported variable so that it also calls `$hooks.assigned`, which updates the
 * importers. A local variable with the same name is rewritten too, which is harmless.
 */
function reportAssignment(node: acorn.AnyNode, variables: readonly string[], edits: Edits): void {
  const positionsOf = (names: readonly string[]): readonly number[] =>
    names.map((name) => variables.indexOf(name)).filter((at) => at !== -1);
  if (node.type === 'AssignmentExpression' || node.type === 'UpdateExpression') {
    const assigned = positionsOf(namesIn('left' in node ? node.left : node.argument));
    if (assigned.length === 0) return;
    edits.insert(node.start, ' $hooks.assigned(');
    edits.insert(node.end, `, ${assigned})`);
  } else if (node.type === 'VariableDeclarator' && node.init) {
    const assigned = positionsOf(namesIn(node.id));
    // Use an empty destructuring pattern to call the hook inside the declaration without adding a variable.
    if (assigned.length > 0) edits.insert(node.end, `, {} = $hooks.assigned(0, ${assigned})`);
  } else if (node.type === 'ClassDeclaration' || node.type === 'ExportDefaultDeclaration') {
    const assigned = positionsOf(node.type === 'ClassDeclaration' ? namesIn(node) : [defaultName]);
    if (assigned.length > 0) edits.insert(node.end, `;$hooks.assigned(0, ${assigned});`);
  }
}

function isAwait(node: acorn.AnyNode): boolean {
  if (node.type === 'VariableDeclaration') return node.kind === 'await using';
  return node.type === 'AwaitExpression' || (node.type === 'ForOfStatement' && node.await);
}

/** The variables that a declaration or a pattern binds. */
function namesIn(node: acorn.AnyNode | null | undefined): readonly string[] {
  switch (node?.type) {
    case 'FunctionDeclaration':
    case 'ClassDeclaration':
      return node.id ? [node.id.name] : [];
    case 'VariableDeclaration':
      return node.declarations.flatMap(({ id }) => namesIn(id));
    case 'ObjectPattern':
      return node.properties.flatMap((each) => namesIn('value' in each ? each.value : each));
    case 'ArrayPattern':
      return node.elements.flatMap(namesIn);
    case 'AssignmentPattern':
      return namesIn(node.left);
    case 'RestElement':
      return namesIn(node.argument);
    default:
      return node?.type === 'Identifier' ? [node.name] : [];
  }
}

function nameOf(node: acorn.Identifier | acorn.Literal): string {
  return node.type === 'Identifier' ? node.name : String(node.value);
}

/** Changes to a text, by their positions in the original. */
class Edits {
  readonly #text: string;
  readonly #edits: { readonly start: number; readonly end: number; readonly text: string }[] = [];

  constructor(text: string) {
    this.#text = text;
  }

  /** The first token of this type in the node. */
  find(type: acorn.TokenType, node: acorn.Node): { readonly start: number; readonly end: number } {
    const tokens = acorn.tokenizer(this.#text.slice(node.start), { ecmaVersion: 'latest' });
    let token = tokens.getToken();
    while (token.type !== type) token = tokens.getToken();
    return { start: node.start + token.start, end: node.start + token.end };
  }

  insert(at: number, text: string): void {
    this.#edits.push({ start: at, end: at, text });
  }

  /** Replaces a range with `text`, padded with spaces to the old length. Line breaks are kept. */
  replace(start: number, end: number, text: string): void {
    const blank = this.#text.slice(start, end).replaceAll(/./g, ' ');
    const rest = blank.replace(new RegExp(`^ {0,${text.length}}`), '');
    this.#edits.push({ start, end, text: text + rest });
  }

  apply(): string {
    let result = '';
    let done = 0;
    for (const edit of this.#edits.sort((a, b) => a.start - b.start || a.end - b.end)) {
      result += this.#text.slice(done, edit.start) + edit.text;
      done = edit.end;
    }
    return result + this.#text.slice(done);
  }
}
