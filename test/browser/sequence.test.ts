// The sequence diagram and the pictures of programs: by keyboard, with hostile text, and with little data.

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import { offlinePage } from '../../src/timeline/offline-page.ts';
import { Lab } from '../commands/lab.ts';
import { operationAt, timelineOf, violationOf } from '../timeline/script.ts';
import { openPage } from './chromium.ts';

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
const open = (name: string) => openPage(browser, pathToFileURL(file(name)).href);
const current = (page: Page, name: string | RegExp) =>
  page.getByRole('option', { name, selected: true }).waitFor();

it('is searched, filtered and scrolled with the keyboard only', async () => {
  const pings = Array.from(
    { length: 5000 },
    (_, at) => `${100 + at} n3 > n1 ping {"number":${at}}`,
  );
  const events = timelineOf(`
    10 split n2 | n1 n3
    20 c1 > n1 write {"value":8}
    21 n1 x n2 gossip {"value":8}
    22 n1 > c1 write_ok
    30 c2 > n2 read
    30 n2 logs reading from the cache
    31 n2 > c2 read_ok
    ${pings.join('\n')}`);
  const verdict = violationOf(
    operationAt('n1', 'write 8', [20, 22]),
    operationAt('n2', 'read → 7', [30, 31]),
  );
  writeFileSync(file('keys.html'), offlinePage({ title: 'keys', events: [...events, verdict] }));
  const { page, errors } = await open('keys.html');
  await current(page, 'n2 → clients: c2: read_ok');
  await page.keyboard.press('ArrowLeft');
  await current(page, 'clients → n2: c2: read');
  await page.keyboard.press('/');
  await page.keyboard.type('cache');
  await page.getByText('1 of 5,010 rows').waitFor();
  await page.keyboard.press('Enter');
  await page.keyboard.press('End');
  await current(page, 'n2: reading from the cache');
  await page.keyboard.press('/');
  await page.keyboard.press('Escape');
  await page.getByText(/^5,010 rows/).waitFor();
  await page.keyboard.press('Enter');
  await page.keyboard.press('End');
  await current(page, 'ping number 4999');
  await page.keyboard.press('ArrowUp');
  await page.getByRole('tabpanel').getByText('ping {"number":4998}').waitFor();
  expect(await page.getByRole('option').count()).toBeLessThan(100);
  while (!(await page.evaluate('document.activeElement.parentElement.textContent === "Messages"')))
    await page.keyboard.press('Shift+Tab');
  await page.keyboard.press('Space');
  await page.getByText('9 of 5,010 rows').waitFor();
  await page.keyboard.press('v');
  await page.getByRole('button', { name: 'n1: ' }).waitFor();
  expect(errors).toEqual([]);
});

const hostile = '<img src=x onerror=alert(1)></script>';

it('shows hostile values, log lines, states and source lines as text', async () => {
  writeFileSync(
    file('hostile.cjs'),
    `const text = ${JSON.stringify(hostile)} + '\\u001b[31m\\u0000\\u202e' + 'x'.repeat(1 << 20);
    let reads = 0;
    require('node:readline').createInterface({ input: process.stdin }).on('line', (line) => {
      const { src, dest, body } = JSON.parse(line);
      const isFirst = body.type === 'read' && ++reads === 1;
      if (isFirst) console.error(text + '\\ndsys.state ' + JSON.stringify({ role: text, [text]: text }));
      const answer = { type: body.type + '_ok', in_reply_to: body.msg_id, value: isFirst ? text : 1 };
      console.log(JSON.stringify({ src: dest, dest: src, body: answer })); // ${hostile}
    });`,
  );
  const words = [
    'test',
    'lin-kv',
    '--simulate',
    '--nodes',
    '1',
    '--seed',
    '1',
    '--duration',
    '200ms',
  ];
  const ran = await lab.run([
    ...words,
    '--html',
    file('hostile.html'),
    '--',
    'node',
    file('hostile.cjs'),
  ]);
  expect(ran.code, ran.stderr).toBe(1);
  expect(readFileSync(file('hostile.html')).length).toBeLessThan(400_000);
  const { page, errors } = await open('hostile.html');
  await page.getByRole('list', { name: 'Source' }).getByText(`// ${hostile}`).waitFor();
  await page.getByLabel('Search').fill('onerror');
  for (const kind of ['log', 'state', 'client'])
    await page.locator(`.row.of-${kind}`, { hasText: hostile }).first().waitFor();
  expect(await page.locator('.row.of-log').innerText()).toContain('\\u001b[31m\\u0000\\u202exxx');
  await page.locator('.row.of-state').click();
  await page.getByRole('table', { name: 'Published states' }).getByText(hostile).first().waitFor();
  expect(await page.locator('img').count()).toBe(0);
  expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(1280);
  expect(errors).toEqual([]);
});

