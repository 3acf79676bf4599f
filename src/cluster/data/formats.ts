// The formats of the files that `dsys copy` reads and writes.

export const exportFormats = ['csv', 'tsv', 'json', 'jsonl'] as const;
export const formats = [...exportFormats, 'etcd', 'consul', 'postgres'] as const;

/** What `--allow` can accept (remarks.ts). */
export const losses = [
  'collections',
  'empty',
  'etcd-text',
  'fields',
  'key-spaces',
  'leases',
  'no-values',
  'nulls',
  'partial',
  'rows',
  'siblings',
  'times',
  'title',
  'unmerged',
] as const;

export type Loss = (typeof losses)[number];
export type ExportFormat = (typeof exportFormats)[number];
export type Format = (typeof formats)[number];

export interface FileOptions {
  /** What errors call the file. Default: its path. */
  readonly name?: string;
  /** Only if the user named it. A file is then read as this format even if it looks like another one. */
  readonly format?: Format | undefined;
  /** The column or field that has the key. The value is then the whole row as JSON. */
  readonly key?: string | undefined;
  readonly encoding?: string | undefined;
  /** Whether a first row with other names than `key` and `value` is a header. */
  readonly header?: boolean | undefined;
}

export function formatOfName(path: string): ExportFormat | undefined {
  if (/\.tab$/i.test(path)) return 'tsv';
  if (/\.ndjsonl?$/i.test(path)) return 'jsonl';
  return exportFormats.find((format) => path.toLowerCase().endsWith(`.${format}`));
}
