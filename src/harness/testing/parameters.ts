// The checks of the arguments of the methods of a test cluster.

import { consensusNames } from '../../core/model/configuration.ts';
import { corruptions, messageKinds } from '../../foundation/faults/fault.ts';
import { delayMsMax } from '../../foundation/faults/field-checks.ts';
import { engineNames } from '../../foundation/home/settings.ts';
import {
  aBoolean,
  aNumber,
  anArray,
  anObject,
  anything,
  aString,
  milliseconds,
  oneOf,
  optionsOf,
  typeCheck,
  wrongArgument,
} from '../../foundation/input/arguments.ts';
import { millisecondsIn } from '../../foundation/units.ts';
import { waitGoals } from '../inspection/goals.ts';
import type {
  CheckOptions,
  ClientFaultOptions,
  FlakyOptions,
  LoseResponseOptions,
  SlowOptions,
  SplitOptions,
  StartOptions,
} from './api.ts';

const isWord = (value: unknown): boolean => typeof value === 'string' && value !== '';
const isStringOrNumber = (value: unknown): boolean => isWord(value) || typeof value === 'number';

const amount = typeCheck("a number or a string such as '10KB' or '30%'", isStringOrNumber);

/** Settings of dsys.yaml that take effect although `StartOptions` does not list them. */
const otherSettings = {
  partitions: aNumber,
  leaders: aString,
  deadNodeTimeout: milliseconds,
};

const startOptions = optionsOf<StartOptions>({
  nodes: aNumber,
  engine: oneOf(engineNames),
  etcd: anObject,
  command: anything,
  ready: aString,
  recipe: (value, ...place) => {
    for (const each of [value].flat()) aString(each, ...place);
  },
  config: aString,
  upstream: anything,
  settings: anObject,
  powerCuts: aBoolean,
  consensus: oneOf(consensusNames),
  replication: aNumber,
  conflicts: anObject,
  zones: anArray,
  latency: aString,
  labels: anObject,
  redis: aBoolean,
  bug: aString,
  timeoutMs: milliseconds,
  artifacts: aString,
  ...otherSettings,
});

export const checks = {
  startOptions,
  target: typeCheck("a string such as 'node1' or 'leader'", isWord),
  link: typeCheck('a target or an array of two targets', (value) => {
    const ends = [value].flat();
    return [1, 2].includes(ends.length) && ends.every(isWord);
  }),
  group: typeCheck('a target or an array of targets', (value) => {
    const targets = [value].flat();
    return targets.length > 0 && targets.every(isStringOrNumber);
  }),
  time: typeCheck("milliseconds or a string such as '1h'", isStringOrNumber),
  goal: oneOf(waitGoals),
  connectOptions: optionsOf({ name: aString, consistency: aString }),
  killOptions: optionsOf({ loseUnsynced: aBoolean }),
  splitOptions: optionsOf<SplitOptions>({ oneWay: aBoolean, reset: aBoolean }),
  isolateOptions: optionsOf({ reset: aBoolean }),
  joinOptions: optionsOf({ count: aNumber, name: aString, zone: aString, labels: anObject }),
  leaveOptions: optionsOf({ force: aBoolean }),
  messageKind: oneOf(messageKinds),
  diskFault: oneOf(['slow', 'full']),
  corruption: oneOf(corruptions),
  waitOptions: optionsOf({ timeoutMs: milliseconds }),
  clientOptions: optionsOf<ClientFaultOptions>({
    delayMs: milliseconds,
    times: aNumber,
    after: aBoolean,
    bandwidth: amount,
    slice: amount,
    afterBytes: amount,
    connections: amount,
    direction: aString,
  }),
  slowOptions: optionsOf<SlowOptions>({
    delayMs: anything,
    bandwidth: amount,
    slice: amount,
    connections: amount,
    oneWay: aBoolean,
  }),
  flakyOptions: optionsOf<FlakyOptions>({
    share: anything,
    afterBytes: amount,
    halfOpen: aBoolean,
    connections: amount,
    oneWay: aBoolean,
  }),
  lossOptions: optionsOf<LoseResponseOptions>({
    key: anything,
    operation: aString,
    containing: aString,
    link: anything,
    times: anything,
    before: aBoolean,
    target: aString,
  }),
  checkOptions: optionsOf<CheckOptions>({ simulateMs: milliseconds, allowUnwritten: aBoolean }),
} as const;

/** Validates a delay and returns it in milliseconds. */
export function parseDelay(delay: unknown, owner: string): number {
  const ms = typeof delay === 'string' ? millisecondsIn(delay) || Number.NaN : delay;
  if (typeof ms === 'number' && Number.isInteger(ms) && ms >= 0 && ms <= delayMsMax) return ms;
  throw wrongArgument(
    `${owner}: delay`,
    "whole milliseconds or a string such as '100ms', at most 24h",
    delay,
  );
}

/** Validates a clock offset and returns it in milliseconds. It is negative for a clock that is behind. */
export function parseOffset(offset: unknown): number {
  const [, minus, time = ''] = (typeof offset === 'string' && /^(-?)(.*)$/.exec(offset)) || [];
  const ms = minus === undefined ? offset : (minus ? -1 : 1) * (millisecondsIn(time) || Number.NaN);
  if (typeof ms === 'number' && Number.isInteger(ms) && Math.abs(ms) <= delayMsMax) return ms;
  throw wrongArgument(
    'skew: offset',
    "whole milliseconds or a string such as '-2s', at most 24h",
    offset,
  );
}

/** Validates a share, given as a number or a percentage. It must be above 0 and at most 1. */
export function parseShare(share: unknown, owner: string): number {
  const isPercent = typeof share === 'string' && share.endsWith('%');
  const number = isPercent ? Number(share.slice(0, -1)) / 100 : share;
  if (typeof number === 'number' && number > 0 && number <= 1) return number;
  throw wrongArgument(
    `${owner}: share`,
    "more than 0 and at most 1, or a string such as '30%'",
    share,
  );
}
