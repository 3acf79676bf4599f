// SQL transactions as bars beside the sequence diagram. The timelines are written by hand, so these tests
// need no PostgreSQL.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import type { TimelineEvent } from '../../src/timeline/event.ts';
import { offlinePage } from '../../src/timeline/offline-page.ts';
import type { StepEvent, TransactionEvent } from '../../src/timeline/program-events.ts';
import { verdictEvent } from '../../src/timeline/verdict.ts';
import { Lab } from '../commands/lab.ts';
import { openPage } from './chromium.ts';

let browser: Browser;
let lab: Lab;

beforeAll(async () => {
  [browser, lab] = await Promise.all([launch(), Lab.open()]);
});

afterAll(async () => {
  await browser.close();
  await lab.close();
});

const programOf = (connection: string): string => connection.replace(/#\d+$/, '');

function step(
  t: number,
  connection: string,
  text: string,
  more: Partial<StepEvent> = {},
): StepEvent {
  const arrow = { from: programOf(connection), to: 'postgres', isLost: false };
  const rest = { ms: null, isRelevant: true, stack: [], ...more };
  return { t, kind: 'step', role: 'action', text, connection, ...arrow, ...rest };
}

function transaction(
  connection: string,
  [t, end]: readonly [number, number],
  outcome: TransactionEvent['outcome'],
): TransactionEvent {
  return {
    t,
    kind: 'sql-transaction',
    connection,
    program: programOf(connection),
    ms: end - t,
    outcome,
  };
}

function open(activity: readonly TimelineEvent[], width = 1280) {
  const sorted = activity.toSorted((a, b) => a.t - b.t);
  const t = (sorted.at(-1)?.t ?? 0) + 5000;
  const opening = { source: 'simulated', cluster: 'test', epochMs: null, partitions: 0 } as const;
  const { connection: _, ...failure } = step(t, 'api#1', 'wrong', { role: 'failure', to: null });
  const events: TimelineEvent[] = [
    { t: 0, kind: 'opening', ...opening, programs: ['api', 'postgres'] },
    ...sorted,
    failure,
    verdictEvent(t, { verdict: 'invalid', why: 'wrong', witness: [] }),
  ];
  const file = join(lab.home, 'page.html');
  writeFileSync(file, offlinePage({ title: 'test', events }));
  return openPage(browser, pathToFileURL(file).href, { viewport: { width, height: 800 } });
}

async function boxOf(element: Locator) {
  const { x, y, width, height } = (await element.boundingBox()) ?? expect.unreachable();
  return {
    left: x,
    right: x + width,
    top: y,
    bottom: y + height,
    x: x + width / 2,
    y: y + height / 2,
  };
}

const bars = (page: Page, kind: string) => page.locator(`.sql-tracks .is-${kind}`);

it('shows overlaps, outcomes, and who waits for whom', async () => {
  const lost = { role: 'fault', from: 'postgres', to: 'api', isLost: true } as const;
  const { page, errors } = await open([
    transaction('api#1', [2, 9], 'commit'),
    transaction('api#2', [4, 12], 'rollback'),
    transaction('api#3', [14, 5014], 'open'),
    step(1, 'api#1', 'BEGIN'),
    step(3, 'api#2', 'BEGIN'),
    step(5, 'api#2', 'UPDATE waits for the lock of api#1', { to: null, waitsFor: 'api#1' }),
    step(7, 'api#1', 'COMMIT'),
    step(9, 'api#1', 'COMMIT → response lost', lost),
    step(11, 'api#2', 'ROLLBACK'),
    step(13, 'api#3', 'BEGIN'),
  ]);
  const row = (name: string) => boxOf(page.getByRole('option', { name }));
  const committed = await boxOf(bars(page, 'commit'));
  const rolledBack = await boxOf(bars(page, 'rollback'));
  const leftOpen = await boxOf(bars(page, 'open'));
  expect(rolledBack.top).toBeLessThan(committed.bottom);
  expect(rolledBack.bottom).toBeLessThan(leftOpen.top);
  expect(committed.bottom).toBeGreaterThan((await row('api#1 → postgres: COMMIT')).y);
  expect(committed.bottom).toBeLessThan((await row('postgres → api#1: COMMIT')).y);
  expect(leftOpen.bottom).toBeGreaterThan((await row('api: wrong')).y);

  const wait = await boxOf(bars(page, 'wait'));
  expect(wait.x).toBe(rolledBack.x);
  expect(wait.top).toBeCloseTo((await row('api#2: UPDATE waits')).y, 0);
  expect(wait.bottom).toBeCloseTo(committed.bottom, 0);
  const arrow = await boxOf(page.locator('.statement i'));
  expect([arrow.left, arrow.right]).toEqual([committed.right, rolledBack.x]);

  const marks = await page
    .locator('.sql-tracks .transaction:not(.is-wait)')
    .evaluateAll((all) =>
      all.map((each) => each.ownerDocument.defaultView?.getComputedStyle(each, '::after').content),
    );
  expect(marks).toEqual(['"✓"', '"✕"', '"↓"']);
  const cause = await page.getByRole('region', { name: 'Cause' }).innerText();
  expect(cause).toMatch(/api#2: UPDATE waits.*postgres → api#1: COMMIT → response lost/s);
  await page.getByRole('option', { name: 'api#2 → postgres: ROLLBACK' }).click();
  await page.getByText('api#2: began at 0.004 s, rolled back at 0.012 s').waitFor();
  expect(errors).toEqual([]);
});

it('opens at the fault, with its outcome in view and the whole statement in Details', async () => {
  const reads = Array.from({ length: 80 }, (_, t) => step(t, 'api#1', 'SELECT 1'));
  const text = `UPDATE … WHERE ${'a = 1 AND '.repeat(30)}true → response lost`;
  const fault = step(30, 'api#1', text, { role: 'fault', sql: 'UPDATE orders\nSET paid' });
  const { page } = await open([...reads, fault]);
  await page.locator('.details').getByText('UPDATE orders SET paid').waitFor();
  const outcome = page.getByRole('option', { selected: true }).getByText('→ response lost');
  expect(await outcome.evaluate((each) => each.scrollWidth - each.clientWidth)).toBe(0);
});

it.each([1280, 390])(
  'fits 30 busy connections into %i pixels, and keeps names as text',
  async (width) => {
    const activity = Array.from({ length: 6000 }, (_, at) => {
      // The pool replaces all its connections after every 600 transactions.
      const connection = `<img>#${30 * Math.floor(at / 600) + (at % 30) + 1}`;
      const t = at + 100 * Math.floor(at / 600);
      return [
        step(t, connection, `SELECT '<img src=${at}>'`, { isRelevant: at === 3100 }),
        transaction(connection, [t + 0.5, t + 29], 'commit'),
      ];
    });
    const { page, errors } = await open(activity.flat(), width);
    // One statement is relevant. 28 transactions are open at its time, and two are next to it.
    await expect.poll(() => bars(page, 'commit').count()).toBe(30);
    await page.getByLabel('Only the cause').uncheck();
    await page.getByRole('option', { name: 'src=5999' }).waitFor();
    // The 300 connections reuse tracks, with a row of space between two of them.
    expect(await page.locator('.track-headings div').count()).toBe(31);
    expect(await bars(page, 'commit').count()).toBeLessThan(100);
    expect(
      await page.locator('.frame').evaluate((each) => each.scrollWidth - each.clientWidth),
    ).toBe(0);
    await page.getByRole('searchbox').fill('<img>#299');
    await page.getByText('20 of 6,001 rows').waitFor();
    expect(await page.locator('.statement').last().innerText()).toBe('<img>#299');
    expect(await page.locator('img').count()).toBe(0);
    expect(errors).toEqual([]);
  },
);
