// Runs the queries with which dsys observes a run. Their sessions take no simulated time and no random
// numbers, and end before any program gets a turn.

import { DsysError } from '../../foundation/errors.ts';
import {
  account,
  type Rows,
  type Sessions,
  sessionSettings,
} from '../../verification/postgres/sessions.ts';
import {
  FieldReader,
  FrameReader,
  withLength,
} from '../../verification/protocols/postgres-frames.ts';
import type { Scheduler } from '../guest/scheduler.ts';
import { firstPid, type Turn, type TurnResult } from './backend.ts';
import type { Refusal } from './refusals.ts';

export interface Backends {
  takeTurn(pid: number, seed: number, turn: Turn): Promise<TurnResult | Refusal>;
}

export interface Clock {
  readonly scheduler: Scheduler;
  wallMs(): number;
}

const lockRetryMs = 10;
const lockRetriesMax = 3000;

export class OwnSessions implements Sessions {
  readonly #backends: Backends;
  readonly #clock: Clock;
  /** These process ids are above those of the programs' sessions. */
  #lastPid = 2 * firstPid;

  constructor(backends: Backends, clock: Clock) {
    this.#backends = backends;
    this.#clock = clock;
  }

  /**
   * Runs a whole session in one event of the scheduler, unless a migration holds a lock that it needs.
   * `listStatements` is called in that event.
   */
  query<Name extends string>(
    database: string,
    listStatements: () => Partial<Record<Name, string>>,
  ): Promise<Partial<Record<Name, Rows>>> {
    const { scheduler } = this.#clock;
    const pid = ++this.#lastPid;
    const output: Buffer[] = [];
    let retries = 0;
    return new Promise((resolve, reject) => {
      const takeTurns = async (
        names: readonly string[],
        input: Buffer = Buffer.alloc(0),
      ): Promise<void> => {
        const nowUs = this.#clock.wallMs() * 1000;
        const turn = { nowUs, input, isClientGone: false, signals: [] };
        const result = await this.#backends.takeTurn(pid, 0, turn);
        if ('hint' in result) throw unreadable(`its query ${result.message}`);
        output.push(result.output);
        if (result.wait === null) {
          const results = parseResults(Buffer.concat(output));
          return resolve(
            Object.fromEntries(names.map((name, at) => [name, results[at]])) as object,
          );
        }
        if (['Commit:', 'Step:'].includes(result.wait.reason)) return takeTurns(names);
        if (++retries > lockRetriesMax)
          throw unreadable(`its query waits for ${result.wait.reason}`);
        scheduler.after(lockRetryMs, () => takeTurns(names).catch(reject));
      };
      scheduler.after(0, () => {
        const statements = listStatements();
        const input = encodeSession(database, Object.values(statements));
        return takeTurns(Object.keys(statements), input).catch(reject);
      });
    });
  }
}

function encodeSession(database: string, statements: readonly string[]): Buffer {
  return Buffer.concat([encodeStartup(database), ...statements.map(encodeQuery), frame('X', '')]);
}

function encodeStartup(database: string): Buffer {
  const startup = Object.entries({ user: account, ...sessionSettings, database }).flat();
  return frame('', `\0\x03\0\0${startup.join('\0')}\0\0`);
}

function encodeQuery(statement: string): Buffer {
  return frame('Q', `${statement}\0`);
}

function frame(type: string, body: string): Buffer {
  return Buffer.concat([Buffer.from(type), withLength(Buffer.from(body))]);
}

/** Returns the message of an ErrorResponse. */
function parseError(body: Buffer): string {
  return /\0M([^\0]*)/.exec(body.toString())?.[1] ?? 'an error';
}

function parseResults(output: Buffer): readonly Rows[] {
  const results: Rows[] = [];
  const rows: (readonly string[])[] = [];
  for (const { type, body } of new FrameReader().frames(output)) {
    const fields = new FieldReader(body);
    if (type === 'E') throw unreadable(parseError(body));
    if (type === 'D') rows.push(fields.list(() => String(fields.value())));
    if (type === 'C') results.push(rows.splice(0));
  }
  return results;
}

function unreadable(why: string): DsysError {
  return new DsysError({
    code: 'not-simulated',
    message: `dsys cannot read what the requests have written: ${why}`,
    hint: 'create databases and tables in the setup of postgres, and test with less data',
  });
}
