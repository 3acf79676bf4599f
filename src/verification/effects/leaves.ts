// Splits JSON and SQL arrays into their single values. One generated id in a document then does not keep the
// rest of it from being compared.

import type { Row } from './changes.ts';

/** A path such as `.items.0.price`, and its value. The path of a plain value is empty. */
export type Leaf = readonly [path: string, value: string];

const quoted = String.raw`"[^"\\]*(?:\\.[^"\\]*)*"`;
const jsonScalar = new RegExp(String.raw`${quoted}|-?\d[\d.eE+-]*`, 'g');
const arrayElement = new RegExp(`${quoted}|[^{},]+`, 'g');

export function splitIntoLeaves(text: string): readonly Leaf[] {
  if (!/^\s*[[{]/.test(text)) return [['', text]];
  try {
    // JSON.parse would round numbers to 53 bits.
    const exact = text.replaceAll(jsonScalar, (scalar) =>
      scalar.startsWith('"') ? scalar : `"${scalar}"`,
    );
    return flatten('', JSON.parse(exact));
  } catch {
    const elements = text.startsWith('{') && text.endsWith('}') ? text.match(arrayElement) : null;
    return flatten('', elements ?? text);
  }
}

/** The values in which two rows differ, with names such as `body.items.0.price`. */
export function listDifferentValues(
  one: Row,
  other: Row,
): readonly { column: string; name: string }[] {
  return Object.keys({ ...one, ...other }).flatMap((column) => {
    const ours = new Map(splitIntoLeaves(one[column] ?? ''));
    const theirs = new Map(splitIntoLeaves(other[column] ?? ''));
    return [...new Set([...ours.keys(), ...theirs.keys()])]
      .filter((path) => ours.get(path) !== theirs.get(path))
      .map((path) => ({ column, name: column + path }));
  });
}

function flatten(path: string, value: unknown): readonly Leaf[] {
  if (value === null) return [];
  if (typeof value !== 'object') return [[path, String(value)]];
  const entries = Object.entries(value);
  if (entries.length === 0) return [[path, JSON.stringify(value)]];
  if (!Array.isArray(value)) entries.sort(([a], [b]) => (a < b ? -1 : 1));
  return entries.flatMap(([key, each]) => flatten(`${path}.${key}`, each));
}
