// Measures the Cluster and Data views and the timeline in Chromium: all text is large enough to read, stays
// in its frame, and overlaps neither other text nor a node.

import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import { openViewer } from '../../src/ui/viewer/server.ts';
import { openPage } from './chromium.ts';
import { FakeCluster } from './fake-cluster.ts';
import { liveTimeline, withZonesAndLoad } from './timelines.ts';

let browser: Browser;

beforeAll(async () => {
  browser = await launch();
});

afterAll(() => browser.close());

/** Runs in the page. It is a string because the tests are compiled without the types of the DOM. */
const findProblems = `(async () => {
  // The page needs a frame each to show a click, to measure the picture, and to draw it in the new size.
  for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
  const all = (selector) => [...document.querySelectorAll(selector)];
  const boxOf = (element) => element.getBoundingClientRect();
  const overlap = (a, b) =>
    Math.min(a.right, b.right) - Math.max(a.left, b.left) > 1 &&
    Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 1;
  const margin = (a, b) =>
    Math.min(a.left - b.left, b.right - a.right, a.top - b.top, b.bottom - a.bottom);
  const hasText = (element) => [...element.childNodes].some(({ data }) => data?.trim());
  const texts = all(':is(.picture, .timeline, .data, header) *')
    .filter((each) => hasText(each) && boxOf(each).width);
  const marks = [...texts, ...all('.node .rim, .break')];
  const nameOf = (mark) => mark.textContent || mark.getAttribute('class');
  const faceOf = (mark) => mark.matches('.rim, .term, .unit') ? mark.closest('.node') : mark;
  const problems = [];
  marks.forEach((mark, at) => {
    const box = boxOf(mark);
    const report = (problem) => problems.push(nameOf(mark) + ' ' + problem);
    for (const other of marks.slice(at + 1)) {
      if (mark.contains(other) || faceOf(mark) === faceOf(other)) continue;
      if (overlap(box, boxOf(other))) report('overlaps ' + nameOf(other));
    }
    const sides = all('.side').map(boxOf).filter((side) => overlap(box, side));
    const frames = [boxOf(mark.closest('.picture, .timeline, .data, header')), ...sides];
    if (frames.some((frame) => frame.width && margin(box, frame) < 3)) report('touches its frame');
    if (!hasText(mark)) return;
    const size = parseFloat(getComputedStyle(mark).fontSize) * (mark.getScreenCTM?.().a ?? 1);
    if (size < 10) report('is too small');
    if (mark.matches('.picture span') && mark.scrollWidth > mark.clientWidth) report('is clipped');
  });
  for (const band of all('.bands li'))
    if (!(band.querySelector('span')?.clientWidth > 60)) problems.push('a fault has no label');
  return problems;
})()`;

const screens = [
  { width: 1366, height: 680, colorScheme: 'light' },
  { width: 1920, height: 1080, colorScheme: 'dark' },
  { width: 390, height: 844, colorScheme: 'light' },
] as const;

/** The number of nodes on each side. */
const splits = [[1], [3], [1, 2], [9], [4, 5], [1, 8], [3, 3, 3]];
const largeSplits = [[30], [14, 16], [1, 29], [10, 10, 10]];
const regions = ['us', 'eu', 'ap'];
const cases = [
  ...[...splits, ...largeSplits].map((counts) => ({ counts, prefix: 'node' })),
  { counts: [1, 2], prefix: 'orders-europe-west-' },
  { counts: [4, 5], prefix: 'orders-europe-west-' },
].map((each) => ({ ...each, zones: [] as string[] }));
const casesWithZones = [
  ...[[3], [9], [1, 2], [30]].map((counts) => ({ counts, prefix: 'node', zones: regions })),
  { counts: [3, 6], prefix: 'node', zones: regions.flatMap((zone) => [zone, zone, zone]) },
  { counts: [5], prefix: 'node', zones: ['<u>eu-west</u>', 'us'] },
];

it.each([...cases, ...casesWithZones])(
  'nothing overlaps with $counts nodes named $prefix in the zones $zones',
  async (given) => {
    const { counts, prefix, zones } = given;
    let total = 0;
    const sides = counts.map((length) => Array.from({ length }, () => `${prefix}${++total}`));
    const timeline = liveTimeline(sides);
    const events = zones.length > 0 ? withZonesAndLoad(timeline, zones) : timeline;
    const viewer = await openViewer({ source: new FakeCluster(events), port: null });
    onTestFinished(() => viewer.close());
    const { page, errors } = await openPage(browser, viewer.address);
    onTestFinished(() => page.context().close());
    // On a phone, the picture of a large cluster scrolls.
    const fitting = screens.filter(({ width }) => width > 390 || total <= 9);
    const name = `${prefix}${counts.join('+')}-${zones.length}`;
    await page.locator('.chart').first().waitFor();
    await page.getByLabel('Moment').fill('39000');
    await measure(page, name, fitting.slice(0, 1));
    const captions = new Set(await page.locator('.zone').allTextContents());
    expect(captions).toEqual(new Set(zones.map((zone) => `zone ${zone}`)));
    await page.locator('.picture button').first().press('Enter');
    if (counts.length > 1) await page.locator('.picture .belief.dead').first().waitFor();
    await measure(page, `${name}-selected`, fitting);
    await page.getByRole('tab', { name: 'Keys' }).press('Enter');
    await page.locator('.replica').first().waitFor();
    await measure(page, `${name}-keys`, fitting.slice(0, 1));
    await page.keyboard.press('d');
    await page.locator('.hash-ring').waitFor();
    await measure(page, `${name}-data`, screens.slice(0, 2));
    if (zones.length > 0) {
      await page.getByRole('button', { name: /^Partition 62 .* 20.0% 12,345 reads/ }).click();
      await page.locator('.route').getByText('selected partition 62').waitFor();
    } else expect(await page.locator('.hot').count()).toBe(0);
    expect(errors).toEqual([]);
  },
);

async function measure(page: Page, name: string, shown: (typeof screens)[number][]): Promise<void> {
  for (const { colorScheme, ...viewport } of shown) {
    await page.setViewportSize(viewport);
    await page.emulateMedia({ colorScheme });
    const title = `${name}-${viewport.width}x${viewport.height}`;
    await expect
      .poll(() => page.evaluate(findProblems), { message: title, timeout: 60_000 })
      .toEqual([]);
    if (process.env.DSYS_SCREENSHOTS)
      await page.screenshot({ path: join(process.env.DSYS_SCREENSHOTS, `${title}.png`) });
  }
}
