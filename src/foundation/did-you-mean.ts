// Suggests the closest known word for a mistyped one.

import { DsysError } from './errors.ts';

/** Names that other tools use for operations and flags. Those for commands are in ui/cli/suggestions.ts. */
const synonyms: Readonly<Record<string, string>> = {
  set: 'put',
  write: 'put',
  read: 'get',
  delete: 'del',
  unpause: 'resume',
  add: 'join',
  node: 'via',
  'node-count': 'nodes',
  'time-limit': 'duration',
  time: 'duration',
  concurrency: 'clients',
  nemesis: 'faults',
  'consistency-models': 'isolation',
};

/** The error for a word that is none of `names`. */
export function unknownChoice(what: string, name: string, names: readonly string[]): DsysError {
  const similar = didYouMean(name, names);
  return new DsysError({
    code: 'usage',
    message: `unknown ${what}: ${JSON.stringify(name)}`,
    hint: similar === null ? `use one of ${names.join(', ')}` : `did you mean ${similar}?`,
    details: { found: name, suggestion: similar },
  });
}

/** The closest candidate, or null if none is close enough to be a typo. */
export function didYouMean(word: string, candidates: readonly string[]): string | null {
  const synonym = Object.hasOwn(synonyms, word) ? synonyms[word] : undefined;
  if (synonym !== undefined && candidates.includes(synonym)) return synonym;
  const same = candidates.find((candidate) => candidate === word.toLowerCase());
  if (same !== undefined) return same;
  const longer = candidates.filter((candidate) => word.length > 2 && candidate.startsWith(word));
  if (longer.length === 1) return longer[0] ?? null;
  const near = candidates
    .map((candidate) => ({ candidate, edits: editDistance(word, candidate) }))
    .filter(({ candidate, edits }) => edits <= Math.max(1, Math.floor(candidate.length / 3) + 1))
    .filter(({ candidate, edits }) => edits < Math.max(candidate.length, word.length))
    .sort((a, b) => a.edits - b.edits || (a.candidate < b.candidate ? -1 : 1));
  return near[0]?.candidate ?? null;
}

/**
 * Optimal string alignment distance: insertions, deletions, substitutions and swapped neighbors.
 */
export function editDistance(a: string, b: string): number {
  let before: number[] = [];
  let previous = Array.from({ length: b.length + 1 }, (_, column) => column);
  for (let row = 1; row <= a.length; row++) {
    const current = [row];
    for (let column = 1; column <= b.length; column++) {
      const same = a[row - 1] === b[column - 1] ? 0 : 1;
      const swapped = a[row - 1] === b[column - 2] && a[row - 2] === b[column - 1];
      current[column] = Math.min(
        (current[column - 1] ?? 0) + 1,
        (previous[column] ?? 0) + 1,
        (previous[column - 1] ?? 0) + same,
        swapped && row > 1 && column > 1 ? (before[column - 2] ?? 0) + 1 : Number.POSITIVE_INFINITY,
      );
    }
    before = previous;
    previous = current;
  }
  return previous[b.length] ?? 0;
}