const patient = ['--start-timeout', '2m', '--timeout', '1m'];

it('draws 25 nodes in their grid, with the verdict of a valid run', async () => {
  const flood = join(packageRoot(), 'test/browser/flood.cjs');
  const words =
    'test broadcast --simulate --nodes 25 --seed 1 --duration 300ms --faults none'.split(' ');
  await lab.succeed([...words, '--html', file('grid.html'), '--', 'node', flood]);
  const { page, errors } = await open('grid.html');
  await page.getByRole('region', { name: 'Verdict' }).getByText('VALID', { exact: true }).waitFor();
  await page.locator('.name.inside', { hasText: 'n25' }).waitFor();
  const boxes = await Promise.all(
    (await page.locator('.node .disc').all()).map((each) => each.boundingBox()),
  );
  const distinct = (axis: 'x' | 'y') =>
    new Set(boxes.map((box) => Math.round(box?.[axis] ?? 0))).size;
  expect([distinct('x'), distinct('y'), await page.locator('.link').count()]).toEqual([5, 5, 40]);
  expect(errors).toEqual([]);
  if (process.env.DSYS_SCREENSHOTS)
    await page.screenshot({ path: join(process.env.DSYS_SCREENSHOTS, 'grid.png') });
});

it('shows the logs and the role of a real node in order, also if the run was cut off', async () => {
  writeFileSync(
    file('leader.mjs'),
    `import { on, publish, reply } from ${JSON.stringify(join(packageRoot(), 'templates/programs/node.mjs'))};
    on('echo', (request) => {
      publish({ role: 'leader', term: 7, commit: 3 });
      console.error('about to answer ' + request.body.echo);
      reply(request, { type: 'echo_ok', echo: request.body.echo });
    });`,
  );
  const words = ['test', 'echo', '--nodes', '1', '--clients', '1', '--duration', '1s', ...patient];
  const { stdout } = await lab.succeed([...words, '--json', '--', 'node', file('leader.mjs')]);
  const { directory, run } = JSON.parse(stdout);
  for (const name of ['history.jsonl', 'summary.json']) rmSync(join(directory, name));
  const timeline = readFileSync(join(directory, 'timeline.jsonl'), 'utf8');
  writeFileSync(join(directory, 'timeline.jsonl'), timeline.slice(0, -20));
  await lab.succeed(['ui', run, '--html', file('cut.html')]);
  const { page, errors } = await open('cut.html');
  await page.getByRole('heading', { name: 'it was cut off' }).waitFor();
  await page.keyboard.press('/');
  await page.keyboard.type('hello');
  await page.getByText(/^\d+ of \d+ rows/).waitFor();
  expect((await page.locator('.row span').allInnerTexts()).slice(0, 3)).toEqual([
    'c1: echo echo "hello 0"',
    'about to answer hello 0',
    'c1: echo_ok echo "hello 0"',
  ]);
  const line = page.locator('.row.of-log span').first();
  expect((await line.boundingBox())?.width).toBeGreaterThan(100);
  await line.click();
  await page.getByRole('list', { name: 'Lanes' }).getByText('leader, term 7').waitFor();
  await page.getByRole('row', { name: 'n1 leader 7 3' }).waitFor();
  expect(errors).toEqual([]);
});

it('shows positions instead of times for a history without a clock', async () => {
  const rows = [
    ['write', 1],
    ['read', 2],
  ].flatMap(([f, value]) =>
    ['invoke', 'ok'].map((type) => JSON.stringify({ process: 0, type, f, value })),
  );
  writeFileSync(file('jepsen.jsonl'), rows.join('\n'));
  await lab.succeed(['ui', file('jepsen.jsonl'), '--html', file('jepsen.html')]);
  const { page } = await open('jepsen.html');
  await current(page, 'client 0: read → 2');
  expect(await page.locator('.row.failing time').innerText()).toBe('#3');
  expect(await page.getByLabel('Moment').count()).toBe(0);
});

it('has no charts without operations', async () => {
  writeFileSync(
    file('idle.html'),
    offlinePage({ title: 'idle', events: timelineOf('900 n1 killed') }),
  );
  const { page } = await open('idle.html');
  await page.getByRole('button', { name: 'n1: ' }).waitFor();
  expect(await page.locator('.chart').count()).toBe(0);
});
