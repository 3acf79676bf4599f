// The checks from which the schemas of faults are made (kinds.ts).

import type { NodeId } from '../../core/model/ids.ts';
import { streamDirections } from './fault.ts';

export interface FieldContext {
  /** The names of the nodes that a fault may refer to, or null to accept any name. */
  readonly members: readonly NodeId[] | null;
}

const zoneCharsMax = 40;
/** The longest delay that a fault may have: one day. */
export const delayMsMax = 86_400_000;

/** Returns what was expected, or null if the value is valid. */
type Check = (value: unknown, place: FieldContext) => string | null;
export type Fields = Readonly<Record<string, Check>>;

export const whole =
  (min: number, max = Number.MAX_SAFE_INTEGER): Check =>
  (value) =>
    Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max
      ? null
      : `a whole number from ${min}${max < Number.MAX_SAFE_INTEGER ? ` to ${max}` : ''}`;
export const share: Check = (value) =>
  typeof value === 'number' && value >= 0 && value <= 1 ? null : 'a number from 0 to 1';
export const orNull =
  (check: Check): Check =>
  (value, place) => {
    const expected = value === null ? null : check(value, place);
    return expected === null ? null : `null, or ${expected}`;
  };
export const zone: Check = (value) =>
  typeof value === 'string' && value.length <= zoneCharsMax ? null : 'the name of a zone, or ""';
export const flag: Check = (value) => (typeof value === 'boolean' ? null : 'true or false');
export const oneOf =
  (...words: readonly string[]): Check =>
  (value) =>
    words.includes(value as string) ? null : words.join(' or ');
export const member: Check = (value, { members }) => {
  if (members === null)
    return typeof value === 'string' && value !== '' ? null : 'the name of a node';
  return members.includes(value as NodeId) ? null : `one of ${members.join(', ')}`;
};

export const nodes =
  (min: number): Check =>
  (value, place) => {
    const listed: readonly unknown[] = Array.isArray(value) ? value : [];
    const areKnown = listed.every((node) => member(node, place) === null);
    const areUnique = new Set(listed).size === listed.length;
    return Array.isArray(value) && listed.length >= min && areKnown && areUnique
      ? null
      : `a list of nodes${min > 0 ? ', not empty' : ''}`;
  };

export const groups: Check = (value, place) => {
  const listed: readonly unknown[] = Array.isArray(value) ? value : [];
  const areValid = listed.every((group) => nodes(1)(group, place) === null);
  return listed.length > 0 && areValid ? null : 'non-empty groups without duplicate nodes';
};

export const textLike =
  (form: RegExp, expected: string): Check =>
  (value) =>
    typeof value === 'string' && form.test(value) ? null : expected;

export const optional =
  (check: Check): Check =>
  (value, place) => {
    const expected = value === undefined ? null : check(value, place);
    return expected === null ? null : `${expected}, or nothing`;
  };
export const object =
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
export const isTrue: Check = (value) => (value === true ? null : 'true');
const choices = [
  object({ kind: oneOf('first'), count: whole(1) }),
  object({ kind: oneOf('share'), share }),
  object({ kind: oneOf('open') }),
];
const connections: Check = (value, place) =>
  choices.some((check) => check(value, place) === null) ? null : 'a choice of connections';
export const stream = optional(
  object({
    bytesPerSecond: optional(whole(1)),
    sliceBytes: optional(whole(1)),
    afterBytes: optional(whole(0)),
    isHalfOpen: optional(isTrue),
    direction: optional(oneOf(...streamDirections)),
    connections: optional(connections),
  }),
);
