// Runs the user's `setup` of the option `postgres`: an SQL file, or a function that gets the URL of the
// server. It runs once, outside the simulation.

import { once } from 'node:events';
import { join, relative } from 'node:path';
import { runInThisContext } from 'node:vm';
import { Worker } from 'node:worker_threads';
import { pause } from '../../cluster/wait-until.ts';
import { DsysError } from '../../foundation/errors.ts';
import { packageRoot } from '../../foundation/package.ts';
import { setTimeout } from '../../foundation/real-time.ts';
import { account } from '../../verification/postgres/sessions.ts';
import { usersLocationIn } from '../guest/source-locations.ts';
import { extensionHint, missingExtension, processorSecondsMax } from './refusals.ts';
import { findErrorOfDump, planSqlFile, type Script } from './sql-file.ts';
import { type Address, port, setupUrl, setupVariables, socketName } from './variables.ts';

/** The absolute path of an SQL file, or a function. */
export type Setup = string | ((url: string) => unknown);

interface Target {
  readonly psql: string;
  /** The directory of the server's socket. */
  readonly directory: string;
}

const closingAttempts = 40;
const closingPauseMs = 50;
const disconnectMs = 2000;
const errorLinesMax = 8;
const outputLinesMax = 40;
const logBytesMax = 64 << 20;

/** Returns the name of the main database. */
export async function runSetup(setup: Setup | null, target: Target): Promise<string> {
  const database = typeof setup === 'string' ? await runFile(setup, target) : account;
  // Connect in any case. A backend then saves its cache of the catalog, which speeds up all later ones.
  if (typeof setup !== 'function') await expectNoClients(target);
  else await withRelay(target, (relay) => runFunction(setup, target, relay));
  if (setup !== null) await warnOfIgnoredSettings(target);
  return database;
}

export async function runInEachDatabase(
  statements: readonly string[],
  target: Target,
): Promise<void> {
  const sql =
    'SELECT to_json(ARRAY(SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate))';
  for (const name of JSON.parse(await query(target, sql))) {
    const commands = statements.map((statement) => `--command=${statement}`);
    const args = [`--dbname=postgres:///${encodeURIComponent(name)}`, ...commands];
    const { log, hasFailed } = await psql(target, { args });
    if (hasFailed) throw setupFailed(log, "check that PostgreSQL's contrib modules are installed");
  }
}

/** Returns the name of the main database. */
async function runFile(path: string, target: Target): Promise<string> {
  const { isDump, ...script } = await planSqlFile(path);
  const { log, hasFailed } = await psql(target, script);
  // Notices of earlier statements come before the error.
  const from = Math.max(0, log.search(/^.*((ERROR|FATAL|error): |server closed)/m));
  const error = (isDump && findErrorOfDump(log)) || (hasFailed && log.slice(from));
  if (error) {
    const place = `${relative('.', path)}:`;
    throw setupFailed(
      error.replaceAll('psql:<stdin>:', place).replaceAll(`psql:${path}:`, place),
      isDump
        ? 'dump with --no-tablespaces, without --clean and --use-set-session-authorization, ' +
            'and from the version that dsys doctor shows'
        : 'correct the SQL file',
    );
  }
  return isDump ? findDumpedDatabase(target) : account;
}

/** The output of `pg_dump --create` and of pg_dumpall fills a database with a name of its own. */
async function findDumpedDatabase(target: Target): Promise<string> {
  const sql = `SELECT min(datname) FROM pg_database WHERE NOT datistemplate AND datname <> '${account}'
    HAVING count(*) = 1 AND NOT EXISTS (TABLE pg_stat_user_tables)`;
  return (await query(target, sql)) || account;
}

async function warnOfIgnoredSettings(target: Target): Promise<void> {
  const sql = `SELECT string_agg(name, ', ') FROM pg_file_settings file JOIN pg_settings USING (name)
    WHERE file.sourcefile LIKE '%.auto.conf' AND source = 'command line'
    AND file.setting <> current_setting(name)`;
  const names = await query(target, sql);
  if (names !== '') process.stderr.write(`ALTER SYSTEM cannot change ${names} in a simulation\n`);
}

async function withRelay(target: Target, work: (relay: Address) => Promise<void>): Promise<void> {
  const program = join(packageRoot(), 'dist/lib/simulation/postgres/tcp-relay.js');
  const workerData = { path: join(target.directory, socketName), port };
  // The test's flags and NODE_OPTIONS could load a test runner or a loader into the thread.
  const thread = new Worker(program, { workerData, execArgv: [], env: {} });
  try {
    const [relay] = await once(thread, 'message');
    await work(relay);
  } catch (error) {
    printIfProcessDies(error);
    throw error;
  } finally {
    await thread.terminate();
  }
}

