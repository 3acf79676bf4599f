// What the parts of a workload on servers of the user have in common.

import type { Cluster } from '../../../cluster/cluster.ts';
import type { WaitProgress } from '../../../cluster/wait-until.ts';
import type { Recorder } from '../../../verification/workloads/recorder.ts';
import type { LoadPlan, ReadableWorkload } from '../../../verification/workloads/workloads.ts';
import type { LoadedAdapter } from '../../servers/adapters/adapter-thread.ts';

export interface ServerPlan extends LoadPlan {
  /** Responses to requests that contain this text are lost now and then. */
  readonly lose?: string | undefined;
  /** How long the nodes may take to recover after the faults, and then to converge. */
  readonly settleMs: number;
}

export interface ServerWork {
  readonly cluster: Cluster;
  readonly adapter: LoadedAdapter;
  readonly workload: ReadableWorkload;
  /** The name of the run, with which all keys of the workload begin. */
  readonly runName: string;
  readonly plan: ServerPlan;
  readonly recorder: Recorder;
  readonly signal: AbortSignal;
  readonly progress: WaitProgress;
}
