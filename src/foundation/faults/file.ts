// faults.json in the directory of a cluster: the faults that commands have started. It is the only place
// that says which faults are active. Nodes read it, and write into faults-seen.json what they have read.

import type { NodeId } from '../../core/model/ids.ts';
import { advice, dsys } from '../errors.ts';
import { checksum } from '../wire/frame.ts';
import { formatJsonFile, type JsonField, parseJsonFile } from '../wire/json-file.ts';
import {
  clientWays,
  containingCharsMax,
  corruptions,
  type Effect,
  type Fault,
  type FaultKind,
  faultKinds,
  type LiveEffect,
  type LossRule,
  liveKinds,
  lossesMax,
  messageKinds,
  streamDirections,
} from './fault.ts';

export interface ActiveFault {
  /** For example `f3`. */
  readonly id: string;
  /** Milliseconds since the epoch. */
  readonly since: number;
  /** null: until someone ends it. */
  readonly expires: number | null;
  readonly effect: LiveEffect;
}

/** What a node has read. */
export interface SeenFaults {
  readonly pid: number;
  /** The digest of the file's text. */
  readonly digest: string;
}

export const faultsMax = 100;
const hint = advice`end all faults: ${dsys`heal`}`;

/** `text` is null if there is no file. Throws `config-invalid`. */
export function parseFaultFile(text: string | null, path: string): readonly ActiveFault[] {
  if (text === null) return [];
  const root = parseJsonFile(text, { path, hint, schema: 1 }).only(['schema', 'faults']);
  const faults = root.at('faults').list().map(readActiveFault);
  const ids = new Set(faults.map(({ id }) => id));
  if (faults.length > faultsMax || ids.size < faults.length) {
    root.at('faults').refuse(`at most ${faultsMax} faults with different ids`);
  }
  return faults;
}

export function formatFaultFile(faults: readonly ActiveFault[]): string {
  return formatJsonFile({ schema: 1, faults });
}

/** Identifies a version of the file. */
export function digestOf(text: string | null): string {
  if (text === null) return 'none';
  return `${text.length}-${checksum(new TextEncoder().encode(text)).toString(16)}`;
}

/** In the directory of the cluster. It has a line for each operation that the rule has matched. */
export function tallyFileOf({ tally }: LossRule): string {
  return `lost.operations/${tally}`;
}

export function isActive({ expires }: ActiveFault, nowMs: number): boolean {
  return expires === null || expires > nowMs;
}

function readActiveFault(field: JsonField): ActiveFault {
  field.only(['id', 'since', 'expires', 'effect']);
  const expires = field.at('expires');
  return {
    id: field.at('id').text('an id such as f1', (text) => /^f[1-9]\d{0,8}$/.test(text)),
    since: field.at('since').whole(0, Number.MAX_SAFE_INTEGER),
    expires: expires.value === null ? null : expires.whole(0, Number.MAX_SAFE_INTEGER),
    effect: readLiveEffect(field.at('effect')),
  };
}

function readLiveEffect(field: JsonField): LiveEffect {
  const isLive = (kind: string) => (liveKinds as readonly string[]).includes(kind);
  field.at('kind').text(liveKinds.join(', '), isLive);
  try {
    return readEffect(field.value, { members: null }) as LiveEffect;
  } catch (cause) {
    if (cause instanceof MalformedFault) return field.fail(cause.message);
    throw cause;
  }
}

// Checks faults that were read from a file. Errors name the field, what was expected, and what
// was found.

interface FieldContext {
  /** null: any name is valid. */
  readonly members: readonly NodeId[] | null;
}

export class MalformedFault extends Error {
  override readonly name = 'MalformedFault';

  constructor(field: string, expected: string, found: unknown) {
    super(`${field}: expected ${expected}, found ${JSON.stringify(found) ?? 'nothing'}`);
  }
}

const replicationFactorMax = 9;
const zoneCharsMax = 40;
/** A day. */
export const delayMsMax = 86_400_000;

type Check = (value: unknown, place: FieldContext) => string | null;
type Fields = Readonly<Record<string, Check>>;

const whole =
  (min: number, max = Number.MAX_SAFE_INTEGER): Check =>
  (value) =>
    Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max
      ? null
      : `a whole number from ${min}${max < Number.MAX_SAFE_INTEGER ? ` to ${max}` : ''}`;
