// Splits a file into rows. Each row is a JSON or EDN map and the line on which it starts. Accepts
// JSON lines, JSON objects over several lines, a JSON array, a sequence of EDN maps, and an EDN
// vector or list.

import { ifPossible } from '../../../foundation/if-possible.ts';
import {
  findStrayInSyntax,
  findStrayInWord,
  type StrayCharacter,
} from '../../../foundation/input/characters.ts';
import { numberOrDigits, parseExactJson } from '../../../foundation/input/exact-json.ts';
import { lineAt, withLineFeeds } from '../../../foundation/input/lines.ts';
import { type Malformed, malformed } from './history.ts';
import { canonical, isList, isMap, type Json, type JsonMap, show } from './json.ts';

export interface Row {
  readonly map: JsonMap;
  readonly line: number;
}

export type Rows = { readonly kind: 'rows'; readonly rows: readonly Row[] } | Malformed;

/** Parses JSON lines lazily, skipping empty ones. Each piece must consist of whole lines. */
export function* eachJsonLine(pieces: Iterable<string>): Iterable<Row | Malformed> {
  let line = 0;
  for (const piece of pieces) {
    const lines = withLineFeeds(piece).split('\n');
    if (lines.at(-1) === '') lines.pop();
    for (const content of lines) {
      line += 1;
      if (content.trim() === '') continue;
      const map = parsedJson(content);
      yield isMap(map)
        ? { map, line }
        : (strayIn(content, line) ?? malformed(line, 'one JSON object per line', content.trim()));
    }
  }
}

/** Names a stray character in text that could not be parsed, and that begins on this line. */
export function strayIn(text: string, line: number): Malformed | null {
  const stray = findStrayInSyntax(text);
  return stray === null ? null : strayOn(line + lineAt(text, stray.index) - 1, stray);
}

function strayOn(line: number, { name }: StrayCharacter): Malformed {
  return malformed(line, 'only plain spaces and quotes outside of strings', name);
}

export function jsonLineRows(text: string): Rows {
  const rows: Row[] = [];
  for (const row of eachJsonLine([text])) {
    if ('kind' in row) return row;
    rows.push(row);
  }
  return { kind: 'rows', rows };
}

/** Accepts JSON objects that are printed over several lines, one after another. */
export function jsonObjectRows(text: string): Rows {
  const rows: Row[] = [];
  let lines: string[] = [];
  let from = 1;
  for (const [index, line] of text.split('\n').entries()) {
    if (lines.length === 0) from = index + 1;
    if (lines.length === 0 && line.trim() === '') continue;
    lines.push(line);
    // Try to parse only at a line that starts with `}`, where an object can end.
    if (!/^\}/.test(line)) continue;
    const map = parsedJson(lines.join('\n'));
    if (!isMap(map))
      return (
        strayIn(lines.join('\n'), from) ??
        malformed(from, 'a complete JSON object', lines[0]?.trim() ?? '')
      );
    rows.push({ map, line: from });
    lines = [];
  }
  return lines.length === 0
    ? { kind: 'rows', rows }
    : (strayIn(lines.join('\n'), from) ?? malformed(from, 'a complete JSON object', 'end of file'));
}

export function jsonArrayRows(text: string): Rows {
  const value = parsedJson(text);
  const starts = elementLines(text);
  if (!isList(value))
    return (
      strayIn(text, 1) ??
      malformed(starts.last, 'a complete JSON array of objects', 'something else')
    );
  return rowsOf(value, starts.lines);
}

/** Accepts a sequence of EDN maps, or one vector or list of them. */
export function ednRows(text: string): Rows {
  const forms = parseEdn(text);
  if ('kind' in forms) return forms;
  const [only] = forms;
  if (forms.length === 1 && only !== undefined && isList(only.value))
    return rowsOf(only.value, only.elementLines);
  return rowsOf(
    forms.map((form: Form) => form.value),
    forms.map((form: Form) => form.line),
  );
}

