// Sends calls to the servers of one etcd cluster, and to another server where that is safe.
//
//   a change, on a new connection               first ask which cluster answers there
//   not sent, or refused for lack of a leader   ask again until the time is over
//   no server can be reached                    fail after a short time
//   a read without a response                   ask another server
//   a write without a response                  its outcome is unknown

import { type LogIndex, logIndex, type NodeId, nodeId } from '../../core/model/ids.ts';
import { DsysError } from '../../foundation/errors.ts';
import { clearTimeout, monotonicMs, setTimeout } from '../../foundation/real-time.ts';
import type { Call } from '../client/dispatch/call.ts';
import type { EtcdAccess } from './address.ts';
import {
  AuthenticateRequest,
  AuthService,
  ClusterService,
  KVService,
  LeaseService,
  MaintenanceService,
  type ResponseHeader,
  StatusRequest,
  WatchRequest,
  WatchService,
} from './rpc.ts';
import { type Method, RpcConnection, RpcError, type Stream } from './rpc-connection.ts';
import { failureOf, isFull } from './rpc-failures.ts';

/** How long to wait for a server, which may be paused, before trying another. Doubles with each timeout. */
const attemptTimeoutMs = 500;
/** The pause after all servers have been tried once. */
const retryMs = 50;
/**
 * A call is not repeated with less time left than this. The refusal of a write might not arrive before the
 * deadline, and its outcome would then be unknown.
 */
const responseMsMin = 50;
/** How long to keep trying while all servers refuse connections. */
const failoverMs = 1500;

export interface EtcdMember {
  readonly node: string;
  /** `host:port` */
  readonly server: string;
  /** The member's other addresses. Which of them are reachable depends on where the client is. */
  readonly others?: readonly string[];
}

/** An operation of the library. Its requests may still be running after it has ended. */
export interface EtcdCall extends Call {
  /**
   * True once the call has ended for its caller. No write may be sent after that, because the caller may have
   * been told that the call had no effect.
   */
  hasEnded: boolean;
  /** The newest revision that was known before the last write was sent. */
  revisionBefore: LogIndex;
  /** The number of attempts that got no response. */
  unanswered: number;
  /** True once a server has asked for a login. */
  isChallenged?: boolean;
}

export interface SendOptions {
  /** An attempt without a response may have changed something. */
  readonly isWrite?: boolean;
  /** The server answers from its own state, even without a leader. */
  readonly isLocal?: boolean;
  /** The method is a stream, of which only the first response matters. */
  readonly isStream?: boolean;
  /** The caller can do without a response, so there is only one attempt. */
  readonly isOptional?: boolean;
}

/** A response whose header identifies the cluster that it comes from. */
interface Signed {
  readonly header?: ResponseHeader | undefined;
}

/** One address of a member. */
interface Server {
  readonly node: NodeId;
  readonly connection: RpcConnection;
  readonly greeting: SharedWork<void>;
  /** The server's etcd version; empty before the first response. */
  version: string;
}

export class Servers {
  readonly #login: Login;
  readonly #servers: readonly Server[];
  /** The server that is asked first. Changes when it fails. */
  #turn = 0;
  #clusterId: string | null;
  /** The newest revision that any server has reported. */
  #revision = logIndex(0);

