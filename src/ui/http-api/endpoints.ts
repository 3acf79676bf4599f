// The commands that the HTTP API and the web UI offer, and how the fields of a request become a command line.
// Both follow from the description that also makes the help, so they cannot differ from it.

import { loneSurrogate } from '../../database/client/dispatch/requests.ts';
import { didYouMean } from '../../foundation/did-you-mean.ts';
import { argumentError, type DsysError, usageError } from '../../foundation/errors.ts';
import { isObject } from '../../foundation/input/arguments.ts';
import { parseJsonAsTexts, parseKeepingDigits } from '../../foundation/input/exact-json.ts';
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
  readonly verb: string;
  /** Such as `--ttl=10s`, in the order of the request. */
  readonly flags: readonly string[];
  /** The arguments by name, in the order of the command line. */
  readonly args: Readonly<Record<string, string | readonly string[]>>;
  /** True if the command prints a line for each event, and runs until the caller disconnects. */
  readonly isStream: boolean;
  /** Set for a command that changes nothing. It ends when this aborts. */
  readonly callerGone?: AbortSignal;
}

const reads = 'status wait faults get scan conflicts locks watch events logs explain check'.split(
  ' ',
);
const changes = [
  'up down reset redis record advance workload bench put del incr txn lock elect',
  'kill stop start restart pause resume join leave replace rolling-restart configure',
  'split isolate slow flaky dup reorder drop skew disk corrupt clients heal',
].flatMap((line) => line.split(' '));
export const streams = ['watch', 'logs', 'lock', 'elect'];

/**
 * A caller with the token may control one cluster, but must not reach files, programs, other clusters or the
 * terminal. So a new flag is not offered until it is listed here.
 */
const allowedFlags = [
  'after after-bytes allow-negative allow-other-users allow-unwritten bandwidth base-port before',
  'behind bug canary candidate check clients conflicts connections consensus consistency',
  'containing context count dead-node-timeout del direction dry-run duration engine exit-code faults',
  'fence follow for force from get half-open hold how if-version initial isolation jitter key keyed',
  'keys kind label latency leaders lease levels limit lose lose-unsynced memory mermaid model nodes one-way',
  'op operation partitions port prefix put rate redis replicas replication reset reverse seed settle signal',
  'slice stop tail target timeout times ttl value-bytes verbose via view wait wait-healthy',
  'window yes zones',
].flatMap((line) => line.split(' '));
const withheldArguments = ['file', 'command'];

export function readEndpoints(): ReadonlyMap<string, Endpoint> {
  const endpoints = readManifest()
    .commands.filter(({ id }) => reads.includes(id) || changes.includes(id))
    .map(({ id: verb, summary, args, flags }) => {
      const fields = [
        ...named(args).filter(({ name }) => !withheldArguments.includes(name)),
        ...(verb === 'txn' ? [stepsField] : []),
        ...named(flags).filter(({ name }) => allowedFlags.includes(name)),
      ];
      return {
        verb,
        summary,
        fields: fields.map((each) => (isValue(verb, each) ? value : each)),
        isRead: reads.includes(verb),
      };
    });
  return new Map(endpoints.map((endpoint) => [endpoint.verb, endpoint]));
}

function named(fields: Record<string, Field>): readonly Field[] {
  return Object.entries(fields).map(([name, field]) => ({ ...field, name }));
}

/** The value of `put` is required here, because it cannot come from a prompt. */
const value: Field = { name: 'value', required: true, description: 'text of at most 1 MiB' };
const isValue = (verb: string, { name }: Field): boolean => verb === 'put' && name === 'value';

/** The server passes this list on as JSON text (`parseBody`). */
export const stepsField: Field = {
  name: 'steps',
  description: 'the operations of db.batch, in place of the other steps',
};

/** Numbers become the text that they are written as, except in the steps of a transaction. */
export function parseBody(text: string): unknown {
  const fields = parseJsonAsTexts(text);
  if (!isObject(fields) || !('steps' in fields)) return fields;
  const { steps } = fields;
  if (!Array.isArray(steps) || steps.length === 0 || !steps.every(isObject))
    throw usage('steps must be a list of objects, such as [{"put": "a", "value": "1"}]');
  return { ...fields, steps: JSON.stringify((parseKeepingDigits(text) as typeof fields).steps) };
}

const seeDescription = 'see /openapi.json';

/** The longest command line, which is below the limit of every system. */
const lineBytesMax = 100_000;

/** Converts a request to a command line. The command itself checks the values. */
export function commandLineOf(endpoint: Endpoint, given: unknown = {}): CommandLine {
  const { verb, fields } = endpoint;
  const found = readFields(endpoint, given);
  const flags = [...found].flatMap(([field, texts]) =>
    field.type === undefined ? [] : texts.flatMap((text) => flagOf(field, text)),
  );
  const args: Record<string, string | readonly string[]> = {};
  for (const field of fields.filter(({ type }) => type === undefined)) {
    const texts = found.get(field) ?? textsOf(field, field.default);
    if (texts[0] !== undefined) args[field.name] = field.multiple ? texts : texts[0];
  }
  return {
    verb,
    flags,
    args,
    isStream: streams.includes(verb) || flags.some((flag) => ['--follow', '--hold'].includes(flag)),
  };
}

