// What each replica holds, in the page: in a recorded run, and with a running cluster.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import type { TimelineEvent } from '../../src/timeline/event.ts';
import { offlinePage } from '../../src/timeline/offline-page.ts';
import { Lab } from '../commands/lab.ts';
import { put, sample, stateOf } from '../timeline/replica-samples.ts';
import { openPage } from './chromium.ts';

let browser: Browser;
let lab: Lab;
const patient = { timeout: 60_000 };

beforeAll(async () => {
  [browser, lab] = await Promise.all([launch(), Lab.open()]);
});

afterAll(async () => {
  await browser.close();
  await lab.close();
});

const values = (page: Page) => () => page.locator('.replica .held code').allInnerTexts();
const replicaOn = (page: Page, node: string) => page.getByLabel(`Replica on ${node}`);
const openKeys = (page: Page) => page.getByRole('tab', { name: 'Keys' }).click();

describe('a recorded run', () => {
  const nodes = ['node1', 'node2', 'node3'];
  const first = put(1, 1, 'balance', '100');
  const majority = stateOf([first, put(2, 2, 'balance', '40')]);
  const start: readonly TimelineEvent[] = [
    { t: 0, kind: 'opening', source: 'recorded', cluster: 'bank', epochMs: null, partitions: 1 },
    ...nodes.map((node) => ({ t: 0, kind: 'condition', node, condition: 'up' }) as const),
  ];
  const split: readonly TimelineEvent[] = [
    ...start,
    ...nodes.map((node) => sample(1000, node, 'balance', stateOf([first]))),
    sample(2000, 'node1', 'balance', stateOf([first, put(2, 1, 'balance', '70')], 1)),
    sample(2000, 'node2', 'balance', majority),
    sample(2000, 'node3', 'balance', majority),
    sample(3000, 'node1', 'balance', majority),
    { t: 4000, kind: 'condition', node: 'node3', condition: 'killed' },
  ];

  async function open(events: readonly TimelineEvent[], options: BrowserContextOptions = {}) {
    const file = join(lab.home, 'page.html');
    writeFileSync(file, offlinePage({ title: 'bank', events }));
    const opened = await openPage(browser, pathToFileURL(file).href, options);
    onTestFinished(() => opened.page.context().close());
    await opened.page.getByText('All 3 nodes are up').waitFor();
    await openKeys(opened.page);
    return opened;
  }

  it('shows on the time slider how an uncommitted entry is overwritten', async () => {
    const { page, errors } = await open(split);
    const entry = (name: string) => replicaOn(page, 'node1').getByRole('img', { name });
    await page.getByLabel('Moment').fill('2500');
    await expect.poll(values(page), patient).toEqual(['100', '40', '40']);
    const lost = entry('index 2, term 1, uncommitted: put balance 70');
    expect(await lost.innerText()).toContain('70');
    const style = "getComputedStyle(document.querySelector('.entry.uncommitted')).borderStyle";
    expect(await page.evaluate(style)).toBe('dashed');
    const rival = replicaOn(page, 'node2').getByRole('img', { name: 'index 2, term 2, committed' });
    expect((await lost.boundingBox())?.x).toBe((await rival.boundingBox())?.x);
    expect(await replicaOn(page, 'node1').locator('.is-commit-index').innerText()).toContain('100');

    await page.getByLabel('Moment').fill('4000');
    await entry('index 2, term 2, committed: put balance 40').waitFor();
    expect(await lost.count()).toBe(0);
    expect(await replicaOn(page, 'node3').innerText()).toMatch(
      /killed, last seen\s+40\s+version 2/,
    );
    expect(errors).toEqual([]);
  });

  it('fits a phone', async () => {
    const { page } = await open(split, { viewport: { width: 390, height: 844 } });
    await page.getByLabel('Moment').fill('2500');
    const entry = page.getByRole('img', { name: 'uncommitted: put balance 70' });
    const box = await entry.boundingBox();
    expect(Number(box?.x) + Number(box?.width)).toBeLessThan(390);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
  });

  it('says what it does not have', async () => {
    const { page: earlier } = await open(start);
    await earlier.getByText('This run has no record of what its replicas held.').waitFor();
    const { page } = await open(split);
    await page.getByLabel('Key', { exact: true }).fill('other');
    await page.getByText('The replicas of other were not recorded at this moment.').waitFor();
    expect(await page.locator('.replica').count()).toBe(0);
  });
});

