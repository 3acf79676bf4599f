// The lines of a text, whether they end with LF, CRLF or CR.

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
