// Runs the user's `setup` of the option `postgres`: an SQL file, or a function that gets the URL of the
// server. It runs once, outside the simulation.

import { execFile } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { dirname, relative } from 'node:path';
import { runInThisContext } from 'node:vm';
import { readGivenFile } from '../../foundation/atomic-files.ts';
import { DsysError } from '../../foundation/errors.ts';
import { setTimeout } from '../../foundation/real-time.ts';
import { usersLocationIn } from '../guest/source-locations.ts';
import { extensionHint, missingExtension, processorSecondsMax } from './refusals.ts';

/** The absolute path of an SQL file, or a function. */
export type Setup = string | ((url: string) => unknown);

interface Target {
  readonly psql: string;
  /** The directory of the server's socket. */
  readonly directory: string;
}

/** The user, the password and the database. The server accepts any password. */
export const account = 'postgres';
export const port = 5432;
/**
 * The URL of the setup names the directory of the socket in its parameter `host`. A driver that ignores that
 * parameter must not reach a real server instead, so the URL's own host is a name that never resolves.
 */
const unusedHost = 'dsys.invalid';
const closingAttempts = 40;
const closingPauseMs = 50;
const errorLinesMax = 8;

/** The environment variables that lead drivers and tools to the server. */
export function connectionVariables(url: string, host: string): Record<string, string> {
  const names = { PGUSER: account, PGPASSWORD: account, PGDATABASE: account };
  return { DATABASE_URL: url, PGHOST: host, PGPORT: String(port), ...names };
}

export async function runSetup(setup: Setup | null, target: Target): Promise<void> {
  if (typeof setup === 'string') await runFile(setup, target);
  if (typeof setup === 'function') await runFunction(setup, target);
  // Connect in any case. A backend then saves its cache of the catalog, which speeds up all later ones.
  await expectNoClients(target);
}

async function runFile(path: string, target: Target): Promise<void> {
  // Pass the text instead of the path, because psql cannot read every encoding that editors save.
  const { errors } = await psql(target, readGivenFile(path, 'an SQL file'), dirname(path));
  if (errors === null) return;
  const lines = errors.replaceAll('psql:<stdin>:', `${relative('.', path)}:`).split('\n');
  // Notices of earlier statements come before the error.
  const from = lines.findIndex((line) => /(ERROR|FATAL|error): |server closed/.test(line));
  throw setupFailed(lines.slice(Math.max(0, from)).join('\n'), 'correct the SQL file');
}

/** Setups change the environment of the process, so they run one after another. */
let previous: Promise<unknown> = Promise.resolve();

async function runFunction(setup: (url: string) => unknown, target: Target): Promise<void> {
  const { directory } = target;
  const url = `postgres://${account}:${account}@${unusedHost}/${account}?host=${directory}`;
  const done = previous.then(() => withVariables(setupVariables(url, directory), () => setup(url)));
  previous = done.catch(() => undefined);
  await done.catch((cause) => {
    const { message = cause, stack = '' } = Object(cause);
    const place = usersLocationIn(String(stack), 'any');
    const text = place === null ? String(message) : `${place}: ${message}`;
    throw setupFailed(text, 'run the setup against a database of your own to debug it', cause);
  });
  // The query counts its own session too.
  const { output } = await psql(target, 'SELECT sum(sessions) FROM pg_stat_database');
  if (Number(output) < 2)
    throw setupFailed(
      'it has not connected to the database',
      'connect to the URL that setup gets, and return a promise that resolves when it is done',
    );
}

/**
 * Returns the variables for a setup function; undefined removes one. Tools read the address of their
 * database from many variables, so every one that holds a PostgreSQL URL is redirected, also in `.env`.
 * Loaders of that file leave a variable alone if it is set.
 */
