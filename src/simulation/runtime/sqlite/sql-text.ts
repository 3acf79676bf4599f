// The little that the simulation needs to understand of SQL: where a statement ends, and what kind it is.

const quotesAndComments = /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|--.*|\/\*[\s\S]*?(\*\/|$)/g;
const comments = /^(\s|;|--.*|\/\*[\s\S]*?\*\/)+/;

/** Splits a script into its statements, by the rules of `sqlite3_complete`. */
export function statementsIn(script: string): readonly string[] {
  const code = script.replaceAll(quotesAndComments, (text) => ' '.repeat(text.length));
  const statements: string[] = [];
  let from = 0;
  for (const { index } of code.matchAll(/;/g)) {
    const statement = code.slice(from, index);
    // The body of a trigger contains semicolons, and ends with `; END`.
    const isTrigger = /^\s*(explain\b[\w\s]*?)?create\s+(temp\w*\s+)?trigger\b/i.test(statement);
    if (isTrigger && !/;\s*end\s*$/i.test(statement)) continue;
    statements.push(script.slice(from, index + 1));
    from = index + 1;
  }
  return [...statements, script.slice(from)].filter((each) => withoutLeadingComments(each) !== '');
}

export function withoutLeadingComments(sql: string): string {
  return sql.replace(comments, '');
}

const fileCommands = {
  ATTACH: /(^|;)\s*attach\b(?!\s*(database\s*)?':memory:'\s*as\b)/i,
  'VACUUM INTO': /(^|;)\s*vacuum\b[^;]*\binto\b/i,
  load_extension: /\bload_extension\s*\(/i,
};

/** Returns the name of a command in `sql` that would open another file. */
export function fileCommandIn(sql: string): string | undefined {
  if (!/attach|vacuum|load_extension/i.test(sql)) return undefined;
  const code = sql.replaceAll(quotesAndComments, (text) => (text === "':memory:'" ? text : ' '));
  return Object.entries(fileCommands).find(([, pattern]) => pattern.test(code))?.[0];
}