const share: Check = (value) =>
  typeof value === 'number' && value >= 0 && value <= 1 ? null : 'a number from 0 to 1';
const orNull =
  (check: Check): Check =>
  (value, place) => {
    const expected = value === null ? null : check(value, place);
    return expected === null ? null : `null, or ${expected}`;
  };
const zone: Check = (value) =>
  typeof value === 'string' && value.length <= zoneCharsMax ? null : 'the name of a zone, or ""';
const flag: Check = (value) => (typeof value === 'boolean' ? null : 'true or false');
const oneOf =
  (...words: readonly string[]): Check =>
  (value) =>
    words.includes(value as string) ? null : words.join(' or ');
const member: Check = (value, { members }) => {
  if (members === null)
    return typeof value === 'string' && value !== '' ? null : 'the name of a node';
  return members.includes(value as NodeId) ? null : `one of ${members.join(', ')}`;
};

const nodes =
  (min: number): Check =>
  (value, place) => {
    const listed: readonly unknown[] = Array.isArray(value) ? value : [];
    const areKnown = listed.every((node) => member(node, place) === null);
    const areUnique = new Set(listed).size === listed.length;
    return Array.isArray(value) && listed.length >= min && areKnown && areUnique
      ? null
      : `a list of nodes${min > 0 ? ', not empty' : ''}`;
  };

const groups: Check = (value, place) => {
  const listed: readonly unknown[] = Array.isArray(value) ? value : [];
  const areValid = listed.every((group) => nodes(1)(group, place) === null);
  return listed.length > 0 && areValid ? null : 'non-empty groups without duplicate nodes';
};

const instant = { at: whole(0) };
const lasting = { ...instant, for: whole(1) };
const atNode = { node: member };
const onLink = { from: member, to: member };
const onLinks = { from: nodes(1), to: nodes(0), oneWay: flag };

const fieldsOf: Readonly<Record<FaultKind, Fields>> = {
  kill: { ...lasting, ...atNode },
  'power-cut': { ...lasting, ...atNode, tornBytes: whole(0), stateBatches: whole(0) },
  restart: { ...lasting, ...atNode },
  pause: { ...lasting, ...atNode },
  partition: { ...lasting, groups, oneWay: flag, breaks: flag },
  isolate: { ...lasting, ...atNode, breaks: flag },
  slow: { ...lasting, ...onLinks, delayMs: whole(0, delayMsMax), jitterMs: whole(0, delayMsMax) },
  flaky: { ...lasting, ...onLinks, share },
  dup: { ...lasting, ...onLinks, share },
  reorder: { ...lasting, ...onLinks, share, windowMs: whole(1, delayMsMax) },
  drop: { ...lasting, ...onLinks, message: oneOf(...messageKinds) },
  clients: {
    ...lasting,
    ...atNode,
    how: oneOf('refuse', 'reset', 'ignore', 'slow', 'lose'),
    delayMs: whole(0, delayMsMax),
    first: orNull(whole(1)),
  },
  corrupt: { ...lasting, ...atNode, how: oneOf(...corruptions) },
  skew: { ...lasting, ...atNode, ms: whole(Number.MIN_SAFE_INTEGER) },
  'clock-jump': { ...instant, ...atNode, ms: whole(Number.MIN_SAFE_INTEGER) },
  'disk-slow': { ...lasting, ...atNode, delayMs: whole(0, delayMsMax) },
  'disk-full': { ...lasting, ...atNode },
  'disk-failing': { ...lasting, ...atNode },
  'bit-flip': {
    ...lasting,
    ...atNode,
    where: oneOf('log', 'state'),
    block: whole(0),
    bit: whole(0),
  },
  wipe: { ...lasting, ...atNode },
  restore: { ...lasting, ...atNode },
  'foreign-frame': { ...instant, ...onLink, stranger: oneOf('cluster', 'storage') },
  'garbage-frame': { ...instant, ...onLink, content: oneOf('noise', 'flipped') },
  join: { ...instant, ...atNode, zone },
  leave: { ...instant, ...atNode, force: flag },
  replace: { ...instant, ...atNode },
  configure: {
    ...instant,
    replicationFactor: orNull(whole(1, replicationFactorMax)),
    deadNodeTimeoutMs: orNull(whole(1)),
  },
  revive: { ...instant, ...atNode },
};

