// Compares the Data view of a real cluster with `dsys status --json`. The replicas are read from where their
// marks are drawn. With DSYS_WRITE_DOCS=1, the outage becomes the picture in the manual.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import type { ClusterReport } from '../../src/cluster/status/report.ts';
import { offlinePage } from '../../src/timeline/offline-page.ts';
import { Lab } from '../commands/lab.ts';
import { openLivePage, openPage } from './chromium.ts';

let browser: Browser;
let lab: Lab;
let page: Page;
let errors: readonly string[];
const patient = { timeout: 120_000, interval: 300 };
const markup = '<u>a</u>';
const picture = fileURLToPath(new URL('../../docs/images/placement.png', import.meta.url));

const button = (name: string) => page.getByRole('button', { name, exact: true }).first();
const readStatus = async () => (await lab.json(['status'])).json.value as ClusterReport;

beforeAll(async () => {
  [browser, lab] = await Promise.all([launch(), Lab.open()]);
  expect((await lab.up('--nodes', '6', '--label', 'role=cache')).code).toBe(0);
  ({ page, errors } = await openLivePage(browser, lab, { viewport: { width: 1366, height: 680 } }));
  await button('Data').click();
});

afterAll(async () => {
  await browser.close();
  await lab.close();
});

function readDrawn() {
  return page.locator('.columns .partition').evaluateAll((columns) => {
    const rows = [...columns[0].closest('.scroller').querySelectorAll('.holders button')];
    const marks = columns[0].closest('.placement').querySelectorAll('.hash-ring .mark');
    return columns.map((column, at) => {
      const nodesOf = (selector: string): string[] =>
        [...column.querySelectorAll(selector)].map((mark) => {
          const { bottom } = mark.getBoundingClientRect();
          return rows.find((row) => row.getBoundingClientRect().bottom >= bottom).textContent;
        });
      return {
        replicas: nodesOf('i:not(.vacated)').sort(),
        leader: nodesOf('.leading')[0] ?? null,
        copies: nodesOf('.leading, .following').length,
        states: [column.querySelector('.icon').classList[1], marks[at].classList[1]],
      };
    });
  });
}

/** Waits until the page draws what the status says, and that has this health. */
async function expectDrawn(health: string) {
  return vi.waitFor(async () => {
    const status = await readStatus();
    const expected = status.consensus.partitions.map(
      ({ replicas, desired, leader, copies, available }) => {
        const state = available ? (copies < 3 ? 'under-replicated' : 'healthy') : 'unavailable';
        return {
          replicas: replicas.length > 0 ? replicas : desired?.toSorted(),
          leader,
          copies,
          states: [state, state],
        };
      },
    );
    expect(await readDrawn()).toEqual(expected);
    expect(await page.locator('.health').innerText()).toBe(`${health}: ${status.healthReason}`);
    return status.consensus.partitions;
  }, patient);
}

it('draws the replicas and copysets of a new cluster', async () => {
  expect(await expectDrawn('healthy')).toHaveLength(64);
  await page.getByLabel('group into 2 copysets').check();
  const sets = ['node1,node2,node3', 'node4,node5,node6'].flatMap((set) => Array(32).fill(set));
  await expect
    .poll(async () => (await readDrawn()).map(({ replicas }) => `${replicas}`), patient)
    .toEqual(sets);
  await page.getByLabel('group into 2 copysets').uncheck();
});

it.each([markup, 'größe😀', 'user:1001'])('finds the nodes that really hold %s', async (key) => {
  await lab.succeed(['put', key, 'Alice', '-c', 'all', '--timeout', '1m']);
  const { json } = await lab.json(['get', key, '--replicas']);
  await page.getByLabel('Find a key').fill(key);
  await page.locator('.hash-ring').getByText(key).waitFor();
  const [hash = '', partition, , replicas] = await page.locator('.hop').allTextContents();
  expect((Number(hash.split(' ')[1]) % 64) + 1).toBe(json.at('partition'));
  expect(partition).toBe(`mod 64, plus 1 partition ${json.at('partition')}`);
  expect(replicas?.match(/node\d/g)).toEqual(
    [0, 1, 2].map((at) => json.at('replicas', at, 'node')),
  );
});

