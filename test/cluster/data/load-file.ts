// Reads a file as `dsys copy` does, and keeps all its entries.

import { readSourceFile } from '../../../src/cluster/data/source-file.ts';

export async function loadFile(path, options = {}) {
  const entries = [];
  const file = await readSourceFile(path, { prefix: '', ...options }, async (pages) => {
    for await (const page of pages) entries.push(...page);
  });
  return { ...file, entries };
}
