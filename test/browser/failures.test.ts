// Failures, from the command to its page: the first screen must say what went wrong, and which fault
// caused it. With DSYS_WRITE_DOCS=1, one of them becomes the picture in docs/guide/viewer.md.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { execa } from 'execa';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { launch } from '../../bench/lib/chromium.ts';
import { packageRoot } from '../../src/foundation/package.ts';
import { Lab } from '../commands/lab.ts';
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

const inProject = (path: string): string => join(packageRoot(), path);

/** `command`: a line of bash in which `$PAGE` is the file to write. Returns the address of that file. */
async function pageOf(name: string, command: string, code: number): Promise<string> {
  const file = join(lab.home, `${name}.html`);
  const ran = await lab.shell(`cd "$DSYS_HOME"; PAGE='${file}'; ${command}`);
  expect(ran.code, ran.stderr).toBe(code);
  return pathToFileURL(file).href;
}

async function unpackRuns(archive: string): Promise<void> {
  const runs = join(lab.home, 'test.runs');
  mkdirSync(runs, { recursive: true });
  await execa('tar', ['-xzf', inProject(archive), '-C', runs]);
}

const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });

/** Neither outside the window, nor scrolled out of its card, nor covered. */
async function expectInView(element: Locator): Promise<void> {
  const isInView = await element.evaluate((each) => {
    const { left, top, width, height } = each.getBoundingClientRect();
    return each.contains(each.ownerDocument.elementFromPoint(left + width / 2, top + height / 2));
  });
  expect(isInView, await element.innerText()).toBe(true);
}

interface Failure {
  readonly name: string;
  readonly make: () => Promise<string>;
  /** The class of the row that is selected at first, if it is not the failure. */
  readonly opensAt?: string;
  readonly why: RegExp;
  readonly findings: readonly RegExp[];
  /** The client and the bar of the operation that fails. */
  readonly bar?: readonly [RegExp, RegExp];
}

const raft = inProject('templates/samples/raft.mjs');
const flood = inProject('test/browser/flood.cjs');

