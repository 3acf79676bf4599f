// Compares the verdicts with those of other checkers (Porcupine, Knossos, Elle and elle-cli) on
// their own test data. All verdicts must be equal; `unknown` counts as wrong.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { type CheckOptions, checkText } from '../../../src/verification/checkers/check.ts';
import type { CheckerResult } from '../../../src/verification/checkers/result.ts';
import { externalData, hasExternalData, readExternal } from '../../external-data.ts';

function checked(path: string, options: Omit<CheckOptions, 'budget'>): CheckerResult {
  const budget = { memoryBytesMax: 500e6, isOver: () => false };
  const result = checkText(readExternal(path), { ...options, budget });
  if ('kind' in result) throw new Error(`${path}: ${JSON.stringify(result)}`);
  return result;
}

const expectedVerdict = (text: string | undefined): string =>
  text === 'true' ? 'valid' : 'invalid';

/** Other checkers call a history valid if nothing completed in it; dsys calls it unknown. */
const comparable = ({ verdict, why = '' }: CheckerResult): string =>
  verdict === 'unknown' && why.endsWith('so there is nothing to check') ? 'valid' : verdict;

function rows(path: string): readonly (readonly string[])[] {
  return readExternal(path)
    .split('\n')
    .map((line) => line.trim().split('\t'))
    .filter(({ length }) => length > 1);
}

const differing = (
  found: readonly (readonly [file: string, found: string, expected: string])[],
): unknown => found.filter(([, verdict, expected]) => verdict !== expected);

describe.skipIf(!hasExternalData)(
  'the verdicts of other checkers (skipped without external test data)',
  () => {
    it('Porcupine: all etcd logs and key-value histories', () => {
      const cases = rows('porcupine/expected.tsv').filter(([file]) => file !== 'file');
      const found = cases.map(([file = '', expected]) => {
        const { verdict } = checked(`porcupine/${file}`, {});
        return [file, verdict, expectedVerdict(expected)] as const;
      });
      expect(differing(found)).toEqual([]);
      expect(found.length).toBeGreaterThan(50);
      expect(found).toContainEqual(['kv/c50-ok.txt', 'valid', 'valid']);
      expect(found).toContainEqual(['kv/c50-bad.txt', 'invalid', 'invalid']);
    });

    it('Knossos: registers and multi-registers with initial value 0, and a lock with two holders', () => {
      const cases = rows('knossos/expected.tsv').filter(([file]) => file !== 'file');
      const present = cases.filter(([file = '']) =>
        existsSync(join(externalData, 'knossos', file)),
      );
      const found = present.map(([file = '', expected]) => {
        const result = checked(`knossos/${file}`, { initial: 0 });
        return [file, comparable(result), expectedVerdict(expected)] as const;
      });
      expect(differing(found)).toEqual([]);
      expect(found.length).toBeGreaterThan(115);
    });

    it('Knossos: the same histories without the initial value', () => {
      const cases = rows('knossos/expected.tsv').filter(([file]) => file !== 'file');
      const present = cases.filter(([file = '']) =>
        existsSync(join(externalData, 'knossos', file)),
      );
      const found = present.map(([file = '', expected]) => {
        const result = checked(`knossos/${file}`, {});
        return [file, comparable(result), expectedVerdict(expected)] as const;
      });
      expect(differing(found)).toEqual([]);
      expect(found.length).toBeGreaterThan(115);
    });

    it('elle-cli: all models, with its own options', () => {
      const found = rows('elle-cli/expected.tsv').flatMap(([expected, call = '']) => {
        const file = /histories\/\S+/.exec(call)?.[0] ?? '';
        if (!existsSync(join(externalData, 'elle-cli', file))) return [];
        const result = checked(`elle-cli/${file}`, optionsOf(call));
        return [[file, comparable(result), expectedVerdict(expected)] as const];
      });
      expect(differing(found)).toEqual([]);
      expect(found.length).toBeGreaterThan(25);
    });

    it('Elle: the example in the paper is a read skew', () => {
      const { verdict, anomalies = [] } = checked('elle/paper-example.edn', {
        isolation: 'serializable',
      });
      expect([verdict, anomalies.map(({ name }) => name)]).toEqual(['invalid', ['G-single']]);
    });

    it('Elle: a history that snapshot isolation allows and strict serializability forbids', () => {
      const file = 'elle/si-without-g-single.edn';
      expect(checked(file, { isolation: 'snapshot-isolation' }).verdict).toBe('valid');
      expect(
        checked(file, { isolation: 'serializable' }).anomalies?.map(({ name }) => name),
      ).toEqual(['G2']);
      const strict = checked(file, {}).anomalies?.map(({ name }) => name);
      expect(strict).toEqual(['G-single-realtime', 'G2']);
    });

    it('Elle accepts a read of a value that was never written; dsys reports it unless told not to', () => {
      const file = 'elle-cli/histories/elle/rw-register.edn';
      expect(checked(file, {}).anomalies?.[0]?.name).toBe('unwritten-read');
      const names = checked(file, { allowUnwritten: true }).anomalies?.map(({ name }) => name);
      expect(names).toEqual(['cyclic-versions']);
    });
  },
);

/**
 * Translates the options of elle-cli. Its registers do not guarantee an order of versions and may
 * contain values that were not written in the history.
 */
function optionsOf(call: string): Omit<CheckOptions, 'budget'> {
  const model = /--model\s+(\S+)/.exec(call)?.[1] ?? '';
  const isolation = /--consistency-models\s+(\S+)/.exec(call)?.[1];
  if (model === 'rw-register') return { model, isolation: 'serializable', allowUnwritten: true };
  return { model, ...(isolation === undefined ? {} : { isolation }) };
}

describe.skipIf(!hasExternalData)('histories in two notations', () => {
  it('reads the same operations from EDN and from JSON', () => {
    for (const name of ['elle/paper-example', 'jepsen/bank', 'knossos/mutex/bad/etcd']) {
      const [edn, json] = ['edn', 'json'].map((ending) =>
        readFileSync(join(externalData, 'elle-cli/histories', `${name}.${ending}`), 'utf8'),
      );
      const options = { budget: { memoryBytesMax: 500e6, isOver: () => false } };
      const left = checkText(edn ?? '', options);
      const right = checkText(json ?? '', options);
      expect('verdict' in left && left.verdict).toBe('verdict' in right && right.verdict);
      expect('why' in left && left.why).toBe('why' in right && right.why);
    }
  });
});
