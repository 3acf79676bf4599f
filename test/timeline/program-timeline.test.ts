// The timeline of a run of `simulate` has the times of its steps, and a cluster only if that takes part.

import { expect, it } from 'vitest';
import { clusterStateAt } from '../../src/timeline/cluster-state.ts';
import { clusterLane, type StepEvent } from '../../src/timeline/program-events.ts';
import { programTimeline, withTestName } from '../../src/timeline/program-timeline.ts';
import { timelineOf } from './script.ts';

function timelineWith(to: string, script: string) {
  const rest = { isLost: false, ms: null, isRelevant: true, stack: [] };
  const step: StepEvent = {
    t: 40,
    kind: 'step',
    role: 'action',
    text: 'get',
    from: 'test',
    to,
    ...rest,
  };
  const cluster = timelineOf(script);
  return programTimeline({ cluster, startMs: 90, programs: ['test'], steps: [step] });
}

it('begins when the programs do, with the state that the cluster has then', () => {
  const events = timelineWith(clusterLane, '20 n2 killed\n100 n2 up');
  expect(clusterStateAt(events, 0).nodes.get('n2')?.condition).toBe('killed');
  expect(events.filter(({ t }) => t !== 0)).toMatchObject([{ t: 10, node: 'n2' }, { t: 40 }]);
});

it.each([
  ['20 n1 logs ready', 0],
  ['100 split n1', 3],
])('has the nodes behind Redis only if a fault hits them: %s', (script, nodes) => {
  expect(clusterStateAt(timelineWith('redis', script), 50).nodes.size).toBe(nodes);
});

it.each([
  [{ test: 'pays once', args: [] }, 'pays once, test'],
  [{ test: '', args: ['--import', 'tsx', '/src/pay.test.ts'] }, 'pay.test.ts, test'],
  [null, 'test'],
])('is named after its test: %j', (caller, cluster) => {
  expect(withTestName(timelineOf('1 n1 up'), caller)[0]).toMatchObject({ cluster });
});
