// Compares the effect of a disturbed request with the effect that it has without faults. Two correct runs
// still differ in ids, times and background work, so further runs without faults show what to leave out.
//
//   what those runs show                        what is then compared
//   a value differs in a variant                whether it is null, and whether it has changed
//   two columns share such a value in all runs  whether they still do
//   a value or a row exists in only one run     nothing of that column, or of such rows
//   a change also happens without the request   in that table or column, only the request's own rows

import { type Change, groupBy, placeOf, subjectOf } from './changes.ts';
import { splitIntoLeaves } from './leaves.ts';
import { countLinks, type Link } from './links.ts';

export type MaskReason = 'ignored' | 'volatile' | 'unstable' | 'background' | 'read' | 'refusal';

/** Changes that happen although the request has no effect. */
export interface Noise {
  readonly reason: MaskReason;
  readonly changes: readonly Change[];
}

export interface ReferenceRuns {
  readonly effect: readonly Change[];
  /** The effects of the same requests at a later time, with other random numbers and sequence values. */
  readonly variants: readonly (readonly Change[])[];
  readonly noise: readonly Noise[];
  /** Tables, and columns as `table.column`. */
  readonly ignore: readonly string[];
  /** Tables that must get their rows at least once, such as that of a mail server. */
  readonly atLeastOnce: readonly string[];
}

export interface Cell {
  readonly column: string;
  /** The column, followed by the path within its value. */
  readonly name: string;
  readonly isKey: boolean;
  /** Null if it is volatile. */
  readonly value: string | null;
}

/** A change with only the cells that are compared. */
export interface MaskedChange extends Change {
  readonly cells: readonly Cell[];
}

export interface Comparison {
  readonly equal: readonly MaskedChange[];
  readonly missing: readonly MaskedChange[];
  readonly extra: readonly MaskedChange[];
  /** Extra rows that `atLeastOnce` allows. */
  readonly repeated: readonly MaskedChange[];
  /** True if all rows are equal, and `missing` and `extra` describe a link between two of them. */
  readonly isLinkBroken?: boolean;
}

export class Reference {
  /** The tables and columns of the effect that are not compared, or only in part. */
  readonly masks = new Map<string, MaskReason>();
  readonly #ignored: ReadonlySet<string>;
  readonly #atLeastOnce: readonly string[];
  readonly #noisySubjects = new Map<string, MaskReason>();
  /** Subjects, and columns of subjects. */
  readonly #unstable = new Set<string>();
  readonly #volatile = new Set<string>();
  /** Values that are compared even in a volatile column. */
  readonly #ownValues: ReadonlySet<string>;
  readonly #ownRows: ReadonlySet<string>;
  readonly #expected: readonly MaskedChange[];
  readonly #links: readonly (readonly [key: string, link: Link])[];

