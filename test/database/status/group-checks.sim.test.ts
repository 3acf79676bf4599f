// The health that the library observes in a simulated cluster, which it knows no faults of.

import { expect, it } from 'vitest';
import { describeFault } from '../../../src/foundation/faults/description.ts';
import type { Fault } from '../../../src/foundation/faults/fault.ts';
import { inCluster } from '../client/simulated.ts';
import { duringFaults, findMismatch, lastingFaults, shapes, slowDisks } from './compare-health.ts';

const three = shapes['three nodes'];

it.each(lastingFaults(three).map((fault) => [describeFault(fault), fault] as const))(
  'agrees with requests under %s',
  async (_, fault) => expect(await findMismatch(three, [fault])).toBeNull(),
);

it('reads an idle group after an election that only the checked group has had', async () => {
  const five = shapes['five nodes'];
  const faults = lastingFaults(five).filter((fault) =>
    /^drop heartbeat-ack node[12]→/.test(describeFault(fault)),
  );
  expect(faults).toHaveLength(2);
  expect(await findMismatch(five, faults)).toBeNull();
});

it.each([
  [300, 'healthy: all data is available'],
  [1500, 'degraded: requests are slow, all data is available'],
  [1990, 'unavailable: writes to 2 of 2 partitions; requests fail'],
])('disks that take %d ms are %s', async (delayMs, expected) => {
  const status = await duringFaults(three, slowDisks(three, delayMs), (db) => db.status());
  expect(`${status.health}: ${status.healthReason}`).toBe(expected);
});

it.each([
  [700, 'degraded: requests are slow, all data is available'],
  [1300, 'unavailable: reads of 2 of 2 partitions; requests fail'],
])('responses that take %d ms longer are %s', async (delayMs, expected) => {
  const faults = slowDisks(three, delayMs).map(
    (fault) => ({ ...fault, kind: 'clients', how: 'slow', first: null }) as Fault,
  );
  const status = await duringFaults(three, faults, (db) => db.status());
  expect(`${status.health}: ${status.healthReason}`).toBe(expected);
});

it('names the replica that does not apply a write', async () => {
  const faults = slowDisks(three, 60_000).slice(2);
  const { healthReason } = await duringFaults(three, faults, (db) => db.status());
  expect(healthReason).toBe('node3 is unable to replicate, all data is available');
});

it.each(Object.entries(shapes))('changes no key (%s)', (_, shape) =>
  inCluster(async (db) => {
    const { version } = await db.put('k', 'v');
    expect((await db.status()).health).toBe('healthy');
    const entries = [];
    for await (const entry of db.scan()) entries.push(entry);
    expect(entries).toMatchObject([{ key: 'k', version }]);
  }, shape),
);

it('leaves the logs of the partitions alone if they are placed like the control group', () =>
  inCluster(async (db) => {
    const lastIndexes = async () =>
      (await db.nodes()).flatMap((each) =>
        each.ok && each.node === 'node1'
          ? each.answer.groups.map(({ lastIndex }) => lastIndex)
          : [],
      );
    const [control = 0, ...partitions] = await lastIndexes();
    await db.status();
    expect(await lastIndexes()).toEqual([control + 1, ...partitions]);
  }));
