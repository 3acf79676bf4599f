// Writes the file of a snapshot without keeping its keys in memory. The first line has their number, so they
// go to a temporary file first.

import { join } from 'node:path';
import type { Pages } from '../../foundation/pages.ts';
import { LineFile } from '../processes/line-file.ts';
import type { WaitProgress } from '../wait-until.ts';
import { checkEntry, type StoreRules } from './entry.ts';
import { formatEntry } from './entry-lines.ts';
import { FileDraft, readPieces } from './file-draft.ts';
import { Remarks } from './remarks.ts';
import { noteStreamed } from './streaming-heap.ts';
import { type ExportedEntry, isUserKey } from './user-entries.ts';

export class SnapshotDraft extends FileDraft {
  remarks = new Remarks();
  keys = 0;
  readonly #entries = join(this.directory.path, 'entries');

  /** Replaces any earlier entries. `rules` are those of the cluster that a restore would create. */
  async writeEntries(
    pages: Pages<ExportedEntry>,
    rules: StoreRules,
    progress: WaitProgress,
  ): Promise<void> {
    this.keys = 0;
    this.remarks = new Remarks();
    const file = new LineFile(this.#entries);
    try {
      for await (const page of pages) {
        noteStreamed(page);
        for (const entry of page) {
          checkEntry(entry, rules);
          if (!this.remarks.admit(entry, rules)) continue;
          file.write(formatEntry(entry));
          if (isUserKey(entry.key)) this.keys += 1;
        }
        progress.begin(`reading the keys: ${this.keys}`);
      }
    } finally {
      file.close();
    }
  }

  async finish(header: string): Promise<void> {
    await this.publish(`${header}\n`, readPieces(this.#entries));
  }
}
