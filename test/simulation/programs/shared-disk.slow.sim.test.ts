// Programs that share a disk: their lock files, pids and watchers, and the faults that hit them together.

import assert from 'node:assert/strict';
import fs from 'node:fs';
import { mkdir, open, readFile, rmdir, stat, unlink, writeFile } from 'node:fs/promises';
import net from 'node:net';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { type Program, simulate } from '../../../src/simulation/programs/simulate.ts';
import { failure, out, outcomes } from './outcomes.ts';

const sharedDisk = ['a', 'b'];
const idle: Program = ({ sleep }) => sleep(60_000);

const succeeds = (attempt: Promise<unknown>): Promise<boolean> =>
  attempt.then(
    () => true,
    () => false,
  );

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    assert.equal(Object(error).code, 'ESRCH');
    return false;
  }
}

describe('a lock', () => {
  function rivals(tryLock: (path: string) => Promise<boolean>, unlock = unlink) {
    const rival: Program = async ({ dir, name, sleep }) => {
      if (!(await tryLock(`${dir}/lock`))) return;
      await writeFile(`${dir}/owner`, name);
      await sleep(10);
      assert.equal(await readFile(`${dir}/owner`, 'utf8'), name, 'two programs hold the lock');
      await unlock(`${dir}/lock`);
    };
    return { out, sharedDisk, programs: { a: rival, b: rival } };
  }

  test('that is checked first and then created gets two holders', async () => {
    const options = rivals(
      async (path) => !(await succeeds(stat(path))) && succeeds(writeFile(path, '')),
    );
    expect((await failure(options)).message).toMatch(/two programs hold the lock/);
  });

  test('that is created with wx has one holder', async () => {
    await simulate(rivals((path) => succeeds(writeFile(path, '', { flag: 'wx' }))));
  });

  test('that is a directory has one holder', async () => {
    await simulate(rivals((path) => succeeds(mkdir(path)), rmdir));
  });

  test('goes to either program, depending on the seed', async () => {
    const rival: Program = ({ dir, name }) =>
      succeeds(writeFile(`${dir}/lock`, name, { flag: 'wx' }));
    const options = {
      sharedDisk: ['a', 'b', 'test'],
      programs: { a: rival, b: rival },
      faults: [],
    };
    const winners = await outcomes(options, async ({ dir, finished }) => {
      await finished();
      return readFile(`${dir}/lock`, 'utf8');
    });
    expect(winners).toEqual(['a', 'b']);
  });

  test('may be waited for in vain while its holder is paused', async () => {
    const a: Program = async ({ dir }) => {
      await mkdir(`${dir}/lock`);
      await rmdir(`${dir}/lock`);
      await writeFile(`${dir}/free`, '');
    };
    const b: Program = async ({ dir, sleep }) => {
      const poll = async () => {
        while (!fs.existsSync(`${dir}/free`)) await sleep(10);
      };
      await Promise.race([poll(), sleep(100).then(() => Promise.reject(new Error('timeout')))]);
    };
    const result = await simulate({
      out,
      sharedDisk,
      programs: { a, b },
      faults: ['pause'],
      expectedErrors: ['timeout'],
      seeds: 20,
    });
    expect(result.excusedCrashes).toBeGreaterThan(0);
  });
});

describe('a pid', () => {
  const script = join(out, 'pid.cjs');
  fs.writeFileSync(
    script,
    `require('node:fs').writeFileSync(process.env.DSYS_DIR + '/pid', String(process.pid));
    const readPid = () => Number(require('node:fs').readFileSync(process.env.DSYS_DIR + '/test'));
    setTimeout(() => process.kill(readPid(), 0), 1000);`,
  );
  const inFunction: Program = ({ dir, sleep }) => {
    fs.writeFileSync(`${dir}/pid`, String(process.pid));
    return sleep(1000);
  };

  test.each([
    ['file', { file: script }],
    ['function', inFunction],
  ])('of a %s lives until its process crashes or ends', async (_, a) => {
    const realPid = process.pid;
    const options = { sharedDisk: ['a', 'test'], programs: { a }, faults: [], seeds: 3 };
    const seen = await outcomes(options, async ({ dir, sleep, crash }) => {
      const readPid = () => Number(fs.readFileSync(`${dir}/pid`));
      fs.writeFileSync(`${dir}/test`, String(process.pid));
      await sleep(100);
      const first = readPid();
      assert.ok(isAlive(first));
      await crash('a');
      await sleep(500);
      const second = readPid();
      assert.deepEqual([isAlive(first), isAlive(second)], [false, true]);
      await sleep(2000);
      assert.ok(!isAlive(second));
      assert.equal(new Set([realPid, process.pid, first, second]).size, 4);
      return [process.pid, first, second];
    });
    expect(seen).toHaveLength(1);
    expect(process.pid).toBe(realPid);
  });
});

