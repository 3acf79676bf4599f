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
  /** Wraps long cells; only for the last column. */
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
  for (const row of rows) table.push(shape.map((column) => column.cell(row)));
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
  const widthOf = (column: Column<Row>): number =>
    column.wraps
      ? wrappedMin
      : Math.max(...[column.title, ...rows.map(column.cell)].map(visibleLength));
  const total = (all: readonly Column<Row>[]): number =>
    all.reduce((sum, column) => sum + widthOf(column) + gap, -gap);
  let shape = wanted;
  const droppable = wanted.filter(({ dropOrder }) => dropOrder !== undefined);
  droppable.sort((a, b) => (b.dropOrder ?? 0) - (a.dropOrder ?? 0));
  for (const column of droppable) {
    if (total(shape) <= width) break;
    shape = shape.filter((one) => one !== column);
  }
  const room = Math.max(wrappedMin, width - total(shape) + wrappedMin);
  return shape.map((column) =>
    column.wraps
      ? { ...column, cell: (row) => wrapWords(column.cell(row), { width: room }) }
      : column,
  );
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
