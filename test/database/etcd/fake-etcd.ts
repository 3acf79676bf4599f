// An etcd server that answers as a test wants, to show what the client makes of it.

import {
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type sendUnaryData,
  status,
} from '@grpc/grpc-js';
import {
  AuthenticateResponse,
  AuthService,
  ClusterService,
  HashKVResponse,
  KVService,
  LeaseGrantResponse,
  LeaseLeasesResponse,
  LeaseRevokeResponse,
  LeaseService,
  LeaseTimeToLiveResponse,
  MaintenanceService,
  MemberListResponse,
  RangeResponse,
  ResponseHeader,
  StatusResponse,
  TxnResponse,
  type WatchRequest,
  WatchResponse,
  WatchService,
} from '../../../src/database/etcd/rpc.ts';

/** `null`: it is executed, but there is no response. A text: the error that etcd reports. */
type Reply = 'ok' | string | null;
type WatchStream = ServerDuplexStream<WatchRequest, WatchResponse>;

export class FakeEtcd {
  readonly #server = new Server();
  readonly #replies = new Map<string, Reply[]>();
  readonly #held = new Map<string, Promise<void>>();
  version = '3.5.0';
  clusterId = 0xabcn;
  memberId = 1n;
  revision = 7n;
  members = MemberListResponse.create().members;
  range = RangeResponse.create();
  /** The response to every transaction. */
  txn = TxnResponse.fromPartial({ succeeded: true });
  /** The requests that arrived: `txn`, `range`, … Every new connection begins with `status`. */
  readonly received: string[] = [];
  readonly tokens: string[] = [];
  /** What watches send, and how this server answers. */
  readonly watched: WatchRequest['requestUnion'][] = [];
  onWatch: (request: WatchRequest['requestUnion'], stream: WatchStream) => void = () => undefined;

  /** What the next requests of this kind get in turn. The last reply stays. */
  on(name: string, ...replies: Reply[]): void {
    this.#replies.set(name, replies);
  }

  /** Requests of this kind wait until the returned function is called. */
  hold(name: string): () => void {
    let release: (() => void) | undefined;
    this.#held.set(name, new Promise((resolve) => (release = resolve)));
    return () => release?.();
  }

  /** `port` 0: any. */
  async listen(port = 0): Promise<string> {
    this.#server.addService(KVService, {
      range: this.#response('range', () => this.range),
      txn: this.#response('txn', () => this.txn),
    });
    this.#server.addService(WatchService, {
      watch: (stream: WatchStream) => {
        this.received.push('watch');
        stream.on('error', () => undefined);
        stream.on('end', () => stream.end());
        stream.on('data', ({ requestUnion }: WatchRequest) => {
          this.watched.push(requestUnion);
          this.onWatch(requestUnion, stream);
        });
      },
    });
    this.#server.addService(LeaseService, {
      leaseGrant: this.#response('grant', () => LeaseGrantResponse.create()),
      leaseRevoke: this.#response('revoke', () => LeaseRevokeResponse.create()),
      leaseTimeToLive: this.#response('ttl', () => LeaseTimeToLiveResponse.create()),
      leaseLeases: this.#response('leases', () => LeaseLeasesResponse.create()),
      leaseKeepAlive: () => undefined,
    });
    this.#server.addService(ClusterService, {
      memberList: this.#response('memberList', () =>
        MemberListResponse.fromPartial({ members: this.members }),
      ),
    });
    this.#server.addService(MaintenanceService, {
      status: this.#response('status', () => StatusResponse.fromPartial({ version: this.version })),
      hashKv: this.#response('hashKv', () => HashKVResponse.create()),
    });
    this.#server.addService(AuthService, {
      authenticate: this.#response('login', () =>
        AuthenticateResponse.fromPartial({ token: `token${this.received.length}` }),
      ),
    });
    const credentials = ServerCredentials.createInsecure();
    const bound = await new Promise<number>((resolve, reject) => {
      this.#server.bindAsync(`127.0.0.1:${port}`, credentials, (error, found) =>
        error === null ? resolve(found) : reject(error),
      );
    });
    return `127.0.0.1:${bound}`;
  }

  stop(): void {
    this.#server.forceShutdown();
  }

  /** As in the responses of etcd. */
  header(revision = this.revision): ResponseHeader {
    const { clusterId, memberId } = this;
    return ResponseHeader.fromPartial({ clusterId, memberId, revision });
  }

  /** A part of a watch, for the handler `onWatch`. */
  changes(response: Parameters<typeof WatchResponse.fromPartial>[0], revision?: bigint) {
    return WatchResponse.fromPartial({ header: this.header(revision), ...response });
  }

  #response<Response extends { header?: ResponseHeader | undefined }>(
    name: string,
    response: () => Response,
  ) {
    return async (
      { metadata }: ServerUnaryCall<unknown, Response>,
      done: sendUnaryData<Response>,
    ) => {
      this.received.push(name);
      this.tokens.push(...metadata.get('token').map(String));
      const replies = this.#replies.get(name) ?? ['ok'];
      const reply = replies.length > 1 ? replies.shift() : replies[0];
      if (this.#held.has(name)) await this.#held.get(name);
      if (reply === 'ok') done(null, { ...response(), header: this.header() });
      else if (typeof reply === 'string')
        done({ code: status.UNAVAILABLE, details: `etcdserver: ${reply}` });
    };
  }
}
