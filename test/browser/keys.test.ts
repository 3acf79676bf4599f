// The Keys tab of real clusters: the table, the form, and what they cost the cluster.

import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import type { Db } from '../../src/database/client/api.ts';
import { connect } from '../../src/database/client/connect.ts';
import { List } from '../../src/redis/collections/list.ts';
import { encodeValue } from '../../src/redis/storage/encoding.ts';
import { Lab } from '../commands/lab.ts';
import { clickAndAnswer, openPage, startUi } from './chromium.ts';

let browser: Browser;
let lab: Lab;
let db: Db;
let page: Page;
const patient = { timeout: 60_000 };
const slowly = { timeoutMs: 60_000 };
const items = Array.from({ length: 12 }, (_, at) => `item:${10 + at}`);

const field = (name: string) => page.getByLabel(name, { exact: true });
const button = (name: string) => page.getByRole('button', { name, exact: true });
const listed = () => field('Stored keys').getByRole('rowheader').allInnerTexts();
const cells = () => field('Stored keys').locator('td').allInnerTexts();
const value = () => field('Value').inputValue();
const ask = (name: string, choice: 'accept' | 'dismiss') => clickAndAnswer(page, name, choice);
const stored = (key: string) => async () => (await db.get(key, slowly)).text;

beforeAll(async () => {
  browser = await launch();
});

afterAll(() => browser.close());

/** Starts a cluster for the tests of a suite, and opens a page for each of them. */
function useCluster(...flags: string[]): void {
  let address: string;
  beforeAll(async () => {
    lab = await Lab.open();
    expect((await lab.up(...flags)).code).toBe(0);
    db = await connect({ home: lab.home });
    for (const key of items) await db.put(key, `in ${key}`, slowly);
    const started = await startUi(lab);
    address = started.address;
    return async () => {
      started.ui.kill('SIGINT');
      await db.close();
      await lab.close();
    };
  });
  beforeEach(async () => {
    const opened = await openPage(browser, address, { viewport: { width: 1366, height: 680 } });
    page = opened.page;
    await page.getByRole('tab', { name: 'Keys' }).click();
    return async () => {
      await page.context().close();
      expect(opened.errors).toEqual([]);
    };
  });
}

/** Enters a key, and waits until the form has read it. */
async function select(key: string): Promise<void> {
  await field('Key').fill(key);
  await page.locator('.path').getByText(key).waitFor();
  await page.locator('.command', { hasText: /dsys del.*--if-version/ }).waitFor();
}

async function expectUncountedReads(): Promise<void> {
  const records = async () =>
    (await db.records(0, slowly)).map((each) => (each.ok ? each.answer.text : '')).join('');
  await lab.succeed(['record', 'on']);
  await select('only-selected');
  await field('Prefix').fill('item:2');
  await expect.poll(listed, patient).toEqual(items.slice(10));
  await select('read-by-user');
  await button('Read').click();
  await page.locator('.result').getByText('does not exist').waitFor();
  await expect.poll(records, patient).toContain('read-by-user');
  expect(await records()).not.toMatch(/scan|only-selected/);
  expect((await lab.json(['record', 'off'])).json.at('operations')).toBe(1);
}

