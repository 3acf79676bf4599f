// Groups the findings of single runs by their cause, and gives each cause the id by which users accept it.
//
//   POST /sign-up, PUT /account: lost: activity_logs
//   └─────── requests ────────┘  kinds  tables and columns, or else the error
//
// An id accepts a run only if it lists that run's request, kind and places.

import { expectAmong, wrongArgument } from '../../../foundation/input/arguments.ts';
import { placeOf } from '../../effects/changes.ts';
import { differencesIn, type MaskedChange } from '../../effects/reference.ts';
import { listDifferentPlaces } from '../../effects/side-by-side.ts';
import {
  concernsJob,
  type Finding,
  isLimitation,
  type Kind,
  kindNames,
  type Match,
  searchKinds,
  trialOf,
} from './findings.ts';

export interface Cause {
  readonly id: string;
  /** The finding that the report shows. */
  readonly example: Finding;
  readonly findings: readonly Finding[];
}

/** A group of findings of one request. The first has all their tables. */
type Group = [Finding, ...Finding[]];

/** Kinds that one bug can have, depending on where the fault or the hold is. */
const families: readonly (readonly Kind[])[] = [
  ['lost', 'half-done'],
  ['wrong', 'leftover'],
  ['half-done', 'leftover'],
  ['race', 'two-winners'],
  ['lost-job', 'failed-job'],
];
const raceKinds: readonly Kind[] = ['race', 'two-winners', 'race-error'];
/** The same damage, but the client is not told. Who accepts that, accepts the milder kind too. */
const unreported: Partial<Record<Kind, Kind>> = { 'half-done': 'lost', leftover: 'wrong' };

/** The causes are in the order of their first findings. Their ids do not depend on that order. */
export function groupByCause(findings: readonly Finding[]): readonly Cause[] {
  let causes: Group[][] = [];
  for (const group of [...Map.groupBy(findings, requestOf).values()].flatMap(groupByTables)) {
    const related = causes.filter((groups) => groups.some((each) => haveOneCause(each, group)));
    causes = [...causes.filter((each) => !related.includes(each)), [...related.flat(), group]];
  }
  const positionOf = (groups: readonly Group[]) =>
    Math.min(...groups.flat().map((finding) => findings.indexOf(finding)));
  return causes
    .sort((a, b) => positionOf(a) - positionOf(b))
    .map((groups) => {
      const all = groups.flat();
      const [example] = all.toSorted(compareExamples) as Group;
      return { id: identify(all), example, findings: all };
    });
}

export function accepts(id: string, finding: Finding): boolean {
  if (searchKinds.includes(finding.kind)) return id === identify([finding]);
  const [requests = '', kinds = '', ...places] = id.split(': ');
  const lists = (list: string, item?: string) => `, ${list}, `.includes(`, ${item}, `);
  // What a request does by itself, such as using another server, it also does in a race with its neighbor.
  const members = raceKinds.includes(finding.kind) ? [] : requestOf(finding).split(' + ');
  return (
    [requestOf(finding), ...members].some((name) => lists(requests, name)) &&
    (lists(kinds, finding.kind) || lists(kinds, unreported[finding.kind])) &&
    placesOf(finding).every((place) => lists(places.join(': '), place))
  );
}

/** True if `other` would add nothing to the report of `one`, except perhaps a further request. */
export function covers(one: Finding, other: Finding): boolean {
  const id = identify([{ ...one, plan: other.plan }]);
  return accepts(id, other) && groupByCause([one, other]).length === 1;
}

export function expectId(id: string, option: string): void {
  if (searchKinds.some((kind) => kind === id.split(': ')[0])) return;
  const [, kinds] = /^[A-Z-]+ \/.*?: ([^:]+)(: .+)?$/.exec(id) ?? [];
  if (kinds === undefined)
    throw wrongArgument(
      `an entry of ${option}`,
      "the id of a finding, such as 'POST /sign-up: lost: activity_logs'",
      id,
    );
  for (const kind of kinds.split(', ')) expectAmong(`kind in ${option}`, kind, kindNames);
}

/** It makes no difference in which order the path lists the requests that it sends at once. */
export function requestOf(finding: Finding): string {
  return (trialOf(finding)?.name ?? '').split(' + ').sort().join(' + ');
}

export function identify(findings: readonly Finding[]): string {
  const kinds = findings.map(({ kind }) => kind);
  const requests = findings.map(requestOf);
  // The id of a request that uses a refused server accepts its races too, so it need not name them.
  const isImplied = (finding: Finding) =>
    isLimitation(finding) &&
    requests.some(
      (name) => name !== requestOf(finding) && requestOf(finding).split(' + ').includes(name),
    );
  const parts = [
    findings.filter((finding) => !isImplied(finding)).map(requestOf),
    kinds.filter((kind) => !kinds.some((other) => other === unreported[kind])),
    findings.flatMap(placesOf),
  ];
  return parts
    .map((items) => sortUnique(items).join(', '))
    .filter(Boolean)
    .join(': ');
}

