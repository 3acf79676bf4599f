// Tests that writes are executed exactly once with retries, delayed duplicates, leaders with wrong
// clocks, small limits that evict sessions all the time, and replicas that start from snapshots. A
// reference model remembers every execution.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { ApplyResult } from '../../../src/core/data/partition.ts';
import { firstKeyOf } from '../../../src/core/data/ranges.ts';
import type { DataCommand, WriteCommand } from '../../../src/core/model/command.ts';
import type { Timestamp } from '../../../src/core/model/ids.ts';
import {
  at,
  type Bounds,
  del,
  increment,
  newPartition,
  put,
  restored,
  rowsOf,
  Script,
  session,
  tentative,
} from './script.ts';

const tiny: Partial<Bounds> = {
  sessionsMax: 2,
  sessionResultsMax: 3,
  sessionIdleMs: 40,
  conflictsMax: 2,
};

interface Step {
  readonly kind: 'new' | 'retry' | 'copy' | 'noise';
  readonly client: number;
  readonly position: number;
  /** The client receives the result and will then report the write as answered. */
  readonly isAnswered: boolean;
  readonly leaderSkewMs: number;
  readonly passMs: number;
}

const step = fc.record<Step>({
  kind: fc.constantFrom('new', 'new', 'retry', 'retry', 'copy', 'noise'),
  client: fc.nat({ max: 4 }),
  position: fc.nat({ max: 9 }),
  isAnswered: fc.boolean(),
  leaderSkewMs: fc.oneof(
    { weight: 9, arbitrary: fc.integer({ min: -30, max: 30 }) },
    { weight: 1, arbitrary: fc.constantFrom(-5000, 5000) },
  ),
  passMs: fc.nat({ max: 20 }),
});

interface Attempt {
  readonly seq: number;
  readonly issuedAt: Timestamp;
}

/** Writes each seq to its own key, so that a second execution shows as a 2. */
class Client {
  readonly name: string;
  readonly attempts: Attempt[] = [];
  readonly answered = new Set<number>();

  constructor(name: string) {
    this.name = name;
  }

  key(seq: number): string {
    return `${this.name}/${seq}`;
  }

  issue(issuedAt: Timestamp): Attempt {
    const attempt = { seq: this.attempts.length + 1, issuedAt };
    this.attempts.push(attempt);
    return attempt;
  }

  /** Returns an attempt that is still open, or null if all are answered. */
  open(position: number): Attempt | null {
    const open = this.attempts.filter(({ seq }) => !this.answered.has(seq));
    return open[position % Math.max(1, open.length)] ?? null;
  }

  command({ seq, issuedAt }: Attempt, hlc: Timestamp): WriteCommand {
    const first = this.attempts.find((each) => !this.answered.has(each.seq))?.seq;
    const firstUnanswered = first ?? this.attempts.length + 1;
    const ref = session(this.name, seq, { issuedAt, firstUnanswered });
    return { kind: 'write', operation: increment(this.key(seq)), session: ref, hlc };
  }
}

/** Creates a log of commands as clients and leaders would. It does not depend on the results. */
function logOf(steps: readonly Step[]): DataCommand[] {
  const clients = [0, 1, 2, 3, 4].map((n) => new Client(`c${n}`));
  const log: DataCommand[] = [];
  let wallMs = 1000;
  for (const { kind, client: number, position, isAnswered, leaderSkewMs, passMs } of steps) {
    wallMs += passMs;
    const client = clients[number] as Client;
    const attempt = kind === 'new' ? client.issue(at(wallMs)) : client.open(position);
    const sent = log[log.length - 1 - position];
    if (kind === 'copy') log.push(...(sent === undefined ? [] : [sent]));
    else if (kind === 'noise') log.push(noise(position, at(wallMs)));
    else if (attempt !== null) {
      log.push(client.command(attempt, at(wallMs + leaderSkewMs)));
      if (isAnswered) client.answered.add(attempt.seq);
    }
  }
  return log;
}

