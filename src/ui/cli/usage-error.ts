// Reports a failed command. Turns oclif's parse errors into usage errors with suggestions, prints
// the error as text or JSON, and sets the exit code.

import { didYouMean } from '../../foundation/did-you-mean.ts';
import { advice, DsysError, dsys } from '../../foundation/errors.ts';
import { asDsysError, failureJson, failureText } from '../terminal/error-text.ts';

/** What suggestions need to know about a command. */
interface CommandFacts {
  readonly usage?: string | readonly string[] | undefined;
  readonly id?: string;
  readonly flags?: Readonly<Record<string, unknown>> | undefined;
  readonly baseFlags?: Readonly<Record<string, unknown>> | undefined;
}

export function reportFailure(
  cause: unknown,
  context: { readonly argv: readonly string[]; readonly command: CommandFacts },
): void {
  const error = expectedError(cause, context.command);
  if (wantsJson(context.argv)) process.stdout.write(`${JSON.stringify(failureJson(error))}\n`);
  else process.stderr.write(failureText(error));
  process.exitCode = error.exitCode;
}

export function unknownCommand(command: string, commands: readonly string[]): DsysError {
  const similar = didYouMean(command, commands);
  const what = command.startsWith('-')
    ? `unknown flag ${command}; flags follow the command`
    : `unknown command "${command}"`;
  return new DsysError({
    code: 'usage',
    message: what,
    hint:
      similar === null
        ? advice`${dsys`--help --all`} lists all commands`
        : advice`did you mean ${dsys`${similar}`}?`,
    details: { verb: command, suggestion: similar },
  });
}

/** True if --json is among the arguments before `--`. */
export function wantsJson(argv: readonly string[]): boolean {
  const end = argv.indexOf('--');
  return argv.slice(0, end === -1 ? argv.length : end).includes('--json');
}

interface ParseError extends Error {
  readonly flags?: readonly string[];
  readonly args?: readonly { readonly name?: string }[] | readonly string[];
}

/** oclif marks its errors with an `oclif` property. */
function isParseError(cause: unknown): cause is ParseError {
  return cause instanceof Error && !(cause instanceof DsysError) && 'oclif' in cause;
}

function expectedError(cause: unknown, command: CommandFacts): DsysError {
  if (isParseError(cause)) return usageError(cause, command);
  const error = asDsysError(cause);
  return error.code === 'usage' ? withPlainMessage(error) : error;
}

/** Removes the text that oclif adds to errors from flag parsers. */
function withPlainMessage(error: DsysError): DsysError {
  const { code, advice: hint, details } = error;
  return new DsysError({ code, message: rephrased(error.message), hint, details });
}

function usageError(cause: ParseError, command: CommandFacts): DsysError {
  const id = command.id ?? '';
  const flag = Array.isArray(cause.flags) ? cause.flags[0] : undefined;
  if (flag !== undefined) return unknownFlag(flag, command);
  const message = rephrased(cause.message);
  const suggestion = nearestValue(cause.message);
  return new DsysError({
    code: 'usage',
    message,
    hint: suggestion === null ? advice`see ${dsys`${id} --help`}` : `did you mean ${suggestion}?`,
    details: suggestion === null ? { verb: id } : { verb: id, suggestion },
  });
}

/** Suggests the closest valid value of an option, such as `--consistency quorum`. */
function nearestValue(message: string): string | null {
  const [, flag, found, options] = wrongValue.exec(withoutBoilerplate(message)) ?? [];
  if (flag === undefined || found === undefined || options === undefined) return null;
  const similar = didYouMean(found, options.trim().split(/,\s*/));
  return similar === null ? null : `--${flag} ${similar}`;
}

function unknownFlag(flag: string, command: CommandFacts): DsysError {
  const id = command.id ?? '';
  const names = [...Object.keys({ ...command.baseFlags, ...command.flags }), 'help'];
  const similar = didYouMean(flag.replace(/^-+/, '').replace(/=.*$/, ''), names);
  const help = String(command.usage).includes(' -- ')
    ? 'if it is a flag of your program, write -- before the program'
    : advice`see ${dsys`${id} --help`}`;
  return new DsysError({
    code: 'usage',
    message: `dsys ${id}: unknown flag ${flag}`,
    hint: similar === null ? help : `did you mean --${similar}?`,
    details: { verb: id, flag, suggestion: similar === null ? null : `--${similar}` },
  });
}

const wrongValue = /^\s*Expected --(\S+?)=(.*) to be one of: (.*)/;

function withoutBoilerplate(message: string): string {
  return message
    .replace(/\nSee more help with --help/g, '')
    .replace(/^The following errors? occurred:/, '');
}

/**
 * Removes what oclif adds to the message, such as "See more help", and rephrases the most frequent
 * ones.
 */
function rephrased(message: string): string {
  return withoutBoilerplate(message)
    .replace(/^\s*Parsing (--\S+)\s*/, '$1: ')
    .replace(/^Missing \d+ required args?:\s*([\s\S]*)$/, (_, list: string) => missing(list))
    .replace(wrongValue, (...found) => notAValue(found as string[]))
    .replace(/Missing required flag (\S+)/g, 'missing flag: --$1')
    .replace(/\s*\n\s*/g, ' ')
    .trim();
}

/** Rephrases oclif's list of missing arguments, in which each begins a line and descriptions are indented. */
function missing(list: string): string {
  const names = list.match(/^\S+/gm) ?? [];
  return `missing argument${names.length === 1 ? '' : 's'}: ${names.join(', ').toUpperCase()}`;
}

function notAValue([, flag, found, values = '']: readonly string[]): string {
  const choice = values.trim().replace(/, ([^,]+)$/, ' or $1');
  return `"${found}" is not a valid value for --${flag}; use ${choice}`;
}
