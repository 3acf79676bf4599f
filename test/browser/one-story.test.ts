// One run has one story: the terminal, the served page and an export agree, and the page hides nothing of it.

import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import type { TimelineEvent } from '../../src/timeline/event.ts';
import { offlinePage } from '../../src/timeline/offline-page.ts';
import { Lab } from '../commands/lab.ts';
import { operationAt, timelineOf, violationOf } from '../timeline/script.ts';
import { openPage } from './chromium.ts';
import { simulatedStory, withViolation } from './timelines.ts';

let browser: Browser;
let lab: Lab;

beforeAll(async () => {
  [browser, lab] = await Promise.all([launch(), Lab.open()]);
});

afterEach(async () => {
  await Promise.all(browser.contexts().map((context) => context.close()));
});

afterAll(async () => {
  await browser.close();
  await lab.close();
});

const file = (name: string): string => join(lab.home, name);
const findingsOn = (page: Page) => page.locator('.cause .events span').allInnerTexts();

async function openExport(): Promise<Page> {
  const { page } = await openPage(browser, pathToFileURL(file('page.html')).href);
  await page.locator('.verdict').waitFor();
  return page;
}

function show(events: readonly TimelineEvent[]): Promise<Page> {
  writeFileSync(file('page.html'), offlinePage({ title: 'run', events }));
  return openExport();
}

/** Checks a history of Jepsen in which each operation is `[process, f, input, output]`. */
async function check(rounds: readonly (readonly unknown[])[][], ...flags: string[]): Promise<Page> {
  const lines = rounds.flatMap((round) => [
    ...round.map(([process, f, value]) => ({ type: 'invoke', process, f, value })),
    ...round.map(([process, f, input, value = input]) => ({ type: 'ok', process, f, value })),
  ]);
  writeFileSync(file('history.jsonl'), lines.map((line) => JSON.stringify(line)).join('\n'));
  const ran = await lab.run([
    'check',
    file('history.jsonl'),
    ...flags,
    '--html',
    file('page.html'),
  ]);
  expect(ran.code, ran.stdout + ran.stderr).toBe(1);
  return openExport();
}

/** The gossip of a write is lost long before the read that lacks it. */
function lostGossip(between: readonly string[]): readonly TimelineEvent[] {
  const events = timelineOf(`
    10 split n2 | n1 n3
    20 c1 > n1 write {"value":8}
    22 n1 > c1 write_ok
    3000 n1 x n2 gossip {"value":8}
    ${between.join('\n')}
    90000 c2 > n2 read
    90001 n2 > c2 read_ok
    90001 n3 > n1 unrelated`);
  const write = operationAt('n1', 'write 8', [20, 22]);
  return [...events, violationOf(write, operationAt('n2', 'read → 7', [90_000, 90_001]))];
}

it('a large export states the cause of the whole run', async () => {
  const noise = (at: number) => createHash('sha512').update(`${at}`).digest('base64url');
  const pings = Array.from(
    { length: 40_000 },
    (_, at) => `${3001 + at / 25} n3 > n1 ping {"noise":"${noise(at)}"}`,
  );
  const page = await show(lostGossip(pings));
  await page.getByRole('tab', { name: 'Events' }).click();
  await page
    .getByText(/^This report leaves out 40,00\d/)
    .first()
    .waitFor();
  expect(await findingsOn(page)).toContainEqual(expect.stringMatching(/gossip with 8 was lost/));
  await page.getByLabel('Only the cause').uncheck();
  await page.getByRole('button', { name: /gossip with 8 was lost/ }).click();
  await page.getByRole('option', { name: /lost: gossip/, selected: true }).waitFor();
});

it.each(['raft', 'pbft'])('a seed with %s is the same run in an export', async (consensus) => {
  const words = ['sim', '--seed', '7', '--consensus', consensus];
  const { json } = await lab.json(words);
  await lab.succeed([...words, '--html', file('page.html')]);
  const page = await openExport();
  expect(await page.locator('.verdict').innerText()).toContain(`trace ${json.at('traceHash')}`);
});

