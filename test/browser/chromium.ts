// Opens pages in Chromium, and fails if a page reports an error.

import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import type { Lab } from '../commands/lab.ts';

export interface OpenPage {
  readonly page: Page;
  readonly errors: readonly string[];
}

/** 1280 × 800, light, and without motion, unless the options say otherwise. */
export async function openPage(
  browser: Browser,
  address: string,
  options: BrowserContextOptions = {},
): Promise<OpenPage> {
  const viewport = { width: 1280, height: 800 };
  const context = await browser.newContext({ viewport, reducedMotion: 'reduce', ...options });
  const page = await context.newPage();
  const errors: string[] = [];
  page.on('pageerror', ({ message }) => errors.push(message));
  page.on('console', (message) => {
    if (message.type() === 'error') errors.push(message.text());
  });
  await page.goto(address);
  return { page, errors };
}

/** Starts `dsys ui` for the lab's cluster, and opens its page. */
export async function openLivePage(
  browser: Browser,
  lab: Lab,
  options: BrowserContextOptions = {},
) {
  const ui = lab.start(['ui', '--json']);
  const { value: line } = await ui.iterable()[Symbol.asyncIterator]().next();
  const opened = await openPage(browser, JSON.parse(String(line)).url, options);
  opened.page.setDefaultTimeout(120_000);
  return { ...opened, ui };
}
