// The tour of the README, with the page alone. With DSYS_WRITE_DOCS=1, it updates the picture in the README.

import { fileURLToPath } from 'node:url';
import type { Browser } from 'playwright-core';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import { Lab } from '../commands/lab.ts';
import { openLivePage } from './chromium.ts';

let browser: Browser;
let lab: Lab;
const picture = fileURLToPath(new URL('../../docs/images/cluster.png', import.meta.url));

beforeEach(async () => {
  [browser, lab] = await Promise.all([launch(), Lab.open()]);
});

afterEach(async () => {
  await browser.close();
  await lab.close();
});

async function open(...flags: string[]) {
  expect((await lab.up(...flags)).code).toBe(0);
  const { page, ...rest } = await openLivePage(browser, lab);
  const button = (name: string) => page.getByRole('button', { name, exact: true }).first();
  const see = (selector: string, hasText: string | RegExp) =>
    page.locator(selector, { hasText }).first().waitFor();
  const tab = (name: string) => page.getByRole('tab', { name }).click();
  await see('.health', 'healthy: all data is available');
  return { page, button, see, tab, ...rest };
}

it('writes, kills the leader, reads, restarts, adds and removes a node, and stops', async () => {
  const { page, button, see, tab, errors } = await open('--nodes', '3');
  page.on('dialog', (dialog) => void dialog.accept());
  await tab('Keys');
  await page.getByLabel('Key', { exact: true }).fill('user:1001');
  await page.getByLabel('Value', { exact: true }).fill('Alice');
  await page.getByLabel('Consistency', { exact: true }).selectOption('all');
  await see('.command', 'dsys put user:1001 Alice --consistency all');
  await button('Write').click();
  await see('.result', 'done');

  await page.getByRole('button', { name: /^node\d: leader/ }).click();
  await button('Kill').click();
  await see('.health', /degraded: node\d is down, all data is available/);
  await tab('Keys');
  await page.getByLabel('Consistency', { exact: true }).selectOption('quorum');
  await button('Read').click();
  await see('.result span', 'Alice');
  await see('.list', 'Alice');
  await see('[aria-live]', 'Page 1');
  await page.getByPlaceholder('loading…').waitFor({ state: 'detached' });
  if (process.env.DSYS_WRITE_DOCS === '1') await page.screenshot({ path: picture });

  await page.getByLabel('What to do').getByRole('button', { name: 'dsys start' }).click();
  await see('.health', 'healthy');
  await tab('Nodes');
  await button('Add node').click();
  await see('.moves', '48 of 192 replicas (25%) moved, all to node4');
  await see('.result', /join\s*done/);
  await button('node4').click();
  await button('node1').click();
  await see('.command', 'dsys leave node1');
  await button('Remove').click();
  await see('.moves', '48 of 192 replicas (25%) moved, all from node1');
  await see('.result', /leave node1\s*done/);
  await button('Stop all').click();
  await see('.health', 'unavailable: all data; all nodes are down');
  const holders = () => page.locator('.holders button').allInnerTexts();
  await expect.poll(holders, { timeout: 60_000 }).toEqual(['node2', 'node3', 'node4']);

  await see('.result', /down\s*done/);
  await button('dsys up').click();
  await see('.health', 'healthy');
  await tab('Keys');
  await see('.list', 'Alice');
  expect(errors).toEqual([]);
});

it('asks before a removal, clears its error, and claims no health once its server has ended', async () => {
  const { page, button, see, tab, ui } = await open('--nodes', '1');
  const commands: unknown[] = [];
  page.on(
    'request',
    (request) => request.url().includes('/run') && commands.push(request.postDataJSON()),
  );
  await tab('Nodes');
  await button('node1').click();
  // Without a handler, Playwright declines a dialog.
  await button('Remove').click();
  page.on('dialog', (dialog) => void dialog.accept());
  const ways = [
    () => button('Dismiss').click(),
    () => page.keyboard.press('Escape'),
    () => tab('Faults'),
  ];
  for (const clear of ways) {
    await button('Remove').click();
    await see('.result.failed', 'node1');
    await clear();
    await page.locator('.result.failed').waitFor({ state: 'detached' });
  }
  expect(commands).toEqual(ways.map(() => ['leave', 'node1']));
  ui.kill('SIGKILL');
  await see('.health', 'health unknown');
});

it('marks a paused page as the past, and offers no commands for its nodes', async () => {
  const { page, button, see, tab } = await open('--nodes', '1');
  await tab('Nodes');
  await page.keyboard.press('Space');
  await button('node1').click();
  await lab.succeed(['kill', 'node1']);
  await see('.past', 'The cluster is unavailable now');
  await see('.health', 'was healthy');
  expect(await page.locator('.command').count()).toBe(0);
});

it('offers neither a ring nor other members for PBFT', async () => {
  const { button, see, tab } = await open('--consensus', 'pbft');
  await tab('Nodes');
  await button('node4').click();
  await button('Kill').click();
  await see('.remedies', 'dsys start node4');
  for (const name of ['Data', 'Add node', 'Remove', 'Replace'])
    expect(await button(name).count()).toBe(0);
});

it('does not claim that the nodes of a stopped cluster hold nothing', async () => {
  expect((await lab.up('--nodes', '1')).code).toBe(0);
  await lab.succeed(['down']);
  const { page } = await openLivePage(browser, lab);
  await page.getByRole('button', { name: 'Data', exact: true }).click();
  await page.getByText('the replicas are unknown').waitFor();
  await page.getByRole('button', { name: 'node1', exact: true }).click();
  await page.getByText('dsys start node1').waitFor();
  expect(await page.locator('.panel').innerText()).not.toMatch(/Replicas|It holds/);
});