const failures: readonly Failure[] = [
  {
    name: 'a stale read',
    make: () =>
      pageOf(
        'stale',
        `dsys test lin-kv --simulate --faults split --seed 1 --html $PAGE -- node ${raft} stale-cache`,
        1,
      ),
    why: /read the old value .* \(stale read\)/,
    findings: [
      /Fault: split (n\d) \|/,
      /append with \d+ was lost \(split/,
      /answered read → \w+ while it was cut off from/,
    ],
    bar: [/client \d+ at n\d/, /^read → \w+$/],
  },
  {
    name: 'a lost broadcast',
    make: () =>
      pageOf(
        'broadcast',
        `dsys test broadcast --simulate --faults split --seed 1 --html $PAGE -- node ${flood}`,
        1,
      ),
    why: /is missing from the final read at n\d/,
    findings: [
      /Fault: split n\d/,
      /n\d → n\d: gossip with \d+ was lost \(split n\d.*did not send it again/,
      /\d+ reached n\d.*, but not n\d/,
    ],
    bar: [/client \d+ at n\d/, /^read → \d+ elements, without \d+$/],
  },
  {
    name: 'figure 8 of the Raft paper',
    make: () =>
      pageOf(
        'figure-8',
        'dsys test --new raft-course && dsys test lin-kv --nodes 3 --simulate --seed 2 --html $PAGE -- node raft-course/js/main.mjs figure-8',
        1,
      ),
    why: /read the old value/,
    findings: [
      /n2 \(leader, term 4\) received write 40 while it was cut off/,
      /n3 became leader, term 6/,
      /Fault: split n3 \| n1 n2/,
      /n2 \(leader, term 7\) acknowledged write 40 while it was cut off from n3\./,
      /n3 \(leader, term 9\) answered read → null/,
    ],
    bar: [/client \d+ at n3/, /^read → null$/],
  },
  {
    name: 'a double charge over HTTP',
    make: () =>
      pageOf(
        'charge',
        `(cd ${inProject('test/browser/double-charge')} && node checkout.mjs); dsys replay $(grep -l 'charged twice' test.replays/*) --html $PAGE`,
        1,
      ),
    why: /^the order was charged twice$/,
    opensAt: 'of-fault',
    findings: [
      /POST \/charge\?order=7 → response lost, connection reset/,
      /^const charge = \(\) => fetch/,
      /^checkout.mjs:\d+$/,
      /^assert.ok\(Number\(charges\) < 2/,
    ],
  },
  {
    // Recorded with `dsys run --recipe redis-sentinel --workload set --faults split --duration 20s`.
    name: "Sentinel's lost writes",
    make: () =>
      unpackRuns('test/browser/sentinel-run.tar.gz').then(() =>
        pageOf('sentinel', 'dsys ui 103-set --html $PAGE', 0),
      ),
    why: /^1110 of 1987 acknowledged elements are lost/,
    findings: [
      /Fault: split redis1 \| the others/,
      /redis1 \(leader\) acknowledged add 263 while it was cut off/,
      /redis2 became leader/,
      /redis1 was no longer the leader/,
    ],
    bar: [/client 26 at redis3/, /^read → 877 elements, without 263$/],
  },
  {
    name: 'a lost broadcast that release d06040a has recorded',
    make: () =>
      unpackRuns('test/released/runs.tar.gz').then(() =>
        pageOf('released', 'dsys ui 101-broadcast --html $PAGE', 0),
      ),
    why: /is missing from the final read/,
    findings: [/Fault: split n\d/, /n\d → n\d: offer with \d+ was lost \(split n\d/],
    bar: [/client \d+ at n\d/, /^read → \d+ elements, without \d+$/],
  },
];

describe.each(failures)('$name', ({ name, make, why, findings, bar, opensAt }) => {
  let address = '';

  beforeAll(async () => {
    address = await make();
  });

  it.each(['light', 'dark'] as const)(
    'is explained by the first screen, in %s',
    async (colorScheme) => {
      const { page, errors } = await openPage(browser, address, { colorScheme });
      await expectInView(region(page, 'Verdict').getByRole('heading', { name: why }));
      await expectInView(region(page, 'Verdict').getByText(/^checked: \d+ of \d+ operations/));
      for (const finding of findings)
        await expectInView(region(page, 'Cause').getByText(finding).first());
      await expectInView(page.locator(`.row.${opensAt ?? 'failing'}[aria-selected="true"]`));
      await expectInView(page.getByLabel('Moment'));
      if (bar !== undefined) {
        await expectInView(region(page, 'Violation').getByText(bar[0]).last());
        await expectInView(page.locator('.bar.failing', { hasText: bar[1] }));
        for (const each of await page.locator('.intervals .bar').all())
          expect((await each.boundingBox())?.width).toBeGreaterThan(30);
      }
      expect(errors).toEqual([]);
      const folder = process.env.DSYS_SCREENSHOTS;
      if (folder) await page.screenshot({ path: join(folder, `${name} ${colorScheme}.png`) });
      if (process.env.DSYS_WRITE_DOCS === '1' && name === 'a stale read' && colorScheme === 'light')
        await page.screenshot({ path: inProject('docs/images/failure.png') });
    },
  );

  it('has its verdict and its fault on the first screen of a phone', async () => {
    const { page } = await openPage(browser, address, { viewport: { width: 390, height: 844 } });
    await expectInView(region(page, 'Verdict').getByRole('heading', { name: why }));
    await expectInView(page.locator('.cause .is-fault span').first());
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390);
    const folder = process.env.DSYS_SCREENSHOTS;
    if (folder) await page.screenshot({ path: join(folder, `${name} narrow.png`) });
  });
});

it('the page of a stuck test has its first unanswered request and the message that repeats', async () => {
  const copy = `cp ${inProject('test/commands/checks-node.mjs')} ${inProject('templates/programs/node.mjs')} .`;
  const flags =
    '--nodes 3 --duration 1s --settle 3s --simulate --seed 1 --faults none --html $PAGE';
  const command = `${copy}; dsys test unique-ids ${flags} -- node checks-node.mjs n2-hangs`;
  const { page, errors } = await openPage(browser, await pageOf('stuck', command, 2));
  for (const finding of [/first unanswered request: .* to n2/, /n2 keeps sending to n1/])
    await expectInView(region(page, 'Cause').getByText(finding));
  await expectInView(page.locator('.row', { hasText: 'fetch_ok' }));
  expect(errors).toEqual([]);
});
