// Tests how the records of a log are read and combined with the saved state.

import { describe, expect, test } from 'vitest';
import type { AppliedPoint } from '../../../src/core/model/applied-state.ts';
import {
  type GroupDrop,
  type JoinedLog,
  type LogRecord,
  LogReplay,
} from '../../../src/core/model/records.ts';
import {
  dropOf,
  dropped,
  entriesBetween,
  entriesRecord,
  hardState,
  logStart,
  one,
  point,
  shape,
  tentative,
  tentativeWrite,
  two,
} from '../../foundation/io/storage-data.ts';

const entries = (first: number, last: number, inTerm = 1): LogRecord =>
  entriesRecord(one, entriesBetween(first, last, inTerm));

function join(records: readonly LogRecord[], at: AppliedPoint | null = null): JoinedLog {
  return joinWith(records, { at });
}

function joinWith(
  records: readonly LogRecord[],
  engine: { readonly at?: AppliedPoint | null; readonly drop?: GroupDrop },
): JoinedLog {
  const replay = new LogReplay();
  for (const record of records) replay.apply(record);
  return replay.group(one).join(engine.at ?? null, engine.drop ?? null);
}

/**
 * For example `5.2 > 6.2 7.2`: the start, then the entries. If something is missing: the reason.
 */
function describeLog(joined: JoinedLog): string {
  if (joined.kind === 'hole') return `hole: ${joined.why}`;
  const { start, entries: left } = joined;
  return `${start.index}.${start.term} > ${shape(left)}`.trim();
}

describe('a log without state', () => {
  test.each([
    { name: 'is empty at first', records: [], result: '0.0 >' },
    { name: 'contains its entries', records: [entries(1, 3)], result: '0.0 > 1.1 2.1 3.1' },
    {
      name: 'replaces a suffix, in whatever form it was written',
      records: [entries(1, 2), entries(3, 5), entries(2, 2, 4), entries(3, 3, 5)],
      result: '0.0 > 1.1 2.4 3.5',
    },
    {
      name: 'is incomplete if its beginning is missing',
      records: [entries(4, 5)],
      result: 'hole: the log begins at 4, and there is no state before it',
    },
    {
      name: 'is incomplete if it names a snapshot but the state is missing',
      records: [entries(1, 2), logStart(one, 9), entries(10, 10)],
      result: 'hole: the log begins at 10, and there is no state before it',
    },
  ])('$name', ({ records, result }) => {
    expect(describeLog(join(records))).toBe(result);
  });
});

describe('a log combined with saved state', () => {
  test.each([
    {
      name: 'may start before the state',
      at: point(2),
      records: [entries(1, 3)],
      result: '0.0 > 1.1 2.1 3.1',
    },
    {
      name: 'may end where the state does',
      at: point(3),
      records: [entries(1, 3)],
      result: '0.0 > 1.1 2.1 3.1',
    },
    {
      name: 'starts at the state if the state is beyond its end',
      at: point(7),
      records: [entries(1, 3)],
      result: '7.1 >',
    },
    {
      name: 'starts at the state if the terms differ',
      at: point(2, 3),
      records: [entries(1, 4)],
      result: '2.3 >',
    },
    {
      name: 'starts at the state if its entries do',
      at: point(5),
      records: [entries(6, 7)],
      result: '5.1 > 6.1 7.1',
    },
    {
      name: 'starts after its own first entry if nothing earlier is known',
      at: point(7),
      records: [entries(5, 8)],
      result: '5.1 > 6.1 7.1 8.1',
    },
    {
      name: 'is incomplete if it starts later',
      at: point(5),
      records: [entries(7, 8)],
      result: 'hole: the state ends at 5, the log begins at 7',
    },
    {
      name: 'is incomplete if a recorded start is later',
      at: point(5),
      records: [logStart(one, 7)],
      result: 'hole: the state ends at 5, the log begins at 8',
    },
    {
      name: 'keeps the entries after a recorded start of the same term',
      at: point(3),
      records: [entries(1, 5), logStart(one, 3)],
      result: '3.1 > 4.1 5.1',
    },
    {
      name: 'drops all entries at a recorded start of a different term',
      at: point(3, 2),
      records: [entries(1, 5), logStart(one, 3, 2)],
      result: '3.2 >',
    },
    {
      name: 'continues after a recorded start',
      at: point(9, 2),
      records: [entries(1, 5), logStart(one, 9, 2), entries(10, 11, 2)],
      result: '9.2 > 10.2 11.2',
    },
    {
      name: 'ignores the copy of a start at the beginning of a later segment',
      at: point(6),
      records: [logStart(one, 2), entries(5, 6), logStart(one, 2), entries(7, 7)],
      result: '5.1 > 6.1 7.1',
    },
    {
      name: 'accepts a copy of its own start',
      at: point(4),
      records: [logStart(one, 4), entries(5, 6), logStart(one, 4), entries(7, 7)],
      result: '4.1 > 5.1 6.1 7.1',
    },
  ])('$name', ({ at, records, result }) => {
    expect(describeLog(join(records, at))).toBe(result);
  });

  test('has a term at least as high as anything stored, without a vote in that term', () => {
    const stored = [hardState(one, 2, 'node1'), entries(1, 1, 2)];
    expect(join(stored)).toMatchObject({ hardState: { term: 2, votedFor: 'node1' } });
    expect(join(stored, point(9, 5))).toMatchObject({ hardState: { term: 5, votedFor: null } });
  });
});

