// Keeps a share of the file descriptors for files and peers. A node that cannot open a file must stop, so it
// refuses new clients before they have taken all descriptors.

import { readdirSync } from 'node:fs';
import { ifPossible } from '../../foundation/if-possible.ts';

/**
 * ZeroMQ accepts a connection before it asks whether to keep it, so the rest must also hold those that arrive
 * at once. A client needs five descriptors for each, so one process with the same limit cannot exhaust it.
 */
const clientShare = 0.75;
/** A node of a small cluster with a few clients has fewer. It need not read the limit, which is slow. */
const usualCount = 72;

let limit: number | undefined;
/** How many clients may come before the descriptors are counted again, which is slow if there are many. */
let credit = 0;

export function hasRoomForClient(): boolean {
  if (credit-- > 0) return true;
  const open = countOpenFiles();
  if (open < usualCount) return true;
  limit ??= readFileLimit();
  const room = clientShare * limit - open;
  credit = Math.floor(room / 2) - 1;
  return room > 0;
}

/** The listing needs a descriptor too, so it fails if there is none left. */
function countOpenFiles(): number {
  return ifPossible(() => readdirSync('/dev/fd').length) ?? Number.MAX_SAFE_INTEGER;
}

/** The limit of this process. */
export function readFileLimit(): number {
  // Otherwise the report would look up the name of every peer of a socket.
  const report = Object.assign(process.report, { excludeNetwork: true }).getReport() as {
    readonly userLimits: { readonly open_files: { readonly soft: number | 'unlimited' } };
  };
  return Number(report.userLimits.open_files.soft) || Number.POSITIVE_INFINITY;
}
