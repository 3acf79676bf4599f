// Test data of other projects; docs/CONTRIBUTING.md says where each set comes from. Without
// DSYS_EXTERNAL_DATA, it is expected next to the repository, and its tests are skipped if it is not there.
// With that variable, which a release sets, they are never skipped, so missing data makes them fail.
//
// The expected results are those of these revisions: anishathalye/porcupine 55508eb, jepsen-io/knossos
// 9b2c79e, jepsen-io/elle ccdee6f and etcd-io/raft cdfbeed.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const beside = fileURLToPath(new URL('../../shared/data', import.meta.url));

export const externalData = process.env.DSYS_EXTERNAL_DATA || beside;
export const hasExternalData = Boolean(process.env.DSYS_EXTERNAL_DATA) || existsSync(beside);

export function readExternal(...path: readonly string[]): string {
  return readFileSync(join(externalData, ...path), 'utf8');
}
