// Walks through JSON of any size, and returns values as they are written, so that numbers keep their digits.
// It checks the syntax between the values. The caller checks each value that it takes, with JSON.parse.

import { findStrayInSyntax } from '../../foundation/input/characters.ts';
import { badLine, type Line } from './entry-lines.ts';

/** Enough for the concurrent values of a key, even if each byte is written as an escape. */
const valueCharsMax = 32 << 20;

export class JsonCursor {
  line: number;
  readonly #pieces: Iterator<string>;
  #piece = '';
  #at = 0;

  constructor(pieces: Iterable<string>, line = 1) {
    this.#pieces = pieces[Symbol.iterator]();
    this.line = line;
  }

  close(): void {
    this.#pieces.return?.();
  }

  /** Skips white space, and returns the next character without taking it. Empty at the end. */
  peek(): string {
    for (; this.#fill(); this.#at++) {
      const character = this.#piece.charAt(this.#at);
      if (character === '\n') this.line += 1;
      else if (character.trim() !== '') return character;
    }
    return '';
  }

  /** Takes the next value. */
  take(): Line {
    if (',]}/'.includes(this.peek())) throw this.#unexpected('a value');
    const { line } = this;
    const state = { depth: 0, isInString: false, isEscaped: false };
    let text = '';
    for (let hasEnded = false; !hasEnded && this.#fill();) {
      const start = this.#at;
      hasEnded = this.#advance(state);
      text += this.#piece.slice(start, this.#at);
      if (text.length > valueCharsMax)
        throw badLine(line, 'has a value of more than 32 MiB, or a bracket that is never closed');
    }
    return { line, text };
  }

  /** Takes an array. */
  *items(): Generator<Line> {
    for (const _ of this.#list('[', ']')) yield this.take();
  }

  /** Takes an object, and yields its names. After each one, the caller must take the value. */
  *names(): Generator<string> {
    for (const _ of this.#list('{', '}')) {
      if (this.peek() !== '"') throw this.#unexpected('a name in quotes');
      const name = String(parseJson(this.take()));
      this.#expect(':');
      yield name;
    }
  }

  *#list(open: string, close: string): Generator<void> {
    this.#expect(open);
    if (this.peek() === close) return void this.#expect(close);
    do yield;
    while (this.#expect(',', close) === ',');
  }

  #expect(...characters: readonly string[]): string {
    const found = this.peek();
    if (!characters.includes(found)) throw this.#unexpected(`"${characters.join('" or "')}"`);
    this.#at += 1;
    return found;
  }

  #unexpected(expected: string) {
    const next = this.peek();
    const found = findStrayInSyntax(next)?.name ?? (next || 'the end of the file');
    return badLine(this.line, `is not valid JSON: expected ${expected}, but found ${found}`);
  }

  /** Returns true at the end of the value, and false at the end of the piece. */
  #advance(state: { depth: number; isInString: boolean; isEscaped: boolean }): boolean {
    while (this.#at < this.#piece.length) {
      const character = this.#piece.charAt(this.#at);
      const isOutside = state.depth === 0 && !state.isInString;
      if (isOutside && ',]} \t\n'.includes(character)) return true;
      this.#at += 1;
      if (character === '\n') this.line += 1;
      if (state.isEscaped) state.isEscaped = false;
      else if (character === '"') state.isInString = !state.isInString;
      else if (state.isInString) state.isEscaped = character === '\\';
      else if (character === '{' || character === '[') state.depth += 1;
      else if (character === '}' || character === ']') state.depth -= 1;
      if (!isOutside && state.depth === 0 && !state.isInString) return true;
    }
    return false;
  }

  /** Returns false at the end of the text. */
  #fill(): boolean {
    while (this.#at === this.#piece.length) {
      const next = this.#pieces.next();
      if (next.done) return false;
      this.#piece = next.value;
      this.#at = 0;
    }
    return true;
  }
}

export function parseJson({ line, text }: Line): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw badLine(line, 'has a value that is not valid JSON');
  }
}

/** The fields of an object as they are written. Of a repeated field, JSON.parse keeps only the last. */
export function membersOf({ text, line }: Line): (readonly [name: string, written: string])[] {
  const cursor = new JsonCursor([text], line);
  return Array.from(cursor.names(), (name) => [name, cursor.take().text]);
}
