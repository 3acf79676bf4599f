// Notices programs that never get to use PostgreSQL. A service with a wrong address responds to every request
// with an error, and a test that tolerates errors because of faults would then pass without testing anything.

import { handshake } from '../../network/protocols/message.ts';
import { port } from '../../postgres/setup.ts';
import type { Step } from '../../trace/steps.ts';
import type { UsageObserver, UsageProblem } from './service.ts';

/** These succeed even if the database has no tables. */
const preliminary =
  /^(BEGIN|COMMIT|ROLLBACK|SET|SHOW|SELECT|Sync|prepare|SELECT (pg_type|version))$/;
/** The SQLSTATEs for an unknown user, database, schema, table or column, and for other invalid statements. */
const misconfiguration = /^(28|3D|3F|42)/;

export class PostgresUsage implements UsageObserver {
  readonly #host: string;
  #hasStatements = false;
  /** The programs for which the database has done real work. */
  readonly #served = new Set<string>();
  /** The first problem of each program. */
  readonly #problems = new Map<string, UsageProblem>();

  constructor(host: string) {
    this.#host = host;
  }

  onConnect(program: string, target: string): void {
    const isDatabase = target.endsWith(`:${port}`) || target.includes('/.s.PGSQL.');
    if (!isDatabase || target === `${this.#host}:${port}`) return;
    const hint = `make it read DATABASE_URL, or give it the host ${this.#host} with { file, env }`;
    this.#addProblem(program, `it connects to ${target}`, hint);
  }

  onStep({ who, event }: Step): void {
    if (event.kind !== 'message' || event.message.connection === undefined) return;
    const { role, name, error } = event.message;
    this.#hasStatements ||= name !== handshake;
    if (role !== 'response') return;
    if (error && misconfiguration.test(error.code))
      this.#addProblem(
        who,
        `it gets ${error.text}`,
        'create what it needs in the setup of postgres',
      );
    else if (name !== handshake && !preliminary.test(name)) this.#served.add(who);
  }

  findProblem(): UsageProblem | null {
    // The test sees its own errors, and may provoke them on purpose.
    const [, problem] =
      [...this.#problems].find(([name]) => name !== 'test' && !this.#served.has(name)) ?? [];
    if (problem !== undefined || this.#hasStatements) return problem ?? null;
    return {
      message: 'nothing has sent a statement to PostgreSQL in the run without faults',
      hint: 'wait for the service with finished(), make it read DATABASE_URL, or leave out the option',
    };
  }

  #addProblem(program: string, why: string, hint: string): void {
    const message = `${program} cannot use PostgreSQL, even without faults: ${why}`;
    if (!this.#problems.has(program)) this.#problems.set(program, { message, hint });
  }
}