describe('a Raft cluster', () => {
  useCluster('--nodes', '3', '--conflicts', 'siblings');

  it("counts and records only the user's reads", async () => {
    await expectUncountedReads();
    const { json } = await lab.json(['status']);
    let done = 0;
    for (const node of [0, 1, 2]) {
      const metrics = await (await fetch(`${json.at('nodes', node, 'metrics')}/metrics`)).text();
      done += Number(/result="ok"\} (\d+)/.exec(metrics)?.[1] ?? 0);
    }
    // A slow request may have been repeated, but a single scan would add one for each of 64 partitions.
    expect(done).toBeGreaterThan(items.length);
    expect(done).toBeLessThan(64);
  });

  it('leaves a fault that loses one read to the user', async () => {
    await lab.succeed(['clients', 'lose', '--key', 'item:18', '--operation', 'get']);
    const faults = async () => (await lab.json(['faults'])).json.at('faults');
    const before = await faults();
    await select('item:18');
    expect(await faults()).toEqual(before);
    await lab.succeed(['heal']);
  });

  it('turns pages, and begins a search on the first one', async () => {
    await expect.poll(listed, patient).toEqual(items.slice(0, 6));
    await button('Next page').click();
    await expect.poll(listed, patient).toEqual(items.slice(6));
    expect(await button('Next page').isDisabled()).toBe(true);
    await button('Previous page').click();
    await expect.poll(listed, patient).toEqual(items.slice(0, 6));
    await button('Next page').click();
    await field('Prefix').fill('item:11');
    await expect.poll(listed, patient).toEqual(['item:11']);
  });

  it('fills the form from the selected row, and fits both on a laptop', async () => {
    await button('item:10').click();
    await expect.poll(value, patient).toBe('in item:10');
    await field('Value').fill('meant for item:10');
    await button('item:11').press('Enter');
    await expect.poll(value, patient).toBe('in item:11');
    const last = await button('Delete').boundingBox();
    const result = await page.locator('.result').boundingBox();
    expect(Number(last?.y) + Number(last?.height)).toBeLessThanOrEqual(Number(result?.y));
    expect(await page.locator('#panel').evaluate((panel) => panel.scrollTop)).toBe(0);
  });

  it('keeps a typed value in another tab, and for another new key', async () => {
    await select('nwe');
    await field('Value').fill('typed');
    await page.getByRole('tab', { name: 'Nodes' }).click();
    await field('All nodes').waitFor();
    await page.getByRole('tab', { name: 'Keys' }).click();
    await select('item:10');
    expect(await value()).toBe('in item:10');
    await select('new');
    expect(await value()).toBe('typed');
  });

  it('cancels a search that a newer one has replaced', async () => {
    await expect.poll(listed, patient).toHaveLength(6);
    await page.route('**/keys?*', (route) =>
      route.request().postDataJSON().prefix === 'held' ? undefined : route.continue(),
    );
    await Promise.all([page.waitForRequest('**/keys?*'), field('Prefix').fill('held')]);
    await Promise.all([page.waitForEvent('requestfailed'), field('Prefix').fill('item:12')]);
    expect(await page.locator('.keys [role=alert]').count()).toBe(0);
    await expect.poll(listed, patient).toEqual(['item:12']);
  });

  it('shows markup as text, and keeps line breaks and the TTL', async () => {
    const { version } = await db.put('<u>', '<img>\nb', { ...slowly, ttlMs: 10 * 3_600_000 });
    await field('Prefix').fill('<');
    await expect.poll(cells, patient).toEqual(['<img>\\nb', `${version.index}`, 'in 10h']);
    await select('<u>');
    expect(await page.locator('#app img, #app u').count()).toBe(0);
    await field('Value').press('Control+End');
    await page.keyboard.type(', v.');
    await button('Write').click();
    await expect.poll(cells, patient).toEqual(['<img>\\nb, v.', expect.any(String), 'in 10h']);
    await field('Consistency').selectOption('one');
    expect(await ask('Write', 'dismiss')).toContain('removes the TTL');
  });

  it.each([
    ['--via', '--ttl'],
    ['-', '-'],
    ['blank', ''],
  ])('creates and deletes %j with the value %j', async (key, text) => {
    await select(key);
    await field('Value').fill('x');
    await field('Value').fill(text);
    await button('Write').click();
    await page.locator('.result').getByText('done').waitFor();
    expect(await stored(key)()).toBe(text);
    expect(await ask('Delete', 'accept')).toContain('--if-version');
    await expect.poll(stored(key), patient).toBe(null);
  });

  it('asks before it replaces a value that has changed since it was read', async () => {
    await select('item:20');
    await field('Value').fill('mine');
    await db.put('item:20', 'theirs', slowly);
    await button('Write').click();
    await page.locator('.result.failed').waitFor();
    expect(await stored('item:20')()).toBe('theirs');
    expect(await ask('Write', 'accept')).toContain('now holds "theirs"');
    await expect.poll(stored('item:20'), patient).toBe('mine');
  });

  it.each([
    ['1048576 bytes of text', ['x'.repeat(1 << 20)]],
    ['binary data', [Uint8Array.of(255)]],
    ['text with CR', ['a\r\nb']],
    ['a Redis list', [encodeValue({ type: 'list', content: new List(['a']) })]],
    ['2 concurrent values', ['a', 'b']],
  ])('does not edit %s, and asks before it replaces that', async (key, values) => {
    for (const each of values)
      await db.put(key, each, { ...slowly, consistency: 'one', context: {} });
    const merged = async () => {
      const { siblings, found } = await db.get(key, slowly);
      return siblings?.length ?? Number(found);
    };
    await expect.poll(merged, patient).toBe(values.length);
    const response = page.waitForResponse((each) => each.request().postDataJSON()?.prefix === key);
    await field('Prefix').fill(key);
    expect((await (await response).text()).length).toBeLessThan(1000);
    await select(key);
    expect(await value()).toBe('');
    expect(await button('Write').isDisabled()).toBe(true);
    if (values.length > 1) {
      await button('Read').click();
      await page
        .locator('.result')
        .getByText(/values:\s[ab]\s[ab]$/)
        .waitFor();
    }
    await field('Value').fill('new');
    expect(await ask('Write', 'accept')).toContain(`Write replaces ${key}`);
    await expect.poll(stored(key), patient).toBe('new');
  });

  it('shows a killed node among the replicas of a key', async () => {
    const killed = (await lab.succeed(['kill', 'leader', '-q'])).stdout.trim();
    await page.reload();
    await page.getByRole('tab', { name: 'Keys' }).click();
    await select('item:19');
    await page.locator('.path').getByText(`${killed} (killed)`).waitFor();
    expect(await page.getByLabel(`Replica on ${killed}`).innerText()).toContain('killed');
  });

  it('says why it cannot read without a majority, and reads again when that is back', async () => {
    // The page knows only of recorded operations, and a node that has just started is too busy to record all.
    const readAndCountEvents = async () => {
      await db.get('item:10', slowly);
      return page.locator('.keys .events li').count();
    };
    await select('item:10');
    await expect.poll(readAndCountEvents, patient).toBeGreaterThan(0);
    await select('item:11');
    await lab.succeed(['kill', 'leader']);
    await button('Refresh').click();
    await page.getByText(/Could not list the keys: .*partition/).waitFor();
    await field('Recently used keys').getByText('item:10').click();
    await page.getByText('The value could not be read').waitFor();
    await field('Value').fill('blind');
    expect(await ask('Write', 'dismiss')).toContain('could not be read');
    await lab.succeed(['start', 'all']);
    await page.getByText('The key now holds "in item:10"').waitFor(patient);
    await expect.poll(listed, patient).toHaveLength(6);
  });
});

describe('a PBFT cluster', () => {
  useCluster('--nodes', '4', '--consensus', 'pbft');

  it("counts and records only the user's reads", expectUncountedReads);

  it('edits a key, and has neither expiry nor levels', async () => {
    await field('Prefix').fill('item:10');
    await select('item:10');
    await field('Value').fill('new');
    await button('Write').click();
    await expect.poll(cells, patient).toEqual(['new', expect.any(String)]);
    expect(await field('Consistency').count()).toBe(0);
  });
});