function rowsOf(values: readonly Json[], lines: readonly number[]): Rows {
  const rows: Row[] = [];
  for (const [index, map] of values.entries()) {
    const line = lines[index] ?? 1;
    if (!isMap(map)) return malformed(line, 'a map with the fields of an event', show(map));
    rows.push({ map, line });
  }
  return { kind: 'rows', rows };
}

function parsedJson(text: string): Json {
  return ifPossible(() => parseExactJson(text) as Json);
}

/**
 * Returns the line on which each element of a JSON array starts, and the last line with content.
 */
function elementLines(text: string): { readonly lines: readonly number[]; readonly last: number } {
  const lines: number[] = [];
  let line = 1;
  let last = 1;
  let depth = 0;
  let inText = false;
  let fresh = true;
  for (let at = 0; at < text.length; at++) {
    const letter = text[at] ?? '';
    if (letter === '\n') line++;
    if (inText) {
      if (letter === '\\') at++;
      else if (letter === '"') inText = false;
      continue;
    }
    if (/\s/.test(letter)) continue;
    last = line;
    if (depth === 1 && fresh && letter !== ']') lines.push(line);
    if (depth === 1) fresh = letter === ',';
    if (letter === '"') inText = true;
    else if (letter === '[' || letter === '{') depth++;
    else if (letter === ']' || letter === '}') depth--;
  }
  return { lines, last };
}

// Parses EDN, the Clojure notation in which Jepsen writes its histories, into JSON values. A
// keyword becomes its name, sets and lists become arrays, map keys become strings, and tags are
// dropped. The parser does not recurse, so deep nesting cannot overflow the stack.

/** A top-level form and the line on which it starts. */
interface Form {
  readonly value: Json;
  readonly line: number;
  /** If the form is a list: the line of each element. */
  readonly elementLines: readonly number[];
}

interface Open {
  readonly kind: 'list' | 'map';
  readonly close: string;
  readonly line: number;
  readonly items: Json[];
  readonly lines: number[];
  /** Number of `#_` whose form has not been read yet. */
  discards: number;
}

/** The maximum nesting depth. Code that processes the values later may recurse. */
const depthMax = 200;

const token = /[^\s,()[\]{}";\\]+/y;
const whitespace = /(?:[\s,]|;[^\n]*)+/y;
const text = /"(?:[^"\\]|\\[\s\S])*"/y;
const character = /\\(?:newline|space|tab|return|u[0-9a-fA-F]{4}|[\s\S])/y;
const number = /^[+-]?\d+(?:\.\d*)?(?:[eE][+-]?\d+)?[NM]?$/;
const escapes: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', b: '\b', f: '\f' };

export function parseEdn(source: string): readonly Form[] | Malformed {
  return new EdnReader(source).read();
}

class EdnReader {
  readonly #source: string;
  /** True if the file is plain ASCII, as most are, so its tokens need no check for stray characters. */
  readonly #isPlain: boolean;
  #at = 0;
  #line = 1;
  readonly #stack: Open[] = [openAt('list', '', 1)];

  constructor(source: string) {
    this.#source = source;
    this.#isPlain = !/[^\t\n -~]/.test(source);
  }

  read(): readonly Form[] | Malformed {
    const forms: Form[] = [];
    for (;;) {
      this.#skip();
      if (this.#at >= this.#source.length) break;
      const fault = this.#step(forms);
      if (fault !== null) return fault;
    }
    const open = this.#stack.at(-1);
    return open === undefined || this.#stack.length === 1
      ? forms
      : malformed(open.line, `a closing ${open.close}`, 'end of file');
  }

  #skip(): void {
    const blank = this.#match(whitespace);
    if (blank === null) return;
    for (const letter of blank) if (letter === '\n') this.#line++;
  }

