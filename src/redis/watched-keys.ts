// The keys that one client has named in WATCH. A key with a value is unchanged while it has the same version.
// A missing key has no version, and may be created and deleted again before EXEC. So the gateway notes when
// one of its own commands gives the key a value, and asks the store about the writes of other programs.

import type { Changes } from '../database/client/api.ts';
import { Deadline } from './deadline.ts';
import { isExpired, type Keyspace, type Store, storeKeyOf, timeOfDay } from './keyspace.ts';
import { errorReply, nullArray, ok, type Reply, type Words } from './resp.ts';

type Failure = { readonly error: string };

/** What WATCH needs of the state that all clients share. */
interface Source {
  readonly db: Store;
  /** The clients that watch a missing key. */
  readonly watchers: Set<WatchedKeys>;
}

export class WatchedKeys {
  readonly #source: Source;
  /** The version of each key at WATCH (0: it was missing), or why it is not known. */
  readonly #versions = new Map<string, number | Failure>();
  /** For each key that the store did not have, the version of its last deletion, or 0. */
  readonly #deletions = new Map<string, number>();
  readonly #watches: Changes[] = [];
  #isChanged = false;
  #isClosed = false;

  constructor(source: Source) {
    this.#source = source;
  }

  get keys(): Words {
    return [...this.#versions.keys()];
  }

  /** True if `findDeletions` has something to ask. */
  get hasMissingKeys(): boolean {
    return this.#deletions.size > 0;
  }

  /** Returns the reply of WATCH. */
  async add(keys: Words): Promise<Reply> {
    const added = [...new Set(keys)].filter((key) => typeof this.#versions.get(key) !== 'number');
    const failures = await Promise.all(
      added.map((key) =>
        this.#watch(key).catch((cause) => {
          const failure = errorReply(cause);
          this.#versions.set(key, failure);
          return failure;
        }),
      ),
    );
    return failures.find((failure) => failure !== undefined) ?? ok;
  }

  /** Called when commands of the gateway have given these keys a value. */
  onWritten(keys: ReadonlySet<string>): void {
    for (const [key, version] of this.#versions)
      if (version === 0 && keys.has(key)) this.#isChanged = true;
  }

  /**
   * Another program may have created and deleted a key so recently that the watch has not reported it. The
   * store still has the version of such a deletion.
   */
  async findDeletions(): Promise<void> {
    const compare = async ([key, before]: readonly [string, number]): Promise<void> => {
      const { version } = await this.#get(key);
      if (version !== null && version.index !== before) this.#isChanged = true;
    };
    await Promise.all([...this.#deletions].map(compare));
  }

  /** The reply of an EXEC that must not run, or undefined if all keys are unchanged. */
  refusalIn(space: Keyspace): Reply | undefined {
    for (const [key, version] of this.#versions) {
      if (typeof version !== 'number') return version;
      if (this.#isChanged || space.versionOf(key) !== version) return nullArray;
    }
    return undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#source.watchers.delete(this);
    for (const changes of this.#watches.splice(0)) void changes.return?.();
  }

  async #watch(key: string): Promise<undefined> {
    if ((await this.#readVersion(key)) !== 0 || this.#isClosed) return;
    this.#source.watchers.add(this);
    const changes = this.#source.db.watch({ key: storeKeyOf(key) });
    this.#watches.push(changes);
    void this.#follow(changes);
    await changes.ready;
    // The key may have been created before the watch began.
    await this.#readVersion(key);
  }

  async #readVersion(key: string): Promise<number> {
    const stored = await this.#get(key);
    const index = stored.version?.index ?? 0;
    const version = stored.found && !isExpired(stored, timeOfDay()) ? index : 0;
    this.#versions.set(key, version);
    if (stored.found) this.#deletions.delete(key);
    else this.#deletions.set(key, index);
    return version;
  }

  /** If the watch fails, a change may have been missed. EXEC then fails too, and the client tries again. */
  async #follow(changes: Changes): Promise<void> {
    try {
      for await (const { value } of changes) if (value !== null) this.#isChanged = true;
    } catch {
      this.#isChanged = true;
    }
  }

  #get(key: string) {
    return new Deadline().limit((limit) => this.#source.db.get(storeKeyOf(key), limit));
  }
}