/** Returns the texts of each given field. Throws if one is unknown, blank, missing or not valid text. */
export function readFields(
  endpoint: Endpoint,
  given: unknown,
): ReadonlyMap<Field, readonly string[]> {
  if (!isObject(given)) throw usage('the request must be a JSON object', listFields(endpoint));
  const found = new Map<Field, readonly string[]>();
  let bytes = 0;
  for (const [word, each] of Object.entries(given)) {
    const field = expectField(endpoint, word);
    refuseBlank(field, each);
    if (found.has(field))
      throw usage(`the field ${field.name} is given under two names`, listFields(endpoint));
    const texts = textsOf(field, each);
    found.set(field, texts);
    if (texts.some((text) => loneSurrogate.test(text)))
      throw usage(`${field.name} contains half a Unicode character`, 'send valid text');
    // `put` and `txn` run in the server, so these never become arguments of a process.
    if (field === value || field === stepsField) continue;
    for (const text of texts) {
      bytes += Buffer.byteLength(text) + (field.type === undefined ? 0 : field.name.length);
      if (bytes > lineBytesMax || text.includes('\0')) throw unfitForCommandLine();
    }
  }
  const missing = endpoint.fields.find((field) => field.required && !found.has(field));
  if (missing === undefined) return found;
  throw usage(`the field ${missing.name} is missing`, listFields(endpoint));
}

/** A missing key has the version null, so a condition that is null must not make the write unconditional. */
function refuseBlank(field: Field, given: unknown): void {
  const isEmpty = Array.isArray(given)
    ? given.length === 0 || given.includes('')
    : given === '' && field !== value;
  if (given !== null && !isEmpty) return;
  const hint =
    field.name === 'if-version'
      ? 'send 0 if the key must have no value, or leave it out to write in any case'
      : `give it a value${field.required ? '' : ', or leave it out'}`;
  throw argumentError(`the field ${field.name} is ${isEmpty ? 'empty' : 'null'}`, hint);
}

function expectField(endpoint: Endpoint, word: string): Field {
  const { verb, fields } = endpoint;
  const field = fields.find(({ name, aliases }) => name === word || aliases?.includes(word));
  if (field !== undefined) return field;
  const names = fields.map(({ name }) => name);
  throw unknown(`${verb} has no field`, word, names, listFields(endpoint));
}

function listFields({ verb, fields }: Endpoint): string {
  const names = fields.map(({ name }) => name).join(', ');
  return names === '' ? `${verb} has no fields` : `the fields of ${verb} are: ${names}`;
}

function unfitForCommandLine(): DsysError {
  return usage(
    `the fields have more than ${lineBytesMax} bytes, or a null character`,
    'only the value of put may',
  );
}

/**
 * Converts the words after the verb, as the web UI shows them beside a button, to the fields of a request.
 */
export function fieldsOfWords(
  endpoint: Endpoint,
  words: readonly string[],
): Record<string, unknown> {
  const given: Record<string, unknown> = {};
  const add = ({ name }: Field, text: string | undefined): void => {
    if (text === undefined) throw usage(`--${name} needs a value`, '');
    given[name] = name in given ? [given[name], text].flat() : text;
  };
  const open = endpoint.fields.filter((field) => field.type === undefined && field !== stepsField);
  const rest = [...words];
  let hasFlags = true;
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (hasFlags && word === '--') hasFlags = false;
    else if (hasFlags && word.startsWith('--')) {
      const flag = expectField(endpoint, word.slice(2));
      add(flag, flag.type === 'boolean' ? 'true' : rest.shift());
    } else {
      const argument = open[0]?.multiple ? open[0] : open.shift();
      if (argument === undefined) throw usage(`${endpoint.verb}: too many arguments`, '');
      add(argument, word);
    }
  }
  return given;
}

function textsOf(field: Field, given: unknown): readonly string[] {
  if (typeof given !== 'object') return given === undefined ? [] : [String(given)];
  const { name, multiple } = field;
  const isList = Array.isArray(given) && given.every((item) => typeof item !== 'object');
  if (isList && multiple) return given.map(String);
  throw usage(
    `${name} must be ${multiple ? 'a list of texts' : 'one text, number or boolean'}`,
    field === value ? 'to store a JSON document, send it as the body of PUT /v1/kv/KEY' : undefined,
  );
}

function flagOf({ name, type, allowNo }: Field, text: string): readonly string[] {
  if (type === 'option') return [`--${name}=${text}`];
  if (text === 'true') return [`--${name}`];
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
