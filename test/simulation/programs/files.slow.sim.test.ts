// Programs with a disk, and programs that are files.

import assert from 'node:assert/strict';
import fs from 'node:fs';
import { open, readFile, rename, writeFile } from 'node:fs/promises';
import net from 'node:net';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { type Program, simulate } from '../../../src/simulation/programs/simulate.ts';
import { failure, out, outcomes } from './outcomes.ts';

function saver(how: 'in place' | 'rename' | 'sync and rename'): Program {
  return async ({ dir }) => {
    const path = join(dir, 'state.json');
    if (fs.existsSync(path)) JSON.parse(await readFile(path, 'utf8'));
    for (const version of [1, 2]) {
      const file = await open(how === 'in place' ? path : `${path}.new`, 'w');
      await file.writeFile(JSON.stringify({ version }));
      if (how === 'sync and rename') await file.sync();
      await file.close();
      if (how !== 'in place') await rename(`${path}.new`, path);
    }
  };
}

describe('a program that saves its state', () => {
  test('in place is broken by a crash', async () => {
    const { message } = await failure({ faults: ['crash'], programs: { app: saver('in place') } });
    expect(message).toMatch(
      /crashes (before `write|after `(create|truncate)).*state.json` \(test\//,
    );
  });

  test('with a rename survives crashes, but not a power cut', async () => {
    const programs = { app: saver('rename') };
    await simulate({ faults: ['crash'], programs });
    const { message } = await failure({ programs });
    expect(message).toMatch(
      /rename state.json.new to state.json.*loses power.*(loses|zeros in place of) 13 bytes/s,
    );
  });

  test('with fsync survives every fault of a disk', async () => {
    const { evidence } = await simulate({ programs: { app: saver('sync and rename') } });
    expect(Object.keys(evidence.faults?.effective ?? {})).toEqual(
      expect.arrayContaining(['crash', 'power-cut', 'disk-full', 'disk-error']),
    );
  });
});

test.each([
  ['disk-full', 'ENOSPC'],
  ['disk-error', 'EIO'],
] as const)('%s gives %s', async (fault, code) => {
  const write: Program = ({ dir }) =>
    writeFile(join(dir, 'a'), 'text').then(
      () => 'ok',
      (error) => error.code,
    );
  expect(await outcomes({ faults: [fault] }, write)).toEqual([code, 'ok']);
});

test('after a power cut, only a peer with keep-alive learns that its connection is gone', async () => {
  const server: Program = async ({ dir, sleep }) => {
    fs.writeFileSync(join(dir, 'a'), '');
    net.createServer((socket) => void sleep(100).then(() => socket.end())).listen(80);
  };
  const seenWith = (keepAlive: boolean) =>
    outcomes({ faults: ['power-cut'], programs: { server } }, async ({ finished, sleep }) => {
      await finished();
      const socket = net.connect({
        port: 80,
        host: 'server',
        keepAlive,
        keepAliveInitialDelay: 1000,
      });
      const ended = socket.toArray().then(
        () => 'end',
        ({ code }) => code,
      );
      return Promise.race([ended, sleep(3_600_000).then(() => 'silence')]);
    });
  expect(await seenWith(false)).toContain('silence');
  const probed = await seenWith(true);
  expect(probed).toContain('ECONNRESET');
  expect(probed).not.toContain('silence');
});

test('programs do not share a disk, and real files stay as they are', async () => {
  const path = join(out, 'real.txt');
  fs.writeFileSync(path, 'real');
  const writer: Program = () => fs.appendFileSync(path, ', and more');
  await simulate({ seeds: 1, faults: [], programs: { writer } }, async ({ finished }) => {
    await finished();
    assert.equal(fs.readFileSync(path, 'utf8'), 'real');
  });
  expect(fs.readFileSync(path, 'utf8')).toBe('real');
});

test('a program that writes without end is stopped', async () => {
  const options = { seeds: 1, faults: [] };
  const large = await failure(options, ({ dir }) => {
    for (;;) fs.appendFileSync(join(dir, 'log'), Buffer.alloc(8 << 20));
  });
  expect(large.message).toMatch(/^seed \d: ENOSPC/);
  const small = await failure(options, ({ dir }) => {
    for (const file = fs.openSync(join(dir, 'log'), 'a'); ;) fs.writeSync(file, 'a');
  });
  expect(small.message).toMatch(/has not ended after 200000 steps; it keeps repeating: test write/);
});

describe('a program that is a file', () => {
  function fileWith(name: string, source: string): string {
    fs.writeFileSync(join(out, name), source);
    return join(out, name);
  }

  test('has fresh modules at each start, its environment, and the disk of the last one', async () => {
    const file = fileWith(
      'counter.mts',
      `import { appendFileSync, readFileSync } from 'node:fs';
      import { createServer } from 'node:http';
      const path: string = process.env.DSYS_DIR + '/starts';
      let requests = 0;
      appendFileSync(path, process.argv[2]);
      createServer((_, response) => response.end(++requests + readFileSync(path, 'utf8')))
        .listen(process.env.PORT);`,
    );
    const programs = { api: { file, args: ['x'], env: { PORT: '81' } } };
    await simulate({ seeds: 3, faults: [], programs }, async ({ finished, crash, heal }) => {
      const get = async () => (await fetch('http://api:81')).text();
      await finished('api');
      assert.deepEqual([await get(), await get()], ['1x', '2x']);
      await crash('api');
      await heal();
      assert.equal(await get(), '1xx');
    });
  });

  test('uses the simulated cluster, and has finished when it exits', async () => {
    const file = fileWith(
      'job.mjs',
      `import { connect } from 'dsys';
      import { sometimes } from 'dsys/sim';
      connect().then((db) => db.put('done', 'yes')).then(() => sometimes('stored', true));`,
    );
    const result = await simulate({ seeds: 10, programs: { job: { file } } }, async (world) => {
      await world.finished();
      await world.heal();
      assert.equal((await (await world.connect()).get('done')).text, 'yes');
    });
    expect(result.sometimes).toEqual({ stored: 10 });
  });

  test('may exit because of a fault, but must not go on doing so', async () => {
    const programOf = (name: string, check: string) => {
      const source = `const fs = require('node:fs');
        process.on('uncaughtException', () => process.exit(1));
        const path = process.env.DSYS_DIR + '/state';
        ${check}
        fs.writeFileSync(path, '{}');`;
      return {
        faults: ['disk-full'],
        programs: { app: { file: fileWith(name, source) } },
      } as const;
    };
    await simulate(programOf('recovers.cjs', ''));
    const check = `if (fs.existsSync(path)) JSON.parse(fs.readFileSync(path));`;
    const { message } = await failure(programOf('stuck.cjs', check));
    expect(message).toMatch(/app exited with code 1.*runs out of space/s);
  });

  test.each([
    [
      'exits.cjs',
      'console.error("no config"); process.exit(3);',
      /exited with code 3.*logs: no config/s,
    ],
    ['throws.cjs', '\nthrow new Error("broken");', /✖ app +broken \(.*throws.cjs:2:7\)/],
    ['addon.cjs', `require('${require.resolve('zeromq')}');`, /native addon .* is not simulated/],
  ])('%s fails', async (name, source, expected) => {
    expect(
      (await failure({ programs: { app: { file: fileWith(name, source) } } })).message,
    ).toMatch(expected);
  });

  test.each([
    [{ file: 'missing.js' }, /the file of app must be a file that exists/],
    [{ flie: 'a.js' }, /did you mean file/],
    [{ file: './outcomes.ts', args: 'a' }, /args of app must be a list/],
  ])('%j is refused', async (app, expected) => {
    await expect(simulate({ programs: { app: app as never } })).rejects.toThrow(expected);
  });
});
