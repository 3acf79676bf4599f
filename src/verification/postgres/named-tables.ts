// Finds the tables that statements name, without parsing SQL. The log shows only what a request writes.
// A column with the name of a table counts too, which only adds to what is tested.

const token = /--.*|\/\*[\s\S]*?\*\/|'[^']*'|"([^"]*)"|([\p{L}_][\p{L}\d_$]*)/gu;

/** The keywords and names of the statements, as PostgreSQL spells them. */
export function listWords(statements: Iterable<string>): readonly string[] {
  const words = [...statements].flatMap((sql) =>
    Array.from(sql.matchAll(token), ([, quoted, plain]) => quoted ?? plain?.toLowerCase() ?? []),
  );
  return [...new Set(words.flat())];
}

/** A statement may leave out the schema of a table. */
export function isNamed(table: string, words: readonly string[]): boolean {
  return words.includes(table.slice(table.lastIndexOf('.') + 1));
}
