// One tick of a simulated environment. Frames, disk writes and the output of nodes take turns until
// nothing is left to do.
//
//   tick ─► faults ─► clocks ─► clients ─► turn: frames ─► disk writes ─► output of nodes ─┐
//                                           ▲─────────── while there is anything to do ────┘

import { assert } from '../../core/model/assert.ts';
import { tick } from '../../core/model/ids.ts';
import { limits } from '../../core/model/limits.ts';
import type { Workload } from './clients/workload.ts';
import type { Environment } from './environment.ts';

/**
 * The most rounds of frames, disk writes and output in one tick. More would mean that nodes are sending
 * messages in a loop.
 */
const turnsMax = 2000;

/** Runs one tick. It avoids needless `await`s, which would be most of the cost of an idle tick. */
export async function runTick(environment: Environment, workload: Workload | null): Promise<void> {
  const { nemesis, network, schedule, clients } = environment;
  environment.now += 1;
  network.advance(1);
  schedule.turn();
  const ended = nemesis.endDue(environment.now);
  if (ended !== null) await ended;
  const started = nemesis.startDue(environment.now, 0);
  if (started !== null) await started;
  advanceClocks(environment, workload);
  if (!clients.loop.isSettled) await clients.loop.settle();
  for (let turn = 1; ; turn++) {
    assert(turn < turnsMax, () => `tick ${environment.now} never ends`);
    const work = nemesis.startDue(environment.now, turn);
    if (work !== null) await work;
    const moved = network.deliverDue() > 0;
    if (!clients.loop.isSettled) await clients.loop.settle();
    const written = write(environment);
    // Wait one microtask, so that the nodes see their completed disk writes before they run.
    if (written) await null;
    const flushed = schedule.flush();
    environment.check();
    if (!moved && !written && !flushed) break;
  }
  // Start the faults that were planned for a later round than this tick had. Then stop the processes that
  // have handed over their leaderships.
  const late = nemesis.startDue(environment.now, Number.POSITIVE_INFINITY);
  if (late !== null) await late;
  const stopped = nemesis.stopDrained();
  if (stopped !== null) await stopped;
  environment.observer.onTick(tick(environment.now));
  environment.check();
}

/** Timers fire, and clients make new requests. */
function advanceClocks(
  { operator, schedule, clients, now }: Environment,
  workload: Workload | null,
): void {
  for (const machine of schedule.order) machine.onTick(now);
  clients.loop.advanceTo(now * limits.tickMs);
  operator.onTick();
  workload?.onTick(now);
}

/** Completes the disk writes that are due. */
function write({ schedule }: Environment): boolean {
  let any = false;
  for (const machine of schedule.order) any = machine.completeWrites() || any;
  return any;
}
