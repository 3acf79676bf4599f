// Recorded runs and histories of other programs as timelines.

import { describe, expect, it } from 'vitest';
import { recordedTimeline } from '../../../../src/harness/runs/stored/run-timeline.ts';

const write = { id: 0, client: 1, f: 'write', key: 'x', value: 'v', call: 1000, return: 3000 };
const read = { id: 1, client: 2, f: 'read', key: 'x', call: 4000, return: null, out: null };
const killed = { time: 2000, process: 'nemesis', f: 'kill', value: { node: 'node1', pid: 7 } };

function timelineOf(...lines: readonly object[]) {
  const text = lines.map((line) => `${JSON.stringify(line)}\n`).join('');
  return recordedTimeline({ name: 'run', text, directory: null });
}

describe('the timeline of a history', () => {
  it('has operations and events of the cluster in milliseconds, and the throughput', () => {
    const { events } = timelineOf(
      { ...write, out: { ok: true } },
      { ...killed, type: 'info' },
      read,
    );
    expect(events.map(({ t, kind }) => [t, kind])).toEqual([
      [0, 'opening'],
      [2, 'note'],
      [2, 'condition'],
      [3, 'operation'],
      [4, 'operation'],
      [200, 'rate'],
    ]);
  });

  it('ignores what other programs report about their clusters', () => {
    const lines = [null, 'text', { no: 'node' }].map((value) => ({
      time: 1,
      type: 'info',
      process: 'nemesis',
      f: 'start',
      value,
    }));
    const { events } = timelineOf({ ...write, out: { ok: true } }, ...lines);
    expect(events.map(({ kind }) => kind)).toEqual(['opening', 'operation', 'rate']);
  });

  it('is refused if the file is no history', () => {
    expect(() => recordedTimeline({ name: 'notes.txt', text: 'hello', directory: null })).toThrow(
      /notes.txt, line 1: expected/,
    );
  });
});
