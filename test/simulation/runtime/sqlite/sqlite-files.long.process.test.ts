// Database files of `node:sqlite`. bench/correctness/packages tests better-sqlite3.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { packageRoot } from '../../../../src/foundation/package.ts';
import { simulate } from '../../../../src/simulation/programs/simulate.ts';
import type { World } from '../../../../src/simulation/programs/types.ts';
import { failure, out } from '../../programs/outcomes.ts';
import { expectSameAsNode, run, save } from '../scripts.ts';

const opening = `const fs = require('node:fs'), file = __dirname + '/data/shop.db';
  const open = (path = file, options = {}) => new (require('node:sqlite').DatabaseSync)(path, options);
  const print = (db, sql) => console.log(Object.values(db.prepare(sql).get()));
  const attempt = (work) => { try { work(); } catch ({ message }) { console.log(message); } };`;

function open(path: string, options = {}) {
  return new (Object(process.getBuiltinModule('node:sqlite')).DatabaseSync)(path, options);
}

function createRealFile(): string {
  const path = join(dirname(save({ a: '' })), 'shop.db');
  const db = open(path);
  db.exec('create table t(a); insert into t values (7)');
  db.close();
  return path;
}

/** A program that checks the sum of two accounts at each start, and then runs `transfer`. */
function bank(transfer: readonly string[]) {
  return ({ dir }: World) => {
    const db = open(`${dir}/bank.db`);
    db.exec(`create table if not exists accounts(id primary key, balance);
      insert or ignore into accounts values (1, 100), (2, 0)`);
    assert.equal(db.prepare('select sum(balance) as sum from accounts').get().sum, 100);
    for (const script of transfer) db.exec(script);
  };
}

const take = 'update accounts set balance = balance - 10 where id = 1';
const give = 'update accounts set balance = balance + 10 where id = 2';

