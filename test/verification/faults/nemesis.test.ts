// What the nemesis does to a system, and when, for each kind of trigger.

import { expect, test } from 'vitest';
import { nodeId } from '../../../src/core/model/ids.ts';
import { Scheduler } from '../../../src/simulation/guest/scheduler.ts';
import { TriggerNemesis } from '../../../src/verification/faults/nemesis.ts';
import type { PlannedFault, Trigger } from '../../../src/verification/faults/planned-fault.ts';

const at = (afterMs: number): Trigger => ({ kind: 'time', afterMs });
const atMessage = (awaitsSuccess = false): Trigger => ({
  kind: 'message',
  type: 'append',
  awaitsSuccess,
  afterMs: 0,
});
const fault = (trigger: Trigger, kind: 'kill' | 'pause', durationMs = 100): PlannedFault => ({
  trigger,
  effect: { kind, node: nodeId('n1') },
  durationMs,
});

/** `events`: what the run reports to the nemesis, by time. Returns the actions on the system. */
async function play(
  faults: PlannedFault[],
  events: Record<number, (nemesis: TriggerNemesis) => unknown> = {},
) {
  const scheduler = new Scheduler();
  const actions: string[] = [];
  const act = async (action: string, node: string) =>
    void actions.push(`${scheduler.nowMs} ${action} ${node}`);
  const nemesis = new TriggerNemesis(
    { nodes: ['n1', 'n2', 'n3'], act } as never,
    scheduler,
    () => undefined,
  );
  nemesis.arm(faults);
  for (const [ms, event] of Object.entries(events))
    scheduler.after(Number(ms), () => void event(nemesis));
  await scheduler.run(scheduler.sleep(1000));
  return { actions, counts: nemesis.counts };
}

test('a fault starts at its time and ends after its duration, and skips a node that is down', async () => {
  expect(
    await play([fault(at(10), 'kill'), fault(at(50), 'pause'), fault(at(200), 'pause')]),
  ).toEqual({
    actions: ['10 kill n1', '110 start n1', '200 pause n1', '300 resume n1'],
    counts: { injected: { kill: 1, pause: 1 }, effective: { kill: 1, pause: 1 } },
  });
});

test('healing ends active faults, and later triggers do not fire', async () => {
  const { actions } = await play([fault(at(10), 'kill'), fault(at(200), 'pause')], {
    30: (nemesis) => nemesis.heal(),
  });
  expect(actions).toEqual(['10 kill n1', '30 start n1']);
});

test('a message trigger aims at the sender, and ends the fault of the one before', async () => {
  const { actions } = await play([fault(atMessage(), 'kill'), fault(atMessage(true), 'pause')], {
    5: (nemesis) => nemesis.onNewMessageType('n1', 'vote'),
    10: (nemesis) => nemesis.onNewMessageType('n2', 'append'),
    20: (nemesis) => nemesis.onNewMessageType('n3', 'append'),
    40: (nemesis) => nemesis.onSuccess(),
  });
  expect(actions).toEqual(['10 kill n2', '40 start n2', '40 pause n3', '140 resume n3']);
});

test('idle clients wait for the rest of the duration', async () => {
  const waits: number[] = [];
  const ask = (nemesis: TriggerNemesis) => waits.push(nemesis.idleMs);
  await play([{ trigger: at(10), effect: { kind: 'idle' }, durationMs: 100 }], {
    5: ask,
    40: ask,
    200: ask,
  });
  expect(waits).toEqual([0, 70, 0]);
});
