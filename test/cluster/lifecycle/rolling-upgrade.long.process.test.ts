// Builds of two adjacent versions form one cluster. The old build is replaced node by node: every
// write stays readable, no node receives a message that it does not understand, and new features
// work as soon as the last old node is gone.

import { existsSync, rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from '../../../src/database/client/connect.ts';
import { Lab } from '../../commands/lab.ts';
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

/** Transactions came with the newest feature level. */
async function transaction(): Promise<{ code: number; error: unknown }> {
  const { code, json } = await lab.json(['txn', '--put', 'a=1', '--put', 'b=2']);
  return { code, error: json.at('error', 'code') };
}

describe('a rolling upgrade', () => {
  it('old nodes cannot be read at one instant, so only a rescue saves their keys', async () => {
    const warning = 'this snapshot was rescued';
    await older.succeed(['put', 'k', 'saved', '--consistency', 'all']);
    const path = join(lab.home, 'old.jsonl');
    for (const words of [
      ['snapshot', 'save', path],
      ['copy', 'lab', path],
    ]) {
      const { code, json } = await lab.json(words);
      expect([code, existsSync(path)]).toEqual([3, false]);
      expect(json.at('error', 'message')).toContain('cannot be read at one point in time');
    }
    await lab.succeed(['snapshot', 'save', 'old', '--from', 'all']);
    const restored = await lab.succeed([
      'snapshot',
      'restore',
      'old',
      '--name',
      'restored',
      '--timeout',
      '3m',
    ]);
    expect(restored.stderr).toContain(warning);
    await lab.succeed(['down', '--name', 'restored']);
    await lab.succeed(['use', 'lab']);
  });

  it('replaces node by node, and enables new features with the last one', async () => {
    expect((await older.run(['put', 'k', 'from the old build'])).code).toBe(0);
    for (const node of ['node1', 'node2', 'node3']) {
      expect((await lab.run(['get', 'k', '--via', node])).code).toBe(0);
      expect((await transaction()).error).toBe('feature-missing');
      expect((await lab.run(['restart', node])).code).toBe(0);
      expect((await lab.run(['wait', '--for', 'converged'])).code).toBe(0);
      expect((await lab.run(['put', node, 'is new', '--via', node])).code).toBe(0);
      const old = await older.run(['get', node, '--via', 'node3']);
      expect(old.stdout).toBe('is new');
      expect(await malformedFrames()).toBe(0);
    }
    let done = await transaction();
    // The feature level rises in the log, shortly after the last node has started.
    for (let i = 0; done.error === 'feature-missing' && i < 20; i++) done = await transaction();
    expect(done).toEqual({ code: 0, error: undefined });
    expect((await lab.run(['get', 'k'])).stdout).toBe('from the old build');
    expect((await lab.json(['snapshot', 'save', 'new'])).json.at('consistent')).toBe(true);
  });
});