  /** `members` must not be empty. If `clusterId` is null, it is taken from the first response. */
  constructor(
    { tls, login }: EtcdAccess,
    members: readonly EtcdMember[],
    clusterId: string | null = null,
  ) {
    this.#login = new Login(login);
    this.#clusterId = clusterId;
    const others = members.flatMap(({ node, others: more = [] }) =>
      more.map((server) => ({ node, server })),
    );
    this.#servers = [...members, ...others].map(({ node, server }) => {
      const connection = new RpcConnection(server, tls);
      return { node: nodeId(node), connection, greeting: new SharedWork(), version: '' };
    });
  }

  get nodes(): readonly NodeId[] {
    return [...new Set(this.#servers.map(({ node }) => node))];
  }

  /** In hexadecimal, as etcdctl shows it. null: no server has answered yet. */
  get clusterId(): string | null {
    return this.#clusterId;
  }

  get isLoggedIn(): boolean {
    return this.#login.token !== null;
  }

  async ask<Request, Response extends Signed>(
    call: EtcdCall,
    [method, request]: readonly [Method<Request, Response>, Request],
    how: SendOptions = {},
  ): Promise<{ readonly response: Response; readonly via: NodeId }> {
    return this.#anywhere(call, how, async (server) => {
      const response = await this.#send(server, { call, method, request, how });
      return { response, via: server.node };
    });
  }

  /** Opens a stream to the preferred server, and also returns that server's version. */
  async open<Request, Response extends Signed>(
    call: EtcdCall,
    method: Method<Request, Response>,
    events: { onResponse(response: Response): void; onEnd(error: unknown): void },
  ): Promise<{ readonly stream: Stream<Request>; readonly version: string }> {
    return this.#anywhere(call, {}, async (server) => {
      const isKnown = server.connection.isRecognized && server.version !== '';
      const token = await this.#greet(server, call, isKnown);
      const stream = server.connection.open(method, token, {
        ...events,
        onEnd: (error) => events.onEnd(this.#failureOf(error, call, server)),
      });
      return { stream, version: server.version };
    });
  }

  close(): void {
    for (const { connection } of this.#servers) connection.close();
  }

  /** Repeats the work, with this or other servers, as long as that is safe and may help. */
  async #anywhere<Result>(
    call: EtcdCall,
    how: SendOptions,
    work: (server: Server) => Promise<Result>,
  ): Promise<Result> {
    let said: unknown = null;
    let hasLoggedIn = false;
    const unusable = new Set<Server>();
    for (;;) {
      const server = this.#choose(call);
      try {
        return await work(server);
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        if (isUnusable(error)) unusable.add(server);
        else unusable.delete(server);
        const isChallenge: boolean = this.#isChallenge(error, hasLoggedIn);
        hasLoggedIn ||= isChallenge;
        call.isChallenged ||= isChallenge;
        const mayRepeat =
          this.#mayRepeat(error, call, how) || (isChallenge && !how.isOptional && !call.hasEnded);
        const isOver = !mayRepeat || this.#isOutOfTime(call, unusable);
        // If the time ends during the login, the user lacks no password.
        const failure = isChallenge
          ? failureOf(notInTime, call, server.node)
          : this.#failureOf(error, call, server);
        // Prefer an earlier refusal as the error, because it explains more than the silence of another
        // server.
        const isOneOf = (...kinds: RpcError['kind'][]) => kinds.includes(error.kind);
        if (isOver) throw isOneOf('unreachable', 'silent') ? (said ?? failure) : failure;
        if (isOneOf('refused', 'foreign')) said = failure;
        if (isOneOf('silent', 'lost')) call.unanswered += 1;
        const pauseMs = this.#pauseMs(call);
        call.tries += 1;
        if (pauseMs > 0) await new Promise((resolve) => setTimeout(resolve, pauseMs));
      }
    }
  }

  /** The pause between the current attempt and the next one. */
  #pauseMs(call: Call): number {
    return (call.tries + 1) % this.#candidates(call).length === 0 ? retryMs : 0;
  }

  /** A call gets its whole timeout while any server is usable, because that server may find a leader. */
  #isOutOfTime(call: Call, unusable: ReadonlySet<Server>): boolean {
    if (leftMsOf(call) <= this.#pauseMs(call) + responseMsMin) return true;
    const hasNoServer = unusable.size === this.#candidates(call).length;
    return hasNoServer && monotonicMs() - call.startedAt >= failoverMs;
  }

  /** The servers that this call may be sent to. */
  #candidates({ via }: Call): readonly Server[] {
    if (via === null) return this.#servers;
    const named = this.#servers.filter(({ node }) => node === via);
    return named.length > 0 ? named : this.#servers;
  }

  #choose(call: Call): Server {
    const candidates = this.#candidates(call);
    const turn = candidates === this.#servers ? this.#turn : call.tries;
    const server = candidates[turn % candidates.length];
    if (server !== undefined) return server;
    throw new DsysError({ code: 'not-running', message: 'the etcd cluster has no members' });
  }

  /** How long the call waits for one server. */
  #timeoutFor(call: EtcdCall): number {
    const leftMs = leftMsOf(call);
    if (this.#candidates(call).length === 1) return leftMs;
    return Math.min(attemptTimeoutMs * 2 ** call.unanswered, leftMs);
  }

  async #send<Request, Response extends Signed>(
    server: Server,
    attempt: {
      call: EtcdCall;
      method: Method<Request, Response>;
      request: Request;
      how: SendOptions;
    },
  ): Promise<Response> {
    const { call, method, request, how } = attempt;
    const { connection } = server;
    // Verify the server first if the request writes or logs in: credentials must not go to another cluster.
    const isHarmless = readOnly.includes(method.path) && !this.#login.hasUser;
    const token = isHarmless ? null : await this.#greet(server, call);
    const timeoutMs = how.isWrite ? leftMsOf(call) : this.#timeoutFor(call);
    const limits = { timeoutMs, token, needsLeader: !how.isLocal };
    if (how.isWrite && call.hasEnded) throw new RpcError('unreachable', 'the operation has ended');
    if (how.isWrite) {
      call.unresolved += 1;
      call.revisionBefore = this.#revision;
    }
    try {
      const response = how.isStream
        ? await connection.exchange(method, request, limits)
        : await connection.call(method, request, limits);
      this.#expectOwn(response);
      connection.recognize();
      if (how.isWrite) call.unresolved -= 1;
      return response;
    } catch (error) {
      if (how.isWrite && hasNoEffect(error)) call.unresolved -= 1;
      if (isAboutToken(error)) this.#login.forget(token);
      throw error;
    }
  }

  /**
   * Checks that the server on a new connection belongs to this cluster, since another cluster may use the
   * address now. This must precede any change. Returns the token of the login.
   */
  async #greet(
    server: Server,
    call: EtcdCall,
    isKnown = server.connection.isRecognized,
  ): Promise<string | null> {
    const { connection, greeting } = server;
    if (!isKnown) {
      const waitMs = this.#timeoutFor(call);
      await greeting.join(() => this.#identify(server, waitMs), waitMs);
    }
    if (this.#login.isOnDemand && !call.isChallenged) return this.#login.token;
    return this.#login.tokenFrom(connection, leftMsOf(call));
  }

  async #identify(server: Server, timeoutMs: number): Promise<void> {
    const { connection } = server;
    const limits = (token: string | null) => ({ timeoutMs, token, needsLeader: false });
    const askStatus = (token: string | null) =>
      connection.call(MaintenanceService.status, StatusRequest.create(), limits(token));
    try {
      const response = await askStatus(null).catch(async (error: unknown) => {
        if (!isDenied(error) && !(isAboutToken(error) && this.#login.hasUser)) throw error;
        // Newer servers show their status only after a login, but the password must not go to the wrong
        // cluster. So first request a watch: even its refusal contains the cluster id.
        this.#expectOwn(await connection.exchange(WatchService.watch, anyWatch, limits(null)));
        const token = await this.#login.tokenFrom(connection, timeoutMs);
        return askStatus(token).catch((cause: unknown) => {
          if (isDenied(cause)) return { version: firstVersionWithRootStatus, header: undefined };
          if (isAboutToken(cause)) this.#login.forget(token);
          throw cause;
        });
      });
      this.#expectOwn(response);
      expectSupported(response.version);
      server.version = response.version;
      connection.recognize();
    } catch (error) {
      throw notSent(error);
    }
  }

  #expectOwn({ header }: Signed): void {
    if (header === undefined) return;
    const id = header.clusterId.toString(16);
    this.#clusterId ??= id;
    if (id === this.#clusterId) {
      this.#revision = logIndex(Math.max(this.#revision, Number(header.revision)));
      return;
    }
    const message = `belongs to another etcd cluster (${id}, not ${this.#clusterId})`;
    throw new RpcError('foreign', message);
  }

  #mayRepeat(error: RpcError, call: EtcdCall, { isWrite, isOptional }: SendOptions): boolean {
    if (isOptional || call.hasEnded) return false;
    switch (error.kind) {
      case 'unreachable':
      case 'foreign':
      case 'silent':
        return true;
      case 'lost':
        return !isWrite;
      case 'oversized':
        return false;
      case 'refused':
        if (isForVoters(error)) return this.#candidates(call).length > 1;
        return /^no leader|auth store/.test(error.message);
    }
  }

  /** Would a login help? Without one, a client certificate may name a user who lacks the permission. */
  #isChallenge(error: RpcError, hasLoggedIn: boolean): boolean {
    if (isAboutToken(error)) return this.#login.hasUser;
    return isDenied(error) && this.#login.isOnDemand && !hasLoggedIn;
  }

  /** Converts an error for the caller. Unless the server is healthy, later requests go to another one. */
  #failureOf(error: unknown, call: EtcdCall, server: Server): unknown {
    if (!(error instanceof RpcError)) return error;
    const { kind, message } = error;
    const isHealthy =
      kind === 'oversized' || (kind === 'refused' && !/leader|learner/.test(message));
    const next = this.#servers[this.#turn % this.#servers.length];
    if (!isHealthy && next === server) this.#turn += 1;
    const { server: address } = server.connection;
    return failureOf(
      error,
      call,
      server.node === address ? address : `${server.node} (${address})`,
    );
  }
}

