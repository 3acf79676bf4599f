// Two requests save one key at about the same time. Once both have succeeded, the later value is stored.

import assert from 'node:assert/strict';
import storage from 'node-persist';

async function shop({ dir, sleep }) {
  const store = storage.create({ dir: `${dir}/store` });
  await store.init();
  let latest = 0;
  const request = async () => {
    await sleep(Math.random() * 10);
    await store.setItem('version', ++latest);
  };
  await Promise.all([request(), request()]);
  const stored = await store.getItem('version');
  assert.ok(stored === latest, `version ${latest} is acknowledged, but ${stored} is stored`);
}

export const options = { programs: { shop }, faults: [] };