describe('a group that was dropped', () => {
  const drop = dropOf(one, 1, 4);
  const oldLife = [entries(1, 9), hardState(one, 4, 'node2'), tentative(one, 1), logStart(one, 3)];

  test('starts again after the last drop and keeps its promises', () => {
    const joined = joinWith([...oldLife, dropped(drop)], { drop });
    expect(describeLog(joined)).toBe('0.0 >');
    expect(joined).toMatchObject({ life: 1, hardState: drop.hardState, tentative: [] });
  });

  test('has a new log afterwards, with any indexes', () => {
    const young = [entries(1, 2, 5), tentative(one, 2)];
    const joined = joinWith([...oldLife, dropped(drop), ...young], { drop });
    expect(describeLog(joined)).toBe('0.0 > 1.5 2.5');
    expect(joined).toMatchObject({ tentative: [tentativeWrite(2)] });
    const beyond = [...oldLife, dropped(drop), logStart(one, 7, 5), entries(8, 9, 5)];
    expect(describeLog(joinWith(beyond, { at: point(7, 5), drop }))).toBe('7.5 > 8.5 9.5');
  });

  test('is not dropped again by the copies at the beginning of later segments', () => {
    const young = [dropped(drop), hardState(one, 6, 'node3'), entries(1, 2, 5)];
    const copies = [dropped(drop), hardState(one, 6, 'node3')];
    const joined = joinWith([...young, ...copies, entries(3, 3, 5)], { drop });
    expect(describeLog(joined)).toBe('0.0 > 1.5 2.5 3.5');
    expect(joined).toMatchObject({ life: 1, hardState: { term: 6, votedFor: 'node3' } });
  });

  test('takes the generation of the engine if a crash prevented the entry in the log', () => {
    const second = dropOf(one, 2, 7);
    const log = [...oldLife, dropped(drop), entries(1, 5, 5), tentative(one, 2)];
    const joined = joinWith(log, { drop: second });
    expect(describeLog(joined)).toBe('0.0 >');
    expect(joined).toMatchObject({ life: 2, hardState: second.hardState, tentative: [] });
    expect(describeLog(joinWith(log, { at: point(3, 8), drop: second }))).toBe('3.8 >');
  });

  test('is incomplete if the engine has an older generation than the log', () => {
    const second = [...oldLife, dropped(dropOf(one, 2))];
    const why = 'hole: the state is of life 0, the log of life 2';
    expect(describeLog(joinWith(second, { at: point(3) }))).toBe(why);
    expect(describeLog(joinWith(second, { drop }))).toContain('the state is of life 1');
  });

  test('starts again if the whole engine was recreated', () => {
    expect(joinWith([...oldLife, dropped(drop)], {})).toMatchObject({ kind: 'joined', life: 1 });
  });

  test('does not affect other groups', () => {
    const replay = new LogReplay();
    for (const record of [...oldLife, dropped(dropOf(two, 3))]) replay.apply(record);
    expect(describeLog(replay.group(one).join(point(3)))).toContain('9.1');
    expect([replay.lives.of(one), replay.lives.of(two)]).toEqual([0, 3]);
    expect(replay.groups).toEqual([1, 2]);
  });
});
