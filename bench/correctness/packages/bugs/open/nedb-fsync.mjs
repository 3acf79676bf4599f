// If the disk fails while a database is loaded, the error is about the disk, and is no TypeError.

import assert from 'node:assert/strict';
import Datastore from '@seald-io/nedb';

async function notebook({ dir }) {
  try {
    await new Datastore({ filename: `${dir}/notes.db` }).loadDatabaseAsync();
  } catch (error) {
    assert.ok(!(error instanceof TypeError), `loading fails with ${error}`);
  }
}

export const options = { programs: { notebook }, faults: ['disk-error'] };
