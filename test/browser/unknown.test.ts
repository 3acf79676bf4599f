// The page of a live cluster claims only what was observed: not the time before it, not the time without its
// server, and nothing about another cluster with the same name.

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import type { TimelineEvent } from '../../src/timeline/event.ts';
import { openViewer } from '../../src/ui/viewer/server.ts';
import { Lab } from '../commands/lab.ts';
import { call } from '../ui/viewer/browser.ts';
import { openPage, startUi } from './chromium.ts';
import { FakeCluster } from './fake-cluster.ts';

let browser: Browser;
let lab: Lab;
let page: Page;
const patient = { timeout: 60_000 };

beforeEach(async () => {
  [browser, lab] = await Promise.all([launch(), Lab.open()]);
});

afterEach(async ({ task }) => {
  const folder = process.env.DSYS_SCREENSHOTS;
  if (folder) await page.screenshot({ path: join(folder, `${task.name}.png`) });
  await browser.close();
  await lab.close();
});

const button = (name: string) => page.getByRole('button', { name, exact: true });
const see = (selector: string, hasText: string | RegExp) =>
  page.locator(selector, { hasText }).first().waitFor(patient);
const goTo = (event: string) => page.locator('.events button', { hasText: event }).last().click();

async function up(...flags: string[]): Promise<void> {
  expect((await lab.up(...flags)).code).toBe(0);
}

async function serve(...flags: string[]) {
  const started = await startUi(lab, ...flags);
  onTestFinished(() => void started.ui.kill('SIGKILL'));
  return started;
}

async function open(...flags: string[]) {
  const started = await serve(...flags);
  ({ page } = await openPage(browser, started.address));
  await see('.health', 'all data');
  return started;
}

/** Shows a cluster of three nodes, in which node1 leads. */
async function openFake(events: readonly TimelineEvent[]): Promise<void> {
  const epochMs = Date.now() - 10_000;
  const source = new FakeCluster([
    { t: 1, kind: 'opening', source: 'live', cluster: 'lab', epochMs, partitions: 1 },
    ...['node1', 'node2', 'node3'].map((node) => condition(1, node, 'up')),
    { t: 1, kind: 'role', node: 'node1', group: 0, role: 'leader', term: 1, leader: 'node1' },
    ...events,
  ]);
  const viewer = await openViewer({ source, port: null });
  onTestFinished(() => viewer.close());
  ({ page } = await openPage(browser, viewer.address));
}

function condition(t: number, node: string, condition: 'up' | 'killed'): TimelineEvent {
  return { t, kind: 'condition', node, condition };
}

async function expectUnknown(why: string): Promise<void> {
  await see('.health', 'health unknown');
  await see('.picture', why);
  expect(await page.locator('.summary').innerText()).toBe('');
  expect(await button('Live').getAttribute('aria-pressed')).toBe('false');
  for (const name of ['Nodes', 'Keys', 'Faults', 'Events']) {
    await page.getByRole('tab', { name }).click();
    await page.getByRole('tab', { name, selected: true }).waitFor();
    expect(await page.locator('.node, .command, .remedies').count()).toBe(0);
  }
}

it('does not invent the time before its server started', async () => {
  await up('--nodes', '3');
  await lab.succeed(['kill', 'leader']);
  await open();
  await goTo('dsys kill');
  await expectUnknown('dsys was not watching');
  const file = join(lab.home, 'page.html');
  await lab.succeed(['ui', '--html', file]);
  const { page: report } = await openPage(browser, pathToFileURL(file).href);
  await report.locator('.summary', { hasText: '2 of 3 nodes are up' }).waitFor();
  await report.locator('.events button', { hasText: 'dsys kill' }).click();
  await report.getByText('dsys was not watching').waitFor();
});

it('lists every start and kill of an etcd server', async () => {
  await up('--engine', 'etcd');
  for (const verb of ['kill', 'start', 'kill']) await lab.succeed([verb, 'node2']);
  await open();
  const lines = await page
    .locator('.events span', { hasText: /^node2 was (killed|started)/ })
    .allInnerTexts();
  expect(lines).toEqual(['node2 was killed', 'node2 was started again', 'node2 was killed']);
});

it('neither shows nor changes a new cluster with the same name', async () => {
  await up('--nodes', '1');
  const { ui, address } = await open();
  // The server must not see the moment without a cluster.
  ui.kill('SIGSTOP');
  await lab.succeed(['down']);
  await lab.succeed(['rm', 'lab', '--yes']);
  await up('--nodes', '2');
  ui.kill('SIGCONT');
  const refused = await call(address, '/run', { method: 'POST', body: '["kill","node1"]' });
  expect(refused.body).toContain('a new cluster has its name');
  expect((await lab.json(['status'])).json.at('nodes', 0, 'state')).toBe('up');
  await see('.connection', 'This cluster was removed');
  await page.reload();
  await expectUnknown('The cluster was removed');
  expect(await page.locator('#app').innerText()).not.toContain('node2');
});

