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
const jsonString = /"[^"\\]*(?:\\.[^"\\]*)*"/g;

export class Secrets {
  /** With their encoded forms; the longest first, because one may contain another. */
  readonly #values: readonly string[];
  readonly #masks = new Map<string, string>();

  /** `configuration`: plain data, such as variables, settings and command lines. */
  constructor(configuration: unknown) {
    const values = secretsIn(configuration)
      .filter((value) => value.length >= lengthMin)
      .flatMap(formsOf);
    this.#values = [...new Set(values)].sort((a, b) => b.length - a.length);
  }

  mask(text: string): string {
    if (text.length < lengthMin) return text;
    const masked = (_: string, label: string, password: string) => label + this.#maskOf(password);
    return this.#values
      .reduce((rest, value) => this.#without(value, rest), text)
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

  /** Also masks the beginning of the secret where a long line was shortened in the middle of it. */
  #without(secret: string, text: string): string {
    const start = secret.slice(0, lengthMin);
    let [result, copied] = ['', 0];
    for (let at = text.indexOf(start); at !== -1; at = text.indexOf(start, at)) {
      let length = lengthMin;
      while (length < secret.length && text[at + length] === secret[length]) length += 1;
      if (length < secret.length && !'…\n'.includes(text.charAt(at + length))) at += 1;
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