/** These methods change nothing, so it is enough to verify the cluster in their response. */
const readOnly: readonly string[] = [
  KVService.range,
  ClusterService.memberList,
  LeaseService.leaseTimeToLive,
  MaintenanceService.status,
  MaintenanceService.hashKv,
].map(({ path }) => path);

const notInTime = new RpcError('silent', 'no response in time');

const anyWatch = WatchRequest.fromPartial({
  requestUnion: { $case: 'createRequest', value: { key: Buffer.of(0) } },
});

/**
 * The etcd version to assume if a server shows its status, and thus its version, only to root. Every release
 * with that restriction has at least the features of 3.4.42.
 */
const firstVersionWithRootStatus = '3.4.42';

function isDenied(error: unknown): boolean {
  return (
    error instanceof RpcError &&
    error.kind === 'refused' &&
    /^(permission denied|user name not found)/.test(error.message)
  );
}

function leftMsOf({ deadline }: Call): number {
  return Math.max(1, deadline - monotonicMs());
}

/** Was the write certainly not executed? */
function hasNoEffect(error: unknown): boolean {
  if (!(error instanceof RpcError) || error.kind === 'lost' || error.kind === 'oversized')
    return false;
  return !isFull(error.message);
}

/** True if the token has expired, or if the users have changed since the login. */
function isAboutToken(error: unknown): boolean {
  const stale = /auth token|revision of auth store|user name is empty/;
  return error instanceof RpcError && error.kind === 'refused' && stale.test(error.message);
}

