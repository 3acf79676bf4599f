// Reports a failed command. Turns oclif's parse errors into usage errors with suggestions, prints
// the error as text or JSON, and sets the exit code.

import { didYouMean } from '../../foundation/did-you-mean.ts';
import {
  type Advice,
  advice,
  adviceForFlags,
  adviceText,
  DsysError,
  dsys,
  piecesOf,
} from '../../foundation/errors.ts';
import { clusterNames } from '../../foundation/home/home.ts';
import { asDsysError, failureJson, failureText } from '../terminal/error-text.ts';
import {
  askIfMeant,
  suggestByMeaning,
  suggestBySpelling,
  suggestForArguments,
} from './suggestions.ts';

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
  const error = withUsableHint(
    expectedError(cause, context.command, context.argv),
    context.command,
  );
  if (wantsJson(context.argv)) process.stdout.write(`${JSON.stringify(failureJson(error))}\n`);
  else process.stderr.write(failureText(error));
  process.exitCode = error.exitCode;
}

const flagsOfOptions = { ifVersion: '--if-version', ttlMs: '--ttl', timeoutMs: '--timeout' };
const refusedOption = /(?<=^|^the )(?:ifVersion|ttlMs|timeoutMs)(?= )/;

/** Leaves the flags that the command does not have out of the hint. */
export function withUsableHint(error: DsysError, { flags = {} }: CommandFacts): DsysError {
  const hint = adviceForFlags(error.advice, Object.keys(flags));
  const usable = adviceText(hint) === error.hint ? error : error.with({ hint });
  return 'name' in flags ? withFlagNames(usable) : usable;
}

/** If the library has refused an option, makes the message name its flag. */
export function withFlagNames(error: DsysError): DsysError {
  const toFlag = (option: string) => flagsOfOptions[option as keyof typeof flagsOfOptions];
  const message = error.message.replace(refusedOption, toFlag);
  return error.code === 'invalid-argument' && message !== error.message
    ? error.with({ message })
    : error;
}

