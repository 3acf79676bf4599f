// `dsys put --hold`: writes a value with a lease, and renews that until Ctrl-C or until the caller hangs up.

import { withConnection } from '../../../cluster/connection.ts';
import { DsysError, usageError } from '../../../foundation/errors.ts';
import { printable } from '../../terminal/text.ts';
import type { ServedRequest } from '../command.ts';
import { interruptible, untilAborted } from '../interrupt.ts';
import type { CommandResult, Output } from '../output.ts';
import { openForWriting } from './attached.ts';
import { putKey, type Write } from './data.ts';

export async function holdKey(
  { key, flags, output }: Pick<Write, 'key' | 'flags'> & { readonly output: Output },
  value: Uint8Array,
  served: ServedRequest | undefined,
): Promise<CommandResult> {
  const { ttl: ttlMs, ...others } = flags;
  if (ttlMs === 'keep')
    throw usageError('--hold cannot be combined with --ttl keep', 'give a time, such as --ttl 10s');
  const cluster = served?.cluster ?? (await openForWriting(flags.name, output));
  const hold = (signal: AbortSignal) =>
    withConnection(cluster, async (db) => {
      await using lease = await db.lease({ signal, ...(ttlMs !== undefined && { ttlMs }) });
      const written = await putKey({ key, flags: { ...others, lease }, cluster }, value);
      if (written.failure !== undefined) return written;
      const line = `OK ${printable(key)} is held (lease ${lease.id}); Ctrl-C deletes it`;
      output.item({ ...written.json, lease: lease.id }, output.quiet ? key : line);
      await untilAborted(signal, lease.lost);
      await lease.release();
      throw new DsysError({ code: 'interrupted', message: `released ${printable(key)}` });
    });
  return interruptible(hold, served);
}