describe('a database file', () => {
  test.each([
    [
      'is created, copied and removed',
      `attempt(open);
      fs.mkdirSync(__dirname + '/data');
      attempt(() => open(file, { readOnly: true }));
      const db = open();
      console.log(fs.statSync(file).size, db.prepare('pragma database_list').get().file === file);
      db.exec(\`create table t(a); create table log(a); -- a; b
        create trigger note after insert on t begin insert into log values (';'); select 1; end;
        insert into t values (1)\`);
      console.log(fs.statSync(file).size, fs.readdirSync(__dirname + '/data'));
      fs.copyFileSync(file, file + '.old');
      db.exec('insert into t values (2)');
      db.close();
      for (const path of [file, file + '.old']) print(open(path), 'select count(*) from log');
      fs.unlinkSync(file);
      print(open(), 'select count(*) from sqlite_schema');`,
    ],
    [
      'notices that it was removed while open',
      `const db = open(__dirname + '/a.db');
      db.exec('create table t(a)');
      fs.unlinkSync(__dirname + '/a.db');
      attempt(() => db.exec('insert into t values (1)'));`,
    ],
    [
      'keeps its log if a reader closes last',
      `const path = __dirname + '/a.db', writer = open(path);
      writer.exec('pragma journal_mode = wal; create table t(a); insert into t values (7)');
      const reader = open(path, { readOnly: true });
      print(reader, 'select a from t');
      writer.close();
      reader.close();
      print(open(path), 'select a from t');`,
    ],
    [
      'is opened later and again with open()',
      `const path = __dirname + '/a.db';
      const [writer, reader] = [false, true].map((readOnly) => open(path, { open: false, readOnly }));
      attempt(() => writer.exec('select 1'));
      attempt(() => open(path, { open: false, readOnly: true }).open());
      attempt(() => open(file, { open: false }).open());
      console.log(fs.existsSync(path));
      for (const sql of ['pragma journal_mode = wal; create table t(a)', 'insert into t values (1)']) {
        writer.open();
        reader.open();
        attempt(() => writer.open());
        writer.exec(sql);
        print(reader, 'select count(*) from t');
        console.log(reader.prepare('pragma database_list').get().file === path);
        reader.close();
        writer.close();
      }`,
    ],
  ])('%s as in Node.js', (_, code) => expectSameAsNode({ 'main.js': opening + code }));

  test('is busy at once, whatever the timeout', async () => {
    const main = save({
      'main.js': `${opening} const [first, second] = [open('a.db'), open('a.db')];
        second.exec('pragma busy_timeout = 86400000');
        first.exec('begin immediate');
        attempt(() => second.exec('begin immediate'));
        print(second, 'pragma busy_timeout');`,
    });
    expect((await run(main)).stdout).toBe('database is locked\n[ 86400000 ]\n');
  });

  test('begins in each run as a copy of the real one and its log, which stay unchanged', async () => {
    const path = join(dirname(save({ a: '' })), 'shop.db');
    const real = open(path);
    real.exec('pragma journal_mode = wal; create table t(a); insert into t values (1)');
    const contents = () => ['', '-wal'].map((suffix) => readFileSync(path + suffix));
    const before = contents();
    await simulate({ seeds: 3, faults: [] }, () => {
      for (const count of [2, 3]) {
        const db = open(path);
        db.exec('insert into t values (2)');
        assert.equal(db.prepare('select count(*) as count from t').get().count, count);
        db.close();
      }
    });
    expect(contents()).toEqual(before);
    real.close();
  });

  test('loses its open transaction and its locks in a crash, and keeps its commits', async () => {
    const seen: unknown[] = [];
    const app = async ({ dir, starts, crash }: World) => {
      const db = open(`${dir}/a.db`);
      if (starts === 1) {
        db.exec('create table t(a); insert into t values (1); begin; insert into t values (2)');
        db.prepare('select * from t').iterate().next();
        await crash();
      }
      db.exec('insert into t values (3)');
      seen.push(db.prepare('select group_concat(a) as rows from t').get().rows);
    };
    await simulate({ seeds: 1, faults: [], programs: { app } });
    expect(new Set(seen)).toEqual(new Set(['1,3']));
  });

  test.each([[[take, give]], [[`${take}; ${give}`]]])(
    'shows a crash between the statements of %j',
    async (transfer) => {
      const { message } = await failure({ programs: { bank: bank(transfer) } });
      expect(message).toMatch(/(crashes|loses power) \w+ `update accounts set .* in bank.db`/);
    },
  );

  test('shows no such crash in a transaction', async () => {
    const programs = { bank: bank(['begin', take, give, 'commit']) };
    const { evidence } = await simulate({ out, seeds: 50, programs });
    expect(evidence.faults?.effective.crash).toBeGreaterThan(0);
  });

  test.each([true, false])(
    'that is real has a reader that outlives its run (open: %s)',
    async (isOpen) => {
      const path = createRealFile();
      const prepare = () => {
        const db = open(path, { readOnly: true, open: isOpen });
        if (!isOpen) db.open();
        return db.prepare('select a, unixepoch() - ? as age from t');
      };
      let kept: ReturnType<typeof prepare>;
      const seen: string[] = [];
      await simulate({ seeds: 3, faults: [] }, async ({ sleep }) => {
        kept ??= prepare();
        await sleep(5000);
        seen.push(Object.values(kept.get(Math.floor(Date.now() / 1000))).join());
      });
      expect(seen.length).toBeGreaterThan(2);
      expect(new Set(seen)).toEqual(new Set(['7,0']));
    },
  );

  test('that a run has changed cannot be read through a connection of an earlier run', async () => {
    const path = createRealFile();
    let reader: ReturnType<typeof open>;
    const error = await failure({}, () => {
      if (reader !== undefined) open(path).exec('delete from t');
      reader ??= open(path, { readOnly: true });
      reader.prepare('select * from t').all();
    });
    expect(error.code).toBe('not-simulated');
    expect(error.message).toMatch(/another run or start/);
  });

  test('on a shared disk can be opened by one program at a time', async () => {
    const owner = ({ dir }: World) => open(`${dir}/a.db`).exec('create table if not exists t(a)');
    const options = { programs: { owner }, sharedDisk: ['owner', 'test'], faults: [], seeds: 1 };
    const read = (isAfterCrash: boolean) => async (world: World) => {
      await world.finished();
      if (isAfterCrash) await world.crash('owner');
      const db = open(`${world.dir}/a.db`);
      db.exec('select * from t');
      db.close();
    };
    await simulate(options, read(true));
    expect((await failure(options, read(false))).message).toMatch(/in two programs at once/);
  });

  test('cannot be used through a connection of an earlier run', async () => {
    let db: ReturnType<typeof open>;
    const error = await failure({}, ({ dir }) => {
      db ??= open(`${dir}/a.db`);
      db.exec('create table if not exists t(a)');
    });
    expect(error).toMatchObject({ code: 'not-simulated', message: /another run or start/ });
  });
});

test('scratch files are removed after SIGKILL', async () => {
  const module = join(packageRoot(), 'dist/src/simulation/files/scratch-files.js');
  const main = save({
    'main.mjs': `import { writeFileSync } from 'node:fs';
      import { createScratchPath } from ${JSON.stringify(module)};
      writeFileSync(createScratchPath(), 'a');
      console.log('written');
      process.stdin.resume();`,
  });
  const folder = dirname(main);
  const child = spawn(process.execPath, [main], { env: { TMPDIR: folder } });
  await once(child.stdout, 'data');
  expect(readdirSync(folder)).toHaveLength(2);
  child.kill('SIGKILL');
  await expect.poll(() => readdirSync(folder), { timeout: 30_000 }).toEqual(['main.mjs']);
});
