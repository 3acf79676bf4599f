// Tests that a random block of ports is not chosen again while nothing listens on it.

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { reapOnExit } from '../../../src/cluster/lifecycle/temporary-cluster.ts';
import { randomBlock } from '../../../src/cluster/ports/port-blocks.ts';
import { listSockets } from '../../../src/cluster/ports/port-occupant.ts';
import { releasePorts } from '../../../src/cluster/ports/reservations.ts';

const built = new URL('../../../dist/src/cluster/ports/port-blocks.js', import.meta.url);

let owner: string;

beforeEach(() => {
  owner = mkdtempSync(join(tmpdir(), 'dsys-ports-'));
});

afterEach(async () => {
  vi.restoreAllMocks();
  await reapOnExit({ root: owner }).end();
});

/** The result of `Math.random` that selects a small block at this port. */
const randomFor = (port: number) => (port + 1 - 20_000) / 10_000;

function isReservedHere(port: number): boolean {
  const { sockets } = listSockets(new Map([[process.pid, true]]), ['udp']);
  return sockets.some((each) => each.owner && each.local === 30_000 + (port - 20_000) / 50);
}

it('does not choose a block twice', async () => {
  const first = await randomBlock(40, { owner });
  vi.spyOn(Math, 'random').mockReturnValueOnce(randomFor(first));
  expect(Math.abs((await randomBlock(40, { owner })) - first)).toBeGreaterThanOrEqual(40);
});

it('keeps another process out of every part of a large block', async () => {
  const first = await randomBlock(120, { owner });
  const program = `
    import { randomBlock } from '${built}';
    const { random } = Math;
    const choices = ${JSON.stringify([first, first + 50, first + 100].map(randomFor))};
    Math.random = () => choices.shift() ?? random();
    console.log(JSON.stringify({ other: await randomBlock(40), choices }));`;
  const { stdout } = await execa(process.execPath, ['--input-type=module', '--eval', program]);
  const { other, choices } = JSON.parse(stdout);
  expect(choices).toEqual([]);
  expect(other + 40 <= first || other >= first + 120).toBe(true);
});

it('releases the blocks of the clusters in a directory, and no others', async () => {
  const names = ['a', 'a/lab', 'ab'];
  const blocks = await Promise.all(
    names.map((name) => randomBlock(40, { owner: join(owner, name) })),
  );
  releasePorts(join(owner, 'a'));
  expect(blocks.map(isReservedHere)).toEqual([false, false, true]);
});

it('releases the block of a temporary cluster when that is removed', async () => {
  const block = await randomBlock(40, { owner });
  expect(isReservedHere(block)).toBe(true);
  await reapOnExit({ root: owner }).end();
  expect(isReservedHere(block)).toBe(false);
});
