// Responds to an image with a smaller one.

import { createServer } from 'node:http';
import { pipeline } from 'node:stream';
import sharp from 'sharp';
import { ignore } from '../waiting.mjs';

createServer((request, response) => {
  pipeline(request, sharp().resize(8).png(), response, ignore);
}).listen(80);