export function unknownCommand(words: readonly string[], commands: readonly string[]): DsysError {
  const [command = '', ...rest] = words;
  const similar = suggestBySpelling(command, commands);
  const hint =
    suggestByMeaning(command, rest.find((word) => !word.startsWith('-')) ?? '') ??
    (similar === null ? null : askIfMeant(similar));
  const suggested = piecesOf(hint ?? '').find((piece) => typeof piece !== 'string');
  const what = command.startsWith('-')
    ? `unknown flag ${command}; flags follow the command`
    : `unknown command "${command}"`;
  return new DsysError({
    code: 'usage',
    message: what,
    hint: hint ?? advice`${dsys`--help --all`} lists all commands`,
    details: { verb: command, suggestion: suggested?.dsys[0] ?? null },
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
  readonly parse?: {
    readonly input?: { readonly flags: Readonly<Record<string, { readonly type: string }>> };
    /** The words in their order. An argument has no `flag`. */
    readonly output?: {
      readonly raw: readonly { readonly flag?: string; readonly input: string }[];
    };
  };
}

/** oclif marks its errors with an `oclif` property. */
function isParseError(cause: unknown): cause is ParseError {
  return cause instanceof Error && !(cause instanceof DsysError) && 'oclif' in cause;
}

export function expectedError(
  cause: unknown,
  command: CommandFacts,
  argv: readonly string[],
): DsysError {
  if (isParseError(cause)) return explainParseError(cause, command, argv);
  const error = asDsysError(cause);
  if (error.code === 'usage') return withPlainMessage(error);
  const hint = suggestForName(error, command.id ?? '', argv);
  return hint === null ? error : error.with({ hint });
}

/** A name that was not found may be the name of something else, as in `rm node2` and `down lab`. */
function suggestForName(
  { code, details }: DsysError,
  id: string,
  argv: readonly string[],
): Advice | null {
  if (code === 'cluster-not-found' && id === 'rm')
    return suggestByMeaning(id, String(details.cluster));
  if (!['down', 'status', 'logs'].includes(id)) return null;
  // Without a default cluster, the command fails before it looks for the node.
  if (code === 'cluster-not-found' && details.cluster === null) {
    const name = clusterNames().find((each) => argv.includes(each));
    return name
      ? askIfMeant(id, ...argv.flatMap((word) => (word === name ? ['--name', name] : word)))
      : null;
  }
  if (code !== 'node-not-found') return null;
  const name = String(details.node);
  return clusterNames().includes(name)
    ? askIfMeant(id, '--name', name)
    : suggestByMeaning(id, name);
}

/** Removes the text that oclif adds to errors from flag parsers. */
function withPlainMessage(error: DsysError): DsysError {
  const { code, advice: hint, details } = error;
  return new DsysError({ code, message: rephrased(error.message), hint, details });
}

function explainParseError(
  cause: ParseError,
  command: CommandFacts,
  argv: readonly string[],
): DsysError {
  const id = command.id ?? '';
  const flag = Array.isArray(cause.flags) ? cause.flags[0] : undefined;
  if (flag !== undefined) return unknownFlag(flag, command, argv);
  const message = rephrased(cause.message);
  const suggestion = nearestValue(cause.message);
  const [, argument = ''] = wrongArgument.exec(cause.message) ?? [];
  const help =
    suggestForExtraArguments(id, cause) ??
    suggestByMeaning(id, argument) ??
    advice`see ${dsys`${id} --help`}`;
  return new DsysError({
    code: 'usage',
    message,
    hint: suggestion === null ? help : `did you mean ${suggestion}?`,
    details: suggestion === null ? { verb: id } : { verb: id, suggestion },
  });
}

/** oclif lists unexpected arguments as strings, and missing ones as objects. */
function suggestForExtraArguments(id: string, { args, parse }: ParseError): Advice | null {
  if (typeof args?.[0] !== 'string') return null;
  const words = parse?.output?.raw ?? [];
  const flags = words.flatMap(({ flag, input }) => {
    if (flag === undefined) return [];
    if (parse?.input?.flags[flag]?.type === 'boolean') return [`--${flag}`];
    // `withLiteralValues` puts a null character before a value that looks like a flag.
    return input.startsWith('\0') ? [`--${flag}=${input.slice(1)}`] : [`--${flag}`, input];
  });
  const given = words.filter(({ flag }) => flag === undefined).map(({ input }) => input);
  return suggestForArguments(id, given, flags);
}

/** Suggests the closest valid value of an option, such as `--consistency quorum`. */
function nearestValue(message: string): string | null {
  const [, flag, found, options] = wrongValue.exec(withoutBoilerplate(message)) ?? [];
  if (flag === undefined || found === undefined || options === undefined) return null;
  const similar = didYouMean(found, options.trim().split(/,\s*/));
  return similar === null ? null : `--${flag} ${similar}`;
}

function unknownFlag(flag: string, command: CommandFacts, argv: readonly string[]): DsysError {
  const id = command.id ?? '';
  const names = [...Object.keys({ ...command.baseFlags, ...command.flags }), 'help'];
  const next = argv[argv.indexOf(flag) + 1] ?? '';
  const withYes = argv.map((word) => (word === flag ? '--yes' : word));
  const meant =
    flag === '-f' && id === 'rm'
      ? askIfMeant(id, ...withYes)
      : (suggestByMeaning(id, flag.includes('=') ? flag : `${flag}=${next}`) ??
        suggestByMeaning(id, flag));
  const name = flag.replace(/^-+/, '').replace(/=.*$/, '');
  const similar = meant === null ? suggestBySpelling(name, names) : null;
  const help = String(command.usage).includes(' -- ')
    ? 'if it is a flag of your program, write -- before the program'
    : advice`see ${dsys`${id} --help`}`;
  return new DsysError({
    code: 'usage',
    message: `dsys ${id}: unknown flag ${flag}`,
    hint: similar === null ? (meant ?? help) : `did you mean --${similar}?`,
    details: { verb: id, flag, suggestion: similar === null ? null : `--${similar}` },
  });
}

const wrongArgument = /^(?:Unexpected arguments?:|Expected) ([^\s,]+)/;
const wrongValue = /^\s*Expected --(\S+?)=(.*) to be one of: (.*)/;

function withoutBoilerplate(message: string): string {
  return message
    .replace(/\n\nNote: --.*\nAlternatively, .*/, '')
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
