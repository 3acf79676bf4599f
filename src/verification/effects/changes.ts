// The effect of a request on stored data: the rows that it has inserted and deleted, and the cells that it
// has changed. An effect depends only on the data before and after, not on the writes in between.

/** The text of each column that is not null. Numbers stay text, so they are exact. */
export type Row = Readonly<Record<string, string>>;

/** A committed write. If both rows are null, the table or its partition was truncated. */
export interface Write {
  readonly table: string;
  /** Empty or absent unless `table` is partitioned. */
  readonly partition?: string;
  /** Empty if the table has no primary key. */
  readonly keyColumns: readonly string[];
  /** The columns that are unique by themselves. */
  readonly uniqueColumns?: readonly string[];
  /** Columns whose values the database generates, if variants cannot be relied on to show that. */
  readonly generated?: readonly string[];
  readonly before: Row | null;
  readonly after: Row | null;
}

export interface Change {
  readonly kind: 'insert' | 'update' | 'delete';
  readonly table: string;
  /** The column of an update. */
  readonly column?: string;
  /** Identifies the row of an update or a delete. Empty for an insert, and if all rows were deleted. */
  readonly key: Row;
  readonly values: Row;
  /** The value that an update has replaced, unless it was null. */
  readonly previous?: string | undefined;
  readonly clock?: Clock;
}

/** The time of day at which a run has sent its request, and how much later it has made its last write. */
export interface Clock {
  readonly sentMs: number;
  readonly lastedMs: number;
}

/** A version of a row, with how many more of it there are than before. */
interface Surplus {
  readonly row: Row;
  count: number;
}

export function netChanges(writes: readonly Write[]): readonly Change[] {
  return [...Map.groupBy(writes, ({ table }) => table).values()].flatMap((all) => {
    const { table, keyColumns } = all[0] as Write;
    const keyOf = (row: Row): Row => pickKey(row, keyColumns);
    const truncatedAt = new Map<string, number>();
    for (const [at, { before, after, partition = '' }] of all.entries())
      if (before === null && after === null) truncatedAt.set(partition, at);
    const lasting = all.filter(({ partition = '' }, at) => at > (truncatedAt.get(partition) ?? -1));
    const rows = Map.groupBy(countVersions(lasting), ({ row }) => JSON.stringify(keyOf(row)));
    return [
      ...Array.from(truncatedAt.keys(), (partition): Change => {
        return { kind: 'delete', table, key: partition === '' ? {} : { partition }, values: {} };
      }),
      ...[...rows.values()].flatMap((ofRow) => changesOfRow(table, ofRow, keyOf)),
    ];
  });
}

export function countVersions(writes: readonly Write[]): readonly Surplus[] {
  const versions = new Map<string, Surplus>();
  const add = (row: Row, count: number): void => {
    const text = JSON.stringify(row);
    versions.set(text, { row, count: count + (versions.get(text)?.count ?? 0) });
  };
  for (const { before, after } of writes) {
    if (before !== null) add(before, -1);
    if (after !== null) add(after, 1);
  }
  return [...versions.values()].filter(({ count }) => count !== 0);
}

function changesOfRow(
  table: string,
  versions: readonly Surplus[],
  keyOf: (row: Row) => Row,
): readonly Change[] {
  const before = versions.find(({ count }) => count < 0)?.row;
  const after = versions.findLast(({ count }) => count > 0)?.row;
  if (before !== undefined && after !== undefined)
    return Object.keys({ ...before, ...after })
      .filter((column) => before[column] !== after[column])
      .map((column) => ({
        kind: 'update',
        table,
        column,
        key: keyOf(before),
        values: pick(after, [column]),
        previous: before[column],
      }));
  return versions.flatMap(({ row, count }) =>
    Array<Change>(Math.abs(count)).fill(
      count > 0
        ? { kind: 'insert', table, key: {}, values: row }
        : { kind: 'delete', table, key: keyOf(row), values: {} },
    ),
  );
}

/** Identifies the rows before and after a write, whatever their other columns are. */
export function identifyRows({ table, keyColumns, before, after }: Write): readonly string[] {
  return [before, after].flatMap((row) =>
    row === null ? [] : JSON.stringify([table, pickKey(row, keyColumns)]),
  );
}

/** Without a key, the whole row identifies it. */
function pickKey(row: Row, keyColumns: readonly string[]): Row {
  return keyColumns.length === 0 ? row : pick(row, keyColumns);
}

function pick(row: Row, columns: readonly string[]): Row {
  return Object.fromEntries(Object.entries(row).filter(([column]) => columns.includes(column)));
}

/** The table, or for an update the table and the column, as `requests.ignore` names them. */
export function placeOf({ table, column }: Pick<Change, 'table' | 'column'>): string {
  return column === undefined ? table : `${table}.${column}`;
}

/** Changes with the same subject differ only in their rows and values. */
export function subjectOf(change: Change): string {
  return `${change.kind} ${placeOf(change)}`;
}

/** True if the place is the other one, or one of its columns. */
export function isWithin(place: string, other: string): boolean {
  return `${place}.`.startsWith(`${other}.`);
}
