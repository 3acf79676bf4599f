// Creates the `World` that one process of a program gets.

import { DsysError } from '../../../foundation/errors.ts';
import { wrongArgument } from '../../../foundation/input/arguments.ts';
import { type Guest, outside } from '../../guest/guest.ts';
import type { World } from '../types.ts';
import type { RunState } from './run-state.ts';
import { type ServiceName, serviceNames, services } from './services/services.ts';

/** What a program can do to the whole run. `caller` is its name. */
export interface Controls {
  crash(target: string): Promise<void>;
  restart(program: string): Promise<void>;
  advance(time: string | number): Promise<void>;
  heal(caller: string): Promise<void>;
  /** Like `heal`, and also waits for servers that are still starting. */
  suspendFaults(caller: string): Promise<void>;
  finished(names: readonly string[], caller: string): Promise<void>;
}

type OwnParts = Pick<World, 'name' | 'starts' | 'dir' | 'connect'>;

const serviceUrls = Object.fromEntries(
  serviceNames.map((name) => [`${name}Url`, services[name].url]),
) as Record<`${ServiceName}Url`, string>;

export function createWorld(guest: Guest, own: OwnParts, run: RunState, controls: Controls): World {
  // Runs `work` outside the guest, and then returns to the program in one of the guest's events. That way,
  // the program does not continue while it is paused or after it has crashed.
  const ask = (work: () => Promise<void>) => outside(work).then(() => guest.sleep(0));
  const world: World = {
    seed: Number(run.seed),
    ...own,
    ...serviceUrls,
    async sleep(ms) {
      if (typeof ms !== 'number' || Number.isNaN(ms))
        throw wrongArgument('the time to sleep', 'a number', ms);
      await new Promise<void>((resolve) => guest.setTimer(Math.max(1, Math.ceil(ms)), resolve));
    },
    crash(target = own.name === 'test' ? 'leader' : own.name, ...[signal]: unknown[]) {
      // `names.map(crash)` passes an index.
      if (signal === undefined || typeof signal === 'number')
        return ask(() => controls.crash(target));
      const message = 'crash takes one argument, and always kills the program';
      throw new DsysError({
        code: 'invalid-argument',
        message: `${message}; restart('${target}') sends SIGTERM`,
      });
    },
    restart: (program) => ask(() => controls.restart(program)),
    advance: (time) => ask(() => controls.advance(time)),
    heal: () => ask(() => controls.heal(own.name)),
    async withoutFaults<Result>(work: () => Result): Promise<Awaited<Result>> {
      if (typeof work !== 'function')
        throw wrongArgument('the argument of withoutFaults', 'a function', work);
      await ask(() => controls.suspendFaults(own.name));
      try {
        return await work();
      } finally {
        run.resumeFaults();
      }
    },
    finished: (...names) => ask(() => controls.finished(names, own.name)),
    eventually: (label, condition) => run.conditions.waitFor(guest, own.name, label, condition),
    sometimes(label, condition) {
      if (typeof label !== 'string') throw wrongArgument('the label', 'a string', label);
      if (guest.isAlive) run.sometimes(label, Boolean(condition));
    },
  };
  for (const name of serviceNames) {
    if (run.settings.services.has(name)) continue;
    const get = (): never => {
      throw guest.refuse(services[name].title, `pass the option ${name}: true`);
    };
    Object.defineProperty(world, `${name}Url`, { get, enumerable: false });
  }
  return world;
}