/** A client that a failed setup has left open throws when it is disconnected, before the user sees why. */
function printIfProcessDies(error: unknown): void {
  const print = (thrown: unknown): void => {
    if (!(thrown instanceof DsysError)) process.stderr.write(`${Object(error).message}\n\n`);
  };
  process.once('uncaughtExceptionMonitor', print);
  setTimeout(() => process.off('uncaughtExceptionMonitor', print), disconnectMs).unref();
}

/** Setups change the environment of the process, so they run one after another. */
let previous: Promise<unknown> = Promise.resolve();

async function runFunction(
  setup: (url: string) => unknown,
  target: Target,
  relay: Address,
): Promise<void> {
  const done = previous.then(() =>
    withVariables(setupVariables(target.directory, relay), () => setup(setupUrl(relay))),
  );
  previous = done.catch(() => undefined);
  await done.catch((cause) => {
    const { message = cause, stack = '' } = Object(cause);
    decodeOutput(Object(cause));
    const place = usersLocationIn(String(stack), 'any');
    const text = place === null ? String(message) : `${place}: ${message}`;
    throw setupFailed(text, 'run the setup against a database of your own to debug it', cause);
  });
  // The query counts its own session too.
  if (Number(await query(target, 'SELECT sum(sessions) FROM pg_stat_database')) < 2)
    throw setupFailed(
      'it has not connected to the database',
      'connect to the URL that setup gets, and return a promise that resolves when it is done',
    );
  await expectNoClients(target);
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
  const sql = `SELECT count(*) - 1 FROM pg_stat_activity WHERE backend_type = 'client backend'`;
  for (let attempt = 1; attempt <= closingAttempts; attempt++) {
    if (Number(await query(target, sql)) === 0) return;
    await pause(closingPauseMs);
  }
  throw setupFailed('it left a connection open', 'close it, as with await pool.end()');
}

async function query(target: Target, sql: string): Promise<string> {
  const { output, log, hasFailed } = await psql(target, { args: [`--command=${sql}`] });
  if (!hasFailed) return output.trim();
  throw setupFailed(log, `keep the user and the database ${account}, which dsys needs`);
}

async function psql(
  target: Target,
  { args, input = '', cwd = '.' }: Script,
): Promise<{ output: string; log: string; hasFailed: boolean }> {
  const all = ['--no-psqlrc', '--quiet', '--tuples-only', ...args];
  const { execa } = await import('execa');
  const { stdout, stderr, shortMessage, failed } = await execa(target.psql, all, {
    cwd,
    input,
    env: { ...setupVariables(target.directory), PGCLIENTENCODING: 'UTF8', LANGUAGE: 'C' },
    maxBuffer: logBytesMax,
    stripFinalNewline: false,
    reject: false,
    // Otherwise execa would add signal handlers to the process of the user's test.
    cleanup: false,
  });
  return { output: stdout, log: stderr || (shortMessage ?? ''), hasFailed: failed };
}

function setupFailed(why: string, hint: string, cause?: unknown): DsysError {
  const reason = why.trim().split('\n').slice(0, errorLinesMax);
  const lines = [...reason, ...describeOutput(cause, reason.join('\n'))];
  return new DsysError({
    code: 'program-failed',
    message: `the setup of postgres failed: ${lines.join('\n  ')}`,
    hint: hintFor([why, ...lines].join('\n')) ?? hint,
    cause,
  });
}

/**
 * Returns the end of what a failed command has printed, unless it is `shown` already. The error of `execSync`
 * quotes only stderr, but many tools explain their failure on stdout.
 */
function describeOutput(error: unknown, shown: string): readonly string[] {
  return ['stderr', 'stdout'].flatMap((name) => {
    const text = String(Object(error)[name] ?? '').trim();
    if (shown.includes(text)) return [];
    const lines = text.split('\n').filter((line) => line.trim() !== '');
    const heading = `${lines.length > outputLinesMax ? 'the end of ' : ''}its ${name}:`;
    return [heading, ...lines.slice(-outputLinesMax).map((line) => `  ${line}`)];
  });
}

/** Node.js would print the buffers in the error of `execSync` as lists of numbers. */
function decodeOutput(error: object): void {
  const decode = (value: unknown) => (Buffer.isBuffer(value) ? String(value) : value);
  for (const [name, value] of Object.entries(error))
    if (/^(stdout|stderr|output)$/.test(name))
      Reflect.set(error, name, Array.isArray(value) ? value.map(decode) : decode(value));
}

function hintFor(why: string): string | null {
  const [, extension] = missingExtension.exec(why) ?? [];
  if (extension !== undefined) return extensionHint(extension);
  if (/does not support (SSL|TLS)/.test(why))
    return 'turn TLS off in the setup, as with ssl: false; its server has none';
  if (/database \S+ does not exist/i.test(why) && !why.includes('\\connect'))
    return 'create that database in the setup, or use DATABASE_URL if it is the main one';
  if (why.includes('invalid byte sequence')) return 'save the file as UTF-8';
  if (/server closed the connection|Connection terminated unexpectedly/.test(why))
    return `a backend crashed, or computed for ${processorSecondsMax} s; check that statement`;
  return null;
}
