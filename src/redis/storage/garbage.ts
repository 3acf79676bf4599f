// Deletes the effect logs (effect-log.ts) that no key refers to any more. They are left over after a
// checkpoint or a failed attempt, or when a key was deleted, overwritten or has expired.
//
// A log is never deleted while a slow transaction can still start using it. That transaction checks the log's
// registration key, which the deletion empties first, so only one of the two can commit.

import type { Db } from '../../database/client/api.ts';
import { internalPrefix } from '../../database/client/validation/reserved-keys.ts';
import { DsysError } from '../../foundation/errors.ts';
import type { Store as GatewayStore } from '../keyspace.ts';
import { logOfKey, registrationKey, registrationPrefix, segmentKey } from './effect-log.ts';
import { decodeHead } from './encoding.ts';
import { bulkTimeoutMs as timeoutMs } from './log-cache.ts';

type Store = Pick<GatewayStore, 'scan' | 'del' | 'transaction'>;

const deletesMax = 256;

export async function registeredLogs(db: Pick<Db, 'scan'>): Promise<string[]> {
  const logs: string[] = [];
  for await (const { key } of db.scan({ prefix: registrationPrefix, timeoutMs }))
    logs.push(key.slice(registrationPrefix.length));
  return logs;
}

/** Deletes a log, or returns false if it is in use. Safe to repeat after any failure. */
export async function collectLog(db: Store, log: string): Promise<boolean> {
  const registration = registrationKey(log);
  const isGarbage = await db.transaction(
    async (tx) => {
      const { text: owner } = await tx.get(registration);
      if (owner && decodeHead((await tx.get(owner)).value)?.log === log) return false;
      if (owner !== '') tx.put(registration, '');
      return true;
    },
    { timeoutMs },
  );
  if (isGarbage) await deleteLog(db, log);
  return isGarbage;
}

async function deleteLog(db: Store, log: string): Promise<void> {
  const keys: string[] = [];
  for await (const { key } of db.scan({ prefix: segmentKey(log), timeoutMs })) keys.push(key);
  while (keys.length > 0)
    await Promise.all(keys.splice(-deletesMax).map((key) => db.del(key, { timeoutMs })));
  await db.del(registrationKey(log), { timeoutMs });
}

/**
 * Deletes all unused logs, including segments without a registration, which an interrupted copy leaves
 * behind.
 */
export async function collectAllLogs(db: Store): Promise<void> {
  const logs = new Set<string>();
  for await (const { key } of db.scan({ prefix: internalPrefix, timeoutMs }))
    logs.add(logOfKey(key));
  for (const log of logs) {
    await collectLog(db, log).catch((cause) => {
      // If the cluster has no transactions, no gateway can run on it, so the log is deleted without a check.
      if (cause instanceof DsysError && cause.code === 'unsupported') return deleteLog(db, log);
      throw cause;
    });
  }
}
