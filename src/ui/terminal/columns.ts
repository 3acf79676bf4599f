// Tables without borders that fit the width of the terminal. The only file that imports
// `cli-table3`, which is loaded on first use.

import { terminalWidth, visibleLength, wrapWords } from '../../foundation/wrapping.ts';
import { oneLine } from './text.ts';

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => string;
  readonly align?: 'left' | 'right';
  /** On a narrow terminal, columns with a `dropOrder` are omitted, highest number first. */
  readonly dropOrder?: number;
  /** Wraps long cells if the table does not fit. */
  readonly wraps?: boolean;
}

const gap = 2;
const wrappedMin = 16;

/** A heading and one line per row, without trailing spaces. */
export async function columns<Row>(
  rows: readonly Row[],
  wanted: readonly Column<Row>[],
  width: number = terminalWidth(),
): Promise<string[]> {
  const shape = fitted(rows, wanted, width);
  const { default: Table } = await import('cli-table3');
  const table = new Table({
    chars: withoutBorders,
    style: { 'padding-left': 0, 'padding-right': 0, head: [], border: [], compact: true },
    colAligns: shape.map((column) => column.align ?? 'left'),
  });
  table.push(shape.map((column) => column.title));
  for (const row of rows) {
    // Each line becomes a row, because cli-table3 takes seconds for a cell with many lines.
    const cells = shape.map((column) => column.cell(row).split('\n'));
    const height = Math.max(...cells.map(({ length }) => length));
    for (let at = 0; at < height; at++) table.push(cells.map((lines) => lines[at] ?? ''));
  }
  return table
    .toString()
    .split('\n')
    .map((line) => line.trimEnd());
}

/** Omits and wraps columns until the table fits. */
function fitted<Row>(
  rows: readonly Row[],
  wanted: readonly Column<Row>[],
  width: number,
): readonly Column<Row>[] {
  const fullWidth = (column: Column<Row>): number =>
    Math.max(...[column.title, ...rows.map(column.cell)].map(visibleLength));
  const widthOf = (column: Column<Row>): number =>
    column.wraps ? Math.min(wrappedMin, fullWidth(column)) : fullWidth(column);
  const total = (all: readonly Column<Row>[]): number =>
    all.reduce((sum, column) => sum + widthOf(column) + gap, -gap);
  let shape = wanted;
  const droppable = wanted.filter(({ dropOrder }) => dropOrder !== undefined);
  droppable.sort((a, b) => (b.dropOrder ?? 0) - (a.dropOrder ?? 0));
  for (const column of droppable) {
    if (total(shape) <= width) break;
    shape = shape.filter((one) => one !== column);
  }
  let spare = Math.max(0, width - total(shape));
  return shape.map((column) => {
    const room = Math.min(fullWidth(column), widthOf(column) + spare);
    spare -= room - widthOf(column);
    return column.wraps ? { ...column, cell: (row) => wrapCell(column.cell(row), room) } : column;
  });
}

/** A word that is wider than the column is broken, after a comma if it has one. */
export function wrapCell(text: string, width: number): string {
  if (visibleLength(text) <= width) return text;
  const piece = new RegExp(`.{1,${width}}(?:$|(?<=,))|.{${width}}`, 'gu');
  return wrapWords(text, { width })
    .split('\n')
    .flatMap((line) => (visibleLength(line) > width ? (line.match(piece) ?? []) : line))
    .join('\n');
}

/** Escapes and wraps one line of the result of a run. */
export function wrapResult(line: string): string {
  return wrapWords(oneLine(line), { indent: '    ' });
}

const withoutBorders = {
  top: '',
  'top-mid': '',
  'top-left': '',
  'top-right': '',
  bottom: '',
  'bottom-mid': '',
  'bottom-left': '',
  'bottom-right': '',
  left: '',
  'left-mid': '',
  mid: '',
  'mid-mid': '',
  right: '',
  'right-mid': '',
  middle: '  ',
};
