// The form for keys: it reads where it writes, keeps TTLs, and loses nothing that was typed or chosen.

import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import type { Db } from '../../src/database/client/api.ts';
import { connect } from '../../src/database/client/connect.ts';
import { Lab } from '../commands/lab.ts';
import { clickAndAnswer, openPage, startUi } from './chromium.ts';

let browser: Browser;
let lab: Lab;
let db: Db;
let page: Page;
let server: Awaited<ReturnType<typeof startUi>>;
const patient = { timeout: 60_000 };
const slowly = { timeoutMs: 60_000 };
const hourMs = 3_600_000;

beforeAll(async () => {
  [browser, lab] = await Promise.all([launch(), Lab.open()]);
  expect((await lab.up('--nodes', '3', '--conflicts', 'siblings')).code).toBe(0);
  db = await connect({ home: lab.home });
  server = await startUi(lab);
});

beforeEach(async () => {
  ({ page } = await openPage(browser, server.address));
  await tab('Keys');
});

afterEach(async ({ task }) => {
  const folder = process.env.DSYS_SCREENSHOTS;
  if (folder) await page.screenshot({ path: join(folder, `${task.name}.png`) });
  await page.context().close();
});

afterAll(async () => {
  server.ui.kill('SIGINT');
  await Promise.all([browser.close(), db.close()]);
  await lab.close();
});

const field = (name: string) => page.getByLabel(name, { exact: true });
const button = (name: string) => page.getByRole('button', { name, exact: true });
const tab = (name: string) => page.getByRole('tab', { name }).click();
const see = (selector: string, hasText: string | RegExp) =>
  page.locator(selector, { hasText }).first().waitFor(patient);
const expectField = (name: string, value: string) =>
  expect.poll(() => field(name).inputValue(), patient).toBe(value);
const expectStored = (key: string, text: string) =>
  expect.poll(async () => (await db.get(key, slowly)).text, patient).toBe(text);

/** Enters a key, and waits until the form has read it. */
async function select(key: string): Promise<void> {
  await field('Key').fill(key);
  await see('.command', `dsys del ${key} --if-version`);
}

/** Presses Write, and waits until the form has read the key again. */
async function write(): Promise<void> {
  const isRead = page.waitForResponse((each) => each.request().postDataJSON()?.key !== undefined);
  await button('Write').click();
  await isRead;
  await button('Write').click({ trial: true });
}

/** In minutes, by the clock of the cluster. */
async function leftOf(key: string): Promise<number> {
  const { json } = await lab.json(['get', key, '--timeout', '1m']);
  return (Date.parse(String(json.at('expiresAt'))) - Date.now()) / 60_000;
}

it('keeps the text of each key, and every choice, in another tab and after a reload', async () => {
  const keys = Array.from({ length: 12 }, (_, at) => `item:${10 + at}`);
  for (const key of keys) await db.put(key, 'stored', slowly);
  for (const key of ['item:10', 'item:11']) {
    await select(key);
    await field('Value').fill(`typed for ${key}`);
  }
  await field('Prefix').fill('item:');
  await see('.key-rows[aria-busy=false]', 'item:10');
  await button('Next page').click();
  await field('Via').selectOption('node2');
  await field('Consistency').selectOption('all');
  await see('nav', 'Page 2');
  const visitNodes = async () => {
    await tab('Nodes');
    await field('All nodes').waitFor();
  };
  for (const leave of [visitNodes, () => page.reload()]) {
    await leave();
    await tab('Keys');
    await see('nav', 'Page 2');
    await expectField('Prefix', 'item:');
    await see('.command', "put item:11 'typed for item:11' --via node2 --consistency all");
  }
  await field('Key').fill('item:10');
  await expectField('Value', 'typed for item:10');
  await button('Discard').click();
  await expectField('Value', 'stored');
});

it('sets, changes and removes a TTL', async () => {
  await select('session');
  await field('Value').fill('a');
  for (const hours of [2, 10]) {
    await field('TTL').fill(`${hours}h`);
    await write();
    expect(Math.ceil((await leftOf('session')) / 60)).toBe(hours);
  }
  await field('TTL').fill('');
  await write();
  expect(await db.get('session', slowly)).not.toHaveProperty('expiresAt');
});

it('does not lengthen a TTL after the time has jumped', async () => {
  await db.put('jumped', 'a', { ...slowly, ttlMs: 3 * hourMs });
  await select('jumped');
  await field('Value').fill('b');
  await lab.succeed(['advance', '1h']);
  await see('.command', /--ttl [67]\d\d\ds/);
  await write();
  await expectStored('jumped', 'b');
  expect(await leftOf('jumped')).toBeLessThan(121);
});

