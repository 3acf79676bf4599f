// A proof is a statement with valid signatures of a quorum, and every node derives the same new view from the
// same proofs.

import { describe, expect, test } from 'vitest';
import { logIndex, nodeId, term } from '../../../src/core/model/ids.ts';
import type { PbftVote, Signed, ViewChange } from '../../../src/core/model/statement.ts';
import { Proofs, viewStartOf } from '../../../src/core/pbft/proofs.ts';
import { PbftCluster, request } from './cluster.ts';

const cluster = new PbftCluster();
const members = [...cluster.members.values()].map(({ name }) => name);
const { seals } = cluster.member('a');
const proofs = new Proofs({ seals, members, quorum: 3 });

/** A vote for one batch, signed by several nodes. */
function signedBy(names: string, { view = 0, key = 'x' } = {}): Signed<PbftVote> {
  const place = { view, sequence: 1, batch: [request(key)] };
  const votes = [...names].map((name) => cluster.vote(name, 'prepare', place));
  const [{ statement } = cluster.vote('a', 'prepare', place)] = votes;
  return { statement, signatures: votes.flatMap(({ signatures }) => signatures) };
}

function change(view: number, prepared: readonly Signed<PbftVote>[]): Signed<ViewChange> {
  return cluster.sign('b', { kind: 'view-change', view: term(view), stable: null, prepared });
}

describe('A proof', () => {
  test('has the signatures of a quorum', () => {
    expect(proofs.isProof(signedBy('abc'))).toBe(true);
    expect(proofs.isProof(signedBy('ab'))).toBe(false);
  });

  test('has no signature twice', () => {
    expect(proofs.isProof(signedBy('aab'))).toBe(false);
    expect(proofs.isProof(signedBy('aabc'))).toBe(false);
  });

  test('has signatures of this statement', () => {
    const { statement } = signedBy('abc');
    const { signatures } = signedBy('abc', { key: 'y' });
    expect(proofs.isProof({ statement, signatures })).toBe(false);
  });

  test('has signatures of members', () => {
    const { statement, signatures } = signedBy('abc');
    const [stolen, ...others] = signatures;
    const foreign = { node: nodeId('z'), bytes: stolen?.bytes ?? new Uint8Array() };
    expect(proofs.isProof({ statement, signatures: [foreign, ...others] })).toBe(false);
  });
});

test('A valid proof does not make a similar one valid', () => {
  const statement = { kind: 'checkpoint', sequence: logIndex(2), digest: 'd', rows: 3 } as const;
  const signatures = [...'abc'].flatMap((name) => cluster.sign(name, statement).signatures);
  expect(proofs.isProof({ statement, signatures })).toBe(true);
  expect(proofs.isProof({ statement: { ...statement, rows: 4 }, signatures })).toBe(false);
});

test('A view change proves what the node has prepared, in earlier views', () => {
  expect(proofs.isJustified(change(2, [signedBy('abc', { view: 1 })]))).toBe(true);
  expect(proofs.isJustified(change(2, [signedBy('ab', { view: 1 })]))).toBe(false);
  expect(proofs.isJustified(change(2, [signedBy('abc', { view: 2 })]))).toBe(false);
});

test('Of different batches at a place, the latest one remains, whoever reports it', () => {
  const old = signedBy('abc', { view: 1, key: 'x' });
  const latest = signedBy('bcd', { view: 2, key: 'y' });
  const { digest } = latest.statement;
  for (const order of [
    [old, latest],
    [latest, old],
  ]) {
    const { places } = viewStartOf(order.map((proof) => change(3, [proof])));
    expect(places).toEqual([{ sequence: logIndex(1), digest }]);
  }
});
