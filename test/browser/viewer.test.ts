// The page in a real browser, with simulated timelines.

import { mkdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { busyTimeline } from '../../bench/lib/busy-timeline.ts';
import { launch } from '../../bench/lib/chromium.ts';
import type { TimelineEvent } from '../../src/timeline/event.ts';
import { offlinePage } from '../../src/timeline/offline-page.ts';
import { openViewer, type Viewer, type ViewerSource } from '../../src/ui/viewer/server.ts';
import { openPage } from './chromium.ts';
import { FakeCluster, refusal } from './fake-cluster.ts';
import { simulatedStory, withViolation } from './timelines.ts';

let browser: Browser;
let story: readonly TimelineEvent[];
const viewers: Viewer[] = [];

beforeAll(async () => {
  [browser, story] = await Promise.all([launch(), simulatedStory()]);
});

/** Other pages would take time from the next test. */
afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
});

afterAll(async () => {
  await browser.close();
  await Promise.all(viewers.map((viewer) => viewer.close()));
});

async function serve(source: ViewerSource): Promise<string> {
  const viewer = await openViewer({ source, port: null });
  viewers.push(viewer);
  return viewer.address;
}

const finished = (events: readonly TimelineEvent[]): ViewerSource => ({
  run: null,
  async *events() {
    yield events;
  },
});

/** Run in the page. */
const hiddenHeight = (element: { scrollHeight: number; clientHeight: number }): number =>
  element.scrollHeight - element.clientHeight;

const heightOf = async (page: Page, selector: string): Promise<number | undefined> =>
  (await page.locator(selector).boundingBox())?.height;

const node = (page: Page, name: string) => page.getByRole('button', { name: `${name}: ` });
const summary = (page: Page) => page.locator('.summary');

/** Waits until the page knows the events up to `t`. */
async function seek(page: Page, t: number): Promise<void> {
  const moment = page.getByLabel('Moment');
  await vi.waitUntil(async () => Number(await moment.getAttribute('max')) >= t, 30_000);
  await moment.fill(String(t));
}

const waitFor = (page: Page, text: string) => summary(page).getByText(text).waitFor();

async function screenshot(page: Page, name: string): Promise<void> {
  if (process.env.DSYS_WRITE_DOCS !== '1') return;
  mkdirSync('docs/images', { recursive: true });
  await page.screenshot({ path: `docs/images/${name}.png` });
}

/** The last leader of the control group that was elected before `t`. */
function leaderAt(t: number): { node: string; term: number; t: number } {
  const elected = story.findLast(
    (event) => event.kind === 'role' && event.t < t && event.group === 0 && event.role === 'leader',
  );
  if (elected?.kind !== 'role') throw new Error(`there is no leader at ${t}`);
  return elected;
}

/** The majority has elected a leader, and the former one has not stepped down yet. */
const withTwoLeaders = () => Math.round(leaderAt(14_000).t) + 50;

describe('a simulated run', () => {
  it('shows the leader, and the earlier one after going back', async () => {
    const { page, errors } = await openPage(browser, await serve(finished(story)));
    await seek(page, 7000);
    const later = leaderAt(7000);
    await waitFor(page, `${later.node} leads the control group in term ${later.term}`);
    expect(await node(page, 'node1').getAttribute('aria-label')).toContain('killed');
    await seek(page, 3000);
    await waitFor(page, 'node1 leads the control group in term 1');
    const election = new RegExp(`${later.node} was elected leader.* in term ${later.term}`);
    await page.getByRole('button', { name: election }).click();
    await waitFor(page, `${later.node} leads the control group in term ${later.term}`);
    expect(errors).toEqual([]);
  });

  it('has its whole length on the slider as soon as it is shown', async () => {
    // Without an election, the page opens at the very start.
    const events = story.filter(({ kind }) => kind !== 'role');
    const { page } = await openPage(browser, await serve(finished(events)));
    // All frames get the same time, so nothing that the page refreshes at intervals is ever due.
    await page.addInitScript(`{
      const requestFrame = requestAnimationFrame;
      requestAnimationFrame = (callback) => requestFrame(() => callback(0));
    }`);
    await page.reload();
    await page.getByText('Waiting for the first events').waitFor({ state: 'detached' });
    expect(Number(await page.getByLabel('Moment').getAttribute('max'))).toBeCloseTo(
      Number(events.at(-1)?.t),
    );
  });

  it('shows both sides of a partition, with the former leader', async () => {
    const address = await serve(finished(story));
    const former = leaderAt(12_000);
    const leader = leaderAt(withTwoLeaders());
    expect(former.node).not.toBe(leader.node);
    for (const colorScheme of ['light', 'dark'] as const) {
      const { page } = await openPage(browser, address, { colorScheme });
      await seek(page, withTwoLeaders());
      const majority = `3 of 5 nodes: ${leader.node} leads the control group in term ${leader.term}`;
      const minority = `2 of 5 nodes: ${former.node} believes it leads the control group in term ${former.term}`;
      await page.getByText(majority).waitFor();
      await page.getByText(minority).waitFor();
      await screenshot(page, `viewer-${colorScheme}`);
      const background = await page.evaluate('getComputedStyle(document.body).backgroundColor');
      expect(background).toBe(colorScheme === 'light' ? 'rgb(246, 246, 244)' : 'rgb(18, 19, 17)');
    }
  });

  it('fits on a phone', async () => {
    const viewport = { width: 390, height: 844 };
    const { page } = await openPage(browser, await serve(finished(story)), { viewport });
    await seek(page, withTwoLeaders());
    await page.getByText(`3 of 5 nodes: ${leaderAt(withTwoLeaders()).node} leads`).waitFor();
    await screenshot(page, 'viewer-narrow');
    for (const tab of ['Nodes', 'Keys', 'Faults', 'Events']) {
      await page.getByRole('tab', { name: tab }).click();
      expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
    }
  });
});