it('writes a key that has expired during the edit with a TTL again', async () => {
  await db.put('expiring', 'a', { ...slowly, ttlMs: hourMs });
  await select('expiring');
  await field('Value').fill('b');
  await lab.succeed(['advance', '2h']);
  await expect.poll(async () => (await db.get('expiring', slowly)).found, patient).toBe(false);
  await button('Refresh').click();
  await see('#key-note', 'expired');
  await clickAndAnswer(page, 'Write', 'accept');
  await expectStored('expiring', 'b');
  expect(Math.ceil((await leftOf('expiring')) / 60)).toBe(1);
});

it('keeps the expiry while all clocks are wrong', async () => {
  await db.put('skewed', 'a', { ...slowly, ttlMs: 3 * hourMs });
  const { expiresAt } = await db.get('skewed', slowly);
  await select('skewed');
  await field('Value').fill('b');
  const probe = async () => {
    await db.put('probe', 'a', { ...slowly, ttlMs: hourMs });
    return Number((await db.get('probe', slowly)).expiresAt) - Date.now();
  };
  const before = await probe();
  await lab.succeed(['skew', 'all', '50m', '--behind']);
  // The nodes need a moment to learn each other's clocks.
  await expect.poll(probe, patient).toBeLessThan(before - hourMs / 2);
  await see('.command', /--ttl 13\d\d\ds/);
  await write();
  await expectStored('skewed', 'b');
  const after = await db.get('skewed', slowly);
  await lab.succeed(['heal']);
  expect(Math.abs(Number(after.expiresAt) - Number(expiresAt))).toBeLessThan(hourMs / 6);
});

it('does not take its own write for a conflict if the user has gone on typing', async () => {
  await db.put('typing', 'old', slowly);
  await select('typing');
  await field('Value').fill('one');
  await page.route('**/run?*', async (route) => {
    await field('Value').fill('one two');
    await route.continue();
  });
  const { version } = await db.get('typing', slowly);
  await write();
  await see('.command', new RegExp(`'one two' --if-version (?!${version?.index}\\b)`));
  expect(await page.locator('#key-note').innerText()).toMatch(/^Version/);
});

it('says that it shows binary data in Base64', async () => {
  await db.put('binary', Uint8Array.of(255), slowly);
  await select('binary');
  await button('Read').click();
  await see('.result', 'Base64: /w==');
});

it('shows where a conflicting value differs', async () => {
  const start = 'the same beginning, '.repeat(10);
  await db.put('long', `${start}old`, slowly);
  await select('long');
  await field('Value').fill(`${start}mine`);
  await db.put('long', `${start}theirs`, slowly);
  await write();
  expect(await clickAndAnswer(page, 'Write', 'dismiss')).toMatch(/now holds "….*theirs"/);
});

it('marks a refused write in the log, also after a later write', async () => {
  await db.put('refused', 'first', slowly);
  await expect(db.put('refused', 'wrong', { ...slowly, ifVersion: 0 })).rejects.toThrow();
  await db.put('refused', 'last', slowly);
  await select('refused');
  await see('.entry', 'last');
  await see('.entry.refused', 'wrong');
  expect(await page.locator('.entry.refused', { hasText: /first|last/ }).count()).toBe(0);
});

it('does not offer to delete a missing key, and names concurrent values before it deletes them', async () => {
  await select('missing');
  expect(await button('Delete').isDisabled()).toBe(true);
  for (const text of ['a', 'b'])
    await db.put('both', text, { ...slowly, consistency: 'one', context: {} });
  await expect.poll(async () => (await db.get('both', slowly)).siblings, patient).toHaveLength(2);
  await select('both');
  expect(await clickAndAnswer(page, 'Delete', 'dismiss')).toContain('2 concurrent values');
});

it('says how to write a value that is too large for it', async () => {
  await select('large');
  await field('Value').fill('x'.repeat(70_000));
  await see('#key-note', 'dsys put large < FILE');
  expect(await button('Write').isDisabled()).toBe(true);
});

it('reads at the chosen level and node, so that it builds on its own writes', async () => {
  await db.put('list', 'bread', { ...slowly, consistency: 'all' });
  await lab.succeed(['isolate', 'node3']);
  await field('Key').fill('list');
  await field('Via').selectOption('node3');
  await field('Consistency').selectOption('one');
  await see('#key-note', 'does not check for a newer value');
  let text = 'bread';
  for (const item of ['milk', 'eggs']) {
    await expectField('Value', text);
    text += `,${item}`;
    await field('Value').fill(text);
    await write();
    await expectField('Value', text);
  }
  await lab.succeed(['heal']);
  await expectStored('list', 'bread,milk,eggs');
  await lab.succeed(['kill', 'node1', 'node2']);
  await page.reload();
  await tab('Keys');
  await expectField('Value', 'bread,milk,eggs');
});
