// Works out how psql must run the SQL file of a setup. A file that a person wrote stops at its first error.
// A dump was made for another server, so it gets that server's roles first, and some errors are expected.

import { once } from 'node:events';
import { createReadStream, existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { readGivenBytes, readGivenFile } from '../../foundation/atomic-files.ts';
import { argumentError } from '../../foundation/errors.ts';

export interface Script {
  readonly args: readonly string[];
  readonly input?: string | undefined;
  readonly cwd?: string;
}

const headBytes = 4096;
const identifier = '(?:"[^"]*")+|\\w+';
const roleUse = new RegExp(
  `\\b(?:TO|FROM|FOR ROLE|GRANTED BY|MAPPING FOR) ((?:(?:${identifier})(?:, )?)+)`,
  'g',
);
const withRoles = /^(ALTER .* OWNER TO|ALTER DEFAULT|GRANT|REVOKE|CREATE (POLICY|USER MAPPING)) /;
const creation = new RegExp(`^\\s*CREATE (ROLE|USER|DATABASE) (${identifier})`);
const fileUse = /^\s*\\(?:i|include|copy .* from)\s+(?:'([^']+)'|([^\s;]+))/i;

const expectedErrors = [
  // The dump is from a newer version.
  /STATEMENT: +SET transaction_timeout = 0;|invalid command \\(un)?restrict/,
  // With --clean, it drops what an empty server does not have, and the role that loads it.
  /(does not exist|current user cannot be dropped)\n.*STATEMENT: +(ALTER .* )?DROP /,
  /(already exists|invalid .*locale name).*STATEMENT: +CREATE (ROLE|DATABASE) /s,
];

export async function planSqlFile(path: string): Promise<Script & { readonly isDump: boolean }> {
  const bytes = await buffer(createReadStream(path, { end: headBytes })).catch(() =>
    readGivenBytes(path, 'an SQL file'),
  );
  const head = bytes.toString('latin1');
  refuseArchive(path, head);
  // psql cannot read UTF-16, which PowerShell writes.
  const input = head.includes('\0') ? readGivenFile(path, 'an SQL file') : undefined;
  const isDump = /^-- PostgreSQL database (cluster )?dump\s/m.test(input ?? head);
  const lines: string[] = [];
  const source = input === undefined ? createReadStream(path) : Readable.from(input);
  const isData = createDataFilter();
  const reader = createInterface(source).on('line', (line) => {
    if (isDump && isData(line)) return;
    if (withRoles.test(line) || creation.test(line) || fileUse.test(line)) lines.push(line);
  });
  await once(reader, 'close');
  const flags = isDump
    ? ['--echo-errors', ...prepareDump(lines).map((sql) => `--command=${sql}`)]
    : ['--set=ON_ERROR_STOP=1'];
  const args = [...flags, '--output=/dev/null', `--file=${input === undefined ? path : '-'}`];
  const isBeside = input !== undefined || lines.some((line) => readsFileBeside(path, line));
  return { args, input, cwd: isBeside ? dirname(path) : '.', isDump };
}

/** Returns the first error in psql's log of a dump that means that something was not loaded. */
export function findErrorOfDump(log: string): string | undefined {
  return log
    .split(/^(?=psql:.*?:\d+: (?!STATEMENT))/m)
    .filter((entry) => /^psql:.*?:\d+: (ERROR|FATAL|error: |server closed)/.test(entry))
    .find((entry) => !expectedErrors.some((expected) => expected.test(entry)));
}

/**
 * Returns a function that must get all lines of a dump in order. It is true for a row of COPY, and for a line
 * that begins inside a string or the body of a function.
 */
function createDataFilter(): (line: string) => boolean {
  let isCopying = false;
  let closingQuote: string | null = null;
  return (line) => {
    if (isCopying) {
      isCopying = line !== '\\.';
      return true;
    }
    const isQuoted = closingQuote !== null;
    closingQuote = findOpenQuote(line, closingQuote);
    isCopying = closingQuote === null && /^COPY .* FROM stdin;$/.test(line);
    return isQuoted;
  };
}

/** Returns what closes the quote that is open at the end of the line. A doubled quote closes and opens it. */
function findOpenQuote(line: string, atStart: string | null): string | null {
  const opening = /--|['"]|(?<![\w$])\$([A-Za-z_]\w*)?\$/g;
  for (let quote = atStart; ;) {
    if (quote !== null) {
      const end = line.indexOf(quote, opening.lastIndex);
      if (end < 0) return quote;
      opening.lastIndex = end + quote.length;
    }
    quote = opening.exec(line)?.[0] ?? '--';
    if (quote === '--') return null;
  }
}

/** Returns the statements to run before a dump. Their errors are ignored. */
function prepareDump(lines: readonly string[]): string[] {
  const roles = new Set(
    lines
      .filter((line) => withRoles.test(line))
      .flatMap((line) => [...line.replace(/ (USING|WITH CHECK) \(.*/, '').matchAll(roleUse)])
      .flatMap(([, list = '']) => list.match(new RegExp(identifier, 'g')) ?? []),
  );
  const databases: string[] = [];
  for (const line of lines) {
    const [plain, kind, name = ''] = creation.exec(line) ?? [];
    // The second statement takes effect if this machine lacks the locale of the first.
    if (kind === 'DATABASE') databases.push(line, `${plain} TEMPLATE template0`);
    else roles.delete(name);
  }
  return [...Array.from(roles, (role) => `CREATE ROLE ${role} LOGIN`), ...databases];
}

function readsFileBeside(path: string, line: string): boolean {
  const [, quoted, name = quoted] = fileUse.exec(line) ?? [];
  return name !== undefined && existsSync(resolve(dirname(path), name));
}

function refuseArchive(path: string, head: string): void {
  const isGzip = head.startsWith('\x1f\x8b');
  if (!isGzip && !/^(PGDMP|toc\.dat)/.test(head)) return;
  throw argumentError(
    `${path} is ${isGzip ? 'compressed' : 'an archive of pg_dump'}, not an SQL file`,
    `convert it: ${isGzip ? 'gunzip' : 'pg_restore --file=-'} < '${path}' > dump.sql`,
  );
}
