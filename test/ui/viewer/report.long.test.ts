// Reports: one file that contains its events and stays small.

import { inflateRawSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../src/core/model/random.ts';
import type { OperationEvent } from '../../../src/database/events/node-events.ts';
import type { TimelineEvent } from '../../../src/timeline/event.ts';
import { offlinePage } from '../../../src/timeline/offline-page.ts';
import { packEvents, unpackEvents } from '../../../src/timeline/packed-events.ts';
import { operationAt, timelineOf, violationOf } from '../../timeline/script.ts';

const bytesMax = 2_000_000;

/** A register for each of ten keys, written and read by eight clients. */
function history(length: number, valueLength = 0): TimelineEvent[] {
  const random = seededRandom('report');
  const draw = (max: number): number => random.below(max);
  const events: TimelineEvent[] = [
    { t: 0, kind: 'opening', source: 'recorded', cluster: 'lab', epochMs: 1e12, partitions: 64 },
  ];
  for (let index = 1; index <= length; index++) {
    const noise = Array.from({ length: valueLength }, () => draw(36).toString(36)).join('');
    events.push({
      t: (index * 200 + draw(200)) / 1000,
      kind: 'operation',
      node: `node${1 + draw(5)}`,
      client: `client${draw(8)}`,
      what: draw(2) === 0 ? 'get' : 'put',
      keys: [`k${draw(10)}`],
      level: 'quorum',
      ms: (1000 + draw(5000)) / 1000,
      outcome: 'ok',
      why: null,
      index,
      value: `${index}${noise}`,
    });
  }
  return events;
}

function eventsIn(page: string): readonly TimelineEvent[] {
  const [, facts = ''] = /id="facts">(.*?)<\/script>/.exec(page) ?? [];
  const { packed } = JSON.parse(facts) as { packed: string };
  return unpackEvents(inflateRawSync(Buffer.from(packed, 'base64')).toString());
}

describe('packed events', () => {
  it('are the same after unpacking, in microseconds', () => {
    const events = history(100);
    expect(unpackEvents(packEvents(events))).toEqual(events);
  });

  it('keep what programs have sent, logged and published', () => {
    const events = timelineOf(`
      1.5 split n1 | n2 n3
      2.25 c1 > n1 write {"value":8}
      3 n1 x n2 gossip {"value":8}
      3 n1 > n3 gossip {"value":8}
      4 n1 logs dsys.state {"term":1}
      5 n1 logs some text`);
    expect(unpackEvents(packEvents(events))).toEqual(events);
  });
});

describe('offlinePage', () => {
  it('has less than 2 MB with 100,000 operations', () => {
    const page = offlinePage({ title: 'lab', events: history(100_000) });
    expect(page.length).toBeLessThan(bytesMax);
    expect(eventsIn(page)).toHaveLength(100_001);
  });

  it('leaves out what is far from the violation if it would be too large, and says so', () => {
    const events = history(100_000, 30);
    const witness = [
      operationAt('n1', 'write 1', [200, 201]),
      operationAt('n2', 'read → 0', [14_000, 14_001]),
    ];
    events.push(violationOf(...witness));
    const page = offlinePage({ title: 'lab', events });
    expect(page.length).toBeLessThan(bytesMax);
    const left = eventsIn(page);
    expect(left[1]).toMatchObject({ kind: 'note', text: expect.stringContaining('leaves out') });
    const kept = left.filter((event): event is OperationEvent => event.kind === 'operation');
    const isKept = (t: number) => kept.some((event) => Math.abs(event.t - t) < 1);
    expect([200, 7000, 14_000, 19_900].map(isKept)).toEqual([true, false, true, false]);
    expect(left.slice(-2)).toMatchObject([{ kind: 'verdict', witness }, { kind: 'cause' }]);
  });

  it('cannot be ended by the text of an event', () => {
    const note = { t: 0, kind: 'note', node: null, text: '</script><b>' } as const;
    const page = offlinePage({ title: '</script><b>', events: [note] });
    expect(page).not.toContain('</script><b>');
    expect(eventsIn(page)).toEqual([note]);
  });
});
