// Lets functions that a program imports find the simulation in which they are called.

import { currentGuest, type Guest } from '../../guest/guest.ts';
import type { World } from '../types.ts';

const worlds = new WeakMap<Guest, World>();

export function setWorld(guest: Guest, world: World): void {
  worlds.set(guest, world);
}

/** Returns the `World` of the simulated program that is calling, if any. */
export function currentWorld(): World | undefined {
  const guest = currentGuest();
  return guest && worlds.get(guest);
}

/**
 * States that some run must reach this call with a true condition. Otherwise `simulate` rejects, because the
 * situation was never tested. Outside a simulation it does nothing.
 */
export function sometimes(label: string, condition: unknown): void {
  currentWorld()?.sometimes(label, condition);
}