/** The later a fault hits a request, the fewer of its tables are missing. That is still one cause. */
function groupByTables(findings: readonly Finding[]): readonly Group[] {
  const groups: Group[] = [];
  const sorted = findings
    .map((finding) => ({ finding, tables: tablesOf(finding) }))
    .sort(
      (a, b) =>
        b.tables.length - a.tables.length ||
        rankOf(a.finding) - rankOf(b.finding) ||
        a.tables.join().localeCompare(b.tables.join()),
    );
  for (const { finding, tables } of sorted) {
    const group = groups.find(([first]) => {
      const all = tablesOf(first);
      if (!areOfOneFamily(first, finding) || !tables.every((each) => all.includes(each)))
        return false;
      return first.kind === finding.kind || tables.length === all.length || tables.length === 0;
    });
    if (group === undefined) groups.push([finding]);
    else group.push(finding);
  }
  return groups;
}

function haveOneCause(one: Group, other: Group): boolean {
  const [ours] = one;
  const [theirs] = other;
  const isSame = (list: (group: Group) => readonly string[]) => `${list(one)}` === `${list(other)}`;
  const isShared = (list: (group: Group) => readonly string[]) =>
    list(one).some((item) => list(other).includes(item));
  // A log that all requests write, or a server that all of them use, is reported only once.
  if (ours.severity !== 'failure' || theirs.severity !== 'failure') {
    const isSpecific = ours.match !== undefined || isLimitation(ours) || isShared(listRequests);
    return isSpecific && areOfOneFamily(ours, theirs) && isSame(listPlaces);
  }
  // All requests of a service enqueue their jobs in the same way, and one worker runs them.
  if (ours.kind !== 'early-job' && concernsJob(ours)) return areOfOneFamily(ours, theirs);
  // A swallowed error of a COMMIT loses whatever each request has written.
  const areSwallowed = [ours, theirs].every(({ kind }) => kind === 'no-effect' || kind === 'lost');
  if (areSwallowed && isSame(listPoints)) return true;
  if (!areOfOneFamily(ours, theirs) || !isSame(([first]) => tablesOf(first))) return false;
  // Two routes may each lose updates of their own column of one table.
  if (tablesOf(ours).length > 0 && !isShared(listPlaces)) return false;
  if (ours.kind === 'error' || isShared(listRequests)) return true;
  // Merge two findings only if they fail at the same statement and use the table in the same way.
  return isShared(listPoints) && isSame(listUses);
}

function listRequests([first]: Group): readonly string[] {
  return requestOf(first).split(' + ');
}

function listPlaces(group: Group): readonly string[] {
  return sortUnique(group.flatMap(placesOf));
}

/** The statements at which the faults or holds of a group are. */
function listPoints(group: Group): readonly string[] {
  return sortUnique(group.flatMap(({ plan }) => plan.faults.map(({ trigger }) => trigger.point)));
}

/** What the request does without faults to the tables that differ. */
function listUses([first]: Group): readonly string[] {
  const { equal = [], missing = [] } = first.match?.comparison ?? {};
  const tables = tablesOf(first);
  const changes = [...equal, ...missing].filter(({ table }) => tables.includes(table));
  return sortUnique(changes.map(({ kind, table }) => `${kind} ${table}`));
}

function sortUnique(items: readonly string[]): readonly string[] {
  return [...new Set(items)].sort();
}

function areOfOneFamily({ kind, match, severity }: Finding, other: Finding): boolean {
  if (severity !== other.severity) return false;
  if (severity !== 'failure' && match && other.match) return true;
  return [[kind], ...families].some((each) => each.includes(kind) && each.includes(other.kind));
}

/** Two equal requests that both succeed may look harmless, so two different ones are the better example. */
function compareExamples(one: Finding, other: Finding): number {
  const isOfRivals = (finding: Finding) =>
    Number(finding.kind === 'two-winners' && requestOf(finding).includes(' + '));
  return rankOf(one) - rankOf(other) || isOfRivals(other) - isOfRivals(one);
}

/** The worse kind of a family comes first. */
function rankOf({ kind }: Finding): number {
  return kindNames.indexOf(kind);
}

/** A failed attempt is identified by what it leaves, which would otherwise be accepted whatever it is. */
function listChanges(kind: Kind, { comparison }: Match): readonly MaskedChange[] {
  return kind === 'partial'
    ? [...comparison.equal, ...comparison.extra]
    : differencesIn(comparison);
}

function tablesOf(finding: Finding): readonly string[] {
  const { kind, match, detail = '' } = finding;
  if (match !== undefined) return sortUnique(listChanges(kind, match).map(({ table }) => table));
  if (kind === 'unusual-response' || kind === 'unfinished-work' || isLimitation(finding))
    return detail === '' ? [] : detail.split(', ');
  // An error can contain generated values and line numbers.
  const error = detail.replaceAll(/[\w-]*\d[\w-]*/g, '*').replaceAll(/\s+/g, ' ');
  return kind === 'error' || kind === 'path' ? [error.trim()] : [];
}

/** If a request has no effect at all, its columns would only make the id longer. */
function placesOf(finding: Finding): readonly string[] {
  const { kind, match } = finding;
  if (match && kind === 'partial') return listChanges(kind, match).map(placeOf);
  return match && kind !== 'no-effect' ? listDifferentPlaces(match.comparison) : tablesOf(finding);
}
