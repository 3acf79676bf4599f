// Watchers on the simulated disk, compared with those of Linux.

import { describe, expect, test } from 'vitest';
import { expectSameAsNode, run, save } from '../runtime/scripts.ts';

const opening = `const fs = require('node:fs'), { log } = console;
  process.chdir(__dirname); fs.mkdirSync('d'); fs.writeFileSync('d/a', '');`;

/** A second watcher tells when all events have arrived, because Linux reports them in order. */
function watching(path: string, changes: string): string {
  return `const watcher = fs.watch('${path}', log);
    const last = fs.watch(__filename, () => { watcher.close(); last.close(); });
    ${changes}; fs.chmodSync(__filename, 0o600);`;
}

const programs: Readonly<Record<string, string>> = {
  'the entries of a directory': watching(
    'd',
    `fs.writeFileSync('d/b', '1'); fs.renameSync('d/b', 'd/c'); fs.chmodSync('d/c', 0o600);
    fs.mkdirSync('d/e'); fs.writeFileSync('d/e/f', '1'); fs.chmodSync('d/e', 0o700); fs.rmSync('d/a')`,
  ),
  'equal events in a row are merged': watching(
    'd/a',
    `fs.writeFileSync('d/a', '1'); fs.appendFileSync('d/a', '2'); fs.linkSync('d/a', 'd/b')`,
  ),
  'a watcher does not see the file that replaces its own': watching(
    'd/a',
    `fs.writeFileSync('d/b', ''); fs.renameSync('d/b', 'd/a'); fs.writeFileSync('d/a', '1')`,
  ),
  'a watcher follows its file': watching(
    'd/a',
    `fs.renameSync('d/a', 'b'); fs.writeFileSync('b', '1')`,
  ),
  'a directory is removed': watching('d', `fs.rmSync('d', { recursive: true })`),
  'a missing file': `try { fs.watch('absent'); } catch (error) { log(error.message); }`,
  'recursive watching': `fs.mkdirSync('d/e');
    const watcher = fs.watch('d', { recursive: true }, (...all) => { log(all); watcher.close(); });
    fs.writeFileSync('d/e/f', '');`,
  'the promise form': `(async () => { for await (const event of fs.promises.watch('d')) return log(event.filename); })();
    setImmediate(() => fs.rmSync('d/a'));`,
  'watchers that do not keep the process alive': `fs.watch('d').unref(); fs.watch('d', { persistent: false });
    fs.watchFile('d/a', log).unref(); fs.watchFile('d', { persistent: false }, log);`,
  'polling a file that appears and disappears': `const steps = [
      () => { fs.writeFileSync('c', '123'); fs.renameSync('c', 'b'); }, () => fs.rmSync('b'), () => fs.unwatchFile('b')];
    fs.watchFile('b', { interval: 5 }, (now, before) => { log(now.size, before.size); steps.shift()(); })
      .on('stop', () => log('stop'));`,
};

describe.runIf(process.platform === 'linux')('as on Linux', () => {
  test.each(Object.entries(programs))('%s', (_, code) =>
    expectSameAsNode({ 'main.js': `${opening}\n${code}` }),
  );
});

test('polling takes simulated time, and no watcher outlives its process', async () => {
  const main = save({
    'main.js': `${opening}
      fs.watchFile('d/a', () => { log(Date.now()); process.exit(); });
      fs.writeFileSync('d/a', '');`,
  });
  for (const _ of [1, 2]) expect(await run(main)).toMatchObject({ stdout: '5007\n' });
});
