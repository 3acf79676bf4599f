// Lessons and scenarios in the page: taken beside a live cluster, and as files to hand out.

import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import { Lab } from '../commands/lab.ts';
import { openPage } from './chromium.ts';

let browser: Browser;
let lab: Lab;
const patient = { timeout: 60_000 };
const picture = fileURLToPath(new URL('../../docs/images/lesson.png', import.meta.url));

beforeAll(async () => {
  browser = await launch();
});
afterAll(() => browser.close());

// A lesson that a failed test leaves open would make later tests fail in the same home.
beforeEach(async () => {
  lab = await Lab.open();
});
afterEach(() => lab.close());

it('a lesson is taken with its buttons, and its task is checked', async () => {
  const learning = lab.start(['learn', 'first-cluster', '--ui', '--json']);
  const { value: line } = await learning.iterable()[Symbol.asyncIterator]().next();
  const { page, errors } = await openPage(browser, JSON.parse(String(line)).url);
  const click = (name: string) => page.getByRole('button', { name }).click();
  await click('Nothing, because');
  await page.getByText('Not quite. The answer: The book.').waitFor();
  await click('Go on');
  await click('Yes, two copies');
  await page.getByText('Right. Yes, two copies').waitFor();
  await click('Go on');
  await click('Check my solution');
  await page.getByText('does not have the value kettle').waitFor();
  await lab.shell('dsys start all && dsys put order:3 kettle --timeout 1m');
  await click('Check my solution');
  await page.getByText('dsys learn who-leads --ui').waitFor();
  expect(errors).toEqual([]);
  const exited = new Promise((resolve) => learning.nodeChildProcess.once('exit', resolve));
  learning.kill('SIGINT');
  expect([await exited, lab.pids()]).toEqual([0, []]);
});

it('shows both sides of a split, is solved without a terminal, and leads to the next lesson', async () => {
  const learning = lab.start(['learn', 'two-sides', '--ui', '--json']);
  const { value: line } = await learning.iterable()[Symbol.asyncIterator]().next();
  const { page, errors } = await openPage(browser, JSON.parse(String(line)).url);
  const button = (name: string) => page.getByRole('button', { name });
  const open = (name: string) => page.getByRole('tab', { name }).click();
  const values = () => page.locator('.replica .held code').allInnerTexts();
  await button('Both sides').click();
  await page.getByText('Not quite').waitFor();
  expect(await page.locator('h1').innerText()).toBe('A split and its two sides');
  expect(await button('your answer').innerText()).toContain('Both sides');
  expect(await button('✓ right').innerText()).toContain('Only the side with two nodes');
  const alone = /The single server is (node\d)/.exec(await page.locator('.story').innerText())?.[1];
  const nodes = ['node1', 'node2', 'node3'];
  await expect.poll(values, patient).toEqual(nodes.map((node) => (node === alone ? '100' : '40')));
  // A screen of 1366 × 768, with and without the bars of the browser.
  for (const height of [650, 768]) {
    await page.setViewportSize({ width: 1366, height });
    const hidden = () =>
      page.locator('.replicas').evaluate((list) => list.scrollHeight - list.clientHeight);
    await expect.poll(hidden, patient).toBe(0);
  }
  if (process.env.DSYS_WRITE_DOCS === '1') await page.screenshot({ path: picture });
  expect(await page.locator('.cluster').innerText()).toMatch(
    /terms in the control group.*terms of partition \d/s,
  );
  await button('Go on').click();
  await button('100, the balance').click();
  await page.getByText('Right. 100').waitFor();
  await button('Go on').click();
  await page.getByText('Your task').waitFor();

  await open('Keys');
  await page.getByLabel('Via', { exact: true }).selectOption(String(alone));
  await page.getByLabel('Consistency', { exact: true }).selectOption('one');
  await button('Read').click();
  await page.locator('.result').getByText('100', { exact: true }).waitFor();
  await page.getByText(`via ${alone}: get balance at one: ok`).first().waitFor();
  expect(await page.locator('.events').innerText()).not.toMatch(/dsys\/|[0-9a-f]{10}/);
  await page
    .getByLabel('Via', { exact: true })
    .selectOption(String(nodes.find((node) => node !== alone)));
  await page.getByLabel('Consistency', { exact: true }).selectOption('quorum');
  await page.getByLabel('Value').fill('25');
  await button('Write').click();
  await expect.poll(values, patient).toContain('25');
  await open('Faults');
  await button('End all').click();
  await open('Lesson');
  await expect.poll(values, patient).toEqual(['25', '25', '25']);
  await button('Check my solution').click();
  await page.locator('.story').getByText('dsys put balance 25 --via node').waitFor();
  await page.locator('.picture').getByText('The cluster was removed').waitFor();

  await button('Next lesson').click();
  await page.locator('.is-question button:enabled').first().waitFor();
  const { json } = await lab.json(['learn']);
  expect(await page.locator('h1').innerText()).toBe(json.at('lessons', 5, 'title'));
  expect(errors).toEqual([]);
  const exited = new Promise((resolve) => learning.nodeChildProcess.once('exit', resolve));
  learning.kill('SIGINT');
  await exited;
  expect(lab.pids()).toEqual([]);
});