function setupVariables(url: string, directory: string): NodeJS.ProcessEnv {
  const saved = statSync('.env', { throwIfNoEntry: false })?.isFile()
    ? readFileSync('.env', 'utf8')
    : '';
  const given = Object.entries(process.env).map(([name, value]) => `${name}=${value}`);
  const withUrl = /^\s*(?:export\s+)?(\w+)\s*=\s*["'`]?postgres(?:ql)?:\/\//gm;
  const redirected = [...[saved, ...given].join('\n').matchAll(withUrl)].map(([, name]) => name);
  const ofLibpq = Object.keys(process.env).filter((name) => /^PG[A-Z]+$/.test(name));
  return {
    ...Object.fromEntries(ofLibpq.map((name) => [name, undefined])),
    ...Object.fromEntries(redirected.map((name) => [name, url])),
    ...connectionVariables(url, directory),
  };
}

async function withVariables(variables: NodeJS.ProcessEnv, work: () => unknown): Promise<void> {
  // Jest gives tests a copy of the environment, but child processes inherit the real one.
  const environments = [...new Set([process.env, runInThisContext('process').env])];
  const names = Object.keys(variables);
  const originals = environments.map((env) => ({ env, values: { ...env } }));
  const assign = (env: NodeJS.ProcessEnv, values: NodeJS.ProcessEnv): void => {
    for (const name of names)
      if (values[name] === undefined) delete env[name];
      else env[name] = values[name];
  };
  for (const env of environments) assign(env, variables);
  try {
    await work();
  } finally {
    for (const { env, values } of originals) assign(env, values);
  }
}

/** Waits briefly for connections that are being closed. An open one may still have uncommitted work. */
async function expectNoClients(target: Target): Promise<void> {
  const query = `SELECT count(*) - 1 FROM pg_stat_activity WHERE backend_type = 'client backend'`;
  for (let attempt = 1; attempt <= closingAttempts; attempt++) {
    const { output, errors } = await psql(target, query);
    if (errors !== null)
      throw setupFailed(errors, `keep the user and the database ${account}, which dsys needs`);
    if (Number(output) === 0) return;
    await new Promise((resolve) => setTimeout(resolve, closingPauseMs));
  }
  throw setupFailed('it has left a connection open', 'close it, as with await pool.end()');
}

/** Runs a script. `errors` is null if it has succeeded. */
function psql(
  target: Target,
  script: string,
  cwd = '/',
): Promise<{ output: string; errors: string | null }> {
  const args = ['--no-psqlrc', '--quiet', '--tuples-only', '--set=ON_ERROR_STOP=1', '--file=-'];
  const { PATH, LD_LIBRARY_PATH } = process.env;
  const variables = connectionVariables('', target.directory);
  const env = { PATH, LD_LIBRARY_PATH, ...variables, PGCLIENTENCODING: 'UTF8' };
  return new Promise((resolve) => {
    const options = { cwd, env, maxBuffer: Number.POSITIVE_INFINITY };
    const child = execFile(target.psql, args, options, (error, output, errors) =>
      resolve({ output, errors: error && (errors.trim() || error.message) }),
    );
    // psql stops reading at the first error, which its exit code reports.
    child.stdin?.on('error', () => undefined).end(script);
  });
}

function setupFailed(why: string, hint: string, cause?: unknown): DsysError {
  const lines = why.trim().split('\n').slice(0, errorLinesMax);
  return new DsysError({
    code: 'program-failed',
    message: `the setup of postgres has failed: ${lines.join('\n  ')}`,
    hint: hintFor(why) ?? hint,
    cause,
  });
}

function hintFor(why: string): string | null {
  if (missingExtension.test(why)) return extensionHint;
  if (/server closed the connection|Connection terminated unexpectedly/.test(why))
    return `a backend has crashed, or has computed for ${processorSecondsMax} s; check that statement`;
  if (!why.includes(unusedHost)) return null;
  return `this driver ignores ?host= in a URL; give it postgres:///${account}, so that it uses PGHOST`;
}