  constructor({ effect, variants, noise, ignore, atLeastOnce }: ReferenceRuns) {
    this.#atLeastOnce = atLeastOnce;
    this.#ignored = new Set(ignore);
    for (const { reason, changes } of noise.toReversed())
      for (const change of changes) this.#noisySubjects.set(subjectOf(change), reason);
    const wanted = effect.filter((change) => !this.#isIgnored(change));
    this.#ownValues = this.#findOwnValues(wanted, variants, noise);
    // Remove the noise first, or its values would make a column of the request volatile. Inserted rows are
    // identified by their other values, so their noise is recognized only afterwards.
    const likelyOwn = this.#withoutNoise(wanted, noise);
    for (const variant of variants) this.#learn(likelyOwn, variant);
    const own = this.#withoutNoise(likelyOwn, noise);
    this.#ownRows = new Set(own.map((change) => this.#identify(change)));
    this.#expected = this.#select(own);
    const ofVariants = variants.map((variant) => linksIn(this.#select(variant)));
    this.#links = [...linksIn(this.#expected)].filter(([key, { count }]) =>
      ofVariants.every((links) => links.get(key)?.count === count),
    );
    for (const place of ignore) this.masks.set(place, 'ignored');
  }

  compare(effect: readonly Change[]): Comparison {
    const unmatched = groupBy(this.#expected, fingerprint);
    const equal: MaskedChange[] = [];
    const others: MaskedChange[] = [];
    for (const change of this.#select(effect))
      (unmatched.get(fingerprint(change))?.pop() ? equal : others).push(change);
    const missing = [...unmatched.values()].flat();
    const incomplete = new Set(missing.map(({ table }) => table));
    const isAllowed = (change: Change): boolean =>
      change.kind === 'insert' &&
      this.#atLeastOnce.includes(change.table) &&
      !incomplete.has(change.table);
    const extra = others.filter((change) => !isAllowed(change));
    // A missing row also breaks its links, which would only repeat the difference.
    const differences =
      missing.length + extra.length > 0
        ? { missing, extra }
        : this.#compareLinks([...equal, ...others]);
    return { equal, ...differences, repeated: others.filter(isAllowed) };
  }

  /** Describes the first broken link as a row that differs. */
  #compareLinks(changes: readonly MaskedChange[]): Omit<Comparison, 'equal' | 'repeated'> {
    const links = linksIn(changes);
    const broken = this.#links.find(([key, { count }]) => (links.get(key)?.count ?? 0) < count);
    if (broken === undefined) return { missing: [], extra: [] };
    const [, { table, column, target }] = broken;
    const toChange = (value: string): MaskedChange => ({
      kind: 'insert',
      table,
      key: {},
      values: {},
      cells: [{ column, name: `${column} in ${target}:`, isKey: false, value }],
    });
    return { missing: [toChange('true')], extra: [toChange('false')], isLinkBroken: true };
  }

  /** In a table with background rows, the values that all variants insert, and no background row has. */
  #findOwnValues(
    effect: readonly Change[],
    variants: ReferenceRuns['variants'],
    noise: readonly Noise[],
  ): ReadonlySet<string> {
    const valuesOf = (changes: readonly Change[]) =>
      new Set(
        changes
          .filter(
            (change) => change.kind === 'insert' && this.#noisySubjects.has(subjectOf(change)),
          )
          .flatMap((change) => cellsOf(change).map((cell) => identifyValue(change, cell))),
      );
    const ofNoise = valuesOf(noise.flatMap(({ changes }) => changes));
    const ofVariants = variants.map(valuesOf);
    return new Set(
      [...valuesOf(effect)].filter(
        (value) => !ofNoise.has(value) && ofVariants.every((values) => values.has(value)),
      ),
    );
  }

  #withoutNoise(changes: readonly Change[], noise: readonly Noise[]): readonly Change[] {
    const rows = new Set(
      noise.flatMap((each) => each.changes.map((change) => this.#identify(change))),
    );
    for (const change of changes) {
      const reason = this.#noisySubjects.get(subjectOf(change));
      if (reason !== undefined) this.masks.set(placeOf(change), reason);
    }
    return changes.filter((change) => !rows.has(this.#identify(change)));
  }

  #learn(effect: readonly Change[], variant: readonly Change[]): void {
    const others = groupBy(variant, subjectOf);
    const ours = groupBy(effect, subjectOf);
    for (const [subject, [example]] of new Map([...others, ...ours])) {
      const one = ours.get(subject) ?? [];
      const other = others.get(subject) ?? [];
      const isNoisy = this.#noisySubjects.has(subject);
      if (example === undefined || this.#isIgnored(example) || (isNoisy && one.length === 0))
        continue;
      if (isNoisy ? other.length > 0 : other.length === one.length)
        this.#learnCells(example, one, other);
      else {
        this.#unstable.add(subject);
        this.masks.set(placeOf(example), 'unstable');
      }
    }
  }

  #learnCells(example: Change, one: readonly Change[], other: readonly Change[]): void {
    const subject = subjectOf(example);
    const ours = groupBy(one.flatMap(cellsOf), ({ name }) => name);
    const theirs = groupBy(other.flatMap(cellsOf), ({ name }) => name);
    for (const [name, cells] of new Map([...theirs, ...ours])) {
      const { column, isKey } = cells[0] as Cell;
      const place = placeOf({ table: example.table, column });
      const values = new Set(theirs.get(name)?.map(({ value }) => value));
      if (!ours.has(name) || !theirs.has(name)) {
        this.#unstable.add(`${subject} ${column}`);
        this.masks.set(place, 'unstable');
      } else if (cells.some(({ value }) => !values.has(value))) {
        this.#volatile.add(`${subject} ${name}`);
        const path = place + name.slice(column.length).replaceAll(/\.\d+/g, '[]');
        if (!isKey && !this.masks.has(path)) this.masks.set(path, 'volatile');
      }
    }
  }

  #select(changes: readonly Change[]): readonly MaskedChange[] {
    return changes
      .filter((change) => !this.#isIgnored(change) && !this.#unstable.has(subjectOf(change)))
      .filter(
        (change) =>
          !this.#noisySubjects.has(subjectOf(change)) || this.#ownRows.has(this.#identify(change)),
      )
      .map((change) => this.#mask(change));
  }

  #mask(change: Change): MaskedChange {
    const subject = subjectOf(change);
    const { table } = change;
    const cells = cellsOf(change)
      .filter(
        ({ column }) =>
          !this.#isIgnored({ table, column }) && !this.#unstable.has(`${subject} ${column}`),
      )
      .map((cell) =>
        this.#volatile.has(`${subject} ${cell.name}`) &&
        !this.#ownValues.has(identifyValue(change, cell))
          ? { ...cell, value: null }
          : cell,
      );
    return { ...change, cells };
  }

  #identify(change: Change): string {
    if (change.kind === 'insert') return fingerprint(this.#mask(change));
    return JSON.stringify([subjectOf(change), change.key]);
  }

  #isIgnored(place: Pick<Change, 'table' | 'column'>): boolean {
    return this.#ignored.has(place.table) || this.#ignored.has(placeOf(place));
  }
}

export function differencesIn({ missing, extra }: Comparison): readonly MaskedChange[] {
  return [...missing, ...extra];
}

function linksIn(changes: readonly MaskedChange[]): ReadonlyMap<string, Link> {
  const generated = changes.flatMap((change) => {
    const names = new Set(
      change.cells.flatMap(({ name, value }) => (value === null ? [name] : [])),
    );
    return cellsOf(change)
      .filter(({ name }) => names.has(name))
      .map(({ column, value }) => ({ table: change.table, column, value: String(value) }));
  });
  return countLinks(generated);
}

function cellsOf({ key, values }: Change): readonly Cell[] {
  return [key, values].flatMap((row, at) =>
    Object.entries(row).flatMap(([column, text]) =>
      splitIntoLeaves(text).map(([path, value]) => ({
        column,
        name: column + path,
        isKey: at === 0,
        value,
      })),
    ),
  );
}

function identifyValue(change: Change, { name, value }: Cell): string {
  return JSON.stringify([subjectOf(change), name, value]);
}

function fingerprint(change: MaskedChange): string {
  return JSON.stringify([subjectOf(change), change.cells.map(({ name, value }) => [name, value])]);
}