it('knows nothing of the time during which its server is suspended, or after its end', async () => {
  await up('--nodes', '3');
  const { ui } = await open();
  ui.kill('SIGSTOP');
  await lab.succeed(['kill', 'node1', 'node2']);
  await see('.connection', 'does not respond');
  await expectUnknown('The present state is unknown');
  const stoppedAt = await page.getByLabel('Moment').getAttribute('max');
  await lab.succeed(['restart', 'node3']);
  expect(await page.getByLabel('Moment').getAttribute('max')).toBe(stoppedAt);
  ui.kill('SIGCONT');
  await see('.health', 'unavailable');
  await goTo('dsys kill node1');
  await expectUnknown('dsys was not watching');
  await button('Live').click();
  ui.kill('SIGKILL');
  await see('.connection', 'has ended');
  await expectUnknown('The present state is unknown');
});

it('draws the writes that fail for lack of a quorum', async () => {
  await up('--nodes', '3');
  await open();
  await lab.succeed(['kill', 'node1', 'node2']);
  await see('.health', 'unavailable');
  // Until a node has reported a rate, the page draws single operations instead.
  await lab.succeed(['put', 'y', '0', '--consistency', 'one']);
  expect((await lab.run(['put', 'x', '1'])).code).not.toBe(0);
  await page.getByRole('tab', { name: 'Keys' }).click();
  await page.getByLabel('Key', { exact: true }).fill('x');
  await goTo('put x at quorum: failed');
  // In this window, the replicas of a key take the room of the charts.
  await page.getByRole('tab', { name: 'Nodes' }).click();
  const moment = page.getByLabel('Moment');
  await moment.fill(String(Math.round(Number(await moment.inputValue()) - 200)));
  await see('.readings .failed', /failed [1-9]/);
});

it('follows the new address of a restarted server', async () => {
  await up('--nodes', '1');
  const { ui, address } = await open();
  await page.getByRole('tab', { name: 'Nodes' }).click();
  await button('node1').click();
  // The page sends its command before it hears of the restart.
  await page.route('**/run?*', (route) => route.continue({ url: `${route.request().url()}0` }));
  await button('Kill').click();
  await see('.result', 'open the address that dsys printed last');
  ui.kill('SIGINT');
  await ui;
  const next = await serve('--port', new URL(address).port);
  await see('.connection', 'no longer valid');
  await page.goto(next.address);
  await see('.health', 'healthy');
});

it('has the health of a kill that it has watched', async () => {
  const health = { kind: 'health', health: 'degraded', healthReason: 'node2 is down' } as const;
  await openFake([condition(2000, 'node2', 'killed'), { t: 2700, ...health }]);
  await goTo('node2 was killed');
  await see('.health', 'was degraded: node2 is down');
});

it('does not call a starting node cut off', async () => {
  await openFake([
    condition(2000, 'node2', 'killed'),
    { t: 3000, kind: 'belief', node: 'node1', peer: 'node2', belief: 'dead' },
    condition(4000, 'node2', 'up'),
  ]);
  await see('.summary', /^All 3 nodes are up. node1 leads in term 1.$/);
});

it('names every fault in the timeline', async () => {
  const texts = ['first', 'second', 'third', 'fourth', 'fifth', 'sixth'];
  const fault = { kind: 'fault', phase: 'start', nodes: [], cuts: [], disturbed: [] } as const;
  await openFake(texts.map((text, at) => ({ ...fault, t: 1000 * (at + 1), id: text, text })));
  await expect
    .poll(() => page.locator('.bands span').allInnerTexts(), patient)
    .toEqual([...texts.slice(0, 4), 'fifth; sixth']);
});

it('shows commands with the name of their cluster', async () => {
  await up('--nodes', '3');
  await open('--name', 'lab');
  await page.getByRole('button', { name: 'node1: ' }).click();
  await see('.command', 'dsys kill --name lab node1');
  await button('Kill').click();
  await see('.remedies', 'dsys start --name lab node1');
});

it('says what each side of a split serves', async () => {
  await up('--nodes', '3');
  await open();
  await lab.succeed(['split', 'node1']);
  await see('.side', /^1 of 3 nodes.*serves 0 of 64 partitions/);
  await see('.side', /^2 of 3 nodes.*serves 64 of 64 partitions/);
});

it('lists the removal of a node once', async () => {
  await up('--nodes', '4');
  await open();
  await lab.succeed(['leave', 'node4']);
  await lab.succeed(['kill', 'node1']);
  await see('.events', 'node1 was killed');
  // For a moment, a hint in the header can have the same words.
  const listed = page.locator('.events').getByText('node4 was removed from the cluster');
  expect(await listed.count()).toBe(1);
});
