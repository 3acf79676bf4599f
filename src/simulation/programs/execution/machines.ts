// The machines of one run: a disk, a clock and a power supply, which outlive the processes. Each program has
// one to itself, except those in the option `sharedDisk`. Addresses and ports are never shared (host.ts).

import { Disk } from '../../files/disk.ts';
import { ProcessTable } from '../../guest/process-table.ts';

/** A program, as its machine sees it. */
export interface Resident {
  /** Called when a power cut has hit another program of the machine. */
  onSharedPowerCut(durationMs: number): void;
}

export class Machine {
  readonly disk: Disk;
  /** Null unless the machine is shared. */
  readonly processes: ProcessTable | null;
  readonly residents: Resident[] = [];
  /** Programs that compare the times of each other's files need one clock, so a skew moves it for all. */
  clockOffMs = 0;
  hasChangedDisk = false;
  #isUsedByTest = false;

  constructor(directory: string, processes: ProcessTable | null) {
    this.disk = new Disk({ directory });
    this.processes = processes;
  }

  /**
   * The test cannot crash. It would outlive a power cut with its locks and open files, which no real process
   * does, so the power stays on once the test has used the disk.
   */
  get canLosePower(): boolean {
    return !this.#isUsedByTest;
  }

  onFileOperation(program: string, isChange: boolean): void {
    this.hasChangedDisk ||= isChange;
    this.#isUsedByTest ||= program === 'test';
  }
}

export class Machines {
  readonly #sharers: readonly string[];
  #shared: Machine | undefined;

  constructor(sharers: readonly string[]) {
    this.#sharers = sharers;
  }

  /** Returns the machine on which the program runs. Call it once for each program. */
  place(name: string, resident: Resident): Machine {
    const machine = this.#sharers.includes(name)
      ? this.#sharedMachine()
      : new Machine(`/dsys/${encodeURIComponent(name)}`, null);
    machine.residents.push(resident);
    return machine;
  }

  #sharedMachine(): Machine {
    this.#shared ??= new Machine('/dsys/shared', new ProcessTable());
    return this.#shared;
  }
}
