// Tests how durations and sizes are parsed and printed.

import { describe, expect, it } from 'vitest';
import {
  bytesIn,
  formatAge,
  formatDuration,
  formatSize,
  parseDuration,
} from '../../src/foundation/units.ts';

describe('durations', () => {
  it('accept ms, s, m and h, and are in seconds without a unit', () => {
    const found = ['250ms', '2s', '1.5m', '1h', '3'].map(parseDuration);
    expect(found).toEqual([250, 2000, 90_000, 3_600_000, 3000]);
  });

  it.each([96, 3460, 130_000, 7_500_000])('are accepted as dsys prints them: %d', (ms) => {
    expect(parseDuration(formatDuration(ms))).toBe(ms);
  });

  it('refuse everything else', () => {
    for (const text of [
      '',
      'soon',
      '-2s',
      '0',
      '2 weeks',
      '1e3',
      '25h',
      '1m30',
      '1..5',
      'x1s',
      '9'.repeat(400),
    ]) {
      expect(() => parseDuration(text)).toThrow(/is not a valid duration/);
    }
  });

  it.each([
    [0.4, '0 ms', '0s'],
    [999.6, '1 s', '0s'],
    [3456, '3.46 s', '3s'],
    [130_999, '2m10s', '2m10s'],
    [7_530_000, '2h5m', '2h5m'],
    [86_402_000, '1d', '1d'],
  ])('print %d ms as %s, and in a table as %s', (ms, ...texts) => {
    expect([formatDuration(ms), formatAge(ms)]).toEqual(texts);
  });
});

describe('sizes', () => {
  it('accept decimal and binary units, and are in bytes without one', () => {
    const found = ['16', '16B', '10kB', '1.001KB', '1.5 MiB', '2GB'].map(bytesIn);
    expect(found).toEqual([16, 16, 10_000, 1001, 1_572_864, 2e9]);
  });

  it('refuse bits, and everything else', () => {
    for (const text of ['', 'MB', '10Mb', '10M', '-1B', '1e3']) expect(bytesIn(text)).toBeNaN();
  });

  it('are printed with three digits', () => {
    const texts = [0, 999, 1024, 310_400, 999_600, 2_154_000, 1.5e12].map(formatSize);
    expect(texts).toEqual(['0 B', '999 B', '1.02 KB', '310 KB', '1 MB', '2.15 MB', '1500 GB']);
  });
});
