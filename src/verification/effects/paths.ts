// Learns which keys of JSON differ between runs without faults, so that the rest of it can be compared.
// A path is a column, followed by the keys that lead to a single value.
//
//   plain run          variant            what is compared
//   lines.5f3a.sku     lines.c410.sku     lines.*.sku, as often as it occurs
//   meta.sum           meta.sum, meta.x   meta.sum, but not meta.x

type Path = readonly string[];

/** Stands for the end of a path. No key has a dot. */
const end = '.';

export class PathMask {
  /** The paths that exist in only some runs, joined by dots. */
  readonly optional = new Set<string>();
  /** The objects with generated keys, and the keys that they have in all runs. */
  readonly fixedKeys = new Map<string, ReadonlySet<string>>();

  /** Gets the paths of the plain run and of each variant. */
  constructor(runs: readonly (readonly Path[])[]) {
    this.#learn(runs, []);
  }

  /** Returns the name of a path, with an asterisk for each generated key, or null if it is optional. */
  apply(path: Path): string | null {
    let name = '';
    for (const key of path) {
      name = name === '' ? key : `${name}.${this.#mask(name, key)}`;
      if (this.optional.has(name)) return null;
    }
    return name;
  }

  #learn(runs: readonly (readonly Path[])[], parent: Path): void {
    const name = parent.join('.');
    const byKey = runs.map((paths) =>
      Map.groupBy(paths, (path) => this.#mask(name, path[parent.length] ?? end)),
    );
    const keys = [...new Set(byKey.flatMap((each) => [...each.keys()]))];
    const shared = new Set(keys.filter((key) => byKey.every((each) => each.has(key))));
    const others = keys.filter((key) => !shared.has(key));
    const areGenerated = parent.length > 0 && byKey.every(({ size }) => size > shared.size);
    const sizeVaries = byKey.some(({ size }) => size !== byKey[0]?.size);
    const countVaries = byKey.some((each) => each.get(end)?.length !== byKey[0]?.get(end)?.length);
    // If the size of an array or of a map varies, a trial can have a size that no other run has.
    const isCollection = areGenerated || shared.has('0');
    if (
      others.includes(end) ||
      (isCollection && sizeVaries) ||
      (countVaries && parent.includes('*'))
    )
      this.optional.add(name);
    else if (areGenerated) {
      this.fixedKeys.set(name, shared);
      this.#learn(runs, parent);
    } else {
      for (const key of others) this.optional.add([...parent, key].join('.'));
      for (const key of shared)
        if (key !== end)
          this.#learn(
            byKey.map((each) => each.get(key) ?? []),
            [...parent, key],
          );
    }
  }

  #mask(parent: string, key: string): string {
    return this.fixedKeys.get(parent)?.has(key) === false ? '*' : key;
  }
}