  #match(pattern: RegExp): string | null {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#source);
    if (found === null) return null;
    this.#at += found[0].length;
    return found[0];
  }

  #step(forms: Form[]): Malformed | null {
    const letter = this.#source[this.#at] ?? '';
    const two = this.#source.slice(this.#at, this.#at + 2);
    const line = this.#line;
    if (two === '#_') return this.#discard();
    if (two === '#{') return this.#open('list', '}', 2);
    if (letter === '{') return this.#open('map', '}', 1);
    if (letter === '[') return this.#open('list', ']', 1);
    if (letter === '(') return this.#open('list', ')', 1);
    if (')]}'.includes(letter)) return this.#close(letter, forms);
    const start = this.#at;
    const atom = this.#atom(letter);
    if (atom === undefined) return malformed(line, 'an EDN form', this.#rest());
    const stray =
      this.#isPlain || letter === '"' || letter === '\\'
        ? null
        : findStrayInWord(this.#source.slice(start, this.#at));
    if (stray !== null) return strayOn(line, stray);
    if (atom !== tag) this.#put(forms, { value: atom, line, elementLines: [] });
    return null;
  }

  #discard(): null {
    this.#at += 2;
    const open = this.#stack.at(-1);
    if (open !== undefined) open.discards++;
    return null;
  }

  #open(kind: 'list' | 'map', close: string, width: number): Malformed | null {
    if (this.#stack.length > depthMax)
      return malformed(this.#line, `at most ${depthMax} levels of nesting`, this.#rest());
    this.#at += width;
    this.#stack.push(openAt(kind, close, this.#line));
    return null;
  }

  #close(letter: string, forms: Form[]): Malformed | null {
    const open = this.#stack.at(-1);
    if (open === undefined || open.close !== letter) {
      const expected =
        open === undefined || open.close === '' ? 'a form' : `a closing ${open.close}`;
      return malformed(this.#line, expected, this.#rest());
    }
    this.#at++;
    this.#stack.pop();
    if (open.kind === 'map' && open.items.length % 2 === 1)
      return malformed(open.line, 'a value for every key of the map', canonical(open.items));
    const value = open.kind === 'map' ? mapOf(open.items) : open.items;
    this.#put(forms, { value, line: open.line, elementLines: open.lines });
    return null;
  }

  #put(forms: Form[], form: Form): void {
    const open = this.#stack.at(-1);
    if (open === undefined) return;
    if (open.discards > 0) {
      open.discards--;
      return;
    }
    if (this.#stack.length === 1) forms.push(form);
    else {
      open.items.push(form.value);
      open.lines.push(form.line);
    }
  }

  #atom(letter: string): Json | undefined | typeof tag {
    if (letter === '"') {
      const found = this.#match(text);
      if (found === null) return undefined;
      for (const each of found) if (each === '\n') this.#line++;
      return unescaped(found);
    }
    if (letter === '\\') return this.#match(character)?.slice(1) ?? undefined;
    const found = this.#match(token);
    return found === null ? undefined : atomOf(found);
  }

  #rest(): string {
    return this.#source.slice(this.#at, this.#at + 40).split('\n')[0] ?? '';
  }
}

/** Returned for tags such as `#inst`; the next form is the value. */
const tag = Symbol('tag');

function openAt(kind: 'list' | 'map', close: string, line: number): Open {
  return { kind, close, line, items: [], lines: [], discards: 0 };
}

function atomOf(found: string): Json | typeof tag {
  if (found === 'nil') return null;
  if (found === 'true' || found === 'false') return found === 'true';
  if (number.test(found)) return numberOrDigits(found.replace(/[NM]$/, ''));
  if (found.startsWith('##')) return found.slice(2);
  if (found.startsWith('#')) return tag;
  return found.startsWith(':') ? found.slice(1) : found;
}

function unescaped(quoted: string): string {
  return quoted
    .slice(1, -1)
    .replace(/\\(u[0-9a-fA-F]{4}|[\s\S])/g, (_, code: string) =>
      code.length === 5
        ? String.fromCharCode(Number.parseInt(code.slice(1), 16))
        : (escapes[code] ?? code),
    );
}

function mapOf(items: readonly Json[]): Json {
  const map: Record<string, Json> = Object.create(null);
  for (let i = 0; i < items.length; i += 2) {
    const key = items[i] ?? null;
    map[typeof key === 'string' ? key : canonical(key)] = items[i + 1] ?? null;
  }
  return map;
}
