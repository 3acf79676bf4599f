// `npm run bench -- viewer`: how long the page of a failed run with 200,000 messages takes to open, to search
// and to scroll, and how smoothly a busy cluster is replayed. With the argument `node`, this file is the
// program under test: it sends every broadcast to all peers a hundred times in a row, so a split loses it.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, statSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Browser, Page } from 'playwright-core';
import { percentile } from '../../src/database/events/operations.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import { offlinePage } from '../../src/timeline/offline-page.ts';
import { busyTimeline } from '../lib/busy-timeline.ts';
import { median, type Outcome, runProgram } from '../lib/runner.ts';

const copies = 100;
const goals = { messages: 200_000, openMs: 2000, frameMs: 34, replayFps: 15 };
const dsys = join(packageRoot(), 'bin/dsys.js');

function beNode(): void {
  const values = new Set<number>();
  let peers: string[] = [];
  createInterface({ input: process.stdin }).on('line', (line) => {
    const { src, dest, body } = JSON.parse(line);
    const lineTo = (to: string, fields: object) =>
      `${JSON.stringify({ src: dest, dest: to, body: fields })}\n`;
    if (body.type === 'init') peers = body.node_ids.filter((id: string) => id !== dest);
    if ('message' in body) values.add(body.message);
    if (body.type === 'gossip') return;
    const messages = body.type === 'read' ? [...values] : undefined;
    let text = lineTo(src, { type: `${body.type}_ok`, in_reply_to: body.msg_id, messages });
    for (let seq = 0; body.type === 'broadcast' && seq < copies; seq++)
      for (const peer of peers)
        text += lineTo(peer, { type: 'gossip', message: body.message, seq });
    process.stdout.write(text);
  });
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return Math.round(performance.now() - startMs);
}

async function open(browser: Browser, address: string): Promise<{ page: Page; ms: number }> {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  const ms = await timed(async () => {
    await page.goto(address);
    await page.locator('.row.failing').last().waitFor();
  });
  return { page, ms };
}

/** The times between 300 frames, in each of which the diagram scrolls by ten rows. */
const scrolling = `new Promise((resolve) => {
  const [frame, times] = [document.querySelector('.frame'), []];
  const next = (now) => {
    frame.scrollTop -= 260;
    if (times.push(now) <= 300) requestAnimationFrame(next);
    else resolve(times.slice(1).map((time, at) => time - times[at]));
  };
  requestAnimationFrame(next);
})`;

async function use(page: Page) {
  await page.getByLabel('Only the cause').uncheck();
  await page.locator('.filters output', { hasNotText: ' of ' }).waitFor();
  const rows = Number((await page.locator('.filters output').innerText()).replaceAll(/\D/g, ''));
  const frames = ((await page.evaluate(scrolling)) as number[]).sort((a, b) => a - b);
  const searchMs = await timed(async () => {
    await page.getByLabel('Search').fill('lost gossip');
    await page.locator('.filters output', { hasText: ' of ' }).waitFor();
  });
  const [frameMs = 0, frameMs99 = 0] = [0.5, 0.99].map((share) =>
    Math.round(percentile(frames, share) ?? 0),
  );
  return { rows, frameMs, frameMs99, searchMs };
}

/** The frames per second during three seconds. */
const counting = `new Promise((resolve) => {
  let [frames, start] = [0, performance.now()];
  const count = (now) => {
    frames += 1;
    if (now < start + 3000) requestAnimationFrame(count);
    else resolve(Math.round((frames * 1000) / (now - start)));
  };
  requestAnimationFrame(count);
})`;

async function replay(browser: Browser, path: string): Promise<number> {
  writeFileSync(path, offlinePage({ title: 'busy', events: busyTimeline() }));
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
  await page.goto(pathToFileURL(path).href);
  await page.locator('.summary').getByText('All 9 nodes are up').waitFor();
  const fps = Number(await page.evaluate(counting));
  if (Number(await page.getByLabel('Moment').inputValue()) === 0)
    throw new Error('the page did not play the timeline');
  return fps;
}

async function addressOf(server: ChildProcess): Promise<string> {
  const [line] = await once(
    createInterface({ input: server.stdout as NodeJS.ReadableStream }),
    'line',
  );
  return JSON.parse(line).url;
}

if (process.argv[2] === 'node') beNode();
else
  await runProgram({
    defaults: { seconds: 11, rounds: 3, seed: '1', nodes: 5 },
    async run({ seconds, seed, rounds }, { cleanup }): Promise<Outcome> {
      const home = mkdtempSync(join(tmpdir(), 'dsys-viewer-'));
      cleanup(() => rm(home, { recursive: true, force: true }));
      const env = { ...process.env, DSYS_HOME: home };
      const report = join(home, 'report.html');
      const test = `test broadcast --duration ${seconds}s --faults split --settle 1s --seed ${seed}`;
      const program = [process.execPath, fileURLToPath(import.meta.url), 'node'];
      const words = [dsys, ...test.split(' '), '--json', '--html', report, '--', ...program];
      const { messages, run } = JSON.parse(
        spawnSync(process.execPath, words, { env }).stdout.toString(),
      );
      const browser = await (await import('../lib/chromium.ts')).launch();
      cleanup(() => browser.close());
      const server = spawn(process.execPath, [dsys, 'ui', run, '--json'], { env });
      cleanup(async () => void server.kill());
      let address = '';
      const commandMs = await timed(async () => (address = await addressOf(server)));
      const opened = { served: [] as number[], report: [] as number[] };
      for (let round = 0; round < rounds; round++)
        for (const [kind, url] of [
          ['served', address],
          ['report', pathToFileURL(report).href],
        ] as const) {
          const { page, ms } = await open(browser, url);
          opened[kind].push(ms);
          await page.close();
        }
      const openMs = median(opened.served);
      const reportMs = median(opened.report);
      const used = await use((await open(browser, address)).page);
      const replayFps = await replay(browser, join(home, 'busy.html'));
      const reportMB = (statSync(report).size / 1e6).toFixed(1);
      return {
        json: { messages, commandMs, openMs, reportMs, ...used, replayFps },
        text: [
          `${messages} messages, ${used.rows} rows`,
          `dsys ui prints its address after ${commandMs} ms, and the page shows the cause after ${openMs} ms`,
          `the report (${reportMB} MB) shows it after ${reportMs} ms`,
          `scrolling: ${used.frameMs} ms per frame (median), ${used.frameMs99} ms (99 %)`,
          `a search: ${used.searchMs} ms`,
          `replaying nine nodes with 5,000 operations a second: ${replayFps} frames per second`,
        ].join('\n'),
        broken: used.rows < messages ? ['the diagram lacks messages'] : [],
        missed: [
          ...(messages < goals.messages ? ['number of messages'] : []),
          ...(Math.max(openMs, reportMs) > goals.openMs ? ['time to open'] : []),
          ...(used.frameMs99 > goals.frameMs ? ['smooth scrolling'] : []),
          ...(replayFps < goals.replayFps ? ['smooth replay'] : []),
        ],
      };
    },
  });