describe('a live cluster', () => {
  const live = (): TimelineEvent[] =>
    story
      .filter(({ t }) => t < 4000)
      .map((event) =>
        event.kind === 'opening'
          ? { ...event, source: 'live', cluster: 'lab', epochMs: Date.now() - 4000 }
          : event,
      );

  it('can be used with the keyboard only', async () => {
    const cluster = new FakeCluster(live());
    const { page, errors } = await openPage(browser, await serve(cluster));
    await waitFor(page, 'node1 leads');
    while (!(await page.evaluate('document.activeElement.ariaLabel?.startsWith("node1")')))
      await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await page.getByRole('tab', { name: 'Nodes', selected: true }).waitFor();
    while ((await page.evaluate('document.activeElement.textContent')) !== 'Kill')
      await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await page.getByText('done', { exact: true }).last().waitFor();
    expect(cluster.commands).toEqual(['kill node1']);
    cluster.push({ t: 4500, kind: 'condition', node: 'node1', condition: 'killed' });
    await waitFor(page, '4 of 5 nodes are up');
    expect(errors).toEqual([]);
  });

  it('shows a long error up to its end, and breaks no short word', async () => {
    const { page } = await openPage(browser, await serve(new FakeCluster(live())));
    await waitFor(page, 'node1 leads');
    await page.getByRole('tab', { name: 'Keys' }).click();
    await page.getByLabel('Key', { exact: true }).fill('café');
    await page.getByRole('button', { name: 'Read', exact: true }).click();
    await page.getByText(refusal.hint).waitFor();
    expect(await page.locator('.result').evaluate(hiddenHeight)).toBe(0);
    const lineHeight = await heightOf(page, '.path small >> text=key');
    expect(await heightOf(page, '.path small >> text=partition')).toBe(lineHeight);
    expect(await heightOf(page, '.path li >> text=café')).toBeLessThan(3 * (lineHeight ?? 0));
  });

  it('selects a node by its name, and shows the commands for it on a phone', async () => {
    const viewport = { width: 390, height: 844 };
    const address = await serve(new FakeCluster(live()));
    const { page } = await openPage(browser, address, { viewport });
    await waitFor(page, 'node1 leads');
    const tip = page.getByText('Select a node to break it');
    expect(await tip.count()).toBe(1);
    const circle = await node(page, 'node2').boundingBox();
    const name = await page.locator('.node .name', { hasText: 'node2' }).boundingBox();
    if (circle === null || name === null) throw new Error('node2 is not in the picture');
    expect(name.y + name.height / 2).toBeGreaterThan(circle.y + circle.height);
    await page.mouse.click(name.x + name.width / 2, name.y + name.height / 2);
    await page.getByRole('tab', { name: 'Nodes', selected: true }).waitFor();
    await tip.waitFor({ state: 'detached' });
    const last = await page.getByRole('button', { name: 'Slow', exact: true }).boundingBox();
    const time = await page.locator('.time').boundingBox();
    expect((last?.y ?? 0) + (last?.height ?? 0)).toBeLessThan(time?.y ?? 0);
  });

  it('says that the server has ended', async () => {
    const viewer = await openViewer({ source: new FakeCluster(live()), port: null });
    const { page } = await openPage(browser, viewer.address);
    await waitFor(page, 'node1 leads');
    await viewer.close();
    await page.getByText('The server of this page has ended').waitFor();
  });
});

it('a report shows the violation when it opens', async () => {
  const path = join(tmpdir(), `dsys-report-${process.pid}.html`);
  writeFileSync(path, offlinePage({ title: 'lab', events: withViolation(story) }));
  const { page, errors } = await openPage(browser, pathToFileURL(path).href);
  const operation = page.getByRole('button', { name: 'get x → 1', exact: true });
  await operation.waitFor();
  expect((await operation.boundingBox())?.y).toBeLessThan(400);
  expect(errors).toEqual([]);
});

it('replays nine nodes with 5,000 operations a second', async () => {
  const address = await serve(finished(busyTimeline()));
  const { page, errors } = await openPage(browser, address, { reducedMotion: 'no-preference' });
  await waitFor(page, 'All 9 nodes are up');
  const moment = page.getByLabel('Moment');
  await vi.waitUntil(async () => Number(await moment.inputValue()) >= 3000, 120_000);
  expect(errors).toEqual([]);
});