it('selects nodes and partitions with the keyboard', async () => {
  await button('node6').press('Enter');
  await page.getByText('role=cache').waitFor();
  for (const key of ['Enter', 'Tab', 'ArrowRight']) await page.keyboard.press(key);
  await page.locator('.route').getByText('selected partition 2').waitFor();
  await page.getByLabel('Find a key').fill('cart:7');
});

it('adds one node for a double click, and says which share has moved', async () => {
  const before = await expectDrawn('healthy');
  await button('Add node').dblclick();
  await page.locator('.result').getByText('done').waitFor();
  const after = await expectDrawn('healthy');
  const { length } = after.flatMap(({ replicas }, at) =>
    replicas.filter((node) => !before[at]?.replicas.includes(node)),
  );
  expect(length).toBe(27);
  expect(await page.locator('.moves').innerText()).toContain(
    '27 of 192 replicas (14%) moved, all to node7',
  );
  expect(await page.locator('.columns .moved').count()).toBe(27);
});

it('predicts which partitions a second failure makes unavailable, and draws the outage', async () => {
  await lab.succeed(['kill', 'node5']);
  await expectDrawn('degraded');
  await button('node6').click();
  await page.getByText('unavailable without node6').waitFor();
  const predicted = await page
    .locator('.at-risk input')
    .evaluateAll((all) => all.map(({ value }) => Number(value)));
  await page.getByText(`Without it, ${predicted.length} would become unavailable`).waitFor();
  await button('Kill').click();
  await vi.waitFor(async () => {
    const partitions = await expectDrawn('unavailable');
    expect(partitions.filter(({ available }) => !available).map(({ id }) => id)).toEqual(predicted);
  }, patient);
  await button('node6').click();
  await page.getByText('Select a node to see its commands').waitFor();
  if (process.env.DSYS_WRITE_DOCS === '1') await page.screenshot({ path: picture });
});

it('draws partitions without any running replica, and recovers with the suggested command', async () => {
  await lab.succeed(['kill', 'node4']);
  expect((await expectDrawn('unavailable')).some(({ replicas }) => replicas.length === 0)).toBe(
    true,
  );
  await button('dsys start node4,node5,node6').click();
  await expectDrawn('healthy');
});

it('draws a split while it lasts', async () => {
  await lab.succeed(['split', 'node1,node4', 'node7']);
  await expectDrawn('unavailable');
  await button('dsys heal f1').click();
  await expectDrawn('healthy');
});

it('replaces a dead node, and counts what has moved to any node', async () => {
  const before = await expectDrawn('healthy');
  await page.getByLabel('All nodes').getByRole('row', { name: 'node2' }).click();
  await button('Kill').click();
  await expectDrawn('degraded');
  page.once('dialog', (dialog) => void dialog.accept());
  await button('Replace').click();
  await page.locator('.result').getByText('the old directory was moved').waitFor();
  const { length } = (await expectDrawn('healthy')).flatMap(({ replicas }, at) =>
    replicas.filter((node) => node === 'node2' || !before[at]?.replicas.includes(node)),
  );
  await page.getByText(`Latest change: ${length} of 192 replicas`).waitFor();
  expect(errors).toEqual([]);
});

// `dsys up` refuses such a label, but a recording may come from someone else.
it('shows the labels of a recorded run as text, and offers no commands', async () => {
  const replicas = {
    leader: 'node1',
    voters: ['node1'],
    usable: ['node1'],
    nonVoters: [],
    moves: [],
  };
  const events = [
    { t: 0, kind: 'opening', source: 'recorded', cluster: 'lab', epochMs: 0, partitions: 1 },
    { t: 0, kind: 'condition', node: 'node1', condition: 'up' },
    { t: 9, kind: 'member', name: 'node1', address: '', labels: { zone: markup }, keys: 0, lag: 0 },
    { t: 9, kind: 'partition', id: 1, state: 'healthy', ...replicas },
  ] as const;
  const report = join(lab.home, 'report.html');
  writeFileSync(report, offlinePage({ title: 'run', events }));
  ({ page } = await openPage(browser, pathToFileURL(report).href));
  for (const name of ['Data', 'Show the latest', 'node1']) await button(name).click();
  await page.getByText('Without it, 1 would become unavailable').waitFor();
  expect(await page.getByText(markup).count()).toBe(3);
  expect(await page.locator('u, .command').count()).toBe(0);
});
