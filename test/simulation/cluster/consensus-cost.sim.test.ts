// Counts what one put costs in an idle cluster, and compares it with the table in docs/guide/consensus.md.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { Ready } from '../../../src/core/contract.ts';
import type { ConsensusName } from '../../../src/core/model/configuration.ts';
import { isRoutine } from '../../../src/database/events/recorder.ts';
import { packageRoot } from '../../../src/foundation/package.ts';
import type { MachineView, Observer } from '../../../src/simulation/cluster/observers/observers.ts';
import type { Plan } from '../../../src/simulation/cluster/plans/plan.ts';
import { planOf } from '../../../src/simulation/cluster/simulated-system.ts';
import { simulate } from '../../../src/simulation/cluster/simulator.ts';

const restMs = 2000;

class Costs implements Observer {
  isCounting = false;
  messages = 0;
  writes = 0;
  /** A node signs a vote once, and sends it to all others. */
  readonly votes = new Set<string>();

  onReady({ name }: MachineView, { messages, persist, state }: Ready): void {
    if (!this.isCounting) return;
    if (persist !== null || state?.sync) this.writes += 1;
    for (const { message } of messages) {
      if (isRoutine(message)) continue;
      this.messages += 1;
      if (message.kind === 'pbft') this.votes.add(`${name} ${message.message.kind}`);
    }
  }
}

async function costsOf(consensus: ConsensusName): Promise<readonly number[]> {
  const costs = new Costs();
  const nodes = consensus === 'pbft' ? 4 : 3;
  const plan: Plan = {
    ...planOf({ nodes, consensus }, '1'),
    // Slow nodes would ask for repetitions.
    network: { delayMin: 0, delayMax: 0, loss: 0, dup: 0, reorder: 0 },
    disk: { delayMin: 0, delayMax: 0 },
  };
  const { failure } = await simulate(plan, {
    observers: [costs],
    script: async ({ clients }) => {
      const db = clients.open({ name: 'client' });
      await db.put('k', '1');
      await clients.loop.sleep(restMs);
      costs.isCounting = true;
      await db.put('k', '2');
      await clients.loop.sleep(restMs / 20);
      costs.isCounting = false;
    },
  });
  expect(failure).toBeNull();
  const signatures = consensus === 'pbft' ? costs.votes.size + 1 : 0;
  return [costs.messages, signatures, costs.writes];
}

it('is as documented', async () => {
  const raft = await costsOf('raft');
  const pbft = await costsOf('pbft');
  const text = readFileSync(join(packageRoot(), 'docs/guide/consensus.md'), 'utf8');
  const rows = ['messages between nodes', 'signatures', 'synced disk writes'];
  for (const [at, row] of rows.entries())
    expect(text).toContain(`| ${row} | ${raft[at]} | ${pbft[at]} |`);
});
