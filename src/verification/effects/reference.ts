// Compares the effect of a disturbed request with the effect that it has without faults. Two correct runs
// still differ in ids, times and background work, so further runs without faults show what to leave out.
//
//   what those runs show                        what is then compared
//   a value differs in a variant                whether it is null or has changed, and its other words
//   a table has another name in a variant       its rows, under the other words of its name
//   two columns share such a value in all runs  whether they still do
//   such values have a relation in all runs     whether they still have it; see relations.ts
//   a value or a row exists in only one run     nothing of that value, or of such rows
//   JSON has other keys in a variant            the entries, without those keys; see paths.ts
//   a change also happens without the request   in that table or column, only the request's own rows
//
// Whatever is left out, of the reference or of an effect that is compared with it, is named in `masks`.

import { type Change, placeOf, subjectOf } from './changes.ts';
import { splitIntoLeaves } from './leaves.ts';
import { countLinks, type Link } from './links.ts';
import { PathMask } from './paths.ts';
import { type GeneratedCell, listRelations, type Relation } from './relations.ts';
import { followsClock } from './times.ts';
import { createNameMask, WordMask } from './words.ts';

export type MaskReason =
  'ignored' | 'volatile' | 'unstable' | 'background' | 'time' | 'repeated' | 'generated-name';

export interface ReferenceRuns {
  readonly effect: readonly Change[];
  /** The effects of the same requests at a later time, with other random numbers and sequence values. */
  readonly variants: readonly (readonly Change[])[];
  /** The names of all tables after the plain run, and after each variant. */
  readonly tables: readonly [plain: readonly string[], ...variants: (readonly string[])[]];
  /** Columns that are generated even if they are equal in the variants, as `table.column`. */
  readonly generated: readonly string[];
  /** The values of unique columns in the plain run. Each is an id, even if it is made from the time. */
  readonly ids: readonly string[];
  /** How much later than in the plain run something can happen in a variant. */
  readonly spanMs: number;
  /** Changes that happen although the request has no effect. */
  readonly noise: readonly Change[];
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
  /** Null if it is generated. If only some of its words are, they are replaced by asterisks. */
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
  /** The relations of generated values that are broken. `missing` and `extra` have a row for each. */
  readonly relations: readonly Relation['kind'][];
}

/** A generated cell of a change, with its real value. */
interface Generated extends GeneratedCell {
  readonly change: Change;
  readonly cell: Cell;
  /** Its subject and name. */
  readonly key: string;
}

/** Only requests that run at once can read the same state, so only a race must have distinct values. */
const usualRelations = ['amount', 'time'] as const;

export class Reference {
  /** The tables and columns of the effect that are not compared, or only in part. */
  readonly masks = new Map<string, MaskReason>();
  readonly #ignored: ReadonlySet<string>;
  readonly #atLeastOnce: readonly string[];
  readonly #noisySubjects: ReadonlySet<string>;
  /** The subjects of which the runs have different numbers. */
  readonly #unstable = new Set<string>();
  readonly #paths = new Map<string, PathMask>();
  /** The cells that are generated, by their subjects and names. */
  readonly #volatile = new Map<string, WordMask>();
  readonly #times = new Set<string>();
  readonly #generated: ReadonlySet<string>;
  readonly #ids: ReadonlySet<string>;
  readonly #spanMs: number;
  readonly #maskName: (table: string) => string;
  /** Values that are compared even in a volatile column. */
  readonly #ownValues: ReadonlySet<string>;
  readonly #ownRows: ReadonlySet<string>;
  readonly #expected: readonly MaskedChange[];
  readonly #links: readonly (readonly [key: string, link: Link])[];
  readonly #relations: readonly (Relation & { readonly cells: readonly Generated[] })[];

