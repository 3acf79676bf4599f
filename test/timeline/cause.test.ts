// What is reported as the cause of a violation, and what is left out.

import { describe, expect, it } from 'vitest';
import { diagramOf, lossText } from '../../src/timeline/diagram.ts';
import { findCause } from '../../src/timeline/explain/cause.ts';
import { eventOfLogLine } from '../../src/timeline/program-events.ts';
import { verdictEvent } from '../../src/timeline/verdict.ts';
import { operationAt, timelineOf, violationOf } from './script.ts';

const lostWrite = violationOf(
  operationAt('n1', 'write 8', [20, 22]),
  operationAt('n2', 'read → 7', [900, 901]),
);

/** `lines` are added to the two operations of the violation. */
function causeWith(lines: string, verdict = lostWrite) {
  const operations = [
    '20 c1 > n1 write {"value":8}',
    '22 n1 > c1 write_ok',
    '900 c2 > n2 read',
    '901 n2 > c2 read_ok',
  ];
  const all = [...operations, ...lines.split('\n').map((line) => line.trim())].filter(Boolean);
  const events = timelineOf(
    all.sort((a, b) => Number.parseInt(a, 10) - Number.parseInt(b, 10)).join('\n'),
  );
  const cause = findCause([...events, verdict]) ?? expect.unreachable();
  return { ...cause, texts: cause.findings.map(({ text }) => text) };
}

describe('a lost write', () => {
  it('names the dropped message and its fault, and none of the others', () => {
    const { texts, rows, failing } = causeWith(`
      5 split n3 | n1 n2
      8 heal
      10 split n2 | n1 n3
      15 n1 x n2 gossip {"value":7}
      21 n1 x n2 gossip {"value":8}
      21 n1 > n3 gossip {"value":8}
      30 n1 x n2 gossip {"value":18}
      50 heal
      100 split n1 | n2 n3
      200 heal`);
    expect(texts).toEqual([
      'Fault: split n2 | n1 n3, for 40 ms.',
      'n1 → n2: gossip with 8 was lost (split n2 | n1 n3). n1 did not send it again in time.',
      'n1 acknowledged write 8 while it was cut off from n2.',
      '8 reached n1 and n3, but not n2.',
      'n2 answered read → 7.',
    ]);
    expect(rows.map(({ t }) => t)).toEqual([10, 20, 21, 21, 22, 50, 900, 901]);
    expect(failing.map(({ text }) => text)).toEqual(['c2: read', 'c2: read_ok']);
  });

  it('does not blame a lost message whose value has arrived later', () => {
    const { texts } = causeWith(`
      10 split n2 | n1 n3
      21 n1 x n2 gossip {"value":8}
      50 heal
      60 n1 > n3 gossip {"value":8}
      70 n3 > n2 gossip {"value":8}
      80 n2 killed
      90 n2 up`);
    expect(texts.join('\n')).not.toContain('was lost');
    expect(texts).toContain('8 reached all nodes, but that does not show that they kept it.');
    expect(texts).toContain('Fault: n2 was killed, for 10 ms.');
  });

  it('does not take a counter of the protocol, or a message of a node without it, for the value', () => {
    const { texts } = causeWith(`
      21 n1 > n2 append {"term":8,"prevIndex":8,"entries":[1.8,-8,"a8"]}
      25 n3 > n2 gossip {"value":8}`);
    expect(texts).toContain('No recorded message from n1 to another node contains 8.');
    expect(texts).toContain('No fault was recorded before the failure.');
  });

  it('says that it cannot know if a message was recorded only in part', () => {
    const { texts } = causeWith(`
      21 n1 > n3 gossip {"values":[8]}
      25 n1 > n2 gossip {"values":[1,2,…`);
    expect(texts.join('\n')).toContain('long messages are recorded only in part');
  });

  it('does not say that a value was sent only once if a later message may have had it', () => {
    const { texts } = causeWith(`
      10 split n2 | n1 n3
      21 n1 x n2 append {"values":[8]}
      25 n1 x n2 append {"values":[1,2,…`);
    expect(texts).toContain('n1 → n2: append with 8 was lost (split n2 | n1 n3).');
  });

  it('names a receiver that was down', () => {
    const { texts } = causeWith(
      '10 n2 killed\n21 n1 x n2 gossip {"value":8}\n23 n1 x n2 gossip {"value":8}\n30 n2 up',
    );
    expect(texts).toContain(
      'n1 → n2: gossip with 8 was lost (n2 was killed). 1 more on this link was lost too.',
    );
  });

  it('does not say that a node was cut off by a split that began just after its response', () => {
    expect(causeWith('22 split n1 | n2 n3').texts).toContain('n1 acknowledged write 8.');
  });

  it('leaves out a fault of a real run that had ended before the write', () => {
    const { texts } = causeWith('1 split n3\n5 heal\n10 split n1 | n2 n3\n50 heal');
    expect(texts.filter((text) => text.startsWith('Fault'))).toEqual([
      'Fault: split n1 | n2 n3, for 40 ms.',
    ]);
  });

  it('follows the leadership that the nodes publish', () => {
    const { texts } = causeWith(`
      1 n1 logs dsys.state {"role":"leader","term":1}
      10 split n1 | n2 n3
      40 n2 logs dsys.state {"role":"leader","term":2,"commit":1}
      45 n2 logs dsys.state {"role":"leader","term":2,"commit":2}
      50 heal
      60 n1 logs dsys.state {"role":"follower","term":2}`);
    expect(texts.filter((text) => text.includes('leader'))).toEqual([
      'n1 (leader, term 1) acknowledged write 8 while it was cut off from n2 and n3.',
      'n2 became leader, term 2.',
      'n1 was no longer the leader.',
      'n2 (leader, term 2) answered read → 7.',
    ]);
  });
});

