// A document whose insert has succeeded is still there when the database is loaded again.

import assert from 'node:assert/strict';
import Datastore from '@seald-io/nedb';
import { retry } from '../../waiting.mjs';

async function load(dir) {
  // By default, nedb refuses to load a file in which more than a tenth of the lines are damaged.
  const notes = new Datastore({ filename: `${dir}/notes.db`, corruptAlertThreshold: 1 });
  await notes.loadDatabaseAsync();
  return notes;
}

async function notebook({ dir, heal }) {
  const notes = await retry(() => load(dir));
  const titles = ['shopping', 'travel'];
  for (const title of titles) await retry(() => notes.insertAsync({ title }));
  await heal();
  const reloaded = await load(dir);
  for (const title of titles)
    assert.ok(await reloaded.findOneAsync({ title }), `the note "${title}" is gone`);
}

// A power cut would show a known limit first: nedb does not sync its inserts.
export const options = { programs: { notebook }, faults: ['disk-full'] };
