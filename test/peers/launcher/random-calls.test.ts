// Makes random system calls under the launcher, cuts the power, and compares the files with a model. Each
// file must be exactly as it was when it last became durable, so losing too little fails as well.

import { constants, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { pick, type Random, seededRandom } from '../../../src/core/model/random.ts';
import { compilePrograms, currentDirectory, Machine } from './calls.ts';

const { O_RDONLY, O_RDWR, O_CREAT, O_APPEND, O_TRUNC, O_DSYNC, O_SYNC } = constants;
const flagsOfPwrite = { RWF_DSYNC: 2, RWF_SYNC: 4 };
const RENAME_EXCHANGE = 2;
const MS_SYNC = 4;
const MAP_SHARED = 1;
const PROT_READ = 1;
const PROT_READ_WRITE = 3;

const programs = compilePrograms();
const seeds = Number(process.env.DSYS_TEST_SEEDS ?? 100);
const steps = 150;
const names = ['a', 'b', 'c', 'd', 'e', '../outside'];
const sourceByte = 255;
const lengthMax = 150_000;

interface Inode {
  bytes: Buffer;
  durable: Buffer;
  /** True if it can be written through memory. */
  isMapped: boolean;
}

interface Descriptor {
  readonly number: number;
  readonly inode: Inode;
  readonly flags: number;
  /** The name through which it was opened. It follows renames. */
  readonly link: Link;
  position: number;
}

interface Link {
  readonly inode: Inode;
  name: string | null;
}

class Model {
  readonly links = new Map<string, Link>();
  descriptors: Descriptor[] = [];
  readonly machine = new Machine(programs).start();
  readonly random: Random;
  #byte = 0;

  constructor(seed: number) {
    this.random = seededRandom(`power-cuts/${seed}`);
    writeFileSync(join(this.machine.root, 'source'), Buffer.alloc(lengthMax, sourceByte));
  }

  /** Lengths are mostly short, but some span several records and blocks. */
  length(): number {
    return this.random.between(1, this.random.chance(0.9) ? 300 : lengthMax);
  }

  nextByte(): number {
    this.#byte = (this.#byte % 250) + 1;
    return this.#byte;
  }

  async descriptor(): Promise<Descriptor> {
    if (this.descriptors.length > 0 && this.random.chance(0.8))
      return pick(this.random, this.descriptors);
    return this.open(pick(this.random, [0, 0, 0, 0, O_APPEND, O_APPEND, O_DSYNC, O_SYNC, O_TRUNC]));
  }

  async open(flags: number): Promise<Descriptor> {
    const name = pick(this.random, names);
    const empty = { bytes: Buffer.alloc(0), durable: Buffer.alloc(0), isMapped: false };
    const link = this.links.get(name) ?? { name, inode: empty };
    this.links.set(name, link);
    const number = await this.machine.open(name, O_RDWR | O_CREAT | flags);
    if (flags & O_TRUNC) resize(link.inode, 0);
    const descriptor = { number, inode: link.inode, link, flags, position: 0 };
    this.descriptors.push(descriptor);
    return descriptor;
  }

  /** Removes a name. What the file has at that moment stays under its other names. */
  unlink(name: string): void {
    const link = this.links.get(name);
    if (link === undefined) return;
    keep(link.inode);
    link.name = null;
    this.links.delete(name);
  }

  keepAll(): void {
    for (const { inode } of this.links.values()) keep(inode);
  }

  /** After a kill, all that was written counts as durable, and no descriptor or mapping is left. */
  restart(): void {
    this.keepAll();
    for (const { inode } of this.links.values()) inode.isMapped = false;
    this.descriptors = [];
    this.machine.start();
  }
}

function keep(inode: Inode): void {
  inode.durable = inode.bytes;
}

function resize(inode: Inode, size: number): void {
  inode.bytes = Buffer.concat([inode.bytes], size);
  keep(inode);
}

function fill(inode: Inode, byte: number, offset: number, length: number): void {
  const size = Math.max(inode.bytes.length, offset + length);
  inode.bytes = Buffer.concat([inode.bytes], size).fill(byte, offset, offset + length);
}

async function write(model: Model): Promise<void> {
  const { machine, random } = model;
  const descriptor = await model.descriptor();
  const { number, inode, flags, link } = descriptor;
  // What happens through a deleted name depends on the other names, so the model leaves it out.
  if (link.name === null) return;
  const name = pick(random, ['write', 'writev', 'pwrite64', 'pwritev', 'pwritev2']);
  const usesPosition = name.startsWith('w') || (name === 'pwritev2' && random.chance(0.5));
  const given = usesPosition ? -1 : random.below(inode.bytes.length + 50);
  const own = name === 'pwritev2' ? pick(random, [0, 0, ...Object.values(flagsOfPwrite)]) : 0;
  const byte = model.nextByte();
  const length = model.length();
  const data = name.includes('v') ? [`v:${byte}:${length}`, 2] : [`b:${byte}:${length}`, length];
  expect(await machine.call(name, number, ...data, given, 0, own)).toBe(length);
  const offset = flags & O_APPEND ? inode.bytes.length : usesPosition ? descriptor.position : given;
  fill(inode, byte, offset, length);
  if (usesPosition) descriptor.position = offset + length;
  if (flags & O_DSYNC || own !== 0 || inode.isMapped || link.name.startsWith('..')) keep(inode);
}

const otherSteps: Readonly<Record<string, (model: Model) => Promise<void>>> = {
  async sync(model) {
    const { number, inode } = await model.descriptor();
    const call = pick(model.random, ['fsync', 'fdatasync', 'sync_file_range']);
    await model.machine.call(call, number, 0, 0, 7);
    if (call !== 'sync_file_range') keep(inode);
  },
  async syncThroughAnotherDescriptor({ machine, links, random }) {
    const name = pick(random, names);
    const link = links.get(name);
    if (link === undefined) return;
    const number = await machine.open(name, O_RDONLY);
    await machine.call('fsync', number);
    await machine.call('close', number);
    keep(link.inode);
  },
  async seek(model) {
    const descriptor = await model.descriptor();
    const position = model.random.below(descriptor.inode.bytes.length + 1);
    descriptor.position = await model.machine.call('lseek', descriptor.number, position, 0);
  },
  async close(model) {
    const descriptor = await model.descriptor();
    await model.machine.call('close', descriptor.number);
    model.descriptors = model.descriptors.filter((each) => each !== descriptor);
  },
  async truncate(model) {
    const { number, inode, link } = await model.descriptor();
    const size = model.random.below(inode.bytes.length + 100);
    if (link.name === null || model.random.chance(0.5))
      await model.machine.call('ftruncate', number, size);
    else await model.machine.call('truncate', `s:${model.machine.place.data}/${link.name}`, size);
    resize(inode, size);
  },
  async allocate(model) {
    const { number, inode } = await model.descriptor();
    const size = model.length();
    await model.machine.call('fallocate', number, 0, 0, size);
    resize(inode, Math.max(size, inode.bytes.length));
  },
  async copy(model) {
    const { machine, random } = model;
    const descriptor = await model.descriptor();
    const { number, inode, flags, position } = descriptor;
    if (flags & O_APPEND) return;
    const source = await machine.open('../source', O_RDONLY);
    const length = await (random.chance(0.5)
      ? machine.call('sendfile', number, source, 0, model.length())
      : machine.call('copy_file_range', source, 0, number, 0, model.length(), 0));
    await machine.call('close', source);
    fill(inode, sourceByte, position, length);
    descriptor.position += length;
    keep(inode);
  },
  async storeInMemory(model) {
    const { machine, random } = model;
    const { number, inode } = await model.descriptor();
    const { length } = inode.bytes;
    if (length === 0 || random.chance(0.7)) return;
    const address = await machine.call('mmap', 0, length, PROT_READ, MAP_SHARED, number, 0);
    await machine.call('mprotect', address, length, PROT_READ_WRITE);
    const byte = model.nextByte();
    await machine.call('store', address, byte, length);
    await machine.call('msync', address, length, MS_SYNC);
    fill(inode, byte, 0, length);
    keep(inode);
    inode.isMapped = true;
  },
  async link({ machine, links, random }) {
    const from = pick(random, names);
    const name = pick(random, names);
    const inode = links.get(from)?.inode;
    if (inode === undefined || links.has(name)) return;
    await machine.call('linkat', currentDirectory, `s:${from}`, currentDirectory, `s:${name}`, 0);
    links.set(name, { name, inode });
  },
  async unlink(model) {
    const name = pick(model.random, names);
    if (!model.links.has(name)) return;
    await model.machine.call('unlinkat', currentDirectory, `s:${name}`, 0);
    model.unlink(name);
  },
  async rename(model) {
    const { machine, links, random } = model;
    const from = pick(random, names);
    const to = pick(random, names);
    const moved = links.get(from);
    const replaced = links.get(to);
    if (moved === undefined || moved.inode === replaced?.inode) return;
    const flags = replaced !== undefined && random.chance(0.3) ? RENAME_EXCHANGE : 0;
    await machine.call(
      'renameat2',
      currentDirectory,
      `s:${from}`,
      currentDirectory,
      `s:${to}`,
      flags,
    );
    if (replaced !== undefined) keep(moved.inode);
    model.unlink(to);
    links.delete(from);
    links.set(to, Object.assign(moved, { name: to }));
    if (replaced !== undefined && flags !== 0)
      links.set(from, Object.assign(replaced, { name: from }));
  },
  async killAndRestart(model) {
    if (model.random.chance(0.8)) return;
    await model.machine.kill();
    model.restart();
  },
};

/** Returns the number of bytes that were dropped. */
async function cutAndCompare(model: Model): Promise<number> {
  const { machine, links } = model;
  const { droppedBytes } = await machine.cutPower();
  const outside = links.get('../outside')?.inode;
  if (outside !== undefined) keep(outside);
  let expected = 0;
  for (const inode of new Set([...links.values()].map((link) => link.inode))) {
    const { bytes, durable } = inode;
    expected +=
      bytes.length - durable.length + durable.filter((byte, at) => byte !== bytes[at]).length;
    inode.bytes = durable;
  }
  const inside = [...links.keys()].filter((name) => !name.startsWith('..'));
  expect(readdirSync(machine.place.data).sort()).toEqual(inside.sort());
  for (const [name, { inode }] of links) {
    const found = readFileSync(join(machine.place.data, name));
    expect(found.length, name).toBe(inode.bytes.length);
    expect(found.equals(inode.bytes), name).toBe(true);
  }
  expect(droppedBytes).toBe(expected);
  return droppedBytes;
}

const losses: number[] = [];

test.for(Array.from({ length: seeds }, (_, at) => at + 1))('seed %i', async (seed) => {
  const model = new Model(seed);
  const { random } = model;
  for (let step = 1; step <= steps; step++) {
    await (random.chance(0.6) ? write : pick(random, Object.values(otherSteps)))(model);
    if (step < steps && random.chance(0.97)) continue;
    losses.push(await cutAndCompare(model));
    model.restart();
  }
});

// Otherwise the seeds would show too little about the undoing of writes.
afterAll(() =>
  expect(losses.filter((bytes) => bytes > 0).length).toBeGreaterThan(losses.length / 2),
);
