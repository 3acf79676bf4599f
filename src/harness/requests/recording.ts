// Runs the happy path against a service that has just started, and records each request with the state before
// it. A request is held until the work of the previous one has ended, so their writes do not mix.

import { assertUnixLineEnds } from '../../cluster/processes/line-ends.ts';
import { isMonitored, killProcess } from '../../cluster/processes/node-process.ts';
import { dataDirectory } from '../../cluster/processes/open-directory.ts';
import { ownPorts } from '../../cluster/processes/proxy-process.ts';
import { errorLines, exitOf, outputOf } from '../../cluster/processes/server-exit.ts';
import { fill, host } from '../../cluster/services/placeholders.ts';
import { nodePaths } from '../../foundation/home/home.ts';
import { wallMs } from '../../foundation/real-time.ts';
import { timeOf } from '../../foundation/units.ts';
import type { CommandLine } from '../../foundation/wire/server-facts.ts';
import { listWords } from '../../verification/postgres/named-tables.ts';
import type { Message } from '../../verification/protocols/message.ts';
import type { RequestsSettings } from '../../verification/requests/options.ts';
import type { Trial } from '../../verification/requests/plans/trial.ts';
import type { Exclusion } from '../../verification/requests/report/exclusions.ts';
import type { SendableRequest } from '../../verification/requests/runs/attempts.ts';
import {
  describeReply,
  describeRequest,
  matchesAny,
} from '../../verification/requests/runs/http-exchange.ts';
import { decompressBody, type Reply } from '../../verification/requests/runs/http-message.ts';
import type { PathRequest, TimedWrite } from '../../verification/requests/runs/observations.ts';
import { limits, pathTuning } from '../../verification/requests/tuning.ts';
import { clientAddress, launchOf } from '../servers/endpoints.ts';
import { throughProxy } from '../servers/launcher/launcher.ts';
import { spawnServer } from '../servers/server-program.ts';
import type { DatabaseState } from './database.ts';
import type { HeldRequest } from './http-proxy.ts';
import type { Copies, LiveService, ServiceState } from './live-service.ts';
import { leastPatience, type Patience } from './traffic.ts';
import { liveTuning } from './tuning.ts';

export interface PathSettings {
  readonly command: CommandLine;
  readonly options: RequestsSettings;
  /** The longest that a response may take. */
  readonly timeMs: number;
  /** For the temporary files of the path, which is killed before it can delete them. */
  readonly scratch: string;
}

export interface RecordingSettings extends PathSettings {
  /** What happens to a request that the path sends to the application's own port. */
  readonly bypass: 'redirected' | 'noticed' | 'ignored';
  /** How to wait for the work of each request, if that is known by now. */
  readonly patience: ReadonlyMap<string, Patience>;
}

/** The copies and the names of the databases before a request. */
type Before = Copies & Pick<DatabaseState, 'names'>;

interface Recorded {
  readonly seen: PathRequest;
  readonly request: SendableRequest;
  readonly before: Before;
  /** These are times of day. */
  readonly sentMs: number;
  endedMs: number;
  /** The names of the queries of the service's tables that have come while it ran. */
  readonly reads: Set<string>;
  /** The statements that have come since its batch was sent, until the next one. */
  readonly statements: Set<string>;
}

/** The directory for the log of the path. No node can have this name. */
const pathName = 'happy.path';
const { togetherMs, holdMsMax } = liveTuning;

export class Recording {
  /** Why the path has failed, or null. */
  failure: string | null = null;
  hasFailedByItself = false;
  /** The times of day of the path. */
  beganMs = 0;
  endedMs = 0;
  readonly #service: LiveService;
  readonly #settings: RecordingSettings;
  readonly #known: readonly PathRequest[];
  readonly #all: Recorded[] = [];
  readonly #counts = new Map<string, number>();
  readonly #exclusions: Exclusion[] = [];
  /** For each bypass, the number of requests before it. */
  readonly #bypasses: number[] = [];
  /** The effects that are no part of the state, such as calls and mails. */
  #others: readonly TimedWrite[] = [];
  #knowsPort = false;
  /** The service's count of statements when it had finished the work of all requests so far. */
  #settledCount = Number.POSITIVE_INFINITY;
  #state: DatabaseState = { names: [], writes: [], sequences: new Map() };

