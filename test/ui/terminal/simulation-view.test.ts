// Tests the exact text output of `dsys sim`.

import { describe, expect, it } from 'vitest';
import { dsys } from '../../../src/foundation/errors.ts';
import { summaryOf } from '../../../src/simulation/cluster/run-totals.ts';
import {
  coverageLines,
  failureLines,
  formatCount,
  planLines,
  timeLine,
} from '../../../src/ui/terminal/simulation-view.ts';
import { plain } from '../../../src/ui/terminal/text.ts';
import { planWith } from '../../simulation/cluster/plans.ts';

const plan = {
  ...summaryOf(planWith([])),
  seed: '7',
  nodes: 3,
  ticks: 3000,
  partitions: 1,
  replicationFactor: 3,
  limits: { logEntriesMax: 12, nodeLogBytesMax: 13_710 },
  network: { delayMin: 0, delayMax: 2, loss: 0.03, dup: 0, reorder: 0.12 },
  disk: { delayMin: 1, delayMax: 1 },
  pace: { lazy: 0.2 },
  faults: { kill: 3, pause: 0 },
  operations: 500,
  clients: 8,
};

const failure = {
  seed: '7',
  kind: 'correctness',
  invariant: 'one-vote-per-term',
  message: 'node1 voted twice\nin term 3',
  tick: 812,
  story: ['    100  fault: kill node1, 1.2 s', '    812  ✖ one-vote-per-term: node1 voted twice'],
  shrunk: '9 faults → 1 fault (12 runs)',
  commands: [dsys`replay sim-7.json`, dsys`sim --seed 7 --nodes 3 --duration 30s`],
};

describe('a run', () => {
  it('starts with the selected settings', () => {
    expect(planLines(plan, plain)).toEqual([
      'SEED 7  3 nodes  1 partition  RF 3  3000 ticks  500 operations of 8 clients',
      'NETWORK 0–2 ticks  loss 3 %  duplicated 0 %  reordered 12 %',
      'DISK 1 ticks  PACE lazy 20 %',
      'FAULTS',
      '  kill 3 · pause 0',
      'BOUNDS',
      '  logEntriesMax 12 · nodeLogBytesMax 13,710',
    ]);
    expect(planLines({ ...plan, faults: {}, limits: {} }, plain).slice(-4)).toEqual([
      'FAULTS',
      '  none',
      'BOUNDS',
      '  none',
    ]);
  });

  it('shows simulated time and real time', () => {
    expect(timeLine({ ticks: 3_021_000, simulatedMs: 30_210_000, elapsedMs: 550_000 })).toBe(
      '3,021,000 ticks: 8h23m of simulated time in 9m10s (55 × real time)',
    );
  });
});

describe('a failure', () => {
  it('is shown with its events and the commands that repeat it', () => {
    expect(failureLines(failure, plain)).toEqual([
      '✖ seed 7: correctness, one-vote-per-term, at tick 812',
      '    node1 voted twice',
      '    in term 3',
      '  reduced  9 faults → 1 fault (12 runs)',
      '  events   (of the reduced plan: tick and event)',
      '      100  fault: kill node1, 1.2 s',
      '      812  ✖ one-vote-per-term: node1 voted twice',
      '  replay   dsys replay sim-7.json',
      '           dsys sim --seed 7 --nodes 3 --duration 30s',
    ]);
  });

  it('without events has only a heading', () => {
    const short = {
      ...failure,
      story: ['    812  ✖ one-vote-per-term'],
      shrunk: null,
      commands: [],
    };
    expect(failureLines(short, plain)).toEqual([
      '✖ seed 7: correctness, one-vote-per-term, at tick 812',
      '    node1 voted twice',
      '    in term 3',
    ]);
  });

  it('shows only the start of a long message', () => {
    const message = Array.from({ length: 40 }, (_, line) => `line ${line}`).join('\n');
    const lines = failureLines({ ...failure, message, story: [], commands: [] }, plain);
    expect(lines.filter((line) => line.includes('line'))).toHaveLength(12);
  });
});

describe('the coverage', () => {
  it('has a heading per group and marks events that never happened', () => {
    const coverage = { 'fault kill': 1200, 'fault wipe': 0, 'check keys too hard': 0 };
    expect(coverageLines({ coverage, uncovered: ['fault wipe'] }, plain)).toEqual([
      'FAULT',
      '  kill 1,200 · wipe 0 !',
      'CHECK',
      '  keys too hard 0',
    ]);
  });

  it('fits the width of the terminal', () => {
    const names = Array.from({ length: 60 }, (_, at) => [`rare thing number ${at}`, at]);
    const coverage = Object.fromEntries(names);
    for (const line of coverageLines({ coverage, uncovered: [] }, plain))
      expect(line.length).toBeLessThanOrEqual(100);
  });

  it('has numbers with thousands separators', () => {
    expect([0, 999, 1000, 1_234_567].map(formatCount)).toEqual(['0', '999', '1,000', '1,234,567']);
  });
});
