// Lists the shared memory segments of System V: from /proc, or else with `ipcs`, as on macOS.

import { spawnSync } from 'node:child_process';
import { readTextIfPossible } from '../../foundation/atomic-files.ts';

export interface Segment {
  /**
   * A unique name that begins with `ID@`. Ids are reused, so it also contains the creation time or the
   * creator.
   */
  readonly name: string;
  readonly creator: number;
  /** When the segment was created. Null with `ipcs`, which does not report the date. */
  readonly createdMs: number | null;
  readonly isAttached: boolean;
}

export function listSegments(): readonly Segment[] {
  return listFromProc() ?? listFromBsdIpcs() ?? listFromLinuxIpcs();
}

function listFromProc(): readonly Segment[] | null {
  const text = readTextIfPossible('/proc/sysvipc/shm');
  if (!text) return null;
  return parseTable(text).map(({ shmid, ctime, cpid, nattch }) => ({
    name: `${shmid}@${ctime}`,
    creator: Number(cpid),
    createdMs: 1000 * Number(ctime),
    isAttached: Number(nattch) > 0,
  }));
}

/** A row is `m ID KEY MODE OWNER GROUP NATTCH CPID LPID`. The name of a group may contain spaces. */
function listFromBsdIpcs(): readonly Segment[] | null {
  const text = runIpcs('-m', '-o', '-p');
  if (text === null) return null;
  const rows = [...text.matchAll(/^m\s*(\d+)\s.*\s(\d+)\s+(\d+)\s+\d+\s*$/gm)];
  return rows.map(([, id, attached, creator]) => createSegment(id, creator, attached));
}

/** The `ipcs` of Linux has no `-o`, and shows the creators in a table of their own. */
function listFromLinuxIpcs(): readonly Segment[] {
  const creators = parseTable(runIpcs('-m', '-p') ?? '');
  return parseTable(runIpcs('-m') ?? '').map(({ shmid, nattch }) =>
    createSegment(shmid, creators.find((row) => row.shmid === shmid)?.cpid, nattch),
  );
}

function createSegment(id?: string, creator?: string, attached?: string): Segment {
  const name = `${id}@pid${creator}`;
  return { name, creator: Number(creator), createdMs: null, isAttached: attached !== '0' };
}

function runIpcs(...args: string[]): string | null {
  const env = { ...process.env, LC_ALL: 'C' };
  const { status, stdout } = spawnSync('ipcs', args, { encoding: 'utf8', env });
  return status === 0 ? stdout : null;
}

function parseTable(text: string): readonly Partial<Record<string, string>>[] {
  const [titles = [], ...rows] = text
    .split('\n')
    .filter((line) => /\S/.test(line) && !line.startsWith('---'))
    .map((line) => line.trim().split(/\s+/));
  return rows.map((row) => Object.fromEntries(titles.map((title, at) => [title, row[at]])));
}