function noise(position: number, hlc: Timestamp): DataCommand {
  const counter = position + 1;
  const value = position % 3 === 0 ? null : 'x';
  return {
    kind: 'merge',
    write: tentative({ from: `n${position % 2}#1`, counter, key: 'noise', value, hlc }),
  };
}

const valueAfter = (script: Script, command: WriteCommand) =>
  script.value(firstKeyOf(command.operation));

/** Applies a command and compares the result with all executions so far. */
function applyAndCheck(
  script: Script,
  command: DataCommand,
  executed: Map<string, ApplyResult>,
): ApplyResult {
  const result = script.apply(command);
  if (command.kind !== 'write') return result;
  const name = firstKeyOf(command.operation);
  const known = executed.get(name);
  if (result.kind === 'session-expired') {
    expect(valueAfter(script, command)).toBe(known === undefined ? null : '1');
  } else {
    expect(result).toEqual(known ?? result);
    expect(valueAfter(script, command)).toBe('1');
    executed.set(name, result);
  }
  return result;
}

const steps = fc.array(step, { minLength: 20, maxLength: 150 });

describe('a write of a session', () => {
  it('is executed at most once, and a retry returns the first result', async () => {
    let expired = 0;
    let repeated = 0;
    await fc.assert(
      fc.property(steps, (all) => {
        const script = new Script(newPartition(tiny));
        const executed = new Map<string, ApplyResult>();
        for (const command of logOf(all)) {
          const count = executed.size;
          const result = applyAndCheck(script, command, executed);
          if (result.kind === 'session-expired') expired += 1;
          else if (result.kind === 'written' && executed.size === count) repeated += 1;
        }
      }),
      { numRuns: 150 },
    );
    expect(expired).toBeGreaterThan(300);
    expect(repeated).toBeGreaterThan(300);
  });

  it('is executed exactly once if nothing is evicted and the client still waits', async () => {
    await fc.assert(
      fc.property(steps, (all) => {
        const script = new Script();
        const executed = new Map<string, ApplyResult>();
        const answeredBelow = new Map<string, number>();
        for (const command of logOf(all)) {
          const { kind } = applyAndCheck(script, command, executed);
          if (command.kind !== 'write') continue;
          const { clientId, seq, firstUnanswered } = command.session;
          const fence = Math.max(answeredBelow.get(clientId) ?? 0, firstUnanswered);
          if (seq >= fence) expect(kind).toBe('written');
          answeredBelow.set(clientId, fence);
        }
      }),
      { numRuns: 100 },
    );
  });
});

describe('a replica', () => {
  it('that starts from any snapshot ends with the same state as one that applied the whole log', async () => {
    await fc.assert(
      fc.property(steps, fc.nat(), (all, cut) => {
        const log = logOf(all);
        const steady = new Script(newPartition(tiny));
        const cutAt = cut % (log.length + 1);
        for (const command of log.slice(0, cutAt)) steady.apply(command);
        const late = new Script(restored(shuffled(rowsOf(steady.partition), cut), tiny), cutAt);
        for (const command of log.slice(cutAt)) {
          expect(late.apply(command)).toEqual(steady.apply(command));
        }
        expect(late.partition.hash()).toBe(steady.partition.hash());
        expect(sorted(rowsOf(late.partition))).toEqual(sorted(rowsOf(steady.partition)));
      }),
      { numRuns: 100 },
    );
  });

  it('has a different hash if it missed an entry', () => {
    const steady = new Script();
    const missing = new Script();
    for (let n = 1; n <= 20; n++) {
      const operation = n % 7 === 0 ? del('k') : put('k', `${n}`);
      steady.write(operation, session('c', n));
      if (n === 9) missing.index += 1;
      else missing.write(operation, session('c', n));
      expect(missing.partition.hash() === steady.partition.hash()).toBe(n < 9);
    }
  });
});

function shuffled<Row>(rows: readonly Row[], by: number): Row[] {
  const turn = by % Math.max(1, rows.length);
  return [...rows.slice(turn), ...rows.slice(0, turn)].reverse();
}

function sorted(rows: readonly unknown[]): string[] {
  return rows.map((row) => JSON.stringify(row)).sort();
}
