// The examples of docs/guide/http.md, with curl and Python.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, expect, test } from 'vitest';
import { Lab } from '../commands/lab.ts';
import { startServer } from '../commands/served.ts';

const page = readFileSync(new URL('../../docs/guide/http.md', import.meta.url), 'utf8');
const lab = await Lab.open();
await lab.up();
const { child, url, token } = await startServer(lab);

afterAll(async () => {
  child.kill();
  await child;
  await lab.close();
});

test.each([
  ['sh', ['sh', '-e'], /"found":true.*"value":"paid"/],
  ['python', ['python3'], /^before: True\nafter: False$/],
])('the example in %s', async (language, [program = '', ...args], expected) => {
  const file = join(lab.home, `example.${language}`);
  writeFileSync(file, page.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? '');
  const env = {
    DSYS_URL: url,
    DSYS_TOKEN: token,
    no_proxy: '*',
  };
  expect((await execa(program, [...args, file], { env })).stdout).toMatch(expected);
});
