// The token of the HTTP API. That of `dsys up --http` is kept in a file that only the user can read. The file
// is beside the cluster's directory, so programs keep their token when the cluster is created again.

import { randomBytes } from 'node:crypto';
import { readTextIfAny } from '../atomic-files.ts';
import { usageError } from '../errors.ts';
import { readVariable } from '../input/arguments.ts';
import type { ClusterPaths } from './home.ts';

export function newToken(): string {
  return randomBytes(16).toString('hex');
}

/** No cluster can have this name, because it contains a dot. */
export function tokenFile({ root }: ClusterPaths): string {
  return `${root}.token`;
}

export function storedToken(paths: ClusterPaths): string | null {
  return checked(readTextIfAny(tokenFile(paths))?.trim(), tokenFile(paths));
}

export function chosenToken(): string | null {
  return checked(readVariable('DSYS_TOKEN'), 'DSYS_TOKEN');
}

/** A token may contain only the characters of RFC 6750. */
function checked(token: string | undefined, source: string): string | null {
  if (/^[\w.~+/=-]*$/.test(token ?? '')) return token || null;
  throw usageError(
    `${source} has a character that a header cannot carry`,
    'use letters and digits',
  );
}