/** True if the server could not serve the request even if the cluster had a leader. */
function isUnusable(error: RpcError): boolean {
  return error.kind === 'unreachable' || error.kind === 'foreign' || isForVoters(error);
}

/** True if the request was refused because the server is a learner, which serves only a few requests. */
function isForVoters({ message }: RpcError): boolean {
  return /not supported for learner/.test(message);
}

/** Throws `protocol-mismatch` for versions of etcd that lack what dsys needs. */
export function expectSupported(version: string): void {
  const [major = 0, minor = 0] = version.split('.').map(Number);
  if (major > 3 || (major === 3 && minor >= 4)) return;
  throw new DsysError({
    code: 'protocol-mismatch',
    message: `the server runs etcd ${version}, which is too old`,
    hint: 'dsys needs etcd 3.4 or newer',
  });
}

/** The timeout of a login. It is long because etcd checks passwords slowly on purpose. */
const loginMs = 5000;

/**
 * The login of a client. Its token is valid at all servers of the cluster, until it expires or somebody
 * changes the users.
 */
class Login {
  readonly #credentials: EtcdAccess['login'];
  readonly #logins = new WeakMap<RpcConnection, SharedWork<string>>();
  #token: string | null = null;

  constructor(credentials: EtcdAccess['login']) {
    this.#credentials = credentials;
  }

  /** null: not logged in, or the client has no user. */
  get token(): string | null {
    return this.#token;
  }

  get isOnDemand(): boolean {
    return this.#credentials?.isOnDemand ?? false;
  }

  get hasUser(): boolean {
    return this.#credentials !== null;
  }

  /** Logs in at this server if there is no token. */
  async tokenFrom(connection: RpcConnection, timeoutMs: number): Promise<string | null> {
    const credentials = this.#credentials;
    if (credentials === null || this.#token !== null) return this.#token;
    const login = this.#logins.get(connection) ?? new SharedWork();
    this.#logins.set(connection, login);
    return login.join(() => this.#logIn(connection, credentials), timeoutMs);
  }

  /**
   * Discards a stale token, so that the next request logs in again. Does nothing if it was already
   * replaced.
   */
  forget(token: string | null): void {
    if (token === this.#token) this.#token = null;
  }

  async #logIn(
    connection: RpcConnection,
    credentials: NonNullable<EtcdAccess['login']>,
  ): Promise<string> {
    const limits = { timeoutMs: loginMs, token: null, needsLeader: true };
    const request = AuthenticateRequest.create(credentials);
    try {
      const { token } = await connection.call(AuthService.authenticate, request, limits);
      this.#token = token;
      return token;
    } catch (error) {
      throw notSent(error);
    }
  }
}

/**
 * Converts the error of a preparatory step, such as a login, from `lost` to `silent`. The actual request was
 * never sent, so its outcome must not be reported as unknown.
 */
function notSent(error: unknown): unknown {
  const isLost = error instanceof RpcError && error.kind === 'lost';
  return isLost ? new RpcError('silent', error.message) : error;
}

/** Work that is done once for everybody who needs it at the same time, such as a login. */
class SharedWork<Value> {
  #running: Promise<Value> | null = null;

  /** Starts the work, or joins it if it is running. The work continues even if this caller times out. */
  async join(begin: () => Promise<Value>, timeoutMs: number): Promise<Value> {
    this.#running ??= begin().finally(() => {
      this.#running = null;
    });
    const running = this.#running;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(notInTime), timeoutMs);
      running.then(resolve, reject).finally(() => clearTimeout(timer));
    });
  }
}
