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

export async function startUi(lab: Lab, ...flags: string[]) {
  const ui = lab.start(['ui', '--json', ...flags]);
  const { value: line } = await ui.iterable()[Symbol.asyncIterator]().next();
  return { ui, address: String(JSON.parse(String(line)).url) };
}

/** Clicks a button, and returns the question that it asks. */
export async function clickAndAnswer(
  page: Page,
  name: string,
  choice: 'accept' | 'dismiss',
): Promise<string> {
  let question = '';
  page.once('dialog', (dialog) => {
    question = dialog.message();
    void dialog[choice]();
  });
  await page.getByRole('button', { name, exact: true }).click();
  return question;
}

/** Starts `dsys ui` for the lab's cluster, and opens its page. */
export async function openLivePage(
  browser: Browser,
  lab: Lab,
  options: BrowserContextOptions = {},
) {
  const { ui, address } = await startUi(lab);
  const opened = await openPage(browser, address, options);
  opened.page.setDefaultTimeout(120_000);
  return { ...opened, ui };
}
