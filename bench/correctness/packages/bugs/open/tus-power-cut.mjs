// A file that the client has uploaded in several chunks contains no bytes that the client has not sent.

import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { FileStore } from '@tus/file-store';
import { Server } from '@tus/server';
import { Upload } from 'tus-js-client';
import { becomesTrue, ignore } from '../../waiting.mjs';

const video = Buffer.alloc(300, 'frame');

function storage({ dir }) {
  const tus = new Server({ path: '/videos', datastore: new FileStore({ directory: dir }) });
  createServer((request, response) => tus.handle(request, response)).listen(80);
}

export const options = { programs: { storage }, faults: ['power-cut'] };

export async function test({ sleep, heal }) {
  let hasSucceeded = false;
  const upload = new Upload(video, {
    endpoint: 'http://storage/videos',
    chunkSize: 100,
    onSuccess: () => (hasSucceeded = true),
    onError: ignore,
  });
  upload.start();
  await sleep(1000);
  await heal();
  // An upload may fail or hang, because the client has no timeout and retries only a few times.
  if (!(await becomesTrue(() => hasSucceeded, 100_000))) return;
  const response = await fetch(upload.url);
  if (!response.ok) return;
  const stored = Buffer.from(await response.arrayBuffer());
  assert.ok(!stored.includes(0), 'the upload has succeeded, but the file contains zeros');
}
