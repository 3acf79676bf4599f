// The operator makes every change of the members, in the right order, and every node ends in the
// right state.

import { describe, expect, test } from 'vitest';
import { nodeId, tick } from '../../../src/core/model/ids.ts';
import type { Fault } from '../../../src/foundation/faults/fault.ts';
import type { Plan } from '../../../src/simulation/cluster/plans/plan.ts';
import { simulate } from '../../../src/simulation/cluster/simulator.ts';
import { Diary, node1, node3, planWith } from './plans.ts';

const node4 = nodeId('node4');
const at = (number: number) => ({ at: tick(number) });

async function play(faults: readonly Fault[], changes: Partial<Plan> = {}) {
  const diary = new Diary();
  const plan = planWith(faults, { partitions: 1, ...changes });
  const outcome = await simulate(plan, { observers: [diary] });
  expect(outcome.failure).toBeNull();
  return { diary, coverage: outcome.coverage };
}

describe('An operator', () => {
  test('starts a new node after its join is committed', async () => {
    const { diary, coverage } = await play([{ kind: 'join', node: node4, zone: 'a', ...at(100) }]);
    expect(diary.linesAbout('node4 ')).toContain('node4 starts 1');
    const start = diary.lines.findIndex((line) => line.endsWith('node4 starts 1'));
    const joins = diary.inputs.filter(
      ({ input }) => input.kind === 'request' && input.request.operation.kind === 'join',
    );
    expect(Number(diary.lines[start]?.split(' ')[0])).toBeGreaterThan(joins[0]?.at ?? 0);
    expect(coverage['rare member joined']).toBeGreaterThan(0);
    expect(coverage['rare learner added']).toBeGreaterThan(0);
  });

  test('retries during a partition', async () => {
    const { diary, coverage } = await play([
      { kind: 'isolate', node: node1, breaks: false, ...at(90), for: 300 },
      { kind: 'isolate', node: node3, breaks: false, ...at(90), for: 300 },
      { kind: 'join', node: node4, zone: '', ...at(100) },
    ]);
    const asked = diary.inputs.filter(
      ({ input }) => input.kind === 'request' && input.request.operation.kind === 'join',
    );
    expect(asked.length).toBeGreaterThan(1);
    expect(diary.linesAbout('node4 ')).toContain('node4 starts 1');
    expect(coverage['answer join quorum']).toBeGreaterThan(0);
  });

  test('does not start a node whose name is taken', async () => {
    const { diary, coverage } = await play([{ kind: 'join', node: node3, zone: '', ...at(100) }]);
    expect(coverage['refusal member-exists']).toBeGreaterThan(0);
    expect(diary.linesAbout('node3 ')).toEqual(['node3 starts 1']);
  });

  test('removes a member, whose node then ends', async () => {
    const leave: Fault = { kind: 'leave', node: node4, force: false, ...at(100) };
    const { diary, coverage } = await play([leave], { nodes: 4 });
    expect(diary.linesAbout('node4 ')).toEqual(['node4 starts 1', 'node4 ends: removed']);
    expect(coverage['rare member removed']).toBeGreaterThan(0);
  });

  test('must force a leave that costs copies', async () => {
    const leave = { kind: 'leave', node: node3, ...at(100) } as const;
    const refused = await play([{ ...leave, force: false }]);
    expect(refused.coverage['refusal member-needed']).toBeGreaterThan(0);
    expect(refused.diary.linesAbout('node3 ends')).toEqual([]);
    const forced = await play([{ ...leave, force: true }]);
    expect(forced.diary.linesAbout('node3 ends')).toEqual(['node3 ends: removed']);
  });

  test('replaces a lost machine by one with the same name and another disk', async () => {
    const { diary, coverage } = await play([{ kind: 'replace', node: node3, ...at(100) }]);
    const lines = diary.linesAbout('node3 ').filter((line) => / starts | ends: /.test(line));
    expect(lines).toEqual(['node3 starts 1', 'node3 ends: kill', 'node3 starts 1']);
    expect(coverage['rare name that joined again']).toBeGreaterThan(0);
  });

  test('a removed node that is started again ends', async () => {
    const { diary, coverage } = await play(
      [
        { kind: 'leave', node: node4, force: false, ...at(50) },
        { kind: 'revive', node: node4, ...at(500) },
      ],
      { nodes: 4 },
    );
    const told = 'node4 ends: removed';
    expect(diary.linesAbout('node4 ')).toEqual(['node4 starts 1', told, 'node4 starts 2', told]);
    expect(coverage['rare removed node restarted']).toBe(1);
  });

  test('changes the replication factor', async () => {
    const fewer = { replicationFactor: 2, deadNodeTimeoutMs: null };
    const { coverage } = await play([{ kind: 'configure', ...fewer, ...at(100) }]);
    expect(coverage['rare settings changed']).toBeGreaterThan(0);
    expect(coverage['rare voter removed']).toBeGreaterThan(0);
  });
});

test('a cluster removes a node that is dead for too long, and does not replace it', async () => {
  const changes = { nodes: 4, deadNodeTimeoutMs: 600, ticks: 1500 };
  const { diary, coverage } = await play(
    [
      { kind: 'kill', node: node4, ...at(100), for: 1200 },
      { kind: 'configure', replicationFactor: null, deadNodeTimeoutMs: 700, ...at(50) },
    ],
    changes,
  );
  expect(coverage['rare dead member removed']).toBeGreaterThan(0);
  expect(diary.linesAbout('node4 ').at(-1)).toBe('node4 ends: removed');
});
