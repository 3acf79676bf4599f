// Removes what editors and web pages put around the content of a file. Every line keeps its number.

/** Removes a byte order mark and Markdown code fences, and converts all line endings to LF. */
export function plainText(given: string): string {
  const text = withLineFeeds(given.replace(/^\uFEFF/, ''));
  return withoutFences(text, findFence(text));
}

/** Matches the code fences of a text that begins with one. Null for any other text. */
export function findFence(start: string): RegExp | null {
  const [, indent, fence] = /^(?:[ \t]*\n)*([ \t]*)(```|~~~)/.exec(start) ?? [];
  // A fence that is indented further is content, for example of a block scalar in YAML.
  return fence === undefined ? null : new RegExp(`^(?:${indent})?${fence}.*`, 'gm');
}

export function withoutFences(text: string, fence: RegExp | null): string {
  return fence === null ? text : text.replace(fence, '');
}

export function withLineFeeds(text: string): string {
  return text.includes('\r') ? text.replace(/\r\n?/g, '\n') : text;
}

/** The line, from 1, of the character at `index`. */
export function lineAt(text: string, index: number): number {
  const before = withLineFeeds(text.slice(0, index));
  let line = 1;
  for (let at = before.indexOf('\n'); at >= 0; at = before.indexOf('\n', at + 1)) line += 1;
  return line;
}
