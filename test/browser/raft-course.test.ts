// The first screen of each bug in the Raft course shows what the course says about it. With
// DSYS_WRITE_DOCS=1, this makes the pictures of the course.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Page } from 'playwright-core';
import { afterAll, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import { Lab } from '../commands/lab.ts';
import { Course, stages } from '../docs/raft-course.ts';
import { openPage } from './chromium.ts';

const [browser, lab] = await Promise.all([launch(), Lab.open()]);
const course = await Course.open(lab, 'js');

afterAll(async () => {
  await browser.close();
  await lab.close();
});

const facts: Readonly<Record<string, readonly string[]>> = {
  'cas-creates': ['cas 0 to 1'],
  'double-vote': ['n1 (leader, term 1)', 'n2 (leader, term 1)'],
  'index-only': ['n2 (leader, term 1)', 'isolate n1', 'n1 (leader, term 3)'],
  'figure-8': ['n2 (leader, term 4)', 'n2 (leader, term 7)', 'n3 (leader, term 9)'],
  'stale-leader': ['isolate n2', 'n1 (leader, term 2)', 'n2 (leader, term 1)'],
  'forgotten-vote': ['n1 was killed', 'n2 (leader, term 2)', 'n3 (leader, term 2)'],
};

/** As WebP, which is half the size of a PNG. Playwright itself cannot write it. */
async function savePicture(page: Page, name: string): Promise<void> {
  const session = await page.context().newCDPSession(page);
  const { data } = await session.send('Page.captureScreenshot', { format: 'webp', quality: 80 });
  writeFileSync(`docs/images/raft-${name}.webp`, data, 'base64');
}

it.each(stages.map(({ bug }) => bug))('$name', async ({ name, flags, program, output }) => {
  const { verdict } = await course.test(`${flags} --html ${name}.html`, program);
  expect(verdict).toBe('invalid');
  const address = pathToFileURL(join(lab.home, `${name}.html`)).href;
  const { page, errors } = await openPage(browser, address);
  await page.getByText(output).first().waitFor();
  expect(facts).toHaveProperty([name]);
  for (const fact of facts[name] ?? []) await page.getByText(fact).first().waitFor();
  expect(errors).toEqual([]);
  if (process.env.DSYS_WRITE_DOCS === '1') await savePicture(page, name);
});
