// A buffered writer for lines of text. Write errors are reported by `close`, so that callers can write
// lines without handling them.

import { closeSync, openSync, writeSync } from 'node:fs';

const blockChars = 1 << 18;

export class LineFile {
  readonly #file: number;
  #lines: string[] = [];
  #chars = 0;
  #failure: { readonly cause: unknown } | null = null;

  /** Opens the file, truncating it if it exists. */
  constructor(path: string) {
    this.#file = openSync(path, 'w', 0o644);
  }

  write(line: string): void {
    this.#lines.push(line);
    this.#chars += line.length + 1;
    if (this.#chars >= blockChars) this.flush();
  }

  /** Flushes and closes the file. Throws the first write error, if there was one. */
  close(): void {
    this.flush();
    closeSync(this.#file);
    if (this.#failure !== null) throw this.#failure.cause;
  }

  flush(): void {
    if (this.#chars === 0) return;
    const bytes = Buffer.from(`${this.#lines.join('\n')}\n`);
    this.#lines = [];
    this.#chars = 0;
    if (this.#failure !== null) return;
    try {
      for (let at = 0; at < bytes.length;) at += writeSync(this.#file, bytes, at);
    } catch (cause) {
      this.#failure = { cause };
    }
  }
}
