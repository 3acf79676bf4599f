// Logs are read in blocks. The results are compared with reading each log at once.

import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import * as fc from 'fast-check';
import { afterAll, expect, test } from 'vitest';
import { followLogs, lastLines, readLogs } from '../../../src/cluster/processes/logs.ts';
import { blockBytes, Tail, wholeLine } from '../../../src/cluster/processes/tail.ts';
import { printLines } from '../../../src/ui/cli/log-output.ts';

const directory = mkdtempSync(join(tmpdir(), 'dsys-logs-'));
afterAll(() => rmSync(directory, { recursive: true }));

function writeLog(name: string, text: string) {
  writeFileSync(join(directory, name), text);
  return { name, path: join(directory, name) };
}

const stamp = (second: number) => new Date(1_750_000_000_000 + 1000 * second).toISOString();

test('the last lines of merged logs are those of the whole logs', async () => {
  const size = fc.constantFrom(0, 1, 9, 9, blockBytes - 26, blockBytes - 25, blockBytes + 1);
  const log = fc.tuple(fc.array(fc.tuple(fc.nat(2), size), { maxLength: 4 }), fc.boolean());
  const tail = fc.option(fc.integer({ min: 1, max: 9 }), { nil: undefined });
  const property = fc.property(fc.array(log, { maxLength: 3 }), tail, (logs, count) => {
    const all: { name: string; line: string; second: number }[] = [];
    const files = logs.map(([entries, isComplete], at) => {
      let second = 0;
      const lines = entries.map(([step, length]) => {
        second += step;
        const line = `${stamp(second)} ${'x'.repeat(length)}`;
        all.push({ name: `n${at}`, line, second });
        return line;
      });
      return writeLog(`n${at}`, lines.join('\n') + (isComplete && lines.length > 0 ? '\n' : ''));
    });
    const expected = all.sort((a, b) => a.second - b.second).slice(-(count ?? Infinity));
    const found = [...readLogs(files, count)].map((each) => each.name + wholeLine(each));
    return found.join('\n') === expected.map(({ name, line }) => name + line).join('\n');
  });
  await fc.assert(property, { seed: 1, numRuns: 40 });
});

test('a line without a timestamp stays behind the line before it', () => {
  const files = [
    writeLog('a', `${stamp(2)}\nframe 1\n\nframe 2\n`),
    writeLog('b', `${stamp(1)}\n`),
  ];
  expect([...readLogs(files, 2)].map(({ line }) => line)).toEqual(['', 'frame 2']);
});

test('following begins with the last lines, and gives a line when it is complete', async () => {
  const file = writeLog('a', 'first\nsecond\nthi');
  const batches = followLogs([file], 1, new AbortController().signal);
  const next = async () => [...(await batches.next()).value].map(({ line }) => line);
  expect(await next()).toEqual(['second']);
  appendFileSync(file.path, 'rd\n');
  expect(await next()).toEqual(['third']);
});

test('a huge line is cut for readers that do not ask for all of it', () => {
  const file = writeLog('a', 'x'.repeat(4 * blockBytes));
  const tail = new Tail(file);
  expect([...tail.newLines()]).toEqual([]);
  expect(lastLines(file.path, 5, blockBytes)).toEqual([`… ${'x'.repeat(1000)}`]);
  appendFileSync(file.path, '\nnext\n');
  expect([...tail.newLines()].map(({ line }) => line.length)).toEqual([blockBytes + 1, 4]);
});

test('a slow reader gets a huge line whole, and never more than two blocks wait for it', async () => {
  const line = '"é😀'.repeat(blockBytes);
  let received = '';
  let waitingMax = 0;
  const reader = new Writable({
    write(bytes, _, done) {
      received += bytes;
      waitingMax = Math.max(waitingMax, this.writableLength);
      setImmediate(done);
    },
  });
  await printLines(readLogs([writeLog('a', line)]), 'json', reader);
  expect(received === `${JSON.stringify({ schema: 1, lines: [{ name: 'a', line }] })}\n`).toBe(
    true,
  );
  expect(waitingMax).toBeLessThan(2 * blockBytes);
});