describe('a fault', () => {
  test('that crashes one program leaves the descriptors and watchers of the other', async () => {
    const a: Program = ({ dir, starts }) => writeFile(`${dir}/start-${starts}`, '');
    const options = { sharedDisk: ['a', 'test'], programs: { a }, faults: [], seeds: 3 };
    const seen = await outcomes(options, async ({ dir, crash, finished, sleep }) => {
      await finished();
      const file = await open(`${dir}/own`, 'w');
      const names = new Set<string | null>();
      fs.watch(dir, (_, name) => names.add(name));
      await crash('a');
      await sleep(1000);
      await file.write('still open');
      return [...names, fs.readFileSync(`${dir}/own`)];
    });
    expect(seen).toEqual(['start-2,still open']);
  });

  test('that cuts the power stops all programs of the disk, and no others', async () => {
    let starts: Record<string, number> = {};
    const count: Program = (world) => {
      starts[world.name] = world.starts;
      return idle(world);
    };
    const a: Program = (world) => Promise.all([count(world), writeFile(`${world.dir}/x`, 'x')]);
    const options = {
      sharedDisk: ['a', 'b', 'test'],
      programs: { a, b: count, c: count },
      faults: ['power-cut'] as const,
      setup: () => (starts = {}),
    };
    const seen = await outcomes(options, async ({ sleep, heal }) => {
      await sleep(5);
      await heal();
      await sleep(5);
      return [starts.a !== 1, starts.b !== 1, starts.c !== 1];
    });
    expect(seen).toEqual(['false,false,false', 'true,true,false']);
  });

  test('that cuts the power ends a connection between the programs', async () => {
    const a: Program = () =>
      net.createServer((socket) => socket.on('error', () => 0).resume()).listen(80);
    const b: Program = async ({ dir, sleep }) => {
      net.connect(80, 'a').write('hello');
      await sleep(50);
      await writeFile(`${dir}/x`, 'x');
    };
    await simulate({ out, sharedDisk, programs: { a, b }, faults: ['power-cut'], seeds: 30 });
  });

  test('never takes back what the test has written', async () => {
    const a: Program = async ({ dir, sleep }) => {
      await sleep(10);
      await writeFile(`${dir}/x`, 'x');
    };
    const options = {
      sharedDisk: ['a', 'test'],
      programs: { a },
      faults: ['power-cut', 'crash'] as const,
    };
    const program: Program = async ({ dir, finished }) => {
      fs.writeFileSync(`${dir}/own`, 'kept');
      await finished();
      return fs.readFileSync(`${dir}/own`);
    };
    expect(await outcomes({ ...options, faults: ['crash'] }, program)).toEqual(['kept']);
    // A disk that the test shares never loses power.
    await expect(outcomes(options, program)).rejects.toThrow(/never took effect .*\(power-cut\)/);
  });

  test('that skews the clock moves it for all programs of the disk', async () => {
    const a: Program = async ({ dir, sleep }) => {
      await sleep(10);
      fs.writeFileSync(`${dir}/x`, '');
    };
    const b: Program = async ({ dir, sleep, sometimes }) => {
      const startMs = Date.now();
      await sleep(20);
      const fileMs = fs.statSync(`${dir}/x`).mtimeMs;
      sometimes('b sees the skew of a', fileMs - startMs > 1000 && Date.now() - fileMs === 10);
    };
    await simulate({ out, sharedDisk, programs: { a, b }, faults: ['skew'] });
  });

  test('of the disk excuses only the program that it has reached', async () => {
    const a: Program = ({ dir }) => succeeds(writeFile(`${dir}/state`, 'whole'));
    const b: Program = async ({ dir, sleep }) => {
      await sleep(50);
      const text = fs.existsSync(`${dir}/state`) && (await readFile(`${dir}/state`, 'utf8'));
      if (text === '') await Promise.reject(new Error('the state is empty'));
    };
    const { message } = await failure({ sharedDisk, programs: { a, b }, faults: ['disk-full'] });
    expect(message).toMatch(/! a .*runs out of space.*✖ b +the state is empty/s);
  });
});

describe('is refused:', () => {
  const listener: Program = ({ dir }) => net.createServer().listen(`${dir}/socket`);
  const cases: [string, Program][] = [
    ['connecting to the socket', ({ dir }) => net.connect(`${dir}/socket`)],
    ['process.kill', () => process.kill(process.pid - 1, 'SIGTERM')],
    ['/proc/PID', () => fs.existsSync(`/proc/${process.pid}`)],
  ];

  test.each(cases)('%s', async (what, program) => {
    const error = await failure({ sharedDisk: ['a', 'test'], programs: { a: listener } }, program);
    expect(error).toMatchObject({ code: 'not-simulated', message: expect.stringContaining(what) });
  });

  test.each([
    [['a'], /two or more programs/],
    [['a', 'a'], /two or more programs/],
    [[['a', 'b']], /two or more programs/],
    [true, /two or more programs/],
    [['a', 'c'], /unknown program in sharedDisk 'c'/],
    [['a', 'redis'], /unknown program in sharedDisk 'redis'/],
  ])('sharedDisk: %j', async (given, message) => {
    const options = { sharedDisk: given as string[], programs: { a: idle, b: idle }, redis: true };
    await expect(async () => simulate(options)).rejects.toThrow(message);
  });
});
