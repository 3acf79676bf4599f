// The event log of a run in which two of three disks are wiped, so the cluster can never write again.

import { beforeAll, describe, expect, it } from 'vitest';
import { EventLog } from '../../../../src/simulation/cluster/observers/event-log.ts';
import type { Failure, FailureScope } from '../../../../src/simulation/cluster/outcome.ts';
import { simulate } from '../../../../src/simulation/cluster/simulator.ts';
import { hopeless } from '../hopeless.ts';

const eventLog = new EventLog(hopeless);
let failure: Failure | null;
let failureScope: FailureScope;
let story: readonly string[];

beforeAll(async () => {
  ({ failure, failureScope } = await simulate(hopeless, { observers: [eventLog.observer] }));
  story = eventLog.linesFor({});
});

const has = (words: string): number => story.findIndex((line) => line.includes(words));

describe('the event log of a failure', () => {
  it('belongs to a run without progress', () => {
    expect(failure).toMatchObject({ kind: 'liveness', invariant: 'progress' });
    expect(hopeless.operations.map(({ key }) => key)).toContain(failureScope.key);
  });

  it('has a line for each fault, end and refused start, in order', () => {
    const order = [
      'node1 starts for the first time',
      'fault: wipe node1',
      'node1 dies',
      'node1 refuses to start: storage-wiped',
      'fault: wipe node2',
      'node2 refuses to start: storage-wiped',
      'the faults end',
    ].map(has);
    expect(order).toEqual([...order].sort((a, b) => a - b));
    expect(order).not.toContain(-1);
  });

  it('has leaders and answers', () => {
    expect(story.join('\n')).toMatch(/node\d leads group 2, term \d/);
    expect(story.join('\n')).toMatch(/answers put r1 v1 at quorum of client1\/1: written at \d/);
  });

  it('omits temporary refusals, and is short', () => {
    expect(has('not-leader')).toBe(-1);
    expect(story.length).toBeLessThanOrEqual(41);
  });

  it('begins with the tick of each line', () => {
    for (const line of story) expect(line).toMatch(/^ *(\d+|…) {2}\S/);
  });

  it('has only the groups that the failure names', () => {
    const about = (scope: FailureScope): string => eventLog.linesFor(scope).join('\n');
    expect(about({ group: 1 })).toContain('leads group 1');
    expect(about({ group: 1 })).not.toContain('leads group 2');
    expect(about({ group: 1 })).not.toContain('put r1');
    expect(about({ key: 'r1' })).toContain('put r1');
    expect(about({ key: 'r1' })).not.toContain('leads group 1');
  });
});
