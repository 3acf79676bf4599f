// Finds the links that the reader of a mail could follow. Images and namespaces are left out.

/** Punctuation after a URL is not part of it, except for a parenthesis that it has opened, as in `A_(b)`. */
const url = /https?:\/\/[^\s<>"']*(?:[^\s<>"'.,)\]]|(?<=\([^\s<>"'():]{0,200})\))/g;
const anchor = /<a\s(?:[^<>]*?\s)?href\s*=\s*(?:"([^"]*)"|'([^']*)'|([^\s>]+))/gi;
const invisible = /<style\b[^<]*|<[^<>]*>/gi;
const reference = /&(?:amp|#(\d{1,5})|#x([\da-f]{1,4}));/gi;

/** Returns the targets of the anchors, and then the URLs that are written out. */
export function listLinks(text: string, html: string): readonly string[] {
  const targets = Array.from(html.matchAll(anchor), ([, double, single, bare = '']) =>
    decodeReferences(double ?? single ?? bare).trim(),
  );
  const written = `${text} ${decodeReferences(html.replaceAll(invisible, ' '))}`.match(url) ?? [];
  return [...new Set([...targets.filter((each) => /^https?:/i.test(each)), ...written])];
}

/** Template engines escape `&`, and some also `=` and `/`. */
function decodeReferences(html: string): string {
  return html.replaceAll(reference, (_, decimal?: string, hex = '26') =>
    String.fromCodePoint(decimal === undefined ? Number.parseInt(hex, 16) : Number(decimal)),
  );
}
