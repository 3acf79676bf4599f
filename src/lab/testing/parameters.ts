// The checks of the arguments of the methods of a test cluster.

import {
  aBoolean,
  aNumber,
  anything,
  aString,
  milliseconds,
  oneOf,
  optionsOf,
  typeCheck,
  wrongArgument,
} from '../../database/client/validation/arguments.ts';
import { delayMsMax } from '../../database/faults/file.ts';
import { millisecondsIn } from '../../foundation/home/settings.ts';
import { waitGoals } from '../cluster/status/probe.ts';
import type { CheckOptions, ClientFaultOptions, LoseAnswerOptions } from './api.ts';

const isStringOrNumber = (value: unknown): boolean =>
  typeof value === 'string' || typeof value === 'number';

export const checks = {
  target: typeCheck("a string such as 'node1' or 'leader'", (value) => typeof value === 'string'),
  group: typeCheck('a target or an array of targets', (value) =>
    [value].flat().every(isStringOrNumber),
  ),
  time: typeCheck("milliseconds or a string such as '1h'", isStringOrNumber),
  goal: oneOf(waitGoals),
  killOptions: optionsOf({ loseUnsynced: aBoolean }),
  waitOptions: optionsOf({ timeoutMs: milliseconds }),
  clientOptions: optionsOf<ClientFaultOptions>({
    delayMs: milliseconds,
    first: aNumber,
    after: aBoolean,
  }),
  lossOptions: optionsOf<LoseAnswerOptions>({
    key: anything,
    operation: aString,
    times: anything,
    before: aBoolean,
    target: aString,
  }),
  checkOptions: optionsOf<CheckOptions>({ simulateMs: milliseconds, allowUnwritten: aBoolean }),
} as const;

/** In milliseconds. */
export function delayOf(delay: unknown): number {
  const ms = typeof delay === 'string' ? millisecondsIn(delay) || Number.NaN : delay;
  if (typeof ms === 'number' && Number.isInteger(ms) && ms >= 0 && ms <= delayMsMax) return ms;
  throw wrongArgument(
    'slow: delay',
    "whole milliseconds or a string such as '100ms', at most 24h",
    delay,
  );
}