  constructor(runs: ReferenceRuns) {
    const [tables, ...tablesOfVariants] = runs.tables;
    this.#atLeastOnce = runs.atLeastOnce;
    this.#ignored = new Set(runs.ignore);
    this.#generated = new Set(runs.generated);
    this.#ids = new Set(runs.ids);
    this.#spanMs = runs.spanMs;
    this.#maskName = createNameMask(tables, tablesOfVariants);
    const effect = this.#rename(runs.effect);
    const variants = runs.variants.map((variant) => this.#rename(variant));
    const noise = this.#rename(runs.noise);
    this.#noisySubjects = new Set(noise.map(subjectOf));
    const wanted = effect.filter((change) => !this.#isIgnored(change));
    this.#ownValues = this.#findOwnValues(wanted, variants, noise);
    // Remove the noise first, or its values would make a column of the request volatile. Inserted rows are
    // identified by their other values, so their noise is recognized only afterwards.
    const likelyOwn = this.#withoutNoise(wanted, [
      ...noise,
      ...this.#findSingleDeletes(wanted, variants),
    ]);
    this.#learn([likelyOwn, ...variants]);
    const own = this.#withoutNoise(likelyOwn, noise);
    const inNoisyPlaces = own.filter((change) => this.#noisySubjects.has(subjectOf(change)));
    this.#ownRows = new Set(inNoisyPlaces.map((change) => this.#identify(change)));
    this.#expected = this.#select(own);
    const generated = this.#listGenerated(this.#expected);
    const ofVariants = variants.map((variant) => this.#listGenerated(this.#select(variant)));
    const links = ofVariants.map((each) => this.#countLinks(each));
    this.#links = [...this.#countLinks(generated)]
      .filter(([key, { count }]) => links.every((each) => each.get(key)?.count === count))
      .map(([key, link]) => {
        const cells = Math.min(link.cells, ...links.map((each) => each.get(key)?.cells ?? 0));
        return [key, { ...link, cells }];
      });
    this.#relations = this.#learnRelations(generated, ofVariants);
    for (const place of runs.ignore) this.masks.set(place, 'ignored');
  }

  compare(
    effect: readonly Change[],
    relations: readonly Relation['kind'][] = usualRelations,
  ): Comparison {
    const unmatched = Map.groupBy(this.#expected, fingerprint);
    const equal: MaskedChange[] = [];
    const others: MaskedChange[] = [];
    for (const change of this.#select(this.#rename(effect)))
      (unmatched.get(fingerprint(change))?.pop() ? equal : others).push(change);
    const missing = [...unmatched.values()].flat();
    const incomplete = new Set(missing.map(({ table }) => table));
    const isAllowed = (change: Change): boolean =>
      change.kind === 'insert' &&
      this.#atLeastOnce.includes(change.table) &&
      !incomplete.has(change.table);
    const extra = others.filter((change) => !isAllowed(change));
    const repeated = others.filter(isAllowed);
    for (const { table } of repeated) this.masks.set(table, 'repeated');
    // A missing row also breaks its links, which would only repeat the difference.
    const link = missing.length + extra.length > 0 ? [] : this.#compareLinks([...equal, ...others]);
    const broken = this.#compareRelations(equal, relations);
    const pairs = [...link, ...broken.map(({ pair }) => pair)];
    return {
      equal,
      missing: [...missing, ...pairs.map(([expected]) => expected)],
      extra: [...extra, ...pairs.map(([, actual]) => actual)],
      repeated,
      relations: broken.map(({ kind }) => kind),
    };
  }

  /** If `ignore` has `tenant_7.log`, that no longer matches after the renaming, so it is applied first. */
  #rename(changes: readonly Change[]): readonly Change[] {
    return changes.flatMap((change) => {
      const table = this.#maskName(change.table);
      if (table === change.table) return change;
      if (this.#isIgnored(change)) return [];
      this.masks.set(table, 'generated-name');
      return { ...change, table };
    });
  }

  /** Describes the first broken link as a row that differs. */
  #compareLinks(changes: readonly MaskedChange[]): (readonly [MaskedChange, MaskedChange])[] {
    const links = this.#countLinks(this.#listGenerated(changes));
    const broken = this.#links.find(([key, usual]) => {
      const { count = 0, cells = 0 } = links.get(key) ?? {};
      return count < usual.count || cells < usual.cells;
    });
    if (broken === undefined) return [];
    const [, { table, column, target }] = broken;
    const toChange = (value: string): MaskedChange => ({
      kind: 'insert',
      table,
      key: {},
      values: {},
      cells: [{ column, name: `${column} in ${target}:`, isKey: false, value }],
    });
    return [[toChange('true'), toChange('false')]];
  }

  #learnRelations(generated: readonly Generated[], variants: readonly (readonly Generated[])[]) {
    const others = variants.map((each) => Map.groupBy(each, ({ key }) => key));
    return [...Map.groupBy(generated, ({ key }) => key)].flatMap(([key, cells]) =>
      listRelations(cells, this.#times.has(key), this.#spanMs)
        .filter(({ holds }) => others.every((places) => holds(places.get(key) ?? [])))
        .map((relation) => ({ ...relation, cells })),
    );
  }

  /** Describes each broken relation as a row that differs. */
  #compareRelations(changes: readonly MaskedChange[], kinds: readonly Relation['kind'][]) {
    const places = Map.groupBy(this.#listGenerated(changes), ({ key }) => key);
    return this.#relations.flatMap(({ kind, cells, holds }) => {
      const [{ change, cell, key }] = cells as [Generated];
      const actual = places.get(key) ?? [];
      if (!kinds.includes(kind) || actual.length !== cells.length || holds(actual)) return [];
      // One row is enough for a time, which may have broken both of its relations.
      places.delete(key);
      const toChange = (all: readonly Generated[]): MaskedChange => {
        const shown =
          kind === 'distinct'
            ? { name: `${cell.name} is unique:`, value: String(holds(all)) }
            : { value: all.map(({ value }) => value).join(', ') };
        return { ...change, cells: [{ ...cell, ...shown }] };
      };
      return { kind, pair: [toChange(cells), toChange(actual)] as const };
    });
  }

