// Finds the secrets in an environment or a configuration, and masks them in what is written as an artifact.
// Different secrets get different masks, so a masked history keeps its verdict. Masking takes linear time.

import { unescape as unescapeUrl } from 'node:querystring';

/** Masking shorter values would hit ordinary words and numbers. */
const lengthMin = 6;
/** For each line of a secret that has several, such as a private key. */
const lineLengthMin = 16;

const secretName = new RegExp(
  [
    'secret|token|credential|cookie|pass(word|wd|phrase)',
    '(pass|auth|authorization|(api|access|private|[_.-])key|[_.-]pwd)($|[_.-])',
  ].join('|'),
  'i',
);
/** These say where a secret is. */
const placeName = /[_.-](file|path|dir|sock)$/i;

/** `HOST:PORT/` is no login. The password ends at the last `@` before the host, and never spans two URLs. */
const urlPassword =
  /(:\/\/[^\s:/"[]*:)(?!\d{1,5}[/?,…])((?:(?!:\/\/)[^\s"])+?)(?=@(?![^\s/"@]*@)|…)/g;
const labeledPassword = /(passw(?:or)?d(?:=['"]?|\\?":\s?\\?"))([^\s'"\\&]+)/gi;
/** `NAME=`, `NAME: '` or `"NAME":"`, as programs print their environment. */
const variableLabel = /(?<!\w)(\w+)(?:\\?"|')?[=:] ?(?:\\?"|')?/g;
const jsonString = /"[^"\\]*(?:\\.[^"\\]*)*"/g;

export class Secrets {
  /** With their encoded forms; the longest first, because one may contain another. */
  readonly #values: readonly string[];
  readonly #environment: ReadonlyMap<string, string | undefined>;
  readonly #masks = new Map<string, string>();

  /** `configuration`: plain data, such as settings and command lines. */
  constructor(configuration: unknown, environment: NodeJS.ProcessEnv = {}) {
    this.#environment = new Map(Object.entries(environment));
    const values = secretsIn([{ ...environment }, configuration])
      .filter((value) => value.length >= lengthMin)
      .flatMap(formsOf);
    this.#values = [...new Set(values)].sort((a, b) => b.length - a.length);
  }

  mask(text: string): string {
    if (text.length < lengthMin) return text;
    const masked = (_: string, label: string, password: string) => label + this.#maskOf(password);
    return this.#values
      .reduce((rest, value) => this.#without(value, rest), this.#withoutVariables(text))
      .replace(urlPassword, masked)
      .replace(labeledPassword, masked);
  }

  /** Changes only the strings, so the text stays JSON, and its numbers keep all their digits. */
  maskJson(text: string): string {
    return text.replace(jsonString, (literal) => {
      const value: string = literal.includes('\\') ? JSON.parse(literal) : literal.slice(1, -1);
      const masked = this.mask(value);
      return masked === value ? literal : JSON.stringify(masked);
    });
  }

  /** Returns a copy. Field names and kinds are part of the format, and stay. */
  maskData<Data>(data: Data): Data {
    if (typeof data === 'string') return this.mask(data) as Data;
    if (typeof data !== 'object' || data === null) return data;
    if (Array.isArray(data)) return data.map((each) => this.maskData(each)) as Data;
    const copy = { ...data } as Record<string, unknown>;
    for (const name in copy) if (name !== 'kind') copy[name] = this.maskData(copy[name]);
    return copy as Data;
  }

  /** The value of any variable is masked where it follows its name. */
  #withoutVariables(text: string): string {
    if (!/[=:]/.test(text)) return text;
    let [result, copied] = ['', 0];
    for (const { 0: label, 1: name = '', index } of text.matchAll(variableLabel)) {
      const [at, value = ''] = [index + label.length, this.#environment.get(name)];
      const length = at < copied ? 0 : lengthAt(text, at, value);
      if (length === 0) continue;
      result += text.slice(copied, at) + this.#maskOf(value.slice(0, length));
      copied = at + length;
    }
    return result + text.slice(copied);
  }

  #without(secret: string, text: string): string {
    const start = secret.slice(0, lengthMin);
    let [result, copied] = ['', 0];
    for (let at = text.indexOf(start); at !== -1; at = text.indexOf(start, at)) {
      const length = lengthAt(text, at, secret);
      if (length === 0) at += 1;
      else {
        result += text.slice(copied, at) + this.#maskOf(secret.slice(0, length));
        at += length;
        copied = at;
      }
    }
    return result + text.slice(copied);
  }

  /** Letters and digits need no quotes in JSON, YAML or a URL. */
  #maskOf(secret: string): string {
    if (/^REDACTED\d*$/.test(secret)) return secret;
    const { size } = this.#masks;
    if (!this.#masks.has(secret)) this.#masks.set(secret, `REDACTED${size === 0 ? '' : size + 1}`);
    return this.#masks.get(secret) ?? '';
  }
}

/** How much of the secret is at this place: all, its beginning if the line was shortened there, or 0. */
function lengthAt(text: string, at: number, secret: string): number {
  let length = 0;
  while (length < secret.length && text[at + length] === secret[length]) length += 1;
  const isEnd = length === secret.length || '…\n'.includes(text.charAt(at + length));
  return isEnd && length >= lengthMin ? length : 0;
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
  return data.flatMap((word, at) => secretsIn(word, flagOf(data[at - 1])));
}

/** In URLs, in `NAME=VALUE`, and in lines of configuration files such as `requirepass VALUE`. */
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

/** As programs print it: as it is, in a URL, in JSON, and in JSON that is itself in a JSON string. */
function formsOf(secret: string): readonly string[] {
  const inJson = (text: string) => JSON.stringify(text).slice(1, -1);
  const lines = secret.split(/\r?\n/).filter((line) => line.length >= lineLengthMin);
  const inUrl = encodeURIComponent(Buffer.from(secret).toString());
  return [secret, inUrl, inJson(secret), inJson(inJson(secret)), ...lines];
}
