// sharp resizes an image, with streams in a program that is a file, and with buffers in the test.

import assert from 'node:assert/strict';
import sharp from 'sharp';
import { retry } from '../waiting.mjs';

const file = new URL('../programs/thumbnail-server.mjs', import.meta.url);

export const options = { programs: { thumbnails: { file } } };

export async function test() {
  const create = { width: 32, height: 16, channels: 3, background: 'red' };
  const body = await sharp({ create }).jpeg().toBuffer();
  const thumbnail = await retry(async () => {
    const signal = AbortSignal.timeout(1000);
    return (await fetch('http://thumbnails', { method: 'POST', body, signal })).arrayBuffer();
  });
  const { format, width, height } = await sharp(thumbnail).metadata();
  assert.deepEqual([format, width, height], ['png', 8, 4]);
}