it('finds the restart between two equal ids among many faults', () => {
  const splits = [30, 40, 50, 60, 70].map((t) => `${t} split n3\n${t + 5} heal`);
  const first = operationAt('n1', 'generate → 1', [20, 22]);
  const second = operationAt('n1', 'generate → 1', [800, 801]);
  const { texts } = causeWith(
    `${splits.join('\n')}\n500 n1 killed\n600 n1 up`,
    violationOf(first, second),
  );
  expect(texts).toContain('Fault: n1 was killed, for 100 ms.');
});

it('shows the message and the error before a crash, which is no fault', () => {
  const lines = `
    30 n3 > n1 ping {"number":1}
    31 n1 logs TypeError: no such field
    31 n1 logs at receive (node.mjs:3:1)
    32 n2 > n1 ping {"number":2}
    33 n1 crashed`;
  expect(causeWith(lines, verdictEvent(33, { verdict: 'invalid' })).texts).toEqual([
    'No fault was recorded before the failure.',
    'After its last message, n1 was sent ping {"number":1}',
    'n1 logged: TypeError: no such field',
    'n1 crashed.',
  ]);
});

it('a lost message has the fault of its own link', () => {
  const events = timelineOf('1 split n1\n2 split n3\n3 n2 x n3 ping');
  expect(diagramOf(events).rows.slice(-1).map(lossText)).toEqual(['split n3 | the others']);
});

it.each([
  [
    'dsys.state {"role":"leader","log":[1,2]}',
    {
      fields: [
        ['role', 'leader'],
        ['log', '[1,2]'],
      ],
    },
  ],
  ['dsys.state {"term":1}\r', { fields: [['term', '1']] }],
  ['dsys.state {"role":', { kind: 'log' }],
  ['dsys.state [1]', { kind: 'log' }],
  ['my dsys.state {}', { kind: 'log' }],
])('reads the log line %j', (line, expected) => {
  expect(eventOfLogLine(0, 'n1', line)).toMatchObject(expected);
});

it('keeps only the beginning of a huge line or state', () => {
  const huge = 'x'.repeat(1 << 20);
  for (const line of [huge, `dsys.state ${JSON.stringify({ [huge]: huge })}`])
    expect(JSON.stringify(eventOfLogLine(0, 'n1', line)).length).toBeLessThan(400);
});
