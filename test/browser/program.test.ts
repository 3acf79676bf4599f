// The test of a user's program in the page: while it runs, and afterwards message by message.

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import { Lab } from '../commands/lab.ts';
import { openPage } from './chromium.ts';

let browser: Browser;
let lab: Lab;

beforeAll(async () => {
  [browser, lab] = await Promise.all([launch(), Lab.open()]);
});

afterAll(async () => {
  await browser.close();
  await lab.close();
});

const test = ['test', 'echo', '--nodes', '2', '--start-timeout', '2m', '--timeout', '1m'];
const program = ['--', process.execPath, join(packageRoot(), 'templates/programs/node.mjs')];

it('shows a test while it runs', async () => {
  const running = lab.start([...test, '--duration', '1h', '--ui', '--json', ...program]);
  const { value: line } = await running.iterable()[Symbol.asyncIterator]().next();
  const { page, errors } = await openPage(browser, JSON.parse(String(line)).url);
  await page.getByText('All 2 nodes are up.', { exact: true }).waitFor();
  await page.getByRole('button', { name: 'Sequence' }).click();
  await page.getByText('echo_ok echo "hello').first().waitFor();
  expect(errors).toEqual([]);
  const exited = new Promise((resolve) => running.nodeChildProcess.once('exit', resolve));
  running.kill('SIGINT');
  expect(await exited).toBe(130);
});

it('steps through the messages of one node afterwards', async () => {
  const file = join(lab.home, 'page.html');
  expect((await lab.run([...test, '--duration', '1s', ...program])).code).toBe(0);
  expect((await lab.run(['ui', '--html', file])).code).toBe(0);
  const { page, errors } = await openPage(browser, pathToFileURL(file).href);
  await page.getByRole('button', { name: 'Sequence' }).click();
  const current = (name: string) => page.getByRole('option', { name, selected: true }).waitFor();
  for (const message of ['clients → n1: c0: init', 'clients → n2: c0: init']) {
    await page.keyboard.press('ArrowRight');
    await current(message);
  }
  await page.getByRole('list', { name: 'Lanes' }).getByRole('button', { name: 'n2' }).click();
  await page.keyboard.press('ArrowRight');
  await current('n2 → clients: c0: init_ok');
  expect(errors).toEqual([]);
});
