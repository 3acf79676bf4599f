// What a planned operation of a simulated client can use.

import type { VersionVector } from '../../../core/model/ids.ts';
import type { Random } from '../../../core/model/random.ts';
import type { Db } from '../../../database/client/api.ts';
import type { EventLoop } from './clients.ts';
import type { ClientRecorder } from './recorder.ts';

/** What a client remembers of a key that it has read. */
export interface Seen {
  readonly text: string | null;
  /** All concurrent values. */
  readonly texts: readonly string[];
  /** Log index of the version; 0: the key had no value, or one that is not in the log yet. */
  readonly index: number;
  readonly context: VersionVector | null;
}

export interface OperationContext {
  readonly db: Db;
  /** The client's id as it appears in the sessions of its writes, such as `client1`. */
  readonly clientName: string;
  readonly recorder: ClientRecorder;
  /** All keys of the plan, sorted. */
  readonly keys: readonly string[];
  readonly memory: Map<string, Seen>;
  readonly random: Random;
  readonly now: () => number;
  /** True once the faults have ended. Every operation that needs a quorum must then succeed eventually. */
  readonly isRecovering: () => boolean;
  readonly sleep: (ms: number) => Promise<void>;
  readonly loop: Pick<EventLoop, 'start'>;
  /** False: writes have no TTLs and no contexts. */
  readonly hasWriteOptions: boolean;
  /** False if the run begins with the features of an older version. */
  readonly isUpgraded: boolean;
  /** Opens another client, with a session of its own. */
  readonly openDb: () => Db;
}
