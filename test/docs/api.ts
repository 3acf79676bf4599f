// Generates the API reference from the source of the three entry points: every export with its signature
// and doc comment, followed by the types that the signatures mention.

import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Node, nameOf, parseSource, type SourceFile, walk } from '../tidy/source.ts';
import { root } from '../tidy/tree.ts';

/** A top-level name. An overloaded function has several statements. */
interface Declaration {
  readonly name: string;
  readonly file: SourceFile;
  readonly statements: readonly Node[];
}

const files = new Map<string, SourceFile>();
const declarations = new Map<string, Declaration>();

export function apiReference(): string {
  const modules = entryPoints().map(({ name, path }) => ({ name, exports: exportsOf(load(path)) }));
  const exported = new Set(modules.flatMap(({ exports }) => exports));
  const listed = new Set<Declaration>();
  const sections = modules.flatMap(({ name, exports }) => {
    const own = inOrderOfUse(exports).filter((each) => exports.includes(each) && !listed.has(each));
    for (const each of own) listed.add(each);
    return [`## \`${name}\``, `Exports ${links(exports.toSorted(byName))}.`, ...own.map(entry)];
  });
  const others = inOrderOfUse([...exported]).filter((each) => !exported.has(each));
  return [
    ...sections,
    '## Other types',
    'These appear in the signatures above, but are not exported by name.',
    ...others.toSorted(byName).map(entry),
  ].join('\n\n');
}

function entryPoints(): { name: string; path: string }[] {
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    exports: Record<string, { default: string }>;
  };
  // An entry that is only a path has no types, and so nothing to describe.
  const modules = Object.entries(exports).filter(([, target]) => typeof target !== 'string');
  return modules.map(([subpath, target]) => ({
    name: `dsys${subpath.slice(1)}`,
    path: target.default.replace('./dist/lib/', 'src/').replace(/\.js$/, '.ts'),
  }));
}

function load(path: string): SourceFile {
  const file = files.get(path) ?? parseSource(path, readFileSync(join(root, path), 'utf8'));
  files.set(path, file);
  return file;
}

const statementsOf = ({ program }: SourceFile): readonly Node[] =>
  program.type === 'Program' ? program.body : [];

const withoutExport = (statement: Node): Node =>
  statement.type === 'ExportNamedDeclaration' ? (statement.declaration ?? statement) : statement;

function declaredName(statement: Node): string {
  const node = withoutExport(statement);
  const owner = node.type === 'VariableDeclaration' ? node.declarations[0] : node;
  return owner !== undefined && 'id' in owner && owner.id ? nameOf(owner.id) : '';
}

function exportsOf(file: SourceFile): Declaration[] {
  const names = statementsOf(file).flatMap((statement) => {
    if (statement.type !== 'ExportNamedDeclaration') return [];
    if (statement.declaration) return [declaredName(statement)];
    return statement.specifiers.map(({ local }) => nameOf(local));
  });
  return [...new Set(names)].flatMap((name) => resolve(file, name));
}

/** Follows imports. Finds nothing for global types and type parameters. */
function resolve(file: SourceFile, name: string): Declaration[] {
  const statements = statementsOf(file).filter((each) => declaredName(each) === name);
  if (statements.length > 0) {
    const key = `${file.path}:${name}`;
    const declaration = declarations.get(key) ?? { name, file, statements };
    declarations.set(key, declaration);
    return [declaration];
  }
  const from = file.imports.find(({ names }) => names.includes(name))?.specifier;
  return from?.startsWith('.') ? resolve(load(join(dirname(file.path), from)), name) : [];
}

/** Functions first, then each type after the declaration that first mentions it. */
function inOrderOfUse(exports: readonly Declaration[]): Declaration[] {
  const ordered = new Set<Declaration>();
  for (const group of [exports.filter(isFunction), exports]) {
    for (const each of group) ordered.add(each);
    // A loop over a set also visits what is added meanwhile.
    for (const each of ordered) for (const used of typesIn(each)) ordered.add(used);
  }
  return [...ordered];
}

const isFunction = ({ statements }: Declaration): boolean =>
  statements.some((each) => withoutExport(each).type === 'FunctionDeclaration');

/** The parts of a declaration that users see: no bodies, private members or hidden overloads. */
function visibleParts({ statements }: Declaration): Node[] {
  const nodes = statements.map(withoutExport);
  const overloads = nodes.filter(({ type }) => type === 'TSDeclareFunction');
  if (overloads.length > 0) return overloads;
  return nodes.flatMap((node): Node[] =>
    node.type === 'ClassDeclaration' ? node.body.body.filter(isPublicField) : [node],
  );
}

/** The library constructs its errors itself, so only their fields are of interest. */
const isPublicField = (member: Node): boolean =>
  member.type === 'PropertyDefinition' && member.key.type !== 'PrivateIdentifier';

const signatureEnd = (node: Node): number =>
  node.type === 'FunctionDeclaration' ? (node.body?.start ?? node.end) : node.end;

function typesIn(declaration: Declaration): Declaration[] {
  const names = new Set<string>();
  for (const part of visibleParts(declaration)) {
    walk(part, (node) => {
      if (node.start >= signatureEnd(part)) return;
      if (node.type === 'TSTypeReference') names.add(nameOf(node.typeName));
      if (node.type === 'TSInterfaceHeritage') names.add(nameOf(node.expression));
    });
  }
  names.delete('');
  names.delete(declaration.name);
  return [...names].flatMap((name) => resolve(declaration.file, name));
}

function entry(declaration: Declaration): string {
  const used = typesIn(declaration);
  return [
    `### \`${declaration.name}\``,
    docCommentOf(declaration),
    `\`\`\`ts\n${signatureOf(declaration)}\n\`\`\``,
    used.length === 0 ? '' : `Uses ${links(used)}.`,
  ]
    .filter((part) => part !== '')
    .join('\n\n');
}

function signatureOf(declaration: Declaration): string {
  const { file, statements } = declaration;
  const texts = visibleParts(declaration).map((node) =>
    file.text.slice(node.start, signatureEnd(node)).trimEnd(),
  );
  const [first] = statements.map(withoutExport);
  if (first?.type !== 'ClassDeclaration') return withListsInlined(texts.join('\n'), file);
  const opening = file.text.slice(first.start, first.body.start);
  return [`${opening}{`, ...texts.map((text) => `  ${text}`), '}'].join('\n');
}

/** Replaces `(typeof names)[number]` with the union of the strings in that constant. */
function withListsInlined(text: string, file: SourceFile): string {
  return text.replace(/\(typeof (\w+)\)\[number\]/g, (whole, name: string) => {
    const strings: string[] = [];
    for (const statement of resolve(file, name).flatMap(({ statements }) => statements))
      walk(statement, (node) => node.type === 'Literal' && strings.push(`'${node.value}'`));
    return strings.join(' | ') || whole;
  });
}

function docCommentOf({ file, statements }: Declaration): string {
  const start = statements[0]?.start ?? 0;
  const comment = file.comments.findLast(({ end }) => end <= start);
  if (!comment?.value.startsWith('*') || file.text.slice(comment.end, start).trim() !== '')
    return '';
  return comment.value.replace(/^ *\* ?/gm, '').trim();
}

const byName = (a: Declaration, b: Declaration): number => a.name.localeCompare(b.name, 'en');

const links = (list: readonly Declaration[]): string =>
  list.map(({ name }) => `[\`${name}\`](#${name.toLowerCase()})`).join(', ');
