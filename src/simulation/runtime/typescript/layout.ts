// Moves the tokens of compiled code back to the lines of their source, so that stack traces are right
// without a source map, whoever prints them. Code that the compiler has reordered, such as the arguments of
// decorators, cannot go back. `originOf` gives the exact place of that code too.

import type { SourceMapping } from 'node:module';
import * as acorn from 'acorn';
import type { Layout, Position } from '../../guest/source-positions.ts';
import { nodeModule } from '../modules/node-module.ts';
import type { Emitted } from './compiler.ts';

interface Token {
  readonly text: string;
  readonly start: number;
  readonly hasSpaceBefore: boolean;
  /** False where a line break would change the meaning, as after `return` or in a template. */
  readonly isMovable: boolean;
  readonly origin: Position | null;
}

export function restoreLayout(emitted: Emitted): Layout {
  const code = emitted.text.replace(/^#!/, '//');
  const { program, tokens } = parse(code, emitted.map);
  const decorations = program.body.filter(({ start, end }) =>
    /^[\w$. =]*__decorate\(/.test(code.slice(start, end)),
  );
  const isDecoration = (token: Token): boolean =>
    decorations.some(({ start, end }) => start <= token.start && token.start < end);
  const anchors = longestOrderedRun(tokens.filter((each) => each.origin && !isDecoration(each)));
  const origins = new Map<number, { readonly column: number; readonly origin: Position }[]>();
  let text = '';
  let line = 1;
  let column = 1;
  const write = (part: string): void => {
    const lines = part.split(/\r\n|[\n\r\u2028\u2029]/);
    text += part;
    line += lines.length - 1;
    column = (lines.length > 1 ? 1 : column) + (lines.at(-1)?.length ?? 0);
  };
  for (const token of tokens) {
    const { origin } = token;
    if (token.hasSpaceBefore) write(' ');
    if (origin !== null && token.isMovable && anchors.has(token) && origin.line >= line) {
      write('\n'.repeat(origin.line - line));
      write(' '.repeat(Math.max(0, origin.column - column)));
    }
    if (!origins.has(line)) origins.set(line, []);
    if (origin !== null) origins.get(line)?.push({ column, origin });
    write(token.text);
  }
  return {
    text,
    isModule: program.body.some(({ type }) => /^(Import|Export)/.test(type)),
    originOf: (position) =>
      origins.get(position.line)?.findLast((each) => each.column <= position.column)?.origin ??
      position,
  };
}

const endsAtLineBreak = new Set('return throw yield async break continue using await'.split(' '));
const staysOnLine = new Set(['++', '--', '=>', 'assert']);

/** The compiler writes all semicolons, so line breaks between tokens can be left out. */
function parse(code: string, mapText: string): { program: acorn.Program; tokens: Token[] } {
  const map = new nodeModule.SourceMap(JSON.parse(mapText));
  const found: acorn.Token[] = [];
  const program = acorn.parse(code, {
    ecmaVersion: 'latest',
    locations: true,
    onToken: found,
    allowImportExportEverywhere: true,
    allowAwaitOutsideFunction: true,
    allowReturnOutsideFunction: true,
    checkPrivateFields: false,
  });
  const textOf = (token?: acorn.Token): string => (token ? code.slice(token.start, token.end) : '');
  const isInTemplate = (token?: acorn.Token): boolean => /template/i.test(token?.type.label ?? '');
  const tokens = found.map((token, at): Token => {
    const previous = found[at - 1];
    const { line = 1, column = 0 } = token.loc?.start ?? {};
    const entry: Partial<SourceMapping> = map.findEntry(line - 1, column);
    const { originalLine = 0, originalColumn = 0 } = entry;
    const isMapped = entry.generatedLine === line - 1 && entry.generatedColumn === column;
    const isTied = endsAtLineBreak.has(textOf(previous)) || staysOnLine.has(textOf(token));
    return {
      text: textOf(token),
      start: token.start,
      hasSpaceBefore: previous !== undefined && previous.end < token.start,
      isMovable: !isTied && !isInTemplate(token) && !isInTemplate(previous),
      origin: isMapped ? { line: originalLine + 1, column: originalColumn + 1 } : null,
    };
  });
  return { program, tokens };
}

/** Returns as many tokens as possible whose source lines never decrease, by patience sorting. */
function longestOrderedRun(tokens: readonly Token[]): ReadonlySet<Token> {
  const lineOf = (token?: Token): number => token?.origin?.line ?? 0;
  /** For each length, the last token of the run of that length that ends on the earliest line. */
  const ends: Token[] = [];
  const predecessors = new Map<Token, Token | undefined>();
  for (const token of tokens) {
    let length = ends.length;
    while (lineOf(ends[length - 1]) > lineOf(token)) length--;
    predecessors.set(token, ends[length - 1]);
    ends[length] = token;
  }
  const run = new Set<Token>();
  for (let token = ends.at(-1); token !== undefined; token = predecessors.get(token))
    run.add(token);
  return run;
}
