// Starts the Chromium of this machine, for the benchmark and the tests of the page.

import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, chromium } from 'playwright-core';

const names = ['chromium', 'chromium-browser', 'google-chrome'];
/** Without them, Chromium tries to reach servers of its makers. */
const offline = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

export function launch(): Promise<Browser> {
  const folders = (process.env.PATH ?? '').split(delimiter);
  const found = folders
    .flatMap((folder) => names.map((name) => join(folder, name)))
    .find((path) => existsSync(path));
  const executablePath = process.env.DSYS_CHROMIUM ?? found;
  if (executablePath === undefined)
    throw new Error('Chromium is missing: install it, or set DSYS_CHROMIUM to its path');
  return chromium.launch({ executablePath, args: offline });
}
