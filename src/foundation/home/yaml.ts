// Parses YAML and records the line of every value. This is the only file that imports `yaml`, which it
// loads lazily. Names and versions often look like numbers, so numbers keep the text that was typed: 1.10
// does not become 1.1. Anchors and `<<` merges work as in Docker Compose.

import type { Document } from 'yaml';
import { didYouMean } from '../did-you-mean.ts';
import { DsysError, errorMessage } from '../errors.ts';
import { isObject } from '../input/arguments.ts';
import {
  findStrayInSyntax,
  findStrayInWord,
  type StrayCharacter,
  strayHint,
} from '../input/characters.ts';

type Path = readonly (string | number)[];

interface YamlFile {
  readonly value: unknown;
  /** The line of the key or list item at this path, or of the closest one that exists. From 1. */
  lineOf(path: Path): number;
  /** The texts that are written as folded blocks, with `>`. */
  readonly foldedTexts: ReadonlySet<unknown>;
}

export interface YamlOptions {
  /** The default hint, for errors that have no more specific one. */
  readonly hint?: string;
  /** Keys whose values are only shown to people, so they may contain any character. */
  readonly proseKeys?: readonly string[];
}

/** `file` is only used in error messages. Throws `config-invalid`. */
export async function parseYaml(
  text: string,
  file: string,
  { hint = '', proseKeys = [] }: YamlOptions = {},
): Promise<YamlFile> {
  const { isMap, isNode, isPair, isScalar, LineCounter, parseDocument, visit } = await import(
    'yaml'
  );
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, merge: true });
  const refuse = (stray: StrayCharacter | null, offset: number): void => {
    if (stray !== null) throw strayInYaml(stray, file, lines.linePos(offset + stray.index).line);
  };
  const isProse = (parent: unknown): boolean =>
    isPair(parent) && proseKeys.includes(String(parent.key));
  const foldedTexts = new Set<unknown>();
  visit(document, {
    Alias: (_, alias, parents) => {
      const target = alias.resolve(document);
      if (target !== undefined && parents.includes(target))
        throw circularAlias(alias.source, file, lines.linePos(alias.range?.[0] ?? 0).line);
    },
    Scalar: (role, scalar, parents) => {
      scalar.value = asTyped(scalar.value, scalar.source);
      if (scalar.type === 'BLOCK_FOLDED') foldedTexts.add(scalar.value);
      if (scalar.type !== 'PLAIN' || (role !== 'key' && parents.some(isProse))) return;
      const [start = 0, end = 0] = scalar.range ?? [];
      refuse(findStrayInWord(text.slice(start, end)), start);
    },
  });
  const [error] = document.errors;
  if (error !== undefined) {
    const { line } = lines.linePos(error.pos[0]);
    refuse(findStrayInSyntax(text.split('\n')[line - 1] ?? ''), lines.lineStarts[line - 1] ?? 0);
    throw invalidYaml(error, file, hint);
  }
  return {
    value: resolvedValue(document, file, hint),
    foldedTexts,
    lineOf(path) {
      for (let length = path.length; length > 0; length--) {
        const parent = document.getIn(path.slice(0, length - 1), true);
        const at = path[length - 1];
        const key = isMap(parent)
          ? parent.items.find(({ key }) => isScalar(key) && String(key.value) === String(at))?.key
          : null;
        const node = key ?? document.getIn(path.slice(0, length), true);
        if (isNode(node) && node.range) return lines.linePos(node.range[0]).line;
      }
      return 1;
    },
  };
}

/**
 * Replaces texts in the values and comments of a YAML file, and leaves everything else unchanged. `change`
 * gets the key to which a value belongs, or null for a comment.
 */
