// `node:sqlite` in the simulator.

import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { simulate } from '../../../../src/simulation/programs/simulate.ts';
import { expectSameAsNode, run, save } from '../scripts.ts';

const opening = `const sqlite = require('node:sqlite'), db = new sqlite.DatabaseSync(':memory:');
  const file = __dirname + '/shop.db', print = (sql) => console.log(Object.values(db.prepare(sql).get()));`;

function open(path: string) {
  return new (Object(process.getBuiltinModule('node:sqlite')).DatabaseSync)(path);
}

describe('node:sqlite', () => {
  test('a database in memory works as in Node.js', () =>
    expectSameAsNode({
      'main.js': `${opening}
        db.exec(\`attach ':memory:' as more; vacuum; create table t(attach, at); -- ; attach 'a'
          create index days on t(date(at)); insert into t values('; vacuum into', '2020-02-28')\`);
        print(\`select attach, date(at, '+1 day'), typeof(unixepoch(at)), julianday(at), date(null),
          datetime(86400, 'unixepoch'), strftime('%j', at), length(randomblob(3)) from t\`);`,
    }));

  test('its clock and its randomness are simulated', async () => {
    const main = save({
      'main.js': `${opening}
        db.exec('create table t(a default current_timestamp, b default (unixepoch()))');
        setTimeout(() => {
          print("insert into t default values returning a, b, time('now'), unixepoch('subsec')");
          print('select random() % 1000000, hex(randomblob(8))');
        }, 61_500);`,
    });
    const { stdout } = await run(main);
    expect(stdout).toContain("[ '1970-01-01 00:01:01', 61, '00:01:01', 61.5 ]");
    expect((await run(main)).stdout).toBe(stdout);
  });

  test.each([
    `new sqlite.DatabaseSync('file:' + file)`,
    `new sqlite.DatabaseSync(file); require('fs').writeFileSync(file, 'a')`,
    `new sqlite.DatabaseSync(file); require('fs').appendFileSync(file, 'a')`,
    `new sqlite.DatabaseSync(file).exec('pragma journal_mode = wal; create table t(a)');
      require('fs').copyFileSync(file, file + '.old')`,
    `db.exec("select 1; /* a */ ATTACH '" + file + "' as b")`,
    `db.prepare('vacuum main into ?').run(file)`,
    'db.createTagStore().run`vacuum into $' + '{file}`',
    'sqlite.backup(db, file)',
    'db.loadExtension(file)',
    `print("select load_extension('a')")`,
  ])('%s is refused, and writes nothing', async (code) => {
    const main = save({ 'main.js': `${opening} ${code};` });
    await expect(run(main)).rejects.toMatchObject({ code: 'not-simulated' });
    expect(readdirSync(dirname(main))).toEqual(['main.js']);
  });

  test('a real file can be read', async () => {
    const main = save({
      'main.js': `${opening}
        new sqlite.DatabaseSync(file, { readOnly: true }).prepare('select * from t').all();`,
    });
    open(join(dirname(main), 'shop.db')).exec('create table t(a)');
    expect(await run(main)).toMatchObject({ status: 0 });
  });

  test('a statement from before the simulation runs only on a database in memory', async () => {
    const paths = [':memory:', join(dirname(save({ a: '' })), 'shop.db')];
    const [inMemory, inFile] = paths.map((path) => open(path).prepare('select 1'));
    await simulate({ seeds: 1 }, ({ sleep }) => sleep(inMemory.get()[1]));
    await expect(simulate(() => void inFile.get())).rejects.toMatchObject({
      code: 'not-simulated',
    });
  });
});
