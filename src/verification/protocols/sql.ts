// Describes an SQL statement: a name for injection points, and a short text for counterexamples. It only
// looks at keywords, so it needs no grammar and accepts any text.

import { shortened } from '../../foundation/phrases.ts';
import type { Content } from './message.ts';

/** Comments, and the quoted parts inside which nothing is a comment or a keyword. */
const quotesAndComments = /--.*|\/\*[\s\S]*?\*\/|'[^']*'|"[^"]*"|(\$[A-Za-z_]*\$)[\s\S]*?\1/g;
const identifier = String.raw`(?:"[^"]*"|[\p{L}_][\p{L}\d_]*)`;
const table = String.raw`(?:ONLY )?(?:${identifier}\.)*(${identifier})`;
const write = new RegExp(
  String.raw`(?<!FOR |KEY |DO |ON )\b(INSERT|UPDATE|DELETE|MERGE)(?: INTO| FROM)? ${table}`,
  'iu',
);
const source = new RegExp(String.raw`\bFROM ${table}`, 'iu');
const firstCall = new RegExp(String.raw`^SELECT ${table} ?\(`, 'iu');
const rowLock = /\bFOR (UPDATE|NO KEY UPDATE|SHARE|KEY SHARE)\b/i;
const synonyms: Readonly<Record<string, string>> = {
  START: 'BEGIN',
  END: 'COMMIT',
  WITH: 'SELECT',
};
const readVerbs = ['SELECT', 'TABLE', 'SHOW', 'SET', 'RESET', 'FETCH', 'DEALLOCATE', 'EXPLAIN'];

/** Only this much of a statement is examined, which bounds the time for a large `INSERT`. */
const examinedLengthMax = { name: 4000, text: 40_000 };
const shortLength = 90;
/** Conditions often are the bug, so they are cut only if they would fill several lines. */
const conditionsLengthMax = 400;

const longList = String.raw`(?:(?!\b(?:SELECT|FROM|WHERE|SET|RETURNING|ON CONFLICT)\b).){20,}`;
/** What a long statement loses until it is short enough, least important first. */
const omissions: readonly (readonly [RegExp, string])[] = [
  [new RegExp(String.raw`\b(SELECT) ${longList}(?= FROM )`, 'gi'), '$1 …'],
  [new RegExp(`( RETURNING) ${longList}$`, 'i'), '$1 …'],
  [/\b(INTO [^ (]+ ?)\([^()]{20,}\)/gi, '$1(…)'],
  [/(\$\d+)(?:, ?\$\d+){3,}(?=, ?\$)/g, '$1, …'],
  [new RegExp(String.raw`\b(VALUES ?)\(${longList}\)`, 'gi'), '$1(…)'],
  [new RegExp(`( JOIN [^ (]+) ${longList}(?= WHERE )`, 'gi'), '$1 …'],
  [new RegExp(String.raw`( SET \S+ ?= ?[^ ,(]+,)${longList}(?= WHERE | FROM |$)`, 'gi'), '$1 …'],
];

export function describeSql(sql: string): Content {
  const start = normalize(sql.slice(0, examinedLengthMax.name));
  const code = start.replaceAll(quotesAndComments, (part) => (part.startsWith('"') ? part : "''"));
  const isLong = sql.length > examinedLengthMax.name;
  const text = isLong ? normalize(shortened(sql, examinedLengthMax.text)) : start;
  return { ...classify(code), text: abbreviate(text) };
}

function normalize(sql: string): string {
  return sql
    .replaceAll(quotesAndComments, (part) => (/^[-/]/.test(part) ? ' ' : part))
    .replaceAll(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .replace(/ ?;$/, '');
}

/** Names a statement by its verb and its first table, as in `UPDATE stock`. */
function classify(code: string): Omit<Content, 'text'> {
  const first = /[A-Za-z]+/.exec(code)?.[0].toUpperCase() ?? 'empty statement';
  const verb = synonyms[first] ?? first;
  const named = (action: string, target = '') => `${action} ${target.replaceAll('"', '')}`.trim();
  const mayWrite = /^(WITH|INSERT|UPDATE|DELETE|MERGE|BEGIN)$/.test(first);
  const [, action, target] = (mayWrite && write.exec(code)) || [];
  if (action !== undefined) return { name: named(action.toUpperCase(), target), isRead: false };
  if (verb !== 'SELECT') return { name: verb, isRead: readVerbs.includes(verb) };
  const from = source.exec(code)?.[1];
  // A function that is called on its own may do anything, such as take an advisory lock.
  const called = from === undefined ? firstCall.exec(code)?.[1] : undefined;
  return { name: named(verb, from ?? called), isRead: called === undefined && !rowLock.test(code) };
}

function abbreviate(whole: string): string {
  let text = whole;
  for (const [part, rest] of omissions)
    if (text.length > shortLength) text = text.replace(part, rest);
  const at = text.search(/ (WHERE|ON CONFLICT)\b|$/i);
  return (
    withoutMiddle(text.slice(0, at), shortLength) +
    withoutMiddle(text.slice(at), conditionsLengthMax)
  );
}

/** Shortens a text between two words, and keeps its end. */
export function withoutMiddle(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  const tailLength = Math.floor(lengthMax / 3);
  const head = text.slice(0, lengthMax - tailLength + 1).replace(/ \S{0,30}$/, '');
  const tail = text.slice(-tailLength - 1).replace(/^\S{0,30} /, '');
  return `${head} … ${tail}`;
}
