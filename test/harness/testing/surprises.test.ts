// A process that hangs in its exit. Only root can make a real one, so the wait for it is replaced.

import { describe, expect, it, vi } from 'vitest';
import type { Cluster } from '../../../src/cluster/cluster.ts';
import { waitForExits } from '../../../src/cluster/processes/node-process.ts';
import { Surprises } from '../../../src/harness/testing/surprises.ts';

vi.mock('../../../src/cluster/processes/node-process.ts', () => ({ waitForExits: vi.fn() }));
vi.mock('../../../src/cluster/status/probe.ts', () => ({ crashedNodes: () => [] }));
vi.mock('../../../src/cluster/faults/fault-warnings.ts', () => ({ faultWarnings: () => [] }));
vi.mock('../../../src/harness/servers/readiness.ts', () => ({ waitForServers: async () => {} }));

const cluster = { file: { servers: {} }, nodes: [] } as unknown as Cluster;

describe.each([
  ['nodes start', (surprises: Surprises) => surprises.noteCrashes(cluster)],
  ['all nodes end', (surprises: Surprises) => surprises.noteEnding(cluster, 'all')],
  ['the test ends', (surprises: Surprises) => surprises.noteEnd(cluster)],
])('before %s', (_, note) => {
  async function expectNone(exiting: number[]) {
    vi.mocked(waitForExits).mockReset().mockResolvedValue([]).mockResolvedValueOnce(exiting);
    const surprises = new Surprises();
    await note(surprises);
    surprises.expectNone();
  }

  it('a process that is still exiting fails the test', async () => {
    await expect(expectNone([123])).rejects.toThrow(/^process 123 of a server is still exiting/);
    await expect(expectNone([])).resolves.toBeUndefined();
  });
});
