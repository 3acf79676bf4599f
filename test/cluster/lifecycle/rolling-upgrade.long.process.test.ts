// Builds of two adjacent versions form one cluster. The old build is replaced node by node: every
// write stays readable, no node receives a message that it does not understand, and new features
// work as soon as the last old node is gone.

import { rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { featureLevelOfThisBuild } from '../../../src/core/model/control-row.ts';
import { connect } from '../../../src/database/client/connect.ts';
import { eventually, Lab } from '../../commands/lab.ts';
import { buildPreviousVersion } from './previous-version.ts';

let lab: Lab;
let older: Lab;
let directory: string;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'dsys-previous-'));
  lab = await Lab.open();
  older = lab.of(await buildPreviousVersion(directory));
  expect((await older.up('--nodes', '3')).stdout).toContain('is ready');
});

afterAll(async () => {
  await lab.close();
  rmSync(directory, { recursive: true, force: true });
});

/** Number of malformed messages on all nodes. */
async function malformedFrames(): Promise<number> {
  const db = await connect({ cluster: 'lab', home: lab.home });
  try {
    const answers = await db.status();
    const counts = answers.map((each) => (each.ok ? (each.answer.counters.malformed ?? 0) : 0));
    expect(counts).toHaveLength(3);
    return counts.reduce((sum, count) => sum + count, 0);
  } finally {
    await db.close();
  }
}

async function featureLevel(): Promise<number> {
  await using db = await connect({ cluster: 'lab', home: lab.home });
  return (await db.control()).row.featureLevel;
}

describe('a rolling upgrade', () => {
  it('replaces node by node, and enables new features with the last one', async () => {
    expect((await older.run(['put', 'k', 'from the old build'])).code).toBe(0);
    for (const node of ['node1', 'node2', 'node3']) {
      expect((await lab.run(['get', 'k', '--via', node])).code).toBe(0);
      await lab.succeed(['txn', '--put', 'a=1', '--put', 'b=2']);
      expect(await featureLevel()).toBe(featureLevelOfThisBuild - 1);
      expect((await lab.run(['restart', node])).code).toBe(0);
      expect((await lab.run(['wait', '--for', 'converged'])).code).toBe(0);
      expect((await lab.run(['put', node, 'is new', '--via', node])).code).toBe(0);
      const old = await older.run(['get', node, '--via', 'node3']);
      expect(old.stdout).toBe('is new');
      expect(await malformedFrames()).toBe(0);
    }
    await eventually(async () => (await featureLevel()) === featureLevelOfThisBuild);
    expect((await lab.run(['get', 'k'])).stdout).toBe('from the old build');
    expect((await lab.json(['snapshot', 'save', 'new'])).json.at('consistent')).toBe(true);
  });
});
