// Numbers its requests. An update takes a while, and a queue in the module keeps two from overlapping.

import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import PQueue from 'p-queue';

const queue = new PQueue({ concurrency: 1 });
const series = randomUUID();
let issued = 0;

async function issue() {
  const number = issued + 1;
  await sleep(10);
  issued = number;
  return { id: `${series}/${number}` };
}

createServer(async (_, response) => response.end(JSON.stringify(await queue.add(issue)))).listen(
  80,
);
