// Tests how failed seeds are explained: the first one of each kind is reduced and saved to a file,
// the others are shown with the command that repeats them.

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { adviceText } from '../../src/foundation/errors.ts';
import type { Failure } from '../../src/simulation/cluster/outcome.ts';
import { parsePlanFile } from '../../src/simulation/cluster/plans/plan-file.ts';
import type { RunReport } from '../../src/simulation/cluster/run-totals.ts';
import { standardOutput } from '../../src/ui/cli/output.ts';
import { type ExplainedFailure, explainFailures } from '../../src/ui/cli/simulation/explain.ts';
import { requestOf } from '../../src/ui/cli/simulation/request.ts';

let out: string;

beforeAll(() => {
  out = mkdtempSync(join(tmpdir(), 'dsys-explain-'));
});

afterAll(() => rmSync(out, { recursive: true, force: true }));

const vote: Failure = {
  kind: 'correctness',
  invariant: 'one-vote-per-term',
  message: 'node1 voted twice',
  tick: 7,
};
const crash: Failure = { ...vote, kind: 'crash', invariant: 'assertion', message: 'Error: 7' };

const failed = (seed: string, failure: Failure): RunReport => {
  return { seed, nodes: 3, ticks: 20, traceHash: '', failure, coverage: {} };
};

/** The plans of these seeds do not really fail, because the failures are invented. */
function explain(...reports: readonly RunReport[]): Promise<readonly ExplainedFailure[]> {
  const request = requestOf({ seed: '1', nodes: 3, duration: 200, shrink: 2, out });
  return explainFailures(reports, request, standardOutput({ json: true, quiet: true }));
}

describe('failures', () => {
  it('are examined once per kind, in the order of the seeds', async () => {
    const explained = await explain(failed('1', vote), failed('2', vote), failed('3', crash));
    expect(explained.map(({ seed, kind }) => [seed, kind])).toEqual([
      ['1', 'correctness'],
      ['2', 'correctness'],
      ['3', 'crash'],
    ]);
    expect(explained.map(({ file }) => file)).toEqual([
      join(out, 'sim-1.json'),
      null,
      join(out, 'sim-3.json'),
    ]);
    expect(explained[1]?.commands.map((each) => adviceText(each))).toEqual([
      'dsys sim --seed 2 --nodes 3 --duration 0.2s',
    ]);
    expect(explained[1]?.story).toEqual(['      7  ✖ one-vote-per-term: node1 voted twice']);
  });

  it('that cannot be repeated are reported as a simulator that is not deterministic', async () => {
    const [only] = await explain(failed('4', vote));
    expect(only?.story.join(' ')).toContain('not deterministic');
    expect(only?.sizes?.to).toEqual(only?.sizes?.from);
  });

  it('are saved to a file that can be replayed', async () => {
    const [only] = await explain(failed('5', vote));
    const path = only?.file ?? '';
    const file = parsePlanFile(readFileSync(path, 'utf8'), path);
    expect(file.plan).toMatchObject({ seed: '5', nodes: 3, ticks: 20 });
    expect(file.failure).toEqual({
      kind: vote.kind,
      invariant: vote.invariant,
      message: vote.message,
    });
    expect(adviceText(only?.commands[0] ?? '')).toBe(`dsys replay ${path}`);
  });

  it('are saved in the given folder, whatever the name of the seed', async () => {
    const [only] = await explain(failed("../it's", vote));
    expect(only?.file).toBe(join(out, 'sim-.._it_s.json'));
    expect(readdirSync(out)).toContain('sim-.._it_s.json');
    expect(adviceText(only?.commands[1] ?? '')).toBe(
      "dsys sim --seed '../it'\\''s' --nodes 3 --duration 0.2s",
    );
  });
});
