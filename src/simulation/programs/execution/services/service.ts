// What the simulator must know about a server that it provides to the user's programs.

import type { DsysError } from '../../../../foundation/errors.ts';
import type { WriteLog } from '../../../../verification/postgres/write-log.ts';
import type { Message } from '../../../../verification/protocols/message.ts';
import type { LostWrites, Step, Transaction } from '../../../../verification/trace/steps.ts';
import type { Scheduler } from '../../../guest/scheduler.ts';
import type { Network } from '../../../network/network.ts';
import type { ObservedConnection } from '../../../network/observer.ts';
import type { BackendActivity } from '../../../postgres/activity.ts';
import type { FaultName, World } from '../../types.ts';
import type { FaultHistory } from '../excuses/fault-history.ts';
import type { SiteContext } from '../injection/site.ts';

export interface Service {
  /** The name of the service in messages to the user. */
  readonly title: string;
  /** The URL of the service. Its host name is the service's key in services.ts. */
  readonly url: string;
  /** The environment variables in which programs that are files find the service. */
  readonly variables: Readonly<Record<string, string>>;
  /** Checks the service's option, which is neither false nor undefined. Starts nothing yet. */
  create(option: unknown, epochMs: number, logsRows: boolean): ServiceInstance;
  /** Returns the fault that has made the service send this message as an error, or null if none has. */
  explainError(
    message: Message,
    connection: ObservedConnection,
    history: FaultHistory,
  ): FaultName | null;
  /** Returns a refusal if this message of a failure is about something that only the real service has. */
  findRefusalIn?(failure: string): DsysError | null;
}

/** A service for one call of `simulate`. */
export interface ServiceInstance {
  /** Called before each run. */
  reset?(): Promise<void>;
  createProgram(run: ServiceRun): ServiceProgram;
  /** Only for a service that was created with `logsRows`. */
  createWriteLog?(run: ServiceRun): WriteLog;
  /** Called after the last run. */
  close?(): Promise<void>;
}

/** The parts of a run that a service can use. */
export interface ServiceRun {
  readonly seed: string;
  readonly programSeed: string;
  /** The number of a variant of the option `requests`, or else 0. */
  readonly variant: number;
  /** What the sessions of PostgreSQL have done. */
  readonly activity: BackendActivity;
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly settings: { readonly faults: readonly FaultName[] };
  readonly hasCluster: boolean;
  /** True once `setup` has returned. */
  readonly isSetUp: boolean;
  readonly isHealed: boolean;
  /** The transactions that the web UI shows. A service adds its own. */
  readonly transactions: Transaction[];
  wallMs(): number;
  /** Calls `end` when all faults end. */
  atHeal(end: () => void): void;
  abort(error: DsysError): void;
}

export interface ServiceProgram {
  /** Called in the service's process, at the start of the run and after each crash. */
  serve(world: World, site: SiteContext): unknown;
  /** Returns how long after a crash its process starts again. Default: at the end of the outage. */
  onCrash?(outageMs: number): number;
  /** Called when `advance` has moved the time of day. */
  onAdvance?(): void;
  /** True for an entry of the option `hosts`. */
  readonly isOutside?: boolean;
  readonly usage?: UsageObserver;
  /** Present if the fault `failover` can hit the service. */
  readonly replication?: Replication;
}

/** A replica that gets the writes of a service only after their responses. */
export interface Replication {
  /** True if the service has written something at this very moment, which the replica cannot have yet. */
  readonly hasJustWritten: boolean;
  /** Replaces the data with that of the replica, which is `lagMs` behind. */
  failOver(lagMs: number): LostWrites;
}

/** Watches the run without faults, to find out whether the programs can use the service at all. */
export interface UsageObserver {
  /** `target` is the host and port as the program has named them, or the path of a Unix socket. */
  onConnect(program: string, target: string): void;
  onStep(step: Step): void;
  /** `hasFaults` is true if the other runs of the search get faults. */
  findProblem(hasFaults: boolean): UsageProblem | null;
}

/** The reason why a search that has passed proves nothing. */
export interface UsageProblem {
  readonly message: string;
  readonly hint: string;
}
