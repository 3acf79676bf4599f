// Takes one snapshot after another while faults come and go. At the end of that phase, its client stops
// wherever it is, like a command that is killed, so the writers must get along without its help.

import { limits } from '../../../core/model/limits.ts';
import type { Entry } from '../../../database/client/api.ts';
import { ignoreFailure } from '../../../foundation/errors.ts';
import type { SnapshotInstants } from '../invariants/snapshots.ts';
import type { Plan } from '../plans/plan.ts';
import type { SimulatedClients } from './clients.ts';

const options = { prefix: '', timeoutMs: 2000 };

export function startSnapshots(
  { ticks, snapshotMs = 0 }: Plan,
  clients: SimulatedClients,
  instants: SnapshotInstants,
): void {
  const { loop } = clients;
  const db = clients.openDatabase({ name: 'snapshots' });
  const endMs = ticks * limits.tickMs;
  loop.startTimer(endMs, () => loop.start(() => db.close()));
  loop.start(async () => {
    while (loop.nowMs < endMs) {
      const check = instants.begin();
      const snapshot = db.snapshot(options, async (view) => {
        // The pause stands for the time that many keys would take, in which writes and faults go on.
        await loop.sleep(snapshotMs);
        const entries: Entry[] = [];
        for await (const entry of view.scan()) entries.push(entry);
        check(entries);
      });
      await snapshot.catch(ignoreFailure);
      await loop.sleep(snapshotMs);
    }
  });
}
