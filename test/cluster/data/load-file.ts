// Reads a file as `dsys copy` does, and keeps all its entries.

import type { MovedEntry } from '../../../src/cluster/data/entry.ts';
import { readSourceFile } from '../../../src/cluster/data/source-file.ts';

export async function loadFile(path: string, options = {}) {
  const entries: MovedEntry[] = [];
  const file = await readSourceFile(path, { prefix: '', ...options }, async (pages) => {
    for await (const page of pages) entries.push(...page);
  });
  return { ...file, entries };
}
