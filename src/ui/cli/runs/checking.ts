// What the commands that check a history have in common.

import { unknownChoice } from '../../../foundation/did-you-mean.ts';
import { DsysError } from '../../../foundation/errors.ts';
import { isolations } from '../../../verification/checkers/transactions/anomalies.ts';
import { Flags } from '../command.ts';

/** The default limits of `dsys check`. */
export const checkLimits = { timeoutMs: 60_000, memoryBytes: 400_000_000 } as const;

export const levelNames = isolations.map(({ name }) => name);

export const isolationFlag = Flags.string({
  description: `isolation level of transactions (default ${levelNames[0]}): ${levelNames.join(', ')}`,
  helpValue: 'LEVEL',
});

export function assertIsolation(level: string | undefined): void {
  if (level === undefined || levelNames.includes(level)) return;
  throw /^repeatable.read$/i.test(level)
    ? ambiguousLevel()
    : unknownChoice('isolation level', level, levelNames);
}

function ambiguousLevel(): DsysError {
  return new DsysError({
    code: 'usage',
    message: 'repeatable read means something different in each database',
    hint: 'use snapshot-isolation for PostgreSQL, and read-committed for MySQL',
    details: { found: 'repeatable-read', suggestion: 'snapshot-isolation' },
  });
}
