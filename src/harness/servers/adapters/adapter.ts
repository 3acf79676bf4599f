// What a client adapter is: a module of the user that tells dsys how to talk to a server
// (docs/guide/adapters.md). Its types are part of `dsys/testing`.

import type { Balances, ListStep, Transfer } from '../../../verification/workloads/operations.ts';

type Awaitable<Value> = Value | Promise<Value>;

/** The default export of an adapter module: the adapter, or a function that returns it. */
export type AdapterModule<Client> =
  ClientAdapter<Client> | ((context: AdapterContext) => Awaitable<ClientAdapter<Client>>);

export interface AdapterContext {
  /** The settings of the configuration file, with `--set` applied. */
  readonly settings: Readonly<Record<string, string>>;
  /** Loads a driver: from beside the adapter, from the current project, or one that comes with dsys. */
  readonly require: <Driver>(name: string) => Driver;
}

export interface AdapterNode {
  readonly name: string;
  readonly service: string;
  /** The address of the node's first port, as `HOST:PORT`. Empty if it has none. */
  readonly address: string;
  /** The node's addresses, by port name. */
  readonly addresses: Readonly<Record<string, string>>;
  /** The `url` of its service; null if there is none. */
  readonly url: string | null;
}

export interface ClientAdapter<Client> {
  /** The services to whose nodes it can connect. Default: all that have a port, except applications. */
  readonly services?: readonly string[];
  /** The services at whose nodes a workload places its clients. Default: all of `services`. */
  readonly clients?: readonly string[];
  /** Connects to this node. The client must not repeat writes by itself. */
  open(node: AdapterNode, nodes: readonly AdapterNode[]): Awaitable<Client>;
  /** Closes the client. After a timeout, it may be called while an operation is still running. */
  close?(client: Client): unknown;
  /** Runs once, after `setup`. If the first node refuses it without effect, dsys tries the others. */
  setUp?(client: Client, nodes: readonly AdapterNode[]): unknown;
  /** Whether the node has joined its cluster. dsys waits for it after `setUp` and before final reads. */
  isReady?(client: Client): Awaitable<boolean>;
  /** Whether the node considers itself a leader. */
  isLeader?(client: Client): Awaitable<boolean>;
  /** How many nodes lead in a healthy cluster. Default 1. */
  readonly leaders?: number;
  /**
   * How long a random fault that hits the leader waits for a new one. Default: 5,000. Use 0 if there is no
   * failover.
   */
  readonly failoverMs?: number;
  /** After this time, an operation has an unknown outcome. Default 1,000. */
  readonly timeoutMs?: number;
  /**
   * True only if the operation certainly had no effect. Any other error is an unknown outcome, except a
   * connection that is refused before the operation has sent anything.
   */
  hadNoEffect?(error: Error & { readonly code?: unknown }): boolean;
  readonly workloads?: AdapterWorkloads<Client>;
}

/** The operations of each workload. Every run uses new keys, which start out empty. */
export interface AdapterWorkloads<Client> {
  readonly register?: {
    /** Returns the value, or null if nothing has been written yet. */
    read(client: Client, key: string): Awaitable<string | null>;
    write(client: Client, key: string, value: string): unknown;
    /** Writes if the key has the old value, and returns whether it had. */
    cas?(client: Client, key: string, old: string | null, value: string): Awaitable<boolean>;
  };
  readonly set?: {
    add(client: Client, key: string, element: number): unknown;
    /** Returns all elements. Called at every node, during and after the run. A follower may refuse it. */
    read(client: Client, key: string): Awaitable<readonly number[]>;
  };
  readonly counter?: {
    add(client: Client, key: string, delta: number): unknown;
    read(client: Client, key: string): Awaitable<number>;
  };
  readonly append?: {
    /** Executes the steps in one transaction. Returns them, with the list that each read has found. */
    transact(client: Client, steps: readonly ListStep[]): Awaitable<readonly ListStep[]>;
  };
  readonly bank?: {
    create(client: Client, key: string, balances: Balances): unknown;
    /** Returns the balances of all accounts as one consistent snapshot. */
    read(client: Client, key: string): Awaitable<Balances>;
    /** Does nothing if the balance is too low. */
    transfer(client: Client, key: string, transfer: Transfer): unknown;
  };
}
