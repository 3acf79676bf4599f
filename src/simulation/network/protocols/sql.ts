// Describes an SQL statement: a name for injection points, and a short text for counterexamples. It only
// looks at keywords, so it needs no grammar and accepts any text.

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
const examinedLengthMax = 4000;
const headLength = 60;
const tailLength = 30;

export function describeSql(sql: string): Content {
  const text = sql
    .slice(0, examinedLengthMax)
    .replaceAll(quotesAndComments, (part) => (/^[-/]/.test(part) ? ' ' : part))
    .replaceAll(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .replace(/ ?;$/, '');
  const code = text.replaceAll(quotesAndComments, (part) => (part.startsWith('"') ? part : "''"));
  return { ...classify(code), text: abbreviate(text, sql.length > examinedLengthMax) };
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

/** Leaves out a long list of columns first, and then the middle, because the end has the conditions. */
function abbreviate(text: string, isCutOff: boolean): string {
  const lengthMax = headLength + tailLength;
  if (text.length <= lengthMax) return isCutOff ? `${text}…` : text;
  const shorter = text
    .replace(/^(SELECT) .{20,}? (FROM) /i, '$1 … $2 ')
    .replace(/ (RETURNING) .{20,}$/i, ' $1 …');
  if (isCutOff) return `${shorter.slice(0, lengthMax)}…`;
  if (shorter.length <= lengthMax) return shorter;
  const head = shorter.slice(0, headLength + 1).replace(/ \S*$/, '');
  const tail = shorter.slice(-tailLength - 1).replace(/^\S* /, '');
  return `${head} … ${tail}`;
}