async function openLesson(name: string) {
  const learning = lab.start(['learn', name, '--ui', '--json']);
  const { value: line } = await learning.iterable()[Symbol.asyncIterator]().next();
  const { page } = await openPage(browser, JSON.parse(String(line)).url);
  page.setDefaultTimeout(patient.timeout);
  const see = (selector: string, hasText: string | RegExp) =>
    page.locator(selector, { hasText }).first().waitFor();
  const choose = () => page.locator('.is-question button:enabled').first().click();
  const goOn = () => page.getByRole('button', { name: 'Go on' }).click();
  return { learning, page, see, choose, goOn };
}

it('shows the key of each question, without its answer, and says when the lesson is aborted', async () => {
  const { learning, see, choose, goOn } = await openLesson('4');
  await see('.replicas h2', 'seat:13');
  await choose();
  await see('.replica .holder', 'pre-candidate, term 1');
  await goOn();
  await see('p.replicas', 'The replicas of seat:12 appear once you have answered');
  await choose();
  await see('.replica .held', 'Ann');
  learning.kill('SIGINT');
  await see('.connection', 'This lesson has ended early');
  await learning;
});

it('has room for three replicas beside the unmerged writes of one', async () => {
  const { learning, page, see } = await openLesson('7');
  await see('.replica', 'Unmerged writes');
  const hidden = () =>
    page.locator('.replicas').evaluate((list) => list.scrollHeight - list.clientHeight);
  await expect.poll(hidden, patient).toBe(0);
  learning.kill('SIGINT');
  await learning;
});

it('does not show the write that a node has missed, or what the liar says in a task', async () => {
  const third = await openLesson('3');
  await third.see('.is-question', 'has missed it');
  await third.see('.summary', '1 of 3 nodes are up');
  third.learning.kill('SIGINT');
  await third.learning;
  const { learning, page, see, choose, goOn } = await openLesson('13');
  await choose();
  await goOn();
  await see('.replicas h2', 'claim');
  expect(await page.locator('main').innerText()).not.toMatch(/(?<![\d.,])450\b/);
  learning.kill('SIGINT');
  await learning;
});

it('does not call a node starting because its responses are lost', async () => {
  const { learning, page, see } = await openLesson('8');
  await see('.is-question', 'How much was charged?');
  const seen = new Set<string>();
  const look = async () => {
    for (const text of await page.locator('.node').allTextContents()) seen.add(text);
    seen.add(await page.locator('header').innerText());
    return page.locator('.summary').innerText();
  };
  await expect.poll(look, { ...patient, interval: 20 }).toContain('All 3 nodes are up');
  for (const text of seen) expect(text).not.toMatch(/starting|healthy.*0 of 3/s);
  learning.kill('SIGINT');
  await learning;
});

it.each([
  ['sim --scenario partition --seed 7', 'The larger side has a majority'],
  ['play partition --fresh', 'The larger side has a majority'],
  ['sim --lesson two-sides --seed 7', 'The answer: Only the side with two nodes'],
  ['learn two-sides --answers 2', 'Right. Only the side with two nodes'],
])('the page of %s goes back and forth with the arrow keys', async (command, words) => {
  const file = join(lab.home, 'page.html');
  expect((await lab.run([...command.split(' '), '--html', file])).code).toBe(0);
  const { page, errors } = await openPage(browser, pathToFileURL(file).href, { offline: true });
  await page.locator('.story h2').waitFor();
  const passage = page.getByText(words);
  expect(await passage.count()).toBe(0);
  for (let presses = 0; presses < 500 && (await passage.count()) === 0; presses++) {
    await page.keyboard.press('ArrowRight');
    await page.evaluate('new Promise((drawn) => requestAnimationFrame(drawn))');
  }
  expect(await passage.count()).toBe(1);
  await page.getByText(/^1 of 3 nodes/).waitFor();
  await page.keyboard.press('ArrowLeft');
  await passage.waitFor({ state: 'detached' });
  expect(errors).toEqual([]);
});
