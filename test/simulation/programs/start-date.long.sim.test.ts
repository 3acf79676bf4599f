// The option `startDate` of `simulate`.

import { expect, test } from 'vitest';
import { failure, outcomes } from './outcomes.ts';

test.each(['2031-05-01T12:00+02:00', new Date('2010-05-01')])(
  'programs and the cluster begin at %j',
  async (startDate) => {
    const minutes = await outcomes({ startDate, seeds: 1, faults: [] }, async ({ connect }) => {
      const { version } = await (await connect()).put('key', 'value');
      const startMs = new Date(startDate).getTime();
      return [Date.now(), version.hlc.wallMs].map((ms) => Math.floor((ms - startMs) / 60_000));
    });
    expect(minutes).toEqual(['0,0']);
  },
);

test.each(['2027-01-31T23:59', '2027-02-30', '1969-01-01', 'tomorrow', new Date(Number.NaN)])(
  '%s is refused',
  async (startDate) =>
    expect((await failure({ startDate }, () => undefined)).message).toMatch('a date from 2001'),
);
