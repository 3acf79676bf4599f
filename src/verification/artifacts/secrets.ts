// Finds the secrets in an environment or a configuration, and masks them in the text of an artifact.
// Different secrets get different masks. Masking takes linear time, and is only meant for free text.

import { unescape as unescapeUrl } from 'node:querystring';
import { inspect } from 'node:util';
import { replaceSpans, type Span } from './colors.ts';

/** The shortest value that is masked. Shorter ones would match ordinary words and numbers. */
const lengthMin = 6;
/** The shortest line of a multi-line secret, such as a private key, that is masked on its own. */
const lineLengthMin = 16;

export const secretName = new RegExp(
  [
    'secret|token|credential|cookie|pass(word|wd|phrase)|(api|access|private)[_.-]?keys',
    '(pass|auth|authorization|(api|access|private|[_.-])key|[_.-]pwd)($|[_.-])',
  ].join('|'),
  'i',
);
/** Matches names that say where a secret is stored, and so do not hold one. */
const placeName = /[_.-](file|path|dir|sock)$/i;

/**
 * Matches the password in a URL, but not the port in `HOST:PORT/`. It ends at the last `@` before the host,
 * and never spans two URLs.
 */
const urlPassword =
  /(:\/\/[^\s:/"[]*:)(?!\d{1,5}[/?,…])((?:(?!:\/\/)[^\s"])+?)(?=@(?![^\s/"@]*@)|…)/g;
/** Such as `name: `, `"name":`, `'name' => ` or `name=`. In a JSON string, the quotes are escaped. */
const fieldLabel = /(?<![\w.-])([\w.-]+)(?:\\*["'])?(?: ?=> ?| = |[:=] ?)/;
/** Such as `--name ` in a command line, or `"--name", ` in a list of its words. */
const flagLabel = /(?<![\w.-])(--?[a-zA-Z][\w.-]*)(?:[ \t]+|\\*["'],\s*(?=\\*["'`]))(?![\s-])/;
const anyLabel = new RegExp(`${fieldLabel.source}|${flagLabel.source}`, 'g');
const listStart = /\s{0,8}\[/y;
/** What may precede a text in a list: separators, escaped line breaks, numbers, nulls and empty texts. */
const listGap = /[\s,\d.-]+|\\{1,4}n|null|nil|None|(\\{0,3}["'])\1/y;
/** Matches a quoted value, including Python's `b'…'` and a value whose closing quote was cut off. */
const quotedValue = /(b?(\\{0,3})(["'`]))((?:(?!\2\3)(?:\\.|[^\n…])){1,4096})/y;
const bareValue = /(?:(?:Bearer|Basic) )?([^\s'"`\\&,;…(){}[\]<>=][^\s'"`\\&…]*)/y;
const noValue = /^(?:null|nil|none|undefined|true|false|\*+)$/i;
const passwordName = /pass(?:word|wd|phrase)$/i;
/** `NAME=`, `NAME: '` or `"NAME":"`, as programs print their environment. */
const variableLabel = /(?<!\w)(\w+)(?:\\?"|')?[=:] ?(?:\\?"|')?/g;

export class Secrets {
  /** The secrets and their encoded forms, longest first, because one may contain another. */
  readonly #values: readonly string[];
  readonly #environment: ReadonlyMap<string, string | undefined>;
  readonly #masks = new Map<string, string>();
  /** Masks that cannot be used, because the data already contains them. */
  readonly #reserved = new Set<string>();
  #maskCount = 0;

  /** `configuration`: plain data, such as settings and command lines. */
  constructor(configuration: unknown, environment: NodeJS.ProcessEnv = {}) {
    this.#environment = new Map(Object.entries(environment));
    const values = secretsIn([{ ...environment }, configuration])
      .filter((value) => value.length >= lengthMin)
      .flatMap(formsOf);
    this.#values = [...new Set(values)].sort((a, b) => b.length - a.length);
  }

  mask(text: string): string {
    return this.#mask(text, this.#values);
  }

  /**
   * Masks a name that a replay compares later, such as that of a test or a message type. Secrets that are
   * plain words are not masked here, because such a name would then no longer match.
   */
  maskName(text: string): string {
    const unusual = this.#values.filter((value) => !isWord(value));
    return this.#mask(text, unusual);
  }

  maskField(name: string, value: string): string {
    return isSecretField(name, value) ? this.maskWhole(value) : this.mask(value);
  }

  /**
   * Returns the mask for a secret. It has only letters and digits, so it needs no quotes in JSON, YAML or a
   * URL.
   */
  maskWhole(secret: string): string {
    if (/^REDACTED\d*$/.test(secret)) return secret;
    const known = this.#masks.get(secret);
    if (known !== undefined && !this.#reserved.has(known)) return known;
    const mask = this.newMask();
    this.#masks.set(secret, mask);
    return mask;
  }

  /** Returns a mask that stands for nothing else. */
  newMask(): string {
    for (;;) {
      this.#maskCount += 1;
      const mask = `REDACTED${this.#maskCount === 1 ? '' : this.#maskCount}`;
      if (!this.#reserved.has(mask)) return mask;
    }
  }

  /** Reserves the masks that occur in this text, because a masked secret would otherwise equal other data. */
  avoidMasksIn(text: string): void {
    for (const [found] of text.matchAll(/REDACTED\d{0,10}/g))
      for (let end = 'REDACTED'.length; end <= found.length; end++)
        this.#reserved.add(found.slice(0, end));
  }

  #mask(text: string, values: readonly string[]): string {
    if (text.length < lengthMin) return text;
    const masked = values
      .reduce((rest, value) => this.#without(value, rest), this.#withoutVariables(text))
      .replace(
        urlPassword,
        (_, label: string, password: string) => label + this.maskWhole(password),
      );
    return this.#withoutFields(this.#withoutEndings(masked, values));
  }

  /** Masks what programs log under secret names: in objects, JSON, `name=value`, headers and flags. */
  #withoutFields(text: string): string {
    if (!/[=:-]/.test(text)) return text;
    return replaceSpans(text, findSecretFields, (value) => this.maskWhole(value));
  }

  /**
   * Masks the end of a secret after `… `, which appears when a checker shortens a long value in the middle.
   */
  #withoutEndings(text: string, values: readonly string[]): string {
    return text.replace(/(?<=… )[^\n…]{6,40}/g, (rest) => {
      for (let length = rest.length; length >= lengthMin; length--) {
        const ending = rest.slice(0, length);
        if (values.some((value) => value.endsWith(ending)))
          return this.maskWhole(ending) + rest.slice(length);
      }
      return rest;
    });
  }

  /** Masks the values of environment variables where they follow their names, as in `NAME=value`. */
  #withoutVariables(text: string): string {
    if (!/[=:]/.test(text)) return text;
    const find = (plain: string) => this.#findVariables(plain);
    return replaceSpans(text, find, (value) => this.maskWhole(value));
  }

  *#findVariables(text: string): Iterable<Span> {
    let end = 0;
    for (const { 0: label, 1: name = '', index } of text.matchAll(variableLabel)) {
      const at = index + label.length;
      const value = this.#environment.get(name) ?? '';
      const length = at < end ? 0 : lengthAt(text, at, value);
      if (length === 0) continue;
      yield { at, value: value.slice(0, length) };
      end = at + length;
    }
  }

  #without(secret: string, text: string): string {
    const start = secret.slice(0, lengthMin);
    let result = '';
    let copied = 0;
    for (let at = text.indexOf(start); at !== -1; at = text.indexOf(start, at)) {
      const length = lengthAt(text, at, secret);
      if (length === 0) at += 1;
      else {
        result += text.slice(copied, at) + this.maskWhole(secret.slice(0, length));
        at += length;
        copied = at;
      }
    }
    return result + text.slice(copied);
  }
}

/**
 * Returns how many characters of the secret are at `at`: all of them, fewer if the text was cut off there
 * with `…`, or 0.
 */
function lengthAt(text: string, at: number, secret: string): number {
  let length = 0;
  while (length < secret.length && text[at + length] === secret[length]) length += 1;
  const isEnd = length === secret.length || /^ ?…/.test(text.slice(at + length, at + length + 2));
  return isEnd && length >= lengthMin ? length : 0;
}

function* findSecretFields(text: string): Iterable<Span> {
  let end = 0;
  for (const { 0: label, 1: field, 2: flag, index } of text.matchAll(anyLabel)) {
    const name = field ?? flag ?? '';
    const at = index + label.length;
    if (index < end || !isSecretName(name)) continue;
    const found = findValue(text, at, label.endsWith(': '));
    if (found === null) {
      for (const item of findSecretItems(name, text, at)) {
        yield item;
        end = item.at + item.value.length;
      }
      continue;
    }
    // A short word after a flag is usually prose, as in `--password is required`.
    const isShortWord = found.value.length < lengthMin && isWord(found.value);
    const isProse = flag !== undefined && isShortWord && text[at + found.value.length] === ' ';
    if (isProse || !isSecretField(name, found.value)) continue;
    yield found;
    end = found.at + found.value.length;
  }
}

/** If a list with a secret name begins at `start`, returns its quoted items. */
export function findSecretItems(name: string, text: string, start: number): readonly Span[] {
  if (!isSecretName(name)) return [];
  const items: Span[] = [];
  listStart.lastIndex = start;
  if (!listStart.test(text)) return items;
  for (let at = listStart.lastIndex; ;) {
    listGap.lastIndex = at;
    if (listGap.test(text)) {
      at = listGap.lastIndex;
      continue;
    }
    const item = findQuoted(text, at);
    if (item === null) return items;
    if (isSecretField(name.replace(/(?<!s)s$/i, ''), item.value)) items.push(item);
    at = item.at + item.value.length;
    if (!text.startsWith(item.quote, at)) return items;
    at += item.quote.length;
  }
}

function findQuoted(text: string, at: number): (Span & { readonly quote: string }) | null {
  quotedValue.lastIndex = at;
  const [, opening, escapes = '', quote, value] = quotedValue.exec(text) ?? [];
  if (opening === undefined || value === undefined) return null;
  return { at: at + opening.length, value, quote: escapes + quote };
}

/**
 * Finds the value after a label. `mayBeProse` is true if the label ends with `: `, as in `wrong password:
 * please try again`.
 */
function findValue(text: string, at: number, mayBeProse: boolean): Span | null {
  const quoted = findQuoted(text, at);
  if (quoted !== null) return quoted;
  bareValue.lastIndex = at;
  const [whole, bare] = bareValue.exec(text) ?? [];
  if (whole === undefined || bare === undefined) return null;
  const value = withoutPunctuation(bare);
  const isProse = mayBeProse && whole === value && isWord(value) && text[at + whole.length] === ' ';
  return isProse || noValue.test(value) ? null : { at: at + whole.length - bare.length, value };
}

function withoutPunctuation(value: string): string {
  let end = value.length;
  while (end > 1 && ',;)}]'.includes(value.charAt(end - 1))) end -= 1;
  return value.slice(0, end);
}

/**
 * Should this field be masked? Passwords always are. Other secret names often hold harmless values, such as
 * a fencing token.
 */
export function isSecretField(name: string, value: string): boolean {
  if (passwordName.test(name)) return value !== '';
  return isSecretName(name) && value.length >= lengthMin && !/^[\d.]+$/.test(value);
}

/** Is this a plain word? The keywords of formats look like this, and generated secrets do not. */
export function isWord(text: string): boolean {
  return /^[a-z][a-z_?-]*$/i.test(text);
}

function isSecretName(name: string): boolean {
  return secretName.test(name) && !placeName.test(name);
}

function secretsIn(data: unknown, name = ''): readonly string[] {
  if (typeof data === 'string') return [...(isSecretName(name) ? [data] : []), ...embeddedIn(data)];
  if (typeof data !== 'object' || data === null) return [];
  if (!Array.isArray(data))
    return Object.entries(data).flatMap(([field, value]) => secretsIn(value, field));
  const flagOf = (word: unknown) =>
    typeof word === 'string' && /^-[\w-]+$/.test(word) ? word : '';
  return data.flatMap((word, at) => secretsIn(word, flagOf(data[at - 1]) || name));
}

/**
 * Finds secrets inside a text: in URLs, in `NAME=VALUE`, and in configuration lines such as `requirepass
 * VALUE`.
 */
function embeddedIn(text: string): readonly string[] {
  const named = [
    ...text.matchAll(/(?<![\w.-])([\w.-]+)=['"]?([^\s'"&]+)/g),
    ...text.matchAll(/^[ \t]*([\w.-]+)(?::? +| = )['"]?([^\s'"]+)['"]?$/gm),
  ];
  const passwords = [...text.matchAll(urlPassword)].map(([, , password = '']) => password);
  return [
    ...named.flatMap(([, name = '', value = '']) => (isSecretName(name) ? [value] : [])),
    ...passwords.flatMap((password) => [password, unescapeUrl(password)]),
  ];
}

/**
 * Returns the forms in which programs print a secret: plain, URL- or form-encoded, and escaped once or
 * twice by JSON or Node.js.
 */
function formsOf(secret: string): readonly string[] {
  const inJson = (text: string) => JSON.stringify(text).slice(1, -1);
  const lines = secret.split(/\r?\n/).filter((line) => line.length >= lineLengthMin);
  const inUrl = encodeURIComponent(Buffer.from(secret).toString());
  const inForm = new URLSearchParams({ '': secret }).toString().slice(1);
  const escaped = (text: string) => [inJson(text), ...inspectedForms(text)];
  const once = escaped(secret);
  return [secret, inUrl, inForm, ...once, ...once.flatMap(escaped), ...lines];
}

/**
 * Returns the text as `inspect` prints it, with and without escaped single quotes, which depends on the
 * surrounding string.
 */
function inspectedForms(text: string): readonly string[] {
  const options = { breakLength: Number.POSITIVE_INFINITY, maxStringLength: null, colors: false };
  const parts = text.split("'").map((part) => inspect(part, options).slice(1, -1));
  return [parts.join("'"), parts.join("\\'")];
}
