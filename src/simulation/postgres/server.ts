// The installed, unchanged PostgreSQL behind the option `postgres`. It is prepared once for a search. Each
// run then gets the whole server as the setup has left it, down to its roles and transaction ids.
//
//   first run:   initdb ─► start ─► setup ─► shut down ─► snapshot
//   every run:   kill ─► restore the snapshot ─► start ─► backends take turns (backend.ts, lockstep.c)

import { join } from 'node:path';
import { buildNativeCode, type NativeCode } from '../../foundation/native-code.ts';
import { clearInterval, setInterval } from '../../foundation/real-time.ts';
import type { Catalog } from '../../verification/postgres/catalog.ts';
import { account } from '../../verification/postgres/sessions.ts';
import { createSlotIfIdle } from '../../verification/postgres/write-log.ts';
import { Backend, type Turn, type TurnResult } from './backend.ts';
import { createDataDirectory } from './data-directory.ts';
import { findInstallation } from './installation.ts';
import { PrivateDirectory } from './private-directory.ts';
import { processorSecondsMax, type Refusal } from './refusals.ts';
import { runInEachDatabase, runSetup, type Setup } from './setup.ts';
import { Supervisor } from './supervisor.ts';
import { port, socketName } from './variables.ts';

const folder = 'src/simulation/postgres';
const lockstep: NativeCode = {
  sources: [
    `${folder}/lockstep.c`,
    `${folder}/lockstep.h`,
    `${folder}/pauses.c`,
    `${folder}/snapshot.c`,
  ],
  flags: ['-shared', '-fPIC', '-ldl'],
  errorCode: 'not-simulated',
};

const settings = {
  listen_addresses: '',
  port,
  // No process may work on the data without a turn.
  autovacuum: 'off',
  bgwriter_lru_maxpages: 0,
  max_wal_size: '10GB',
  max_worker_processes: 0,
  max_logical_replication_workers: 0,
  max_parallel_workers: 0,
  restart_after_crash: 'off',
  // The data never outlives a run, so durability would only cost time.
  fsync: 'off',
  full_page_writes: 'off',
  wal_init_zero: 'off',
  jit: 'off',
  // Small buffers and few slots for processes make the server start sooner.
  shared_buffers: '16MB',
  wal_buffers: '64kB',
  max_wal_senders: 0,
  // With mmap, a killed server leaves nothing in /dev/shm.
  dynamic_shared_memory_type: 'mmap',
  // The supervisor reads the log, which must therefore be in English and on stderr.
  lc_messages: 'C',
  log_destination: 'stderr',
  logging_collector: 'off',
  log_line_prefix: '',
  log_min_messages: 'log',
  log_statement: 'none',
};

/** The clock of the setup begins this long before that of a run, so that its rows are from the past. */
const setupAheadMs = 60_000;
/** How long a turn may take in real time. A backend that computes is stopped much sooner. */
const stuckSeconds = 120;

interface Prepared {
  readonly supervisor: Supervisor;
  readonly mainDatabase: string;
  readonly socketPath: string;
}

export class PostgresServer {
  /** For a `WriteLog`. */
  readonly setupCatalogs = new Map<string, Catalog>();
  readonly #setup: Setup | null;
  readonly #startMs: number;
  readonly #logsRows: boolean;
  #directory: PrivateDirectory | null = null;
  #supervisor: Supervisor | null = null;
  #prepared: Prepared | null = null;
  /** Resolves when the server of the current run accepts connections. */
  #started: Promise<void> = Promise.resolve();
  readonly #backends = new Map<number, Backend>();

  /** `startMs` is the time of day at which each run begins. With `logsRows`, a `WriteLog` can be used. */
  constructor(setup: Setup | null, startMs: number, logsRows: boolean) {
    this.#logsRows = logsRows;
    this.#setup = setup;
    this.#startMs = startMs;
  }

  /** The database that a client gets if it asks for `postgres`. */
  get mainDatabase(): string {
    return this.#prepared?.mainDatabase ?? account;
  }

