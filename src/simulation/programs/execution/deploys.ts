// Replaces the processes of a program as a rolling deploy does: SIGTERM, a kill if it does not exit in time,
// and a new start. The next instance follows when the new process listens.

import type { RunState } from './run-state.ts';
import type { SimulatedProgram } from './simulated-program.ts';
import { restartMs } from './supervisor.ts';

/** The default of Kubernetes. */
const gracePeriodMs = 30_000;

export class Deploys {
  readonly #run: RunState;
  /** The latest deploy of each instance, until it has ended. */
  readonly #latest = new Map<SimulatedProgram, Promise<void>>();

  constructor(run: RunState) {
    this.#run = run;
  }

  /** Null if no deploy is in progress. */
  get ended(): Promise<unknown> | null {
    return this.#latest.size === 0 ? null : Promise.all(this.#latest.values());
  }

  /** A broken connection of the test is excused only after a fault, not after its own `restart`. */
  async start(instances: readonly SimulatedProgram[], isFault: boolean): Promise<void> {
    const earlier = Promise.all(instances.map((each) => this.#latest.get(each)));
    const deploy = earlier.then(() => this.#replace(instances, isFault));
    for (const each of instances) this.#latest.set(each, deploy);
    await deploy;
    for (const each of instances) if (this.#latest.get(each) === deploy) this.#latest.delete(each);
  }

  async #replace(instances: readonly SimulatedProgram[], isFault: boolean): Promise<void> {
    const { history, network, recovery, scheduler, watchdog } = this.#run;
    for (const instance of instances) {
      const { name } = instance;
      const connections = network
        .connectionsOf(name)
        .filter(({ hosts }) => isFault || hosts[0] !== 'test');
      const outage = history.addDelay('deploy', name, gracePeriodMs);
      history.markBroken(
        connections.filter(({ hosts }) => hosts[1] === name),
        'deploy',
      );
      recovery.onDown(name, 'deploy');
      await watchdog.without(() => instance.terminate(gracePeriodMs));
      history.endDelay(outage, restartMs);
      instance.startAfter(restartMs);
      await scheduler.sleep(restartMs + 1);
      await recovery.untilAllListen('test');
    }
  }
}
