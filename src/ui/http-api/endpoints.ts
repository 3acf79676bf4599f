// The commands that `dsys serve` offers, and how the fields of a request become a command line. Both
// follow from the description that also makes the help, so the two cannot differ.

import { didYouMean } from '../../foundation/did-you-mean.ts';
import { type DsysError, usageError } from '../../foundation/errors.ts';
import { type Field, readManifest } from '../terminal/manifest.ts';

export interface Endpoint {
  readonly verb: string;
  readonly summary: string;
  /** The command's arguments in order, followed by its flags. */
  readonly fields: readonly Field[];
  /** True if the command changes nothing, so GET works too. */
  readonly isRead: boolean;
}

export interface CommandLine {
  readonly words: readonly string[];
  /** The text for the command's standard input. */
  readonly input: string;
  /** True if the command prints a line for each event, and runs until the caller disconnects. */
  readonly isStream: boolean;
}

const reads = 'status wait faults get scan conflicts locks watch events logs explain check'.split(
  ' ',
);
const changes = [
  'up down reset redis record advance workload bench put del incr txn lock elect',
  'kill stop start restart pause resume join leave replace rolling-restart configure',
  'split partition isolate slow flaky dup reorder drop skew disk corrupt clients heal',
].flatMap((line) => line.split(' '));
export const streams = ['watch', 'logs', 'lock', 'elect'];

/**
 * Arguments that the HTTP API does not accept. A caller with the token may control one cluster, but must not
 * reach files, programs, other clusters or the terminal.
 */
const withheldArguments = ['file', 'command'];
const withheldFlags = [
  'name',
  'all',
  'json',
  'quiet',
  'config',
  'html',
  'svg',
  'foreground',
  'watch',
];

export function readEndpoints(): {
  readonly version: string;
  readonly endpoints: readonly Endpoint[];
} {
  const { version, commands } = readManifest();
  const endpoints = commands
    .filter(({ id }) => reads.includes(id) || changes.includes(id))
    .map(({ id: verb, summary, args, flags }) => {
      const fields = [...kept(args, withheldArguments), ...kept(flags, withheldFlags)];
      return {
        verb,
        summary,
        fields: fields.map((each) => (isValue(verb, each) ? value : each)),
        isRead: reads.includes(verb),
      };
    });
  return { version, endpoints };
}

function kept(fields: Record<string, Field>, withheld: readonly string[]): readonly Field[] {
  const named = Object.entries(fields).map(([name, field]) => ({ ...field, name }));
  return named.filter(({ name, hidden }) => !hidden && !withheld.includes(name));
}

/**
 * The value of `put`. It is passed on standard input, because it can be longer than a command line allows.
 */
const value: Field = { name: 'value', required: true, description: 'text of at most 1 MiB' };
const isValue = (verb: string, { name }: Field): boolean => verb === 'put' && name === 'value';

const seeDescription = 'see /openapi.json';

/** The longest command line, which is below the limit of every system. */
const lineBytesMax = 100_000;

/**
 * Converts a request to a command line. Throws `usage` for unknown fields; the command itself checks the
 * values.
 */
export function commandLineOf({ verb, fields }: Endpoint, given: unknown = {}): CommandLine {
  const names = fields.map(({ name }) => name);
  const listed =
    names.length === 0 ? `${verb} has no fields` : `the fields of ${verb} are: ${names.join(', ')}`;
  if (typeof given !== 'object' || given === null || Array.isArray(given))
    throw usage('the request must be a JSON object', listed);
  const found = new Map<string, unknown>();
  for (const [word, each] of Object.entries(given).filter(([, each]) => each !== null)) {
    const name = fields.find(({ aliases }) => aliases?.includes(word))?.name ?? word;
    if (!names.includes(name)) throw unknown(`${verb} has no field`, name, names, listed);
    if (found.has(name)) throw usage(`the field ${name} is given under two names`, listed);
    found.set(name, each);
  }
  const missing = fields.find(
    ({ name, required }) => required && [found.get(name) ?? []].flat().length === 0,
  );
  if (missing !== undefined) throw usage(`the field ${missing.name} is missing`, listed);
  const flags: string[] = [];
  const args: string[] = [];
  let input = '';
  for (const field of fields) {
    const texts = textsOf(field, found.get(field.name) ?? []);
    if (field === value) input = texts.join('');
    if (field.type === undefined) args.push(...(field === value ? ['-'] : texts));
    else flags.push(...texts.flatMap((text) => flagOf(field, text)));
  }
  const words = [verb, '--json', ...flags, '--', ...args];
  if (
    Buffer.byteLength(words.join(' ')) > lineBytesMax ||
    words.some((word) => word.includes('\0'))
  )
    throw usage(
      `the fields have more than ${lineBytesMax} bytes, or a null character`,
      'only the value of put may',
    );
  return { words, input, isStream: streams.includes(verb) || flags.includes('--follow') };
}

function textsOf({ name, multiple }: Field, given: unknown): readonly string[] {
  const items: readonly unknown[] = [given].flat();
  if (
    items.some((item) => typeof item === 'object') ||
    (!multiple && items.length > 0 && Array.isArray(given))
  )
    throw usage(`${name} must be ${multiple ? 'a list of texts' : 'one text, number or boolean'}`);
  return items.map(String);
}

function flagOf({ name, type, allowNo }: Field, text: string): readonly string[] {
  if (type === 'option') return [`--${name}=${text}`];
  if (text === 'true' || text === '') return [`--${name}`];
  if (text === 'false') return allowNo ? [`--no-${name}`] : [];
  throw usage(`${name} must be true or false`);
}

export function unknown(
  opening: string,
  word: string,
  known: readonly string[],
  hint = seeDescription,
): DsysError {
  const short = word.slice(0, 80);
  const similar = didYouMean(short, known);
  const guess = similar === null ? '' : `did you mean ${similar}? `;
  return usage(`${opening} ${JSON.stringify(short)}`, guess + hint);
}

export function usage(message: string, hint = seeDescription): DsysError {
  return usageError(message, hint);
}