describe('a running cluster', () => {
  beforeAll(async () => {
    expect((await lab.up('--nodes', '3')).code).toBe(0);
  });

  async function open() {
    const ui = lab.start(['ui', '--json']);
    onTestFinished(() => void ui.kill('SIGINT'));
    const { value: line } = await ui.iterable()[Symbol.asyncIterator]().next();
    const opened = await openPage(browser, JSON.parse(String(line)).url);
    onTestFinished(() => opened.page.context().close());
    await opened.page
      .getByText(/leads in term/)
      .first()
      .waitFor();
    return opened;
  }

  it('is written through one node at one with the keyboard only', async () => {
    await lab.succeed(['isolate', 'node3']);
    const { page, errors } = await open();
    const { keyboard } = page;
    const tabTo = async (selector: string): Promise<void> => {
      for (let presses = 0; presses < 100; presses++) {
        if (await page.evaluate(`document.activeElement.matches('${selector}')`)) return;
        await keyboard.press('Tab');
      }
      throw new Error(`the Tab key does not reach ${selector}`);
    };
    const hint = page.getByText('A button runs the command beside it');
    expect(await hint.isVisible()).toBe(false);
    await tabTo('[role=tab]');
    while ((await page.evaluate('document.activeElement.textContent')) !== 'Keys')
      await keyboard.press('ArrowRight');
    await hint.waitFor();
    await tabTo('#key');
    await keyboard.type('cart');
    // Nobody has used this key, so the page must ask for it.
    await expect.poll(values(page), patient).toEqual(Array(3).fill('(no value)'));
    await tabTo('#value');
    await keyboard.type('hello');
    await tabTo('#via');
    await keyboard.type('node3');
    await tabTo('#level');
    await keyboard.type('one');
    await page.getByText('dsys put cart hello --via node3 --consistency one').waitFor();
    await page.locator('.command button:enabled', { hasText: 'Write' }).waitFor();
    await tabTo('.command button');
    await keyboard.press('Enter');
    await replicaOn(page, 'node3').getByText('Unmerged writes: put hello').waitFor();
    expect(await values(page)()).toEqual(['(no value)', '(no value)', 'hello']);
    await lab.succeed(['heal']);
    await expect.poll(values(page), patient).toEqual(Array(3).fill('hello'));
    expect(errors).toEqual([]);
  });

  it('shows HTML, control characters and a megabyte as text', async () => {
    const { page, errors } = await open();
    const key = '<img src=x onerror=alert(1)>\u001b';
    const value = `</script><u>\u202e\n${'x'.repeat(1_000_000)}`;
    expect((await lab.run(['put', key, '-', '--timeout', '1m'], value)).code).toBe(0);
    await openKeys(page);
    await page
      .getByRole('heading', { name: 'Replicas of <img src=x onerror=alert(1)>\\u001b' })
      .waitFor();
    const shown = `</script><u>\\u202e\\n${'x'.repeat(48)}… (1,000,016 bytes)`;
    await expect.poll(values(page), patient).toEqual(Array(3).fill(shown));
    await page.getByRole('button', { name: 'Read', exact: true }).click();
    await page.locator('.result').getByText('</script><u>').waitFor();
    expect(await page.locator('#app img, #app u, #app script').count()).toBe(0);
    expect((await page.locator('#app').innerText()).length).toBeLessThan(10_000);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(1280);
    expect(errors).toEqual([]);
  });
});