export async function replaceYamlTexts(
  text: string,
  change: (value: string, key: string | null) => string,
): Promise<string> {
  const { isPair, parseDocument, visit } = await import('yaml');
  const inComments = (part: string) => part.replace(/#.*/g, (comment) => change(comment, null));
  let result = '';
  let copied = 0;
  visit(parseDocument(text), {
    Scalar: (role, scalar, parents) => {
      const [start = 0, end = 0] = scalar.range ?? [];
      const value = scalar.source ?? '';
      const key = String(parents.findLast(isPair)?.key ?? '');
      const changed = role === 'key' ? value : change(value, key);
      const typed = text.slice(start, end);
      // A block of several lines includes its last line break.
      const quoted = JSON.stringify(changed) + (typed.endsWith('\n') ? '\n' : '');
      result += inComments(text.slice(copied, start)) + (changed === value ? typed : quoted);
      copied = end;
    },
  });
  return result + inComments(text.slice(copied));
}

/** Converts the document to plain values. Only this step detects an alias without an anchor. */
function resolvedValue(document: Document, file: string, hint: string): unknown {
  try {
    return document.toJS();
  } catch (cause) {
    throw cause instanceof Error ? invalidYaml(cause, file, hint) : cause;
  }
}

function invalidYaml(cause: Error, file: string, hint: string): DsysError {
  const [reason = ''] = cause.message.split('\n');
  const message = `${file}: invalid YAML: ${reason.replace(/:$/, '')}`;
  const hasColon = Object(cause).code === 'BLOCK_AS_IMPLICIT_KEY';
  const hints = [hasColon && 'put quotes around a value that contains ": "', hint].filter(Boolean);
  return new DsysError({ code: 'config-invalid', message, hint: hints.join('; '), cause });
}

function circularAlias(name: string, file: string, line: number): DsysError {
  return new DsysError({
    code: 'config-invalid',
    message: `${file}, line ${line}: *${name} is used inside &${name}, so that value would contain itself`,
    hint: 'put the shared part under a key of its own, such as `x-common: &common`, and refer to that',
    details: { file, line },
  });
}

function strayInYaml({ name }: StrayCharacter, file: string, line: number): DsysError {
  return new DsysError({
    code: 'config-invalid',
    message: `${file}, line ${line}: ${name} outside of quotes`,
    hint: `${strayHint}; to keep it in a key or value, put that in double quotes`,
    details: { file, line },
  });
}

/**
 * Keeps a number or boolean only if it was written in its canonical form. Otherwise returns the source
 * text.
 */
function asTyped(value: unknown, source: string | undefined): unknown {
  const isText = typeof value !== 'number' && typeof value !== 'boolean';
  return isText || source === undefined || String(value) === source ? value : source;
}

/** True for a top-level key that only holds anchors, such as `x-common` in Docker Compose. */
export function isExtension(name: string): boolean {
  return name.startsWith('x-');
}

interface Source extends Omit<YamlFile, 'value'> {
  readonly file: string;
  /** The default hint, for errors that have no more specific one. */
  readonly hint: string;
}

export async function readYaml(
  text: string,
  file: string,
  options: Required<YamlOptions>,
): Promise<YamlValue> {
  const { value, ...source } = await parseYaml(text, file, options);
  return new YamlValue({ ...source, file, hint: options.hint }, value, []);
}

/**
 * A value and its position in a file. If it has the wrong type, the methods throw `config-invalid` with its
 * line.
 */
export class YamlValue {
  /** undefined if the file does not have this value. */
  readonly value: unknown;
  readonly #source: Source;
  readonly #path: Path;

  constructor(source: Source, value: unknown, path: Path) {
    this.value = value;
    this.#source = source;
    this.#path = path;
  }

  get line(): number {
    return this.#source.lineOf(this.#path);
  }

  get isFolded(): boolean {
    return this.#source.foldedTexts.has(this.value);
  }

  get shown(): string {
    return (JSON.stringify(this.value) ?? 'nothing').slice(0, 60);
  }

  at(key: string | number): YamlValue {
    const value = (this.value as Readonly<Record<string, unknown>> | null)?.[key];
    return new YamlValue(this.#source, value, [...this.#path, key]);
  }

  /** Like `at`, but returns null if the key is missing or has no value. */
  maybe(key: string): YamlValue | null {
    const found = this.at(key);
    return found.value === undefined || found.value === null ? null : found;
  }

  keys(expected: string): readonly string[] {
    const { value } = this;
    return isObject(value) ? Object.keys(value) : this.#unexpected(expected);
  }

  expectKeys(known: readonly string[], expected: string): void {
    for (const key of this.keys(expected)) if (!isExtension(key)) this.at(key).oneOf(known, key);
  }

  /** The items of a list, which must not be empty. */
  items(expected: string): readonly YamlValue[] {
    const { value } = this;
    if (!Array.isArray(value) || value.length === 0) return this.#unexpected(expected);
    return value.map((_, index) => this.at(index));
  }

  oneOrMore(): readonly YamlValue[] {
    return Array.isArray(this.value) ? this.value.map((_, index) => this.at(index)) : [this];
  }

  /** The value as text. Numbers, booleans and null are converted. */
  text(): string {
    const { value } = this;
    const isText = value === null || ['string', 'number', 'boolean'].includes(typeof value);
    return isText ? String(value) : this.#unexpected('a text');
  }

  /**
   * Checks that `word` is one of `known`. It defaults to this value; callers may pass its key or a part of
   * it.
   */
  oneOf<const Word extends string>(known: readonly Word[], word = this.text()): Word {
    const found = known.find((each) => each === word);
    if (found !== undefined) return found;
    const similar = didYouMean(word, known);
    const all = `known here: ${[...new Set(known)].join(', ') || 'nothing'}`;
    return this.fail(`unknown word "${word}"`, similar === null ? all : `did you mean ${similar}?`);
  }

  parsed<Value>(parse: (text: string) => Value): Value {
    const text = this.text();
    try {
      return parse(text);
    } catch (cause) {
      return this.fail(errorMessage(cause));
    }
  }

  fail(what: string, hint = this.#source.hint, line = this.line): never {
    const details = { file: this.#source.file, line };
    const message = `${details.file}, line ${details.line}: ${what}`;
    throw new DsysError({ code: 'config-invalid', message, hint, details });
  }

  #unexpected(expected: string): never {
    if (this.value !== undefined) return this.fail(`expected ${expected}, found ${this.shown}`);
    return this.fail(`\`${this.#path.at(-1)}\` is missing: expected ${expected}`);
  }
}

/** YAML also allows `True` and `TRUE`. */
export function readBoolean(found: YamlValue | null): boolean | undefined {
  if (found === null) return undefined;
  return found.oneOf(['true', 'false'], found.text().toLowerCase()) === 'true';
}