it('the search finds labels, by whole words', async () => {
  const page = await show(
    lostGossip([
      '4000 n2 > n1 append {"term":3,"entries":[{"a":2}]}',
      '4001 n1 > n2 append {"term":14,"index":3,"entries":[{"a":2},{"a":951}]}',
    ]),
  );
  const third = /term 3, entries \(1\)/;
  const fourteenth = /term 14, index 3/;
  for (const [query, labels] of [
    ['entries (1)', [third]],
    ['lost: gossip', [/lost: gossip/]],
    ['n2 → n1', [third]],
    ['n1->n2 append', [fourteenth]],
    ['term 3', [third]],
    ['n2 951', [fourteenth]],
    ['1', [third]],
    ['4.001 s', [fourteenth]],
    ['APPEND 3', [third, fourteenth]],
  ] as const) {
    await page.getByLabel('Search').fill(query);
    const found = () => page.locator('.row span').allInnerTexts();
    await expect
      .poll(found, { message: query })
      .toEqual(labels.map((each) => expect.stringMatching(each)));
  }
});

it('a click on a bar selects its operation, not another row of that moment', async () => {
  const page = await show(lostGossip([]));
  await page.getByLabel('Only the cause').uncheck();
  for (const [bar, name] of [
    ['write 8', /c1: write_ok/],
    ['split', /split n2/],
    ['read → 7', /c2: read_ok/],
  ] as const) {
    await page.locator('.bar', { hasText: bar }).click();
    await page.getByRole('option', { name, selected: true }).waitFor();
  }
});

it('shows every step of a transaction that the verdict names', async () => {
  const txn = (process: number, ...steps: unknown[][]) => [
    process,
    'txn',
    steps.map(([f, key, value]) => [f, key, f === 'r' ? null : value]),
    steps,
  ];
  const page = await check([
    [txn(0, ['append', 1, 16])],
    [txn(1, ['r', 1, [16]], ['append', 2, 7])],
    [txn(2, ['r', 2, []], ['append', 1, 50])],
    [txn(0, ['r', 1, [16, 50]], ['r', 2, [7]])],
  ]);
  expect(await page.locator('.bar').allInnerTexts()).toEqual([
    'read 1 → [16], append 7 to 2',
    'read 2 → [], append 50 to 1',
  ]);
});

it('shows the totals of a bank whose total is wrong, in whole sentences', async () => {
  const page = await check([
    [[0, 'read', null, { 0: 100, 1: 0 }]],
    [[1, 'transfer', { from: 0, to: 1, amount: 5 }]],
    [[0, 'read', null, { 0: 100, 1: 5 }]],
  ]);
  expect(await findingsOn(page)).toEqual([
    'client 0: read → 100 in all accounts.',
    'client 0: read → 105 in all accounts.',
  ]);
});

it('tells every operation of the verdict', async () => {
  const values = [1, 2, 3, 4, 5, 6];
  const writes = values.map((value) =>
    operationAt('n1', `write ${value}`, [10 * value, 10 * value + 1]),
  );
  const verdict = violationOf(...writes, operationAt('n1', 'read → 1', [90, 91]));
  const page = await show([...timelineOf('1 n1 logs started'), ...verdict.witness, verdict]);
  const told = (await findingsOn(page)).join(' ');
  expect(told.match(/(?<=write )\d/g)?.map(Number)).toEqual(values);
});

it('has the whole of a long message', async () => {
  const flood = join(packageRoot(), 'test/browser/flood.cjs');
  const flags = '--simulate --seed 1 --seeds 1 --faults none --rate 100 --duration 3s'.split(' ');
  await lab.succeed([
    'test',
    'broadcast',
    ...flags,
    '--html',
    file('page.html'),
    '--',
    'node',
    flood,
  ]);
  const page = await openExport();
  await page.keyboard.press('v');
  await page.getByLabel('Search').fill('read_ok');
  await page.getByRole('listbox').press('End');
  await expect
    .poll(() => page.locator('.details .text').first().innerText())
    .toMatch(/\[[\d,]{300,}\]\}$/);
});

it('says to which group a role belongs', async () => {
  const page = await show(withViolation(await simulatedStory()));
  expect(await page.locator('.lanes li', { hasText: 'node4' }).innerText()).toContain(
    'control group',
  );
  expect((await findingsOn(page)).join(' ')).toMatch(/node4 \(\w+ of partition \d, term \d+\)/);
});
