// Masking changes the free text of timelines and replay files, and nothing that a program reads.

import { expect, test } from 'vitest';
import type { TimelineEvent } from '../../../src/timeline/event.ts';
import {
  maskEvents,
  maskJsonReplay,
  maskScenario,
  maskSummary,
} from '../../../src/verification/artifacts/masked-formats.ts';
import { Secrets } from '../../../src/verification/artifacts/secrets.ts';
import { parseScenario } from '../../../src/verification/scenarios/scenario.ts';

const secretsOf = (words: string) => new Secrets(words.split(' ').map((token) => ({ token })));

test('events keep their words and the names of their nodes', () => {
  const events = (text: string): TimelineEvent[] => [
    { t: 0, kind: 'condition', node: 'postgres1', condition: 'killed' },
    { t: 0, kind: 'log', node: 'postgres1', text },
    { t: 0, kind: 'role', node: 'postgres1', group: 0, role: 'leader', term: 1, leader: null },
  ];
  const secrets = secretsOf('postgres killed leader condition');
  expect(maskEvents(events('postgres'), secrets)).toEqual(events('REDACTED'));
});

test('a published password is masked', () => {
  const event = { t: 0, kind: 'state', node: 'n1', fields: [['password', 'pw']] } as const;
  expect(maskEvents([event], secretsOf(''))).toMatchObject([
    { fields: [['password', 'REDACTED']] },
  ]);
});

test('a summary keeps its model and isolation level', () => {
  const summary = (doubt: string) => ({ model: 'register', isolation: 'serializable', doubt });
  const masked = maskSummary(summary('register'), secretsOf('register serializable'));
  expect(masked).toEqual(summary('REDACTED'));
});

test('a replay file keeps its plan', () => {
  const file = (secret: string) => ({
    why: secret,
    plan: {
      seed: '123456',
      test: { workload: 'broadcast', command: ['node.js', secret] },
      faults: [{ trigger: { point: `postgres: GET /${secret}`, when: 'before' } }],
    },
  });
  const secrets = secretsOf('s3cret-1 123456 broadcast before postgres faults');
  const masked = maskJsonReplay(JSON.stringify(file('s3cret-1')), secrets);
  expect(JSON.parse(masked)).toEqual(file('REDACTED'));
});

test('a scenario keeps its verbs, options and outcomes', async () => {
  const scenario = (secret: string) => `# ${secret}
about: ${secret === 'REDACTED' ? '"REDACTED\\n"' : `|\n  ${secret}`}
steps:
  - isolate: leader
  - { put: "${secret}", value: "${secret}", consistency: quorum, expect: unavailable }
  - { get: "${secret}", expect: ["${secret}", unavailable] }
`;
  const secrets = secretsOf('hidden isolate leader quorum expect unavailable consistency');
  const masked = await maskScenario(scenario('hidden'), secrets);
  expect(masked).toBe(scenario('REDACTED'));
  expect((await parseScenario(masked, 'replay.yaml')).steps).toHaveLength(3);
});
