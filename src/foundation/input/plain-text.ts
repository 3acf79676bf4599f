// Removes what editors and web pages put around the content of a file. Every line keeps its number.

/** Removes a byte order mark and Markdown code fences, and converts all line endings to LF. */
export function plainText(given: string): string {
  const text = withLineFeeds(given.replace(/^\uFEFF/, ''));
  const [, indent, fence] = /^(?:[ \t]*\n)*([ \t]*)(```|~~~)/.exec(text) ?? [];
  // A fence that is indented further is content, for example of a block scalar in YAML.
  return fence === undefined
    ? text
    : text.replace(new RegExp(`^(?:${indent})?${fence}.*`, 'gm'), '');
}

export function withLineFeeds(text: string): string {
  return text.includes('\r') ? text.replace(/\r\n?/g, '\n') : text;
}

/** The line, from 1, of the character at `index`. */
export function lineAt(text: string, index: number): number {
  return withLineFeeds(text.slice(0, index)).split('\n').length;
}
