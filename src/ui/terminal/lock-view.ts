// Locks, leases and open transactions, in `dsys locks` and `dsys status`.

import type { ClusterReport } from '../../cluster/status/report.ts';
import type { ControlState, LeaseList, LockInfo } from '../../database/client/api.ts';
import { count } from '../../foundation/phrases.ts';
import { formatAge, formatDuration } from '../../foundation/units.ts';
import { columns } from './columns.ts';
import { oneLine, printable } from './text.ts';

/** Text output of `dsys locks`. */
export async function holderLines({
  locks,
  leases,
}: Pick<ControlState, 'locks' | 'leases'>): Promise<string[]> {
  const listed = leases?.listed ?? [];
  const table = await columns(listed, [
    { title: 'LEASE', cell: ({ id }) => id },
    { title: 'LEFT', align: 'right', cell: ({ leftMs }) => formatAge(leftMs) },
    { title: 'KEYS', cell: keysText },
  ]);
  return [
    ...(await lockLines(locks)),
    ...(listed.length > 0 ? ['', ...table] : []),
    ...unlistedLines(leases),
  ];
}

function keysText({ keys: [first], keyCount }: LeaseList['listed'][number]): string {
  if (first === undefined) return '-';
  return printable(first) + (keyCount > 1 ? ` and ${keyCount - 1} more` : '');
}

function unlistedLines(leases: LeaseList | undefined): string[] {
  return leases?.unlisted
    ? [`not shown: ${count(leases.unlisted, 'lease')}, and any locks that they hold`]
    : [];
}

async function lockLines(locks: readonly LockInfo[]): Promise<string[]> {
  if (locks.length === 0) return ['no locks'];
  return columns(locks, [
    { title: 'LOCK', cell: ({ name }) => printable(name) },
    { title: 'HOLDER', cell: holderText },
    { title: 'TOKEN', align: 'right', cell: ({ token }) => String(token ?? '-') },
    { title: 'AGE', align: 'right', cell: ({ ageMs }) => formatAge(ageMs) },
    { title: 'WAITING', align: 'right', cell: ({ waiting }) => String(waiting) },
    {
      title: 'FREE UNLESS RENEWED',
      cell: ({ freeInMs: ms }) => (ms === null ? '-' : `in ${formatAge(ms)}`),
    },
  ]);
}

/** For example `LOCKS  backup held by dsys/7f… for 2m10s, 1 waiting`. Nothing if there are none. */
export function coordinationLines({ locks, leases, transactions }: ClusterReport): string[] {
  const oldest = Math.max(0, ...transactions.map(({ ageMs }) => ageMs));
  const open = `${count(transactions.length, 'transaction')}, the oldest for ${formatDuration(oldest)}`;
  const leaseCount = leases === undefined ? 0 : leases.listed.length + leases.unlisted;
  return [
    ...(transactions.length === 0 ? [] : [`OPEN   ${open}`]),
    ...locks.map((lock, at) => `${at === 0 ? 'LOCKS ' : '      '} ${lockText(lock)}`),
    ...(leaseCount === 0 ? [] : [`LEASES ${leaseCount}`]),
    ...unlistedLines(leases).map((line) => `       ${line}`),
  ];
}

function lockText(lock: LockInfo): string {
  const { name, holder, ageMs, waiting } = lock;
  const queue = waiting === 0 ? '' : `, ${waiting} waiting`;
  if (holder === null) return `${printable(name)} is free again in a moment${queue}`;
  const age = ageMs === null ? '' : ` for ${formatAge(ageMs)}`;
  return `${printable(name)} held by ${holderText(lock)}${age}${queue}`;
}

/** Describes the holder by its candidate value if it has one, which says more than its client id. */
function holderText({ holder }: LockInfo): string {
  if (holder === null) return '-';
  return holder.value === '' ? holder.client : oneLine(holder.value);
}
