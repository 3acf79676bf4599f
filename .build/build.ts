// `npm run build` and, with `--watch`, `npm run dev`. Other arguments name further parts (parts.ts).
//
// package.json calls it in `postprepare`, so that `npm ci` builds a clone. The usual place would be
// `prepare`, but npm counts that as an install script, and asks users to approve it.

import { setTimeout as sleep } from 'node:timers/promises';
import { findChangedInput } from '../src/foundation/build.ts';
import { bundle, bundles, keepParsedFiles, listSources } from './bundles.ts';
import { build, readTimes } from './parts.ts';

if (process.argv.includes('--watch')) await watch();
else await build(process.argv.slice(2)).catch(report);

/** Polls, because `fs.watch` misses changes in the shared folders of containers and virtual machines. */
async function watch(): Promise<void> {
  keepParsedFiles();
  // The first build takes longest, so it should not follow the first edit.
  await bundle(bundles.dsys).catch(report);
  const configuration = readTimes([]);
  while (!findChangedInput(configuration)) {
    const startedAt = Date.now();
    const inputs = readTimes(['src', 'commands', 'templates'].flatMap(listSources));
    const log = (text: string) => console.log(`${Date.now() - startedAt} ms`.padStart(8), text);
    await build([], (part) => log(`built ${part}`)).then(() => log('ready'), report);
    while (!findChangedInput(inputs)) await sleep(100);
  }
  throw new Error('the build itself has changed; start npm run dev again');
}

function report(error: Error): void {
  // esbuild has printed its own errors.
  if (!('errors' in error)) console.error(error.message);
  process.exitCode = 1;
}
