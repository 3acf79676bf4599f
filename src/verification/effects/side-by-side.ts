// Formats a comparison as a table: the changes without faults on the left, and those of the run on the right.

import { shortened } from '../../foundation/phrases.ts';
import { placeOf, subjectOf } from './changes.ts';
import { type Cell, type Comparison, differencesIn, type MaskedChange } from './reference.ts';

type Pair = readonly [expected: MaskedChange | undefined, actual: MaskedChange | undefined];

const signs = { insert: '+', update: '~', delete: '-' };
const equalRowsMax = 3;
const differentRowsMax = 8;
const sideLength = 30;
const valueLengthMax = 24;

export function formatSideBySide(
  comparison: Comparison,
  heading: string,
  ofRun?: string,
): readonly string[] {
  const rows = tabulate(comparison, heading, ofRun);
  const whole = rows.filter(({ length }) => length > 1);
  const widths = [0, 1].map((at) => Math.max(...whole.map((row) => row[at]?.length ?? 0)));
  return rows.map((row) =>
    row
      .map((text, at) => text.padEnd(widths[at] ?? 0))
      .join('  ')
      .trimEnd()
      .replaceAll(/\p{Cc}/gu, ' '),
  );
}

/** The first row has the headings. A last row with one cell says how many are left out. */
export function tabulate(
  comparison: Comparison,
  heading: string,
  ofRun = 'in this run',
): readonly (readonly string[])[] {
  const { equal } = comparison;
  const different = pairDifferences(comparison);
  const pairs = [
    ...equal.slice(0, equalRowsMax).map((change): Pair => [change, change]),
    ...different.slice(0, differentRowsMax),
  ];
  // An extra row is often a duplicate, so show how it differs from the row that belongs there.
  const siblingOf = (extra?: MaskedChange) =>
    equal.find(
      ({ kind, table }) => kind === 'insert' && kind === extra?.kind && table === extra.table,
    );
  const rows = [
    ['', heading, ofRun],
    ...pairs.map(([left, right]) => [
      `${left === right ? ' ' : '✖'} ${(left ?? right)?.table}`,
      formatChange(left, right),
      formatChange(right, left ?? siblingOf(right)),
    ]),
  ];
  const more = [
    ...(equal.length > equalRowsMax ? [`${equal.length - equalRowsMax} more equal`] : []),
    ...(different.length > differentRowsMax
      ? [`${different.length - differentRowsMax} more different`]
      : []),
  ];
  return more.length > 0 ? [...rows, [`  … ${more.join(', ')}`]] : rows;
}

/** Puts changes of the same row next to each other, and inserted rows of the same table. */
export function pairDifferences(comparison: Comparison): readonly Pair[] {
  // After a clean start, the row that a request updates may have another generated key.
  const keyOf = ({ kind, key, cells }: MaskedChange) =>
    kind === 'update' ? cells.filter(({ isKey }) => isKey) : key;
  const rowOf = (change: MaskedChange) => JSON.stringify([subjectOf(change), keyOf(change)]);
  const missing = Map.groupBy(comparison.missing, rowOf);
  const extra = Map.groupBy(comparison.extra, rowOf);
  return [...new Set(differencesIn(comparison).map(rowOf))].flatMap((row) => {
    const left = missing.get(row) ?? [];
    const right = extra.get(row) ?? [];
    return Array.from(
      { length: Math.max(left.length, right.length) },
      (_, at): Pair => [left[at], right[at]],
    );
  });
}

/** The tables with a missing or extra row, and the columns with other values. */
export function listDifferentPlaces(comparison: Comparison): readonly string[] {
  const pairs = pairDifferences(comparison);
  const unpaired = pairs.flatMap(([left, right]) => (left && right ? [] : (left ?? right ?? [])));
  const uneven = new Set(unpaired.map(subjectOf));
  const places = pairs.flatMap(([left, right]) => {
    // With more or fewer inserted rows, there is no telling which of them belong together.
    if (!left || !right || (left.kind === 'insert' && uneven.has(subjectOf(left)))) return [];
    const cells = [...differentCells(left, right), ...differentCells(right, left)];
    return cells.map(({ column }) => placeOf({ table: left.table, column }));
  });
  return [...new Set([...unpaired.map(placeOf), ...places])];
}

/** The cells of `one` that `other` lacks, or has with another value. */
function differentCells(one: MaskedChange, other: MaskedChange): readonly Cell[] {
  const values = new Map(other.cells.map(({ name, value }) => [name, value]));
  return one.cells.filter(({ name, value }) => values.get(name) !== value);
}

function formatChange(change: MaskedChange | undefined, other = change): string {
  if (change === undefined || other === undefined) return 'nothing';
  const sign = signs[change.kind];
  // An update needs the room for its values.
  const keyLengthMax = change.kind === 'delete' ? valueLengthMax : 9;
  const key = joinShort(
    Object.entries(change.key).map(
      ([name, value]) => `${name} ${formatValue(shortened(value, keyLengthMax))}`,
    ),
  );
  if (change.kind === 'delete') return `${sign} ${key || 'all rows'}`;
  const different = formatDifferentCells(change, other);
  const stable = change.cells.filter(({ isKey, value }) => !isKey && value !== null);
  const cells = joinShort(
    different.length > 0 ? different : stable.map((cell) => formatCell(cell, other)),
  );
  if (change.column === undefined)
    return `${sign} ${cells || joinShort(change.cells.map((cell) => formatCell(cell, other))) || 'a row'}`;
  const state = Object.hasOwn(change.values, change.column) ? 'changed' : 'null';
  const text = cells || `${change.column} ${state}`;
  return key.length + text.length < sideLength ? `${sign} ${key}: ${text}` : `${sign} ${text}`;
}

/** Often only the first cell fits, so both sides must begin with the same column. */
function formatDifferentCells(change: MaskedChange, other: MaskedChange): readonly string[] {
  const ours = new Map(differentCells(change, other).map((cell) => [cell.name, cell]));
  const theirs = new Set(differentCells(other, change).map(({ name }) => name));
  const shared = [...ours.keys()].filter((name) => theirs.has(name));
  const all = [...ours.keys(), ...theirs].sort();
  return Array.from(new Set([...shared, ...all]), (name) => {
    const cell = ours.get(name);
    return cell === undefined ? `${name} null` : formatCell(cell, other);
  });
}

/** A long value is shown from where it differs. */
function formatCell({ name, value }: Cell, other: MaskedChange): string {
  if (value === null) return `${name} set`;
  const theirs = other.cells.find((cell) => cell.name === name)?.value ?? value;
  let common = 0;
  while (theirs !== value && theirs[common] === value[common]) common += 1;
  const rest = common < valueLengthMax - 2 ? value : `…${value.slice(common - 4)}`;
  return `${name} ${formatValue(shortened(rest, valueLengthMax))}`;
}

function formatValue(value: string): string {
  return /^(-?[\d.]+|true|false|\[\]|\{\})$/.test(value) ? value : `'${value}'`;
}

function joinShort([first = '', ...others]: readonly string[]): string {
  let text = first;
  for (const part of others) {
    if (text.length + part.length > sideLength - 4) return `${text}, …`;
    text += `, ${part}`;
  }
  return text;
}
