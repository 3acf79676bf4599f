// Tests the entry point of the command line with a simulated environment.

import { PassThrough } from 'node:stream';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { main, type ProcessContext } from '../../commands/entry/main.ts';

vi.mock('../../commands/entry/commands.ts', () => {
  const commands = { stuck: () => new Promise(() => undefined), quick: () => Promise.resolve() };
  return { commands, createCommand: (verb: 'stuck' | 'quick') => ({ start: commands[verb] }) };
});

let said: string;
let listeners: Map<string, () => void>;
beforeEach(() => {
  said = '';
  listeners = new Map();
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => {
    said += String(text);
    return true;
  });
});
afterEach(() => {
  vi.restoreAllMocks();
  process.exitCode = 0;
});

const newStream = (): NodeJS.WriteStream => new PassThrough() as unknown as NodeJS.WriteStream;

function worldOf(...argv: string[]): ProcessContext {
  const once: ProcessContext['once'] = (event, listener) => listeners.set(event, listener);
  const streams = { stdout: newStream(), stderr: newStream() };
  const ends = { pid: 0, exit: () => undefined, kill: () => undefined };
  return { argv: ['node', 'dsys', ...argv], once, ...ends, ...streams };
}

test('a command that neither waits nor finishes is reported as a failure', async () => {
  main(worldOf('stuck')).catch(() => undefined);
  await vi.waitUntil(() => listeners.has('beforeExit'));
  listeners.get('beforeExit')?.();
  expect(process.exitCode).toBe(70);
  expect(said).toContain('the command stopped before it finished');
});

test('a command that has finished succeeds', async () => {
  await main(worldOf('quick'));
  listeners.get('beforeExit')?.();
  expect(process.exitCode).toBe(0);
  expect(said).toBe('');
});