  /** In a table with background rows, the values that all variants insert, and no background row has. */
  #findOwnValues(
    effect: readonly Change[],
    variants: ReferenceRuns['variants'],
    noise: readonly Change[],
  ): ReadonlySet<string> {
    const valuesOf = (changes: readonly Change[]) =>
      new Set(
        changes
          .filter(
            (change) => change.kind === 'insert' && this.#noisySubjects.has(subjectOf(change)),
          )
          .flatMap((change) => cellsOf(change).map((cell) => identifyValue(change, cell))),
      );
    const ofNoise = valuesOf(noise);
    const ofVariants = variants.map(valuesOf);
    return new Set(
      [...valuesOf(effect)].filter(
        (value) => !ofNoise.has(value) && ofVariants.every((values) => values.has(value)),
      ),
    );
  }

  /**
   * Background work deletes other rows in each run, so its earlier deletes do not identify these. Without a
   * primary key, that holds for its updates too. The request deletes the same rows again in a variant.
   */
  #findSingleDeletes(
    effect: readonly Change[],
    variants: ReferenceRuns['variants'],
  ): readonly Change[] {
    const isDelete = ({ kind }: Change) => kind === 'delete';
    const repeated = new Set(
      variants
        .flat()
        .filter(isDelete)
        .map((change) => this.#identify(change)),
    );
    return effect.filter((change) => isDelete(change) && !repeated.has(this.#identify(change)));
  }

  #withoutNoise(changes: readonly Change[], noise: readonly Change[]): readonly Change[] {
    const rows = new Set(noise.map((change) => this.#identify(change)));
    return changes.filter((change) => {
      if (!this.#noisySubjects.has(subjectOf(change))) return true;
      this.masks.set(placeOf(change), 'background');
      return !rows.has(this.#identify(change));
    });
  }

  #learn(effects: readonly (readonly Change[])[]): void {
    const bySubject = effects.map((effect) => Map.groupBy(effect, subjectOf));
    for (const [subject, [example]] of new Map(bySubject.flatMap((each) => [...each]))) {
      const [plain = [], ...variants] = bySubject.map((each) => each.get(subject) ?? []);
      const isNoisy = this.#noisySubjects.has(subject);
      if (example === undefined || this.#isIgnored(example) || (isNoisy && plain.length === 0))
        continue;
      if (variants.every(({ length }) => (isNoisy ? length > 0 : length === plain.length))) {
        this.#learnPaths(example, [plain, ...variants]);
        for (const variant of variants) this.#learnCells(example, plain, variant);
      } else {
        this.#unstable.add(subject);
        this.masks.set(placeOf(example), 'unstable');
      }
    }
  }

  #learnPaths(example: Change, runs: readonly (readonly Change[])[]): void {
    const mask = new PathMask(runs.map((changes) => changes.flatMap(cellsOf).map(pathOf)));
    this.#paths.set(subjectOf(example), mask);
    for (const name of mask.fixedKeys.keys()) this.#name(example, `${name}.*`, 'generated-name');
    for (const name of mask.optional) this.#name(example, name, 'unstable');
  }

  #learnCells(example: Change, one: readonly Change[], other: readonly Change[]): void {
    const byName = (changes: readonly Change[]) =>
      Map.groupBy(
        changes.flatMap((change) => this.#listCells(change)),
        ({ name }) => name,
      );
    const theirs = byName(other);
    for (const [name, cells] of byName(one)) {
      const texts = cells.map(({ value }) => String(value));
      const others = theirs.get(name)?.map(({ value }) => String(value)) ?? [];
      const values = new Set(others);
      const at = texts.findIndex((text) => !values.has(text));
      // The key of an update says which row has changed, even if the database has once generated it.
      const isGenerated =
        example.kind === 'insert' && this.#generated.has(`${example.table}.${cells[0]?.column}`);
      if (!isGenerated && at < 0) continue;
      const key = `${subjectOf(example)} ${name}`;
      const mask = this.#volatile.get(key) ?? new WordMask();
      this.#volatile.set(key, mask);
      if (isGenerated) mask.giveUp();
      else mask.learn(texts, others);
      const plain = { value: `${texts[at]}`, clock: one[0]?.clock };
      const variant = { value: `${others[at] ?? others[0]}`, clock: other[0]?.clock };
      const isId = isGenerated || this.#ids.has(plain.value);
      if (!isId && followsClock(plain, variant, this.#spanMs)) this.#times.add(key);
      this.#name(example, name, this.#times.has(key) ? 'time' : 'volatile');
    }
  }

  #name({ table }: Change, path: string, reason: MaskReason): void {
    const name = `${table}.${path.replaceAll(/\.\d+(?=\.|$)/g, '[]')}`;
    if (!this.masks.has(name) || reason === 'unstable') this.masks.set(name, reason);
  }

  #select(changes: readonly Change[]): readonly MaskedChange[] {
    return changes
      .filter((change) => !this.#isIgnored(change) && !this.#unstable.has(subjectOf(change)))
      .filter((change) => !this.#isNoise(change))
      .map((change) => this.#mask(change));
  }

  #isNoise(change: Change): boolean {
    if (!this.#noisySubjects.has(subjectOf(change)) || this.#ownRows.has(this.#identify(change)))
      return false;
    this.masks.set(placeOf(change), 'background');
    return true;
  }

  /** The cells that are compared, with their real values. */
  #listCells(change: Change): readonly Cell[] {
    const mask = this.#paths.get(subjectOf(change));
    return cellsOf(change).flatMap((cell) => {
      const name = mask ? mask.apply(pathOf(cell)) : cell.name;
      return name === null || this.#isIgnored({ table: change.table, column: cell.column })
        ? []
        : { ...cell, name };
    });
  }

  #maskValue(change: Change, cell: Cell): string | null {
    const mask = this.#volatile.get(`${subjectOf(change)} ${cell.name}`);
    if (mask === undefined || this.#ownValues.has(identifyValue(change, cell))) return cell.value;
    return mask.apply(String(cell.value));
  }

  #mask(change: Change): MaskedChange {
    const cells = this.#listCells(change).map((cell) => ({
      ...cell,
      value: this.#maskValue(change, cell),
    }));
    const hasGeneratedKeys = this.#paths.get(subjectOf(change))?.fixedKeys.size;
    return { ...change, cells: hasGeneratedKeys ? numberEntries(cells) : cells };
  }

  #listGenerated(changes: readonly MaskedChange[]): readonly Generated[] {
    if (this.#volatile.size === 0) return [];
    return changes.flatMap((change) => {
      const before = new Map(change.previous ? splitIntoLeaves(change.previous) : []);
      return this.#listCells(change)
        .filter((cell) => this.#maskValue(change, cell) !== cell.value)
        .map((cell) => ({
          change,
          clock: change.clock,
          cell,
          key: `${subjectOf(change)} ${cell.name}`,
          value: String(cell.value),
          previous: cell.isKey ? undefined : before.get(cell.name.slice(cell.column.length)),
        }));
    });
  }

  #countLinks(generated: readonly Generated[]): ReadonlyMap<string, Link> {
    return countLinks(
      generated.map(({ change: { table }, cell: { column }, key, value }) => ({
        table,
        column,
        value,
        isTime: this.#times.has(key),
      })),
    );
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

function pathOf({ column, name }: Cell): readonly string[] {
  return name.slice(column.length).split('.').with(0, column);
}

/** Entries with generated keys come in any order and have one name, so they are sorted and numbered. */
function numberEntries(cells: readonly Cell[]): readonly Cell[] {
  const sorted = cells.toSorted((a, b) =>
    `${a.name} ${a.value}` < `${b.name} ${b.value}` ? -1 : 1,
  );
  return [...Map.groupBy(sorted, ({ name }) => name)].flatMap(([name, all]) =>
    all.map((cell, at) => (at === 0 ? cell : { ...cell, name: `${name} #${at + 1}` })),
  );
}

function identifyValue(change: Change, { name, value }: Cell): string {
  return JSON.stringify([subjectOf(change), name, value]);
}

/** Equal for changes that count as the same. */
export function fingerprint(change: MaskedChange): string {
  return JSON.stringify([subjectOf(change), change.cells.map(({ name, value }) => [name, value])]);
}
