// Writes the file of a snapshot without keeping its keys in memory. The first line has their number, so they
// go to a temporary file first. The snapshot appears only when it is complete and durable, because the user
// may delete the cluster right afterwards.

import { createReadStream } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { syncAll } from '../../foundation/atomic-files.ts';
import { TemporaryDirectory } from '../../foundation/temporary-directory.ts';
import { isInternal } from '../../redis/storage/effect-log.ts';
import type { ExportedEntry } from '../../redis/storage/export.ts';
import { LineFile } from '../processes/line-file.ts';
import { checkEntry, type StoreRules } from './entry.ts';
import { formatEntry } from './entry-lines.ts';
import { Remarks } from './remarks.ts';

export class SnapshotDraft {
  /** For temporary files. It is next to the snapshot, because a rename cannot cross file systems. */
  readonly directory: TemporaryDirectory;
  remarks = new Remarks();
  keys = 0;
  readonly #path: string;
  readonly #entries: string;

  constructor(path: string) {
    this.directory = new TemporaryDirectory(`${path}.tmp-`);
    this.#path = path;
    this.#entries = join(this.directory.path, 'entries');
  }

  /** Replaces any earlier entries. `rules` are those of the cluster that a restore would create. */
  async writeEntries(entries: AsyncIterable<ExportedEntry>, rules: StoreRules): Promise<void> {
    this.keys = 0;
    this.remarks = new Remarks();
    const file = new LineFile(this.#entries);
    try {
      for await (const entry of entries) {
        checkEntry(entry, rules);
        if (!this.remarks.admit(entry, rules)) continue;
        file.write(formatEntry(entry));
        if (!isInternal(entry.key)) this.keys += 1;
      }
    } finally {
      file.close();
    }
  }

  async finish(header: string): Promise<void> {
    const whole = join(this.directory.path, 'whole');
    await writeFile(whole, `${header}\n`, { mode: 0o644 });
    await writeFile(whole, createReadStream(this.#entries), { flag: 'a' });
    await syncAll([whole]);
    await rename(whole, this.#path);
    await syncAll([dirname(this.#path)]);
  }
}
