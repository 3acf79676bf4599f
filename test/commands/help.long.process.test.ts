// Tests the help and the version as text and as JSON.

import { describe, expect, it } from 'vitest';
import { readCommands } from '../docs/manifest.ts';
import { Lab } from './lab.ts';

async function asked(...args: string[]) {
  const lab = await Lab.open();
  try {
    return await lab.run(args);
  } finally {
    await lab.close();
  }
}

describe('help', () => {
  it('for all commands is one JSON value with --json in any position', async () => {
    for (const args of [
      ['--help', '--json'],
      ['--json', '--help'],
      ['help', '--json'],
      ['--json'],
    ]) {
      const { code, stdout, stderr } = await asked(...args);
      expect([code, stderr]).toEqual([0, '']);
      const { schema, verbs } = JSON.parse(stdout);
      expect(schema).toBe(1);
      expect(verbs).toContainEqual({ name: 'put', group: 'data', summary: 'write a value' });
    }
  });

  it('lists all commands with --all or --json, and otherwise the main ones', async () => {
    const short = await asked('--help');
    expect(short.stdout).toMatch(/^ {2}dsys up /m);
    expect(short.stdout).not.toMatch(/^ {2}attach /m);
    for (const help of ['--help', '-h', 'help'])
      expect((await asked(help, '--all')).stdout).toMatch(/^ {2}attach /m);
    const json = await asked('--help', '--json');
    expect(json.stdout).toContain('"attach"');
    expect((await asked('--help', '--all', '--json')).stdout).toBe(json.stdout);
  });

  it('for one command is one JSON value with --json', async () => {
    for (const args of [
      ['put', '--help', '--json'],
      ['help', 'put', '--json'],
    ]) {
      const { code, stdout } = await asked(...args);
      expect(code).toBe(0);
      const help = JSON.parse(stdout);
      expect(help).toMatchObject({
        schema: 1,
        verb: 'put',
        args: [{ name: 'key', required: true }, {}],
      });
      const consistency = {
        name: 'consistency',
        options: ['one', 'quorum', 'all'],
        default: 'quorum',
      };
      expect(help.flags).toContainEqual(expect.objectContaining(consistency));
    }
  });

  it('says everything once, and what -q prints', async () => {
    const { stdout } = await asked('explain', '--help');
    const { summary } = readCommands().find(({ id }) => id === 'explain') ?? expect.unreachable();
    expect(stdout.split(summary ?? '')).toHaveLength(2);
    expect(stdout).toContain('DESCRIPTION\n  The error message of a failed operation ends');
    expect(stdout).toMatch(/--quiet +print only the sentences/);
  });

  it('is text without --json', async () => {
    expect((await asked('put', '--help')).stdout).toContain('USAGE');
    expect((await asked()).stdout).toContain('dsys up --nodes 3');
  });

  it('also describes the version in both forms', async () => {
    expect((await asked('version')).stdout).toMatch(/^dsys \d/);
    expect(JSON.parse((await asked('--version', '--json')).stdout)).toEqual({
      schema: 1,
      version: expect.stringMatching(/^\d+\.\d+\.\d+/),
    });
  });
});
