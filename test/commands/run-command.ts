// Runs a command in this process, as the entry point does, and returns its output. The
// configuration of oclif contains only what a command needs.

import type { Config } from '@oclif/core';
import { vi } from 'vitest';

export interface VerbRun {
  readonly stdout: string;
  readonly stderr: string;
  readonly exitCode: number;
}

interface CommandClass {
  new (argv: string[], config: Config): { start(): Promise<unknown> };
  id: string;
}

const config = {
  bin: 'dsys',
  runHook: async () => ({ successes: [], failures: [] }),
} as unknown as Config;

export async function runCommand(command: string, argv: readonly string[]): Promise<VerbRun> {
  const module = (await import(`../../commands/${command}.ts`)) as { default: CommandClass };
  module.default.id = command;
  const stdout = capture(process.stdout);
  const stderr = capture(process.stderr);
  const before = process.exitCode;
  process.exitCode = 0;
  try {
    await new module.default([...argv], config).start();
    return { stdout: stdout.text(), stderr: stderr.text(), exitCode: Number(process.exitCode) };
  } finally {
    process.exitCode = before;
    stdout.restore();
    stderr.restore();
  }
}

function capture(stream: NodeJS.WriteStream): { text(): string; restore(): void } {
  const chunks: Buffer[] = [];
  const spy = vi.spyOn(stream, 'write').mockImplementation((chunk: string | Uint8Array) => {
    chunks.push(Buffer.from(chunk as string));
    return true;
  });
  return { text: () => Buffer.concat(chunks).toString('utf8'), restore: () => spy.mockRestore() };
}
