// Runs every example of docs/guide/library.md and the README. It must print what its comments say.

import { readFileSync } from 'node:fs';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { randomBlock } from '../../src/cluster/ports/port-blocks.ts';
import { Lab } from '../commands/lab.ts';

const root = new URL('../..', import.meta.url).pathname;
const page = ['docs/guide/library.md', 'README.md']
  .map((path) => readFileSync(`${root}/${path}`, 'utf8'))
  .join('\n');
const examples = [...page.matchAll(/^```js\n(.*?)^```$/gms)].map(([, code = '']) => code);

/** `console.log(text); // Alice` */
function expectedOutput(code: string): string[] {
  return [...code.matchAll(/console\.log\(.*\); \/\/ (.*)$/gm)].map(([, text = '']) => text);
}

let lab: Lab;

beforeAll(async () => {
  lab = await Lab.open();
  expect((await lab.up()).code).toBe(0);
});

afterAll(() => lab.close());

describe('the examples of docs/guide/library.md', () => {
  it('exist', () => expect(examples.length).toBeGreaterThanOrEqual(8));

  it.each(examples.map((code, at) => ({ at: at + 1, code })))('number $at', async ({ code }) => {
    const { stdout } = await execa(process.execPath, ['--input-type=module', '-e', code], {
      cwd: root,
      env: { DSYS_HOME: lab.home, DSYS_CLUSTER: undefined, NO_COLOR: '1' },
    });
    expect(stdout.split('\n')).toEqual(expectedOutput(code));
  });
});

it('the curl commands of the README write a value and read it', async () => {
  const port = `${await randomBlock(1, { owner: lab.home })}`;
  expect((await lab.up('--http', port)).code).toBe(0);
  const [lines = 'false'] = /^ {4}auth=.*\n(?: {4}curl .*\n)+/m.exec(page) ?? [];
  const script = lines.replaceAll('8080', port).replace('~/.dsys', lab.home);
  // Only the last command keeps its output, so that the response to the write cannot pass for the read.
  const { stdout } = await lab.shell(script.replace(/-X PUT.*/, '$& >/dev/null'));
  expect(stdout).toBe('Carol');
});
