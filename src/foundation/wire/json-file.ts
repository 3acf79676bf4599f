// Parses and formats the JSON files of a cluster. Every error names the file and the field, what was
// expected, what was found, and what to do.

import {
  type ClusterId,
  clusterId,
  type Incarnation,
  incarnation,
  type NodeId,
  nodeId,
  type StorageId,
  storageId,
} from '../../core/model/ids.ts';
import { type Advice, advice, DsysError, dsys, errorMessage, maskPasswords } from '../errors.ts';
import { ifPossible } from '../if-possible.ts';
import { checksum } from './frame.ts';
import { isNodeName, isUuid, isZ85Key } from './schema.ts';

/** A field of a JSON file, with the name and source that error messages need. */
export class JsonField {
  readonly #value: unknown;
  /** For example `members[1].zone`. */
  readonly #name: string;
  readonly #source: JsonSource;

  constructor(value: unknown, name: string, source: JsonSource) {
    this.#value = value;
    this.#name = name;
    this.#source = source;
  }

  /** The parsed value, unchecked. */
  get value(): unknown {
    return this.#value;
  }

  at(key: string): JsonField {
    const inner = Object.hasOwn(this.#members(), key) ? this.#members()[key] : undefined;
    return new JsonField(inner, this.#name === '' ? key : `${this.#name}.${key}`, this.#source);
  }

  /** Throws if the object has other members, so that misspelled names are not ignored. */
  only(names: readonly string[]): this {
    const unknown = Object.keys(this.#members()).find((name) => !names.includes(name));
    if (unknown === undefined) return this;
    return this.fail(`expected only ${names.join(', ')}; found ${JSON.stringify(unknown)}`);
  }

  #members(): Readonly<Record<string, unknown>> {
    const value = this.#value;
    if (value === null || typeof value !== 'object' || Array.isArray(value)) {
      return this.refuse('an object');
    }
    return value as Readonly<Record<string, unknown>>;
  }

  /** Reads each member of an object. A missing object has none. */
  record<Value>(read: (field: JsonField) => Value): Record<string, Value> {
    const names = Object.keys((this.#value ?? {}) as object);
    return Object.fromEntries(names.map((name) => [name, read(this.at(name))]));
  }

  /** Returns null if the file does not have the field. */
  ifPresent<Value>(read: (field: JsonField) => Value): Value | null {
    return this.#value === undefined ? null : read(this);
  }

  list(): JsonField[] {
    const value = this.#value;
    if (!Array.isArray(value)) return this.refuse('a list');
    return value.map((item, index) => new JsonField(item, `${this.#name}[${index}]`, this.#source));
  }

  /** `expected` describes valid text. */
  text(expected: string, isValid: (text: string) => boolean): string {
    const value = this.#value;
    return typeof value === 'string' && isValid(value) ? value : this.refuse(expected);
  }

  whole(min: number, max: number): number {
    const value = this.#value;
    if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max) {
      return this.refuse(`a whole number from ${min} to ${max}`);
    }
    return value;
  }

  real(min: number, max: number): number {
    const value = this.#value;
    if (typeof value !== 'number' || !(value >= min && value <= max)) {
      return this.refuse(`a number from ${min} to ${max}`);
    }
    return value;
  }

  refuse(expected: string): never {
    const found =
      this.#value === undefined ? 'nothing' : maskPasswords(JSON.stringify(this.#value));
    return this.fail(`expected ${expected}, found ${found.slice(0, 80)}`);
  }

  fail(what: string): never {
    const { path, hint } = this.#source;
    const where = this.#name === '' ? path : `${path}: ${this.#name}`;
    throw new DsysError({
      code: 'config-invalid',
      message: `${where}: ${what}`,
      hint,
      details: { path, field: this.#name },
    });
  }
}

interface JsonSource {
  readonly path: string;
  /** What to do if the file is invalid. */
  readonly hint: Advice;
}

/** Throws `config-invalid` unless the text is JSON, with the given number in its field `schema`. */
export function parseJsonFile(
  text: string,
  source: JsonSource & { readonly schema?: number },
): JsonField {
  const root = new JsonField(parse(text, source), '', source);
  const { schema } = source;
  if (schema !== undefined) root.at('schema').whole(schema, schema);
  return root;
}

export function formatJsonFile(value: unknown): string {
  return `${JSON.stringify(value, null, 2)}\n`;
}

/**
 * Formats the file with a checksum as its first field. A user who edits the file by hand can delete that
 * field, because a file without a checksum is accepted.
 */
export function formatCheckedFile(value: object): string {
  return formatJsonFile({ checksum: checksumOf(value), ...value });
}

/** Throws if the content does not match the checksum. A file without a checksum is accepted. */
export function assertIntact(root: JsonField): void {
  const { checksum: written, ...rest } = root.value as Record<string, unknown>;
  const found = checksumOf(rest);
  if (written === undefined || written === found) return;
  root.fail(`the file is damaged or was edited: its checksum is ${found}, expected ${written}`);
}

/** Computes the checksum of the parsed value, so white space in the file does not affect it. */
function checksumOf(value: object): string {
  const bytes = new TextEncoder().encode(JSON.stringify(value));
  return checksum(bytes).toString(16).padStart(8, '0');
}

function parse(text: string, { path, hint }: JsonSource): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new DsysError({
      code: 'config-invalid',
      message: `${path}: not valid JSON: ${errorMessage(cause)}`,
      hint,
      details: { path },
      cause,
    });
  }
}

// identity.json: which member of which cluster a data directory belongs to, and how often the node
// has started with it. `dsys up` writes incarnation 0, and the node increments it before it sends
// anything.

export interface IdentityFile {
  readonly schema: 1;
  readonly clusterId: ClusterId;
  readonly node: NodeId;
  readonly storageId: StorageId;
  readonly incarnation: Incarnation;
  /** How often the node has shut down cleanly. */
  readonly stops: number;
}

/**
 * True if the data directory is an old copy: it has seen fewer starts or stops than were recorded
 * elsewhere.
 */
export function isOldCopy(
  found: Pick<IdentityFile, 'incarnation' | 'stops'>,
  last: Pick<IdentityFile, 'incarnation' | 'stops'>,
): boolean {
  return found.incarnation < last.incarnation || found.stops < last.stops;
}

/** The frame header stores the incarnation in four bytes. */
const incarnationMax = 0xffff_fffe;

/** Throws `config-invalid`. */
export function parseIdentityFile(text: string, path: string): IdentityFile {
  const hint = advice`the data directory is damaged: replace it with ${dsys`replace NODE`}`;
  const root = parseJsonFile(text, { path, hint, schema: 1 });
  return {
    schema: 1,
    clusterId: clusterId(root.at('clusterId').text('a UUID in lower case', isUuid)),
    node: nodeId(root.at('node').text('the name of the node', isNodeName)),
    storageId: storageId(root.at('storageId').text('a UUID in lower case', isUuid)),
    incarnation: incarnation(root.at('incarnation').whole(0, incarnationMax)),
    stops: root.at('stops').ifPresent((field) => field.whole(0, incarnationMax)) ?? 0,
  };
}

export function formatIdentityFile(file: IdentityFile): string {
  return formatJsonFile(file);
}

// keys/NAME.json: a CURVE key pair. The file contains a secret key, so it must be written with mode
// 0600, and error messages do not show its content.

/** Both keys are encoded in Z85. */
export interface KeyFile {
  readonly publicKey: string;
  readonly secretKey: string;
}

/** Throws `config-invalid`. */
export function parseKeyFile(text: string, path: string): KeyFile {
  // The error of JSON.parse is not passed on, because it could quote the secret key.
  const { publicKey, secretKey } = Object(ifPossible(() => JSON.parse(text)));
  if (isKey(publicKey) && isKey(secretKey)) return { publicKey, secretKey };
  throw new DsysError({
    code: 'config-invalid',
    message: `${path}: expected {"publicKey", "secretKey"}, each 40 characters of Z85; found other content`,
    hint: [
      'restore the file from a backup, or remove the cluster ',
      advice`(${dsys`rm NAME`}) and create it again`,
    ],
    details: { path },
  });
}

export function formatKeyFile({ publicKey, secretKey }: KeyFile): string {
  return formatJsonFile({ publicKey, secretKey });
}

const isKey = (value: unknown): value is string => typeof value === 'string' && isZ85Key(value);