const textLike =
  (form: RegExp, expected: string): Check =>
  (value) =>
    typeof value === 'string' && form.test(value) ? null : expected;

const optional =
  (check: Check): Check =>
  (value, place) => {
    const expected = value === undefined ? null : check(value, place);
    return expected === null ? null : `${expected}, or nothing`;
  };
const object =
  (fields: Fields): Check =>
  (value, place) => {
    const names = Object.keys(fields);
    const isObject = typeof value === 'object' && value !== null && !Array.isArray(value);
    if (!isObject || Object.keys(value).some((name) => !names.includes(name)))
      return `an object with no other fields than ${names.join(', ')}`;
    for (const [name, check] of Object.entries(fields)) {
      const expected = check((value as Record<string, unknown>)[name], place);
      if (expected !== null) return `an object whose ${name} is ${expected}`;
    }
    return null;
  };
const isTrue: Check = (value) => (value === true ? null : 'true');
const choices = [
  object({ kind: oneOf('first'), count: whole(1) }),
  object({ kind: oneOf('share'), share }),
  object({ kind: oneOf('open') }),
];
const connections: Check = (value, place) =>
  choices.some((check) => check(value, place) === null) ? null : 'a choice of connections';
const stream = optional(
  object({
    bytesPerSecond: optional(whole(1)),
    sliceBytes: optional(whole(1)),
    afterBytes: optional(whole(0)),
    isHalfOpen: optional(isTrue),
    direction: optional(oneOf(...streamDirections)),
    connections: optional(connections),
  }),
);

/** What only a running cluster can play. */
const liveFieldsOf: Readonly<Record<Effect['kind'], Fields>> = {
  ...fieldsOf,
  slow: { ...fieldsOf.slow, stream },
  flaky: { ...fieldsOf.flaky, stream },
  clients: {
    ...fieldsOf.clients,
    how: oneOf(...clientWays),
    after: optional(isTrue),
    stream,
  },
  lose: {
    nodes: nodes(0),
    key: textLike(/^.{1,4096}$/s, 'a pattern of up to 4096 characters'),
    operation: orNull(textLike(/^\w+$/, 'the name of an operation')),
    times: whole(1, lossesMax),
    before: flag,
    tally: textLike(/^[\w-]+$/, 'the name of a file'),
    containing: optional(
      textLike(new RegExp(`^.{1,${containingCharsMax}}$`, 's'), 'a text that is not empty'),
    ),
    links: optional(object(onLinks)),
  },
};

/** Throws MalformedFault, also for unknown fields, so that misspelled names are not ignored. */
export function readFault(value: unknown, place: FieldContext): Fault {
  return readWith(value, place, fieldsOf, (fields) => fields) as unknown as Fault;
}

/** Reads a fault without its times. */
function readEffect(value: unknown, place: FieldContext): Effect {
  return readWith(
    value,
    place,
    liveFieldsOf,
    ({ at, for: duration, ...fields }) => fields,
  ) as unknown as Effect;
}

function readWith(
  value: unknown,
  place: FieldContext,
  kinds: Readonly<Record<string, Fields>>,
  expectedOf: (fields: Fields) => Fields,
): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null)
    throw new MalformedFault('fault', 'an object', value);
  const found = value as Readonly<Record<string, unknown>>;
  const [kind, all] = Object.entries(kinds).find(([name]) => name === found.kind) ?? [];
  if (all === undefined) throw new MalformedFault('kind', faultKinds.join(', '), found.kind);
  const fields = expectedOf(all);
  for (const [name, check] of Object.entries(fields)) {
    const expected = check(found[name], place);
    if (expected !== null) throw new MalformedFault(`${kind}.${name}`, expected, found[name]);
  }
  for (const name of Object.keys(found)) {
    if (name !== 'kind' && !(name in fields)) {
      throw new MalformedFault(`${kind}.${name}`, 'no such field', found[name]);
    }
  }
  if (found.from !== undefined && found.from === found.to) {
    throw new MalformedFault(`${kind}.to`, 'another node than from', found.to);
  }
  return found;
}
