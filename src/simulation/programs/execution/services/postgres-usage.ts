// Notices, in the run without faults, that a service never gets to use PostgreSQL. A service with a wrong
// port, address or table fails every request. A test that tolerates failed requests because of the faults
// would then pass without testing anything.

import { handshake, type Message } from '../../../../verification/protocols/message.ts';
import type { Step } from '../../../../verification/trace/steps.ts';
import { port } from '../../../postgres/variables.ts';
import type { UsageObserver, UsageProblem } from './service.ts';

/** These succeed even if the database has no tables. */
const preliminary =
  /^(BEGIN|COMMIT|ROLLBACK|SET|SHOW|SELECT|Sync|prepare|SELECT (pg_type|version))$/;
/** The SQLSTATEs for an unknown user, database, schema, table or column, and for other invalid statements. */
const misconfiguration = /^(28|3D|3F|42)/;
const requestHint = 'correct the request or the service; if this is intended, pass faults: []';

export class PostgresUsage implements UsageObserver {
  readonly #host: string;
  #hasStatements = false;
  /** The programs for which the database has done real work. */
  readonly #served = new Set<string>();
  /** The programs that have used the database since the test's latest request to them. */
  readonly #activeSinceRequest = new Set<string>();
  /** For each program, its first problem with the database. */
  readonly #problems = new Map<string, UsageProblem>();
  /** A problem with the database that has made a program respond with a server error. */
  #failedRequest: UsageProblem | null = null;
  /** For each address that the test has called: what has gone wrong, or null once a call has worked. */
  readonly #calls = new Map<string, string | null>();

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
    if (event.kind === 'message' && event.message.connection !== undefined)
      this.#onSql(who, event.message);
    else if (event.kind === 'message' && who === 'test') this.#onCall(event.message);
    else if (
      event.kind === 'network-failure' &&
      who === 'test' &&
      event.failure.during === 'connect'
    ) {
      const { peer, code, boundTo } = event.failure;
      const why = boundTo === undefined ? '' : `, because it listens only on ${boundTo}`;
      this.#onCallFailed(peer, `${code}${why}`);
    }
  }

  findProblem(hasFaults: boolean): UsageProblem | null {
    // The test sees its own errors, and may provoke them on purpose.
    const [, unserved] =
      [...this.#problems].find(([name]) => name !== 'test' && !this.#served.has(name)) ?? [];
    // Without faults, a test has no reason to tolerate failed requests, so it will report them itself.
    const problem = unserved ?? (hasFaults ? (this.#failedRequest ?? this.#failedCalls()) : null);
    if (problem !== null || this.#hasStatements) return problem;
    return {
      message: 'nothing sent a statement to PostgreSQL in the run without faults',
      hint: 'wait for the service with finished(), make it read DATABASE_URL, or leave out the option',
    };
  }

  #onSql(program: string, { role, name, error }: Message): void {
    this.#hasStatements ||= name !== handshake;
    this.#activeSinceRequest.add(program);
    if (role !== 'response') return;
    const hint = 'correct the statement, or create what it needs in the setup of postgres';
    if (error && misconfiguration.test(error.code))
      this.#addProblem(program, `it gets ${error.text}`, hint);
    else if (name !== handshake && !preliminary.test(name)) this.#served.add(program);
  }

  #onCall({ role, name, text, peer, result = '' }: Message): void {
    const program = peer.replace(/:\d+$/, '');
    const isHttp = name.includes(' /');
    if (!isHttp) this.#calls.set(peer, null);
    if (isHttp && role === 'request') this.#activeSinceRequest.delete(program);
    if (!isHttp || role !== 'response') return;
    const isServerError = result.startsWith('5');
    // A 404 for which the program has not asked the database means that it has no such route.
    if (isServerError || (result === '404' && !this.#activeSinceRequest.has(program)))
      this.#onCallFailed(peer, `${text} → ${result}`);
    else this.#calls.set(peer, null);
    if (isServerError) this.#failedRequest ??= this.#problems.get(program) ?? null;
    // The program has expected the error, such as a missing table, or has got over it.
    else if (result === '404' || this.#served.has(program)) this.#problems.delete(program);
  }

  #onCallFailed(peer: string, why: string): void {
    if (!this.#calls.has(peer)) this.#calls.set(peer, why);
  }

  #failedCalls(): UsageProblem | null {
    const [peer, why] = [...this.#calls].find(([, each]) => each !== null) ?? [];
    if (peer === undefined) return null;
    const message = `every call of the test to ${peer} fails, even without faults: ${why}`;
    const isRefused = why?.startsWith('ECONNREFUSED');
    const portHint =
      'check the port, and wait for a service that starts slowly with await finished()';
    return { message, hint: isRefused ? portHint : requestHint };
  }

  #addProblem(program: string, why: string, hint: string): void {
    const message = `${program} cannot use PostgreSQL, even without faults: ${why}`;
    if (!this.#problems.has(program)) this.#problems.set(program, { message, hint });
  }
}
