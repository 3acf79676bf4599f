// Counts, lists and excerpts, as all messages write them.

/** `1 node`, `3 nodes`. */
export function count(number: number, singular: string, plural = `${singular}s`): string {
  return `${number} ${number === 1 ? singular : plural}`;
}

/** `a, b and 3 more`. */
export function listSome(items: readonly (string | number)[], shownMax: number): string {
  const more = items.length > shownMax ? ` and ${items.length - shownMax} more` : '';
  return `${items.slice(0, shownMax).join(', ')}${more}`;
}

/** Replaces what follows the first `lengthMax` characters with an ellipsis. */
export function shortened(text: string, lengthMax: number): string {
  return text.length <= lengthMax ? text : `${text.slice(0, lengthMax)}…`;
}

/** Like `shortened`, but the ellipsis must fit too. */
export function cutToWidth(text: string, width: number): string {
  return text.length <= width ? text : shortened(text, Math.max(0, width - 1));
}

export function percentOf(share: number): string {
  return `${Math.round(share * 100)} %`;
}
