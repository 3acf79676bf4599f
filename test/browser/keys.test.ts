// The Keys tab of a cluster whose leader was killed before the page was opened. With DSYS_WRITE_DOCS=1, it
// becomes the picture in the README.

import { fileURLToPath } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import { Lab } from '../commands/lab.ts';
import { openPage } from './chromium.ts';

let browser: Browser;
let lab: Lab;
let page: Page;
let killed: string;
const patient = { timeout: 60_000 };
const picture = fileURLToPath(new URL('../../docs/images/cluster.png', import.meta.url));

const write = (...keys: string[]) =>
  lab.succeed(['txn', ...keys.flatMap((key) => ['--put', `${key}=1`]), '--timeout', '1m']);
const listed = () => page.getByLabel('Stored keys').getByRole('listitem').allInnerTexts();

beforeAll(async () => {
  [browser, lab] = await Promise.all([launch(), Lab.open()]);
  expect((await lab.up('--nodes', '3')).code).toBe(0);
  await write('cart:7', 'user:1002');
  await lab.succeed(['put', 'user:1001', 'Alice', '--timeout', '1m']);
  killed = (await lab.succeed(['kill', 'leader', '-q'])).stdout.trim();
  await lab.succeed(['put', 'user:1001', 'Bob', '--timeout', '1m']);
  const { value: line } = await lab
    .start(['ui', '--json'])
    .iterable()
    [Symbol.asyncIterator]()
    .next();
  ({ page } = await openPage(browser, JSON.parse(String(line)).url));
  await page
    .getByText(/leads in term/)
    .first()
    .waitFor();
  await page.getByRole('tab', { name: 'Keys' }).click();
});

afterAll(async () => {
  await browser.close();
  await lab.close();
});

it('shows the killed node among the replicas of a key', async () => {
  await page.locator('.path').getByText(`${killed} (killed)`).waitFor();
  expect(await page.getByLabel(`Replica on ${killed}`).innerText()).toContain('killed');
});

it('lists the stored keys, and shows the one that is clicked', async () => {
  await expect.poll(listed, patient).toEqual(['cart:7', 'user:1001', 'user:1002']);
  for (const key of ['cart:7', 'user:1001']) {
    await page.getByRole('button', { name: key, exact: true }).click();
    await page.getByRole('heading', { name: `Replicas of ${key}` }).waitFor();
  }
  if (process.env.DSYS_WRITE_DOCS === '1') await page.screenshot({ path: picture });
});

it('lists only the first keys, as text, and finds the others by their prefix', async () => {
  await write('<u>a</u>', ...Array.from({ length: 40 }, (_, at) => `item:${at}`));
  await page.getByRole('button', { name: 'refresh' }).click();
  await page.getByText('The first 30 keys').waitFor();
  expect(await listed()).toHaveLength(30);
  expect(await listed()).toContain('<u>a</u>');
  await page.getByLabel('Key', { exact: true }).fill('user');
  await expect.poll(listed, patient).toEqual(['user:1001', 'user:1002']);
});

it('lists the recently used keys if there is no majority', async () => {
  await lab.succeed(['kill', 'leader']);
  await page.getByRole('button', { name: 'refresh' }).click();
  await page.getByLabel('Recently used keys').getByText('user:1001').waitFor();
});