  /** `known` are the requests of the survey, whose ids the same requests get here. */
  constructor(service: LiveService, settings: RecordingSettings, known: readonly PathRequest[]) {
    this.#known = known;
    this.#service = service;
    this.#settings = settings;
  }

  get requests(): readonly PathRequest[] {
    return this.#all.map(({ seen }) => seen);
  }

  /** The ids of the tested requests next to which the path has bypassed the proxy. */
  get bypassed(): readonly string[] {
    return this.#bypasses.flatMap((at) => {
      const nearest = [...this.requests.slice(0, at).reverse(), ...this.requests.slice(at)];
      const isTested = ({ id, method, outcome, writes }: PathRequest) =>
        id !== '' && outcome?.isSuccess && (method !== 'GET' || writes.length > 0);
      return nearest.find(isTested)?.id ?? [];
    });
  }

  find(id: string): Recorded | undefined {
    return this.#all.find(({ seen }) => seen.id === id);
  }

  /** With `wanted`, the path ends as soon as it has sent all requests with these ids. */
  async record(wanted?: readonly string[]): Promise<void> {
    const { cluster, http, database, mocks } = this.#service;
    const waiting: HeldRequest[] = [];
    http.onRequest = (held) => waiting.push(held);
    this.#service.observer = (message) => this.#onMessage(message);
    this.beganMs = wallMs();
    const path = await spawnServer(cluster.paths, pathName, this.#createLaunch(), async () => {});
    try {
      await this.#forwardAll(waiting, () => !isMonitored(path), wanted);
    } finally {
      this.endedMs = wallMs();
      await killProcess(path);
      http.onRequest = null;
      this.#service.observer = null;
    }
    await this.#readLog();
    this.#state = await database.getState();
    this.#others = (await mocks.effects.take()).writes;
    for (const { seen, sentMs, endedMs, statements } of this.#all) {
      const onlyReads = this.#all.every(
        (each) => each.sentMs !== sentMs || each.seen.method === 'GET',
      );
      const untilMs = Math.min(endedMs + pathTuning.trailingMs, this.#findNextMs(sentMs));
      seen.writes = seen.method !== 'GET' || onlyReads ? this.#listEffects(sentMs, untilMs) : [];
      seen.words = listWords(statements);
      seen.exclusions = this.#exclusions;
    }
  }

  /** Adds the effects that have followed the end of the path. */
  addLateEffects(writes: readonly TimedWrite[]): void {
    this.#others = [...this.#others, ...writes];
  }

  /** Returns the effects of a request, unless others were running with it. */
  listEffectsOf(id: string, until: 'response' | 'next request'): readonly TimedWrite[] {
    const own = this.find(id);
    const overlaps = (each: Recorded) =>
      each !== own && each.sentMs <= Number(own?.endedMs) && each.endedMs >= Number(own?.sentMs);
    if (own === undefined || this.#all.some(overlaps)) return [];
    const untilMs = until === 'response' ? own.endedMs + 1 : this.#findNextMs(own.sentMs);
    return this.#listEffects(own.sentMs, untilMs);
  }

  /** Returns the time of the last write that differs from the other recording, and so may store a time. */
  findLastVariableMs(other: Recording): number {
    const identify = ({ table, after }: TimedWrite) => JSON.stringify([table, after]);
    const fixed = new Set(other.#state.writes.map(identify));
    return this.#state.writes.findLast((write) => !fixed.has(identify(write)))?.atMs ?? 0;
  }

  async #readLog(): Promise<void> {
    const { exclusions } = await this.#service.database.read('the path', this.#all.length || 1);
    this.#exclusions.push(...exclusions);
  }

  #listEffects(fromMs: number, untilMs: number): readonly TimedWrite[] {
    return this.#listWrites(fromMs, untilMs, [...this.#state.writes, ...this.#others]);
  }

  #listWrites(fromMs: number, untilMs: number, all = this.#state.writes): readonly TimedWrite[] {
    return all.filter(({ atMs }) => atMs >= fromMs && atMs < untilMs);
  }

  /** Returns the state in which a trial begins. A request that it moves has not been sent in that state. */
  findState({ at, moved, order }: Trial): ServiceState {
    const ids = [at, ...order.filter((id) => id !== moved)];
    const { sentMs, before } = this.#all.find(({ seen }) => ids.includes(seen.id)) as Recorded;
    const movedMs = (moved && this.find(moved)?.sentMs) || sentMs;
    const writes = [
      ...this.#listWrites(0, Math.min(movedMs, sentMs)),
      ...this.#listWrites(this.#findNextMs(movedMs), sentMs),
    ];
    return { ...this.#state, ...before, writes };
  }

  #onMessage(message: Message): null {
    const { role, name, isRead, sql } = message;
    const last = this.#all.at(-1);
    if (role !== 'request' || sql === undefined || this.#service.traffic.isRoutine(message))
      return null;
    last?.statements.add(sql);
    // Drivers query the catalog for each new connection, and ORMs when they first use a table.
    if (isRead && /^SELECT (?!pg_)/.test(name) && last?.seen.outcome === null) last.reads.add(name);
    return null;
  }

  #findNextMs(afterMs: number): number {
    return this.#all.find(({ sentMs }) => sentMs > afterMs)?.sentMs ?? Number.POSITIVE_INFINITY;
  }

  #createLaunch() {
    const { cluster, entry } = this.#service;
    const dir = dataDirectory(cluster, entry);
    const launch = launchOf(
      cluster,
      this.#settings.command.map((word) => fill(word, { dir })),
    );
    assertUnixLineEnds(launch);
    const own = {
      URL: `http://${clientAddress(cluster, entry)}`,
      DSYS_DIR: dir,
      TMPDIR: this.#settings.scratch,
      no_proxy: [host, launch.env.no_proxy ?? launch.env.NO_PROXY ?? []].flat().join(),
    };
    const isRedirected = this.#settings.bypass === 'redirected';
    const command = isRedirected ? throughProxy(cluster, entry, launch.command) : launch.command;
    return { ...launch, command, env: { ...launch.env, ...own } };
  }

  async #forwardAll(waiting: HeldRequest[], hasEnded: () => boolean, wanted?: readonly string[]) {
    const { database, traffic, limit } = this.#service;
    const running = new Set<Promise<unknown>>();
    let { jobCount } = traffic;
    while (this.failure === null) {
      const hasNews = () =>
        waiting.length > 0 || this.failure !== null || (running.size === 0 && hasEnded());
      const timeoutMs = limit.timeoutMs + (running.size === 0 ? 0 : this.#settings.timeMs);
      if (!(await traffic.waitFor(hasNews, timeoutMs)))
        this.#fail(`has neither ended nor sent a request for ${timeOf(timeoutMs)} (--timeout)`);
      if (traffic.workCount > this.#settledCount) this.#bypasses.push(this.#all.length);
      this.#settledCount = Number.POSITIVE_INFINITY;
      if (waiting.length === 0) return this.#checkExit();
      await this.#service.traffic.sleepUntil(wallMs() + togetherMs);
      // A request that takes longer may be waiting for the next one, as a long poll does.
      const releaseMs = wallMs() + holdMsMax;
      await traffic.waitFor(() => running.size === 0, holdMsMax);
      await traffic.settle({ ...leastPatience, awaitsPolls: true }, releaseMs - wallMs());
      if (traffic.jobCount > jobCount) await this.#awaitJobs(releaseMs);
      jobCount = traffic.jobCount;
      const before = { names: await database.listNames(), ...(await this.#service.takeCopies()) };
      // All changes of the schema in one reading get the time of the last, and so belong to one request.
      if (database.hasNewSchema) await this.#readLog();
      const batch = this.#register(waiting.splice(0), before);
      if (wanted?.every((id) => this.find(id))) return;
      for (const [held, recorded] of batch) {
        const ended = this.#forward(held, recorded).finally(() => running.delete(ended));
        running.add(ended);
      }
    }
  }

  /** A job may pause between its statements. Until a run has shown for how long, it gets the whole time. */
  async #awaitJobs(releaseMs: number): Promise<void> {
    const { patience, options } = this.#settings;
    const known = patience.get(String(this.#all.at(-1)?.seen.id));
    const { applications, traffic } = this.#service;
    const full = { quietMs: options.settleMs, awaitsPolls: true };
    await traffic.settle(
      known ?? full,
      releaseMs - wallMs(),
      async () => !applications.isWorkerBusy(),
    );
  }

  /** Requests that are sent at once arrive in any order, so they are sorted before they get their ids. */
  #register(
    batch: readonly HeldRequest[],
    before: Before,
  ): readonly (readonly [HeldRequest, Recorded])[] {
    const sentMs = wallMs();
    const number = (this.#all.at(-1)?.seen.batch ?? -1) + 1;
    const keyOf = ({ request }: HeldRequest) =>
      [describeRequest(request, '').name, request.target, request.body.subarray(0, 1024)].join(
        '\0',
      );
    const sorted = batch.toSorted((a, b) => keyOf(a).localeCompare(keyOf(b)));
    const statements = new Set<string>();
    return sorted.map((held) => {
      const { request } = held;
      const described = describeRequest(request, '');
      const seen = { ...described, id: this.#identify(described), batch: number };
      const recorded: Recorded = {
        seen,
        request,
        before,
        sentMs,
        endedMs: sentMs,
        reads: new Set(),
        statements,
      };
      this.#all.push(recorded);
      return [held, recorded];
    });
  }

  /** A page may send more or fewer requests in another run, so a request is recognized by its name. */
  #identify(request: PathRequest): string {
    const { method, name } = request;
    if (matchesAny(this.#settings.options.except, request)) return '';
    const unused = this.#known.filter(({ id }) => id !== '' && !this.find(id));
    const known =
      unused.find((each) => each.name === name) ??
      unused.find((each) => matchesAny([each.name], request));
    const count = (this.#counts.get(method) ?? this.#known.length) + 1;
    this.#counts.set(method, count);
    return known?.id ?? `${method} ${count}`;
  }

  async #forward(held: HeldRequest, recorded: Recorded): Promise<void> {
    const { options, timeMs } = this.#settings;
    const { seen, request } = recorded;
    if (seen.id === '') return void (await held.stream());
    const { traffic } = this.#service;
    const { count } = traffic;
    const reply = await request.send(timeMs);
    // The assets of a page cause no work that the next request would have to wait for.
    if (traffic.count > count) traffic.onResponse();
    recorded.endedMs = wallMs();
    seen.outcome = describeReply(request, reply, options);
    // After an abort, the loop that forwards the requests reports it.
    if (this.#settings.bypass === 'noticed')
      await this.#watchForBypass(reply).catch(() => undefined);
    held.respond(reply);
    const both = `${timeOf(timeMs)} (--timeout) and ${limits.messageMiBMax} MiB`;
    if (reply === 'timeout') this.failure = `the limits for a response are ${both}`;
  }

  /**
   * Once a response has told the path the application's own port, each response is held until the background
   * work has ended. Statements that come before the next request are then caused by the path.
   */
  async #watchForBypass(reply: Reply): Promise<void> {
    const { cluster, entry, traffic } = this.#service;
    const port = String(ownPorts(cluster, entry).client);
    if (typeof reply === 'string') return;
    this.#knowsPort ||= reply.bytes.includes(port) || decompressBody(reply).includes(port);
    if (!this.#knowsPort) return;
    await traffic.watch(Math.min(this.#settings.options.settleMs, holdMsMax));
    const isSettled = await traffic.settle({ ...leastPatience, awaitsPolls: true }, holdMsMax);
    if (isSettled && this.requests.every(({ id, outcome }) => id === '' || outcome !== null))
      this.#settledCount = traffic.workCount;
  }

  #checkExit(): void {
    const { exitCode, text } = exitOf(nodePaths(this.#service.cluster.paths, pathName));
    this.hasFailedByItself = exitCode !== 0 && this.failure === null;
    if (exitCode !== 0) this.#fail(text);
  }

  #fail(what: string): void {
    const lines = errorLines(outputOf(nodePaths(this.#service.cluster.paths, pathName)));
    this.failure ??= [`it ${what}`, ...lines].join('\n    ');
  }
}