  /** Gives the next run a fresh server. It starts in the background, while the run's programs are loading. */
  async reset(): Promise<void> {
    this.#prepared ??= await this.#prepare();
    const { supervisor } = this.#prepared;
    await this.#started;
    await supervisor.stop('kill');
    this.#closeBackends();
    this.#started = supervisor.start('run').then(() => this.#directory?.linkSocket(socketName));
    // The first turn or the next reset reports a failure.
    this.#started.catch(() => undefined);
  }

  /**
   * Lets a backend run until it waits or exits. The first turn with a `pid` starts its backend, whose random
   * numbers follow from `seed`. Returns a refusal if the backend crashes or does not stop.
   */
  async takeTurn(pid: number, seed: number, turn: Turn): Promise<TurnResult | Refusal> {
    const { supervisor, socketPath } = this.#prepared as Prepared;
    await this.#started;
    const backend = this.#backends.get(pid) ?? new Backend(socketPath, pid, seed);
    this.#backends.set(pid, backend);
    let seconds = 0;
    // Count ticks instead of reading the clock, so that a stop in a debugger counts as one second.
    const timer = setInterval(() => ++seconds === stuckSeconds && backend.close(), 1000);
    const result = await backend.takeTurn(turn).finally(() => clearInterval(timer));
    if (result === null)
      return refusalOfCrash(
        seconds < stuckSeconds ? await supervisor.explainCrash() : 'does not respond',
      );
    if ('wait' in result && result.wait === null) {
      backend.close();
      this.#backends.delete(pid);
    }
    return result;
  }

  /** Resolves when no process or file is left. */
  async close(): Promise<void> {
    await this.#started.catch(() => undefined);
    this.#supervisor?.close();
    this.#closeBackends();
    await this.#directory?.remove();
  }

  #closeBackends(): void {
    for (const backend of this.#backends.values()) backend.close();
    this.#backends.clear();
  }

  async #prepare(): Promise<Prepared> {
    const installation = await findInstallation();
    const { version, postgres, psql } = installation;
    const directory = new PrivateDirectory();
    this.#directory = directory;
    const library = join(directory.path, 'lockstep.so');
    await buildNativeCode(lockstep, library);
    directory.handOver();
    const data = await createDataDirectory(directory, installation);
    const all = {
      ...settings,
      ...(this.#logsRows && { wal_level: 'logical', max_replication_slots: 64 }),
      // Version 18 would otherwise read through worker processes.
      ...(Number.parseInt(version, 10) >= 18 && { io_method: 'sync' }),
    };
    const flags = Object.entries(all).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
    const child = directory.spawn(postgres, ['-D', data, '-k', directory.path, ...flags], {
      LD_PRELOAD: library,
      // For a library that CC has compiled with AddressSanitizer.
      ASAN_OPTIONS: 'verify_asan_link_order=0:detect_leaks=0',
      DSYS_LOCKSTEP: `${(this.#startMs - setupAheadMs) * 1000} ${processorSecondsMax}`,
    });
    const supervisor = new Supervisor(child);
    this.#supervisor = supervisor;
    await supervisor.start('setup');
    directory.linkSocket(socketName);
    const { socketDirectory } = directory;
    const target = { psql, directory: socketDirectory };
    const mainDatabase = await runSetup(this.#setup, target);
    if (this.#logsRows) await runInEachDatabase([createSlotIfIdle], target);
    await supervisor.stop('shutDown');
    return { supervisor, mainDatabase, socketPath: join(socketDirectory, socketName) };
  }
}

function refusalOfCrash(reason: string): Refusal {
  // Signal 27 is SIGPROF, which lockstep.c uses to limit the processor time.
  if (reason.startsWith('was terminated by signal 27'))
    return {
      message: `has used ${processorSecondsMax} s of processor time without waiting`,
      hint: 'correct the query, or use less data; computing takes no simulated time, so no timeout ends it',
    };
  return {
    code: 'program-failed',
    message: `was running when the real backend ${reason}`,
    hint: 'check the free memory, and try the statement on a PostgreSQL of your own',
  };
}
