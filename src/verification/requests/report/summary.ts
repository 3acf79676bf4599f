// The summary of a search of `requests`: a line for each request, and what was not compared.

import { count } from '../../../foundation/phrases.ts';
import { wrapWords } from '../../../foundation/wrapping.ts';
import type { RequestSearch } from '../requests.ts';
import type { RequestResult } from '../types.ts';
import { requestOf } from './causes.ts';
import { formatFinding, trialOf } from './findings.ts';

const lineLengthMax = 78;
const nameLengthMax = 44;

export function formatSummary(search: RequestSearch): readonly string[] {
  const { rows, notCompared } = search;
  const width = Math.min(nameLengthMax, Math.max(...rows.map(({ request }) => request.length)));
  // A path that polls or loops has many equal rows.
  const table = [...Map.groupBy(rows, (row) => JSON.stringify(row)).values()].flatMap((equal) => {
    const [row] = equal as [RequestResult];
    const times = equal.length > 1 ? ` (${equal.length} times)` : '';
    return [
      `  ${markOf(row)} ${row.request.padEnd(width)}  ${formatTried(row, search)}${times}`,
      ...row.notes.flatMap((note) => wrap(`      ${note}`, '        ')),
    ];
  });
  const uncompared = [...Map.groupBy(notCompared, ({ reason }) => reason)].flatMap(
    ([reason, all]) => wrap(`  ${reason}: ${joinPlaces(all.map(({ name }) => name))}`, '    '),
  );
  const rest = formatRest(search);
  const accepted = formatAccepted(search, rest.length === 0);
  return [...table, ...accepted, 'Not compared:', ...uncompared, ...rest];
}

function markOf({
  failures,
  doubts,
  warnings,
  skipped,
  left,
  races,
  faults,
}: RequestResult): string {
  if (failures.length > 0) return '✖';
  if (doubts.length > 0) return '?';
  if (warnings.length > 0) return '⚠';
  return skipped === null && left === 0 && races + faults > 0 ? '✔' : '-';
}

function formatAccepted(
  { accepted, causes, doubts, warnings, wording }: RequestSearch,
  isComplete: boolean,
): readonly string[] {
  const unused = isComplete
    ? `No longer found, so remove it from ${wording.accept}:`
    : `In ${wording.accept}, but not found before the search ended:`;
  // A new failure of a request can include the accepted one, which has then not gone away.
  const failing = [...causes, ...doubts, ...warnings].flatMap(({ findings }) =>
    findings.map(requestOf),
  );
  const known = accepted.filter(
    (each) => each.count > 0 || !failing.some((name) => each.id.includes(name)),
  );
  const groups = Map.groupBy(known, (each) => (each.count > 0 ? 'Accepted:' : unused));
  return [...groups].flatMap(([heading, all]) => [heading, ...all.map(({ id }) => `  ${id}`)]);
}

export function wrap(text: string, indent: string): readonly string[] {
  return wrapWords(text, { width: lineLengthMax, indent }).split('\n');
}

function formatTried(
  { request, skipped, races, faults, left, failures }: RequestResult,
  { causes, wording }: RequestSearch,
): string {
  if (skipped !== null) return `skipped: ${skipped}`;
  const tried = [
    count(races, 'race'),
    faults > 0 && count(faults, 'fault'),
    left > 0 && `${left} left`,
  ];
  // Two causes can have the same message, and two rows the same request.
  const numbers = causes.flatMap(({ example, findings }, at) => {
    const hasRequest = findings.some((each) => trialOf(each)?.name === request);
    return hasRequest && failures.includes(formatFinding(example, wording)) ? [at + 1] : [];
  });
  return (
    tried.filter(Boolean).join(', ') +
    (numbers.length > 0 && causes.length > 1 ? `: see ${numbers.join(', ')}` : '')
  );
}

/** Names each table once, as in `orders.{id, created_at}`. */
function joinPlaces(names: readonly string[]): string {
  const tables = Map.groupBy(names, (name) => name.replace(/(?<=^[^\s/]+\.)[^\s./:]+$/, ''));
  const parts = Array.from(tables, ([table, all]) =>
    all.length === 1
      ? all[0]
      : `${table}{${all.map((name) => name.slice(table.length)).join(', ')}}`,
  );
  return parts.join(', ');
}

function formatRest({ left: { runs, requests }, wording }: RequestSearch): readonly string[] {
  const parts = [
    runs > 0 && count(runs, 'run'),
    requests > 0 && count(requests, 'untested request'),
  ];
  const rest = parts.filter(Boolean).join(' and ');
  if (rest === '') return [];
  return wrap(wording.formatRest(rest), '');
}
