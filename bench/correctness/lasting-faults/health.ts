// The column `status`: its first line must agree with what a put and a get do in every partition.

import assert from 'node:assert/strict';
import { waitUntil } from '../../../src/cluster/wait-until.ts';
import { electionMs, type RowContext } from './verbs.ts';

/** Shorter than a write to a stalled disk. */
const timeoutMs = 8000;

interface Claim {
  readonly health: string | undefined;
  readonly unavailable: number;
}

export async function expectTrueHealth(row: RowContext): Promise<void> {
  // No request is sent before this, because it could cause the election that makes a wrong status true.
  const before = await readClaimUntil(row, ({ health }) => health === workingHealth(row));
  const observed = await observe(row);
  const agrees = ({ health, unavailable }: Claim) =>
    health === observed.health && unavailable === observed.unavailable;
  const shown = JSON.stringify(observed);
  assert(agrees(before), `status said "${before.line}", and then requests found ${shown}`);
  const after = await readClaimUntil(row, agrees);
  assert(agrees(after), `requests found ${shown}, and then status said "${after.line}"`);
}

function workingHealth({ fault, isSlow }: RowContext): string {
  return fault.harm === 'none' && !isSlow ? 'healthy' : 'degraded';
}

/** A healthy cluster must also take writes at `all`. */
async function observe(row: RowContext) {
  const { db, fault, partitionKeys } = row;
  const consistency = fault.harm === 'none' ? 'all' : 'quorum';
  const results = await Promise.allSettled(
    partitionKeys.map(async (key) => {
      await db.put(key, 'written', { consistency, timeoutMs });
      assert.equal((await db.get(key, { timeoutMs })).text, 'written');
    }),
  );
  const errors = results.flatMap((each) => (each.status === 'rejected' ? String(each.reason) : []));
  const unavailable = errors.length;
  return {
    health: unavailable > 0 ? 'unavailable' : workingHealth(row),
    unavailable,
    error: errors[0],
  };
}

/** Returns the first claim that is accepted, or the one after the time for an election. */
async function readClaimUntil(row: RowContext, isAccepted: (claim: Claim) => boolean) {
  const ask = () => readClaim(row).then((claim) => (isAccepted(claim) ? claim : null));
  return (await waitUntil({ ask, everyMs: 1500, timeoutMs: electionMs })) ?? readClaim(row);
}

async function readClaim({ cluster, partitionKeys }: RowContext) {
  const [line = ''] = (await cluster.text('status')).split('\n');
  const health = /nodes {2}(\w+):/.exec(line)?.[1];
  const affected = Number(/(\d+) of \d+ partitions/.exec(line)?.[1] ?? partitionKeys.length);
  return { line, health, unavailable: health === 'unavailable' ? affected : 0 };
}
