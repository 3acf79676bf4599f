// One tick of a simulated world. Frames, disk writes and the output of nodes take turns until nothing is
// left to do.
//
//   tick ─► faults ─► clocks ─► clients ─► turn: frames ─► disk writes ─► output of nodes ─┐
//                                           ▲─────────── while there is anything to do ────┘

import { assert } from '../core/model/assert.ts';
import { tick } from '../core/model/ids.ts';
import { limits } from '../core/model/limits.ts';
import type { Workload } from './workload.ts';
import type { World } from './world.ts';

/** With more turns in one tick, nodes are sending messages in a loop. */
const turnsMax = 2000;

export async function playTick(world: World, workload: Workload | null): Promise<void> {
  world.now += 1;
  await begin(world, workload);
  for (let turn = 1; ; turn++) {
    assert(turn < turnsMax, () => `tick ${world.now} never ends`);
    const work = world.nemesis.startDue(world.now, turn);
    if (work !== null) await work;
    const moved = world.network.deliverDue() > 0;
    await world.clients.loop.settle();
    const written = write(world);
    // The promises of the writes settle in a microtask.
    if (written) await null;
    const flushed = world.schedule.flush();
    world.check();
    if (!moved && !written && !flushed) break;
  }
  await end(world);
  world.observer.onTick(tick(world.now));
  world.check();
}

/** Faults, clocks, and new requests of the clients. */
async function begin(world: World, workload: Workload | null): Promise<void> {
  const { nemesis, network, operator, schedule, clients, now } = world;
  network.advance(1);
  schedule.turn();
  const ended = nemesis.endDue(now);
  if (ended !== null) await ended;
  const started = nemesis.startDue(now, 0);
  if (started !== null) await started;
  for (const machine of schedule.order) machine.onTick(now);
  clients.loop.advanceTo(now * limits.tickMs);
  operator.onTick();
  workload?.onTick(now);
  await clients.loop.settle();
}

/** Completes the disk writes that are due. */
function write({ schedule }: World): boolean {
  let any = false;
  for (const machine of schedule.order) any = machine.completeWrites() || any;
  return any;
}

/** Faults whose turn did not come, and processes that can stop now. */
async function end({ nemesis, now }: World): Promise<void> {
  const started = nemesis.startDue(now, Number.POSITIVE_INFINITY);
  if (started !== null) await started;
  const stopped = nemesis.stopDrained();
  if (stopped !== null) await stopped;
}
