// What a client must be able to do for each workload. A store does it with the client library
// (store-operations.ts), and a server of the user with its adapter. Failures reject with a DsysError, whose
// `outcome` says whether they may have had an effect. The file imports nothing, because some of its types are
// part of `dsys/testing`.

export interface Operations {
  readonly register: Register;
  readonly append: { transact(steps: readonly ListStep[]): Promise<readonly ListStep[]> };
  readonly bank: {
    create(key: string, balances: Balances): Promise<unknown>;
    read(key: string, accounts: readonly string[]): Promise<Balances>;
    transfer(key: string, transfer: Transfer): Promise<unknown>;
  };
  /** `increment` reads the counter and writes it back while it holds the lock. */
  readonly lock?: { increment(key: string, lock: string): Promise<unknown> };
  readonly counter: {
    add(key: string, delta: number): Promise<unknown>;
    read(key: string): Promise<number>;
  };
  readonly set: {
    add(key: string, element: number): Promise<unknown>;
    read(key: string): Promise<readonly number[]>;
  };
}

export interface Register {
  read(key: string): Promise<string | null>;
  write(key: string, value: string): Promise<unknown>;
  /** Absent if the system has no compare-and-set. */
  readonly cas?: CompareAndSet | undefined;
}

interface CompareAndSet {
  /** The value that the next `swap` of this client expects. */
  read(key: string): Promise<string | null>;
  /** Rejects with `condition-failed` if the key has another value. */
  swap(key: string, old: string | null, value: string): Promise<unknown>;
}

/** A step of a transaction, as in Jepsen's list-append. A read's list is null until it is known. */
export type ListStep =
  | readonly [f: 'r', key: string, list: readonly number[] | null]
  | readonly [f: 'append', key: string, element: number];

export type Balances = Readonly<Record<string, number>>;

export interface Transfer {
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}
