// No effect vanishes from the option `requests`: if a generated service loses, repeats or alters one after a
// fault, the search ends in a finding or names that effect under "Not compared". Its correct twin passes.
// DSYS_TEST_SEEDS sets the number of services, and FAST_CHECK_SEED selects others.

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  type NotCompared,
  type RequestResult,
  type SimulateFailure,
  simulate,
} from '../../../src/simulation/programs/simulate.ts';
import { out } from '../../simulation/programs/outcomes.ts';
import { generateServices, type Service, toOptions } from './generated-services.ts';
import { post } from './library.ts';

const seed = Number(process.env.FAST_CHECK_SEED ?? 1);
const count = Number(process.env.DSYS_TEST_SEEDS ?? 5);

interface Outcome {
  readonly verdict: string;
  /** What the user sees. */
  readonly text: string;
  readonly requests?: readonly RequestResult[];
  readonly failures?: readonly SimulateFailure[];
  readonly notCompared?: readonly NotCompared[];
}

function search(service: Service): Promise<Outcome> {
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true).mockClear();
  onTestFinished(() => stderr.mockRestore());
  return simulate({ out, ...toOptions(service) }, () => post('/orders')).then(
    (result) => ({ ...result, verdict: 'valid', text: stderr.mock.calls.join('') }),
    ({ details = {}, code, message }) => ({
      verdict: details.verdict ?? code,
      text: message,
      failures: details.failures,
    }),
  );
}

function expectPass({ verdict, text, requests }: Outcome): void {
  expect(verdict, text).toBe('valid');
  expect(requests?.[0]?.faults, text).toBeGreaterThan(0);
}

/** The defect needs a reset, so the finding of a race would have another cause. */
function expectFinding({ verdict, text, failures }: Outcome): void {
  expect(verdict, text).toBe('invalid');
  expect(
    failures?.flatMap(({ faults }) => faults),
    text,
  ).toContain('reset');
}

function expectEntry({ text, notCompared = [] }: Outcome, pattern: RegExp): void {
  const entry = notCompared.find(({ name }) => pattern.test(name));
  expect(entry, `notCompared has no name like ${pattern}\n${text}`).toBeDefined();
  expect(entry?.reason).toMatch(/\S/);
  // The report may wrap a line inside a name.
  const [, section = ''] = text.replace(/\s+/g, ' ').split('Not compared');
  expect(section).toContain(entry?.name);
}

/** SMTP cannot prevent a duplicate, so it must be reported without failing the test. */
function expectDuplicateMail(outcome: Outcome, host: string): void {
  expectPass(outcome);
  const note = outcome.requests?.[0]?.notes.find((each) => each.includes(host));
  if (note === undefined) expectEntry(outcome, new RegExp(host));
  else expect(outcome.text).toContain(host);
}

for (const [at, service] of (await generateServices(seed, count)).entries()) {
  const { effects, target, defect } = service;
  const { name, mailHost, entry, entryIfAltered } = target.kind;
  const contents = effects.map(({ kind, label }) => `${kind.name} (${label})`).join(', ');

  describe(`service ${at + 1}: ${contents}`, () => {
    it(`is reported if ${name} is ${defect}`, async () => {
      const outcome = await search(service);
      const allowedEntry = entry ?? (defect === 'altered' ? entryIfAltered : undefined);
      if (mailHost && defect === 'repeated') return expectDuplicateMail(outcome, mailHost);
      if (!allowedEntry || outcome.verdict === 'invalid') return expectFinding(outcome);
      expectPass(outcome);
      expectEntry(outcome, allowedEntry);
    });

    it('passes without that defect', async () => {
      expectPass(await search({ ...service, defect: null }));
    });
  });
}
