// The values in histories. They are plain JSON, whatever notation the file uses. Two values are
// equal if their canonical texts are equal.

export type Json =
  null | boolean | number | string | readonly Json[] | { readonly [name: string]: Json };

export type JsonMap = { readonly [name: string]: Json };

/** JSON with sorted member names. */
export function canonical(value: Json): string {
  // Fast path for numbers, which most values are.
  if (typeof value === 'number') return String(value);
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (isList(value)) return `[${value.map(canonical).join(',')}]`;
  const names = Object.keys(value).sort();
  const members = names.map((name) => `${JSON.stringify(name)}:${canonical(value[name] ?? null)}`);
  return `{${members.join(',')}}`;
}

export function isList(value: Json | undefined): value is readonly Json[] {
  return Array.isArray(value);
}

export function isMap(value: Json | undefined): value is JsonMap {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Shortens long values in the middle. */
export function show(value: Json): string {
  const text = canonical(value);
  return text.length <= 72 ? text : `${text.slice(0, 34)} … ${text.slice(-34)}`;
}

/** Assigns small numbers to values, starting at 0. Equal values get the same number. */
export class Interner {
  /** Ids of primitive values. Most values are primitive, and need no canonical text. */
  readonly #byValue = new Map<Json, number>();
  readonly #byText = new Map<Json, number>();
  readonly #values: Json[] = [];

  idOf(value: Json): number {
    const ids = typeof value === 'object' ? this.#byText : this.#byValue;
    const name = typeof value === 'object' ? canonical(value) : value;
    const known = ids.get(name);
    if (known !== undefined) return known;
    ids.set(name, this.#values.length);
    this.#values.push(value);
    return this.#values.length - 1;
  }

  has(value: Json): boolean {
    return typeof value === 'object'
      ? this.#byText.has(canonical(value))
      : this.#byValue.has(value);
  }

  valueOf(id: number): Json {
    return this.#values[id] ?? null;
  }

  get size(): number {
    return this.#values.length;
  }
}
