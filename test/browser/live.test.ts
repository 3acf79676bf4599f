// The page of `dsys ui` with a running cluster, and the report of `dsys check --html`.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import { Lab } from '../commands/lab.ts';
import { openLivePage, openPage } from './chromium.ts';

let browser: Browser;
let lab: Lab;

beforeAll(async () => {
  [browser, lab] = await Promise.all([launch(), Lab.open()]);
  expect((await lab.up('--nodes', '3')).code).toBe(0);
});

afterAll(async () => {
  await browser.close();
  await lab.close();
});

const summary = (page: Page) => page.locator('.summary');

/** The node that leads the control group, as the page says. */
async function leaderOn(page: Page): Promise<string> {
  await summary(page)
    .getByText(/leads in term/)
    .waitFor();
  return /(node\d) leads/.exec(await summary(page).innerText())?.[1] ?? '';
}

it('kills the leader with its button, shows the next one, and goes back to the first', async () => {
  const { page, errors, ui } = await openLivePage(browser, lab);
  const leader = await leaderOn(page);
  const before = await page.getByLabel('Moment').inputValue();
  await page.getByRole('button', { name: `${leader}: ` }).click();
  await page.getByRole('button', { name: 'Kill', exact: true }).click();
  await summary(page)
    .getByText(new RegExp(`(?<!${leader}) leads in term`))
    .waitFor();
  const next = await leaderOn(page);
  expect(next).not.toBe(leader);
  await page.getByLabel('Moment').fill(before);
  await summary(page).getByText(`${leader} leads`).waitFor();
  await page.getByRole('button', { name: 'Live' }).click();
  await summary(page).getByText(`${next} leads`).waitFor();
  expect((await lab.run(['start', 'all'])).code).toBe(0);
  expect((await lab.run(['split', next])).code).toBe(0);
  await page.getByText(/^2 of 3 nodes: node\d leads/).waitFor();
  await page.getByText(/^1 of 3 nodes/).waitFor();
  expect(errors).toEqual([]);
  ui.kill('SIGINT');
});

it('shows the Redis gateway until it is stopped, and not as a node', async () => {
  const { page, errors, ui } = await openLivePage(browser, lab);
  await lab.run(['heal']);
  await lab.run(['redis', '--port', String(lab.basePort + 29)]);
  await summary(page).getByText('Redis clients can use 127.0.0.1').waitFor();
  await lab.run(['pause', 'redis']);
  await summary(page).getByText('The Redis gateway was paused').waitFor();
  await lab.run(['redis', '--stop']);
  await summary(page)
    .getByText(/^All 3 nodes are up\. node\d leads in term \d+\.$/)
    .waitFor();
  expect(errors).toEqual([]);
  ui.kill('SIGINT');
});

it('runs a command while six tabs are open, and shows its effect in all of them', async () => {
  const { page: first, ui } = await openLivePage(browser, lab);
  const pages = [first];
  while (pages.length < 6) {
    const page = await first.context().newPage();
    page.setDefaultTimeout(120_000);
    await page.goto(first.url());
    pages.push(page);
  }
  for (const page of pages) await leaderOn(page);
  await first.getByRole('button', { name: 'node1: ' }).click();
  await first.getByRole('button', { name: 'Kill', exact: true }).click();
  for (const page of pages) await summary(page).getByText('2 of 3 nodes are up').waitFor();
  await first.context().close();
  ui.kill('SIGINT');
});

it('shows a stale read when the report opens', async () => {
  const operations = [
    { f: 'write', key: 'x', value: 'old', call: 1000, return: 3000, out: { ok: true } },
    { f: 'write', key: 'x', value: 'new', call: 4000, return: 6000, out: { ok: true } },
    { f: 'read', key: 'x', call: 7000, return: 9000, out: { ok: true, value: 'old' } },
  ];
  const lines = operations.map((each, id) => JSON.stringify({ id, client: id, ...each }));
  const history = join(lab.home, 'stale.jsonl');
  const report = join(lab.home, 'report.html');
  writeFileSync(history, `${lines.join('\n')}\n`);
  expect((await lab.run(['check', history, '--html', report])).code).toBe(1);
  const { page, errors } = await openPage(browser, pathToFileURL(report).href);
  const read = page.getByRole('button', { name: 'read → "old"', exact: true });
  await read.waitFor();
  expect((await read.boundingBox())?.y).toBeLessThan(400);
  expect(errors).toEqual([]);
});
