// The rules of a power cut (src/simulation/files/journal.ts). Each test collects the states that many seeds
// leave behind, so it fails both if a possible state is missing and if an impossible one appears.

import fs from 'node:fs';
import { expect, test } from 'vitest';
import { formatLoss } from '../../../src/verification/trace/file-operation.ts';
import { Machine } from './machine.ts';

const flush = { flush: true };

function fsync(path: string): void {
  const fd = fs.openSync(path, 'r');
  fs.fsyncSync(fd);
  fs.closeSync(fd);
}

/** For example `a=old b=x*512,0*88`, with the lengths of long runs of one byte. */
function describeFiles(): string {
  const describe = (name: string): string =>
    fs
      .readFileSync(`/data/${name}`, 'latin1')
      .replaceAll('\0', '0')
      .replace(/(.)\1{9,}/g, (run) => `${run[0]}*${run.length},`)
      .replace(/,$/, '');
  const names = fs.readdirSync('/data');
  return names.map((name) => `${name}=${describe(name)}`).join(' ');
}

/** The states after `program`, each with the losses that are reported for it. `a` holds `old` before. */
async function statesAfter(program: () => void, seeds = 100) {
  const states: Record<string, string> = {};
  for (let seed = 0; seed < seeds; seed++) {
    const machine = new Machine({ seed });
    const written = await machine.run(() => {
      fs.writeFileSync('/data/a', 'old', flush);
      program();
      return describeFiles();
    });
    const losses = machine.cutPower().map((loss) => formatLoss(loss, '/data'));
    const state = await machine.run(describeFiles);
    expect(losses.length === 0, `${state} after ${losses}`).toBe(state === written);
    states[state] = losses.join('; ');
  }
  return states;
}

const namesOf = (states: object): readonly string[] => Object.keys(states).sort();

test('a crash keeps what was not synced', async () => {
  const machine = new Machine();
  await machine.run(() => fs.writeFileSync('/data/a', 'new'));
  expect(await machine.run(describeFiles)).toBe('a=new');
});

test('a truncation does not save the data before it', async () => {
  const states = await statesAfter(() => {
    fs.writeFileSync('/data/b', 'newer');
    fs.truncateSync('/data/b', 3);
    fs.renameSync('/data/b', '/data/a');
  });
  expect(namesOf(states)).toEqual(expect.arrayContaining(['a=000', 'a=new']));
});

test('write, fsync, rename and fsync of the directory lose nothing', async () => {
  const states = await statesAfter(() => {
    fs.writeFileSync('/data/b', 'new', flush);
    fs.renameSync('/data/b', '/data/a');
    fsync('/data');
  }, 30);
  expect(states).toEqual({ 'a=new': '' });
});

test('without fsync of the directory, the rename can be lost', async () => {
  const states = await statesAfter(() => {
    fs.writeFileSync('/data/b', 'new', flush);
    fs.renameSync('/data/b', '/data/a');
  }, 30);
  expect(states).toEqual({ 'a=new': '', 'a=old b=new': '`rename b to a` is lost' });
});

test('without fsync of the file, the rename can last without the data', async () => {
  const states = await statesAfter(() => {
    fs.writeFileSync('/data/b', 'new');
    fs.renameSync('/data/b', '/data/a');
    fsync('/data');
  }, 30);
  expect(states).toEqual({
    'a=new': '',
    'a=': 'a loses 3 bytes',
    'a=000': 'a has zeros in place of 3 bytes',
  });
});

test('a file that is rewritten in place can be old, empty or new', async () => {
  const states = await statesAfter(() => fs.writeFileSync('/data/a', 'fresh'));
  expect(namesOf(states)).toEqual(['a=', 'a=00000', 'a=fresh', 'a=old']);
});

test('an append is torn only at the boundary of a sector', async () => {
  const states = await statesAfter(() => fs.appendFileSync('/data/a', 'x'.repeat(1100)));
  const torn = ['a=oldx*1021', 'a=oldx*1100', 'a=oldx*509'];
  expect(namesOf(states)).toEqual(['a=old', 'a=old0*1100', ...torn]);
  expect(states['a=oldx*509']).toBe('a loses 591 bytes in a torn write');
});

test('an overwrite within one sector is atomic', async () => {
  const states = await statesAfter(() => fs.writeFileSync('/data/a', 'new', { flag: 'r+' }), 30);
  expect(namesOf(states)).toEqual(['a=new', 'a=old']);
});

test('a later page can last without an earlier one', async () => {
  const states = await statesAfter(() => fs.appendFileSync('/data/a', 'x'.repeat(5000)));
  expect(namesOf(states)).toContain('a=old0*4093,x*907');
});

test('changes to directories are lost from the end', async () => {
  const states = await statesAfter(() => {
    fs.linkSync('/data/a', '/data/b');
    fs.unlinkSync('/data/a');
    fs.writeFileSync('/data/c', '');
  });
  expect(namesOf(states)).toEqual(['a=old', 'a=old b=old', 'b=old', 'b=old c=']);
});

test('fsync of one file does not save the data of another', async () => {
  const states = await statesAfter(() => {
    fs.appendFileSync('/data/a', '1');
    fs.writeFileSync('/data/b', 'new', flush);
  }, 30);
  expect(namesOf(states)).toEqual(['a=old b=new', 'a=old0 b=new', 'a=old1 b=new']);
});

test('a write with O_SYNC lasts', async () => {
  const states = await statesAfter(() => fs.appendFileSync('/data/b', 'new', { flag: 'as' }), 30);
  expect(states).toEqual({ 'a=old b=new': '' });
});

test('a truncation that is lost brings back the data that later writes had replaced', async () => {
  const states = await statesAfter(() => {
    fs.truncateSync('/data/a', 2);
    fs.writeFileSync('/data/a', 'X', { flag: 'r+' });
  });
  expect(namesOf(states)).toEqual(['a=Xl', 'a=ol', 'a=old']);
});

test.each([
  [30_000, true],
  [40_000, false],
])('after %i ms, it is %s that a write can still be lost', async (ms, canBeLost) => {
  let losses = 0;
  for (let seed = 0; seed < 10; seed++) {
    const machine = new Machine({ seed });
    await machine.run(async (guest) => {
      fs.writeFileSync('/data/a', 'new');
      await guest.sleep(ms);
    });
    losses += machine.cutPower().length;
  }
  expect(losses > 0).toBe(canBeLost);
});

test('what has survived one power cut survives the next', async () => {
  for (let seed = 0; seed < 20; seed++) {
    const machine = new Machine({ seed });
    await machine.run(() => fs.writeFileSync('/data/a', 'new'));
    machine.cutPower();
    expect(machine.cutPower()).toEqual([]);
  }
});
