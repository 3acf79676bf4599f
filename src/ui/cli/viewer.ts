// Shared by the commands that show the page: serves it until Ctrl-C, or writes it to a file.

import { existsSync, mkdirSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { writeGivenFile } from '../../foundation/atomic-files.ts';
import { usageError } from '../../foundation/errors.ts';
import { whyUnwritable } from '../../foundation/writable.ts';
import type { Run } from '../../harness/runs/stored/runs.ts';
import type { TimelineEvent } from '../../timeline/event.ts';
import type { Viewer, ViewerSource } from '../viewer/server.ts';
import { Flags } from './command.ts';
import { numberFlag } from './flags.ts';
import { interruptible, untilAborted } from './interrupt.ts';
import { type CommandResult, noOutput, type Output } from './output.ts';

/**
 * Creates the flags of the page. `dependsOn` names the flag that opens it, if the command does not always
 * do so.
 */
export const viewerFlags = (dependsOn: string[] = []) => ({
  open: Flags.boolean({ description: 'open the page in the browser', dependsOn }),
  port: numberFlag({
    description: 'port of the page (default: a free one)',
    min: 1,
    max: 65_535,
  })({ dependsOn }),
});

export interface ViewerFlags {
  readonly open: boolean;
  readonly port: number | undefined;
}

export interface PageFlags extends ViewerFlags {
  readonly ui: boolean;
  readonly html: string | undefined;
}

/** Prints the result of a run that is over, and writes or serves its page if that is wanted. */
export async function withPage(
  shown: CommandResult,
  events: () => readonly TimelineEvent[] | Promise<readonly TimelineEvent[]>,
  flags: PageFlags,
  output: Output,
): Promise<CommandResult> {
  const { html, ui } = flags;
  if (html !== undefined) await writePage(html, 'dsys', await events());
  await output.finish({ ...shown, json: { ...shown.json, html } });
  for (const line of pageLines(html)) output.note(line);
  return ui ? serveViewer(finishedSource(await events()), flags, output) : noOutput;
}

export async function serveViewer(
  source: ViewerSource,
  flags: ViewerFlags,
  output: Output,
): Promise<CommandResult> {
  const viewer = await showViewer(source, flags, output);
  await interruptible(untilAborted);
  await viewer.close();
  return noOutput;
}

export async function showViewer(
  source: ViewerSource,
  { open, port }: ViewerFlags,
  output: Output,
): Promise<Viewer> {
  const { openViewer } = await import('../viewer/server.ts');
  const viewer = await openViewer({ source, port: port ?? null });
  const { address: url } = viewer;
  output.item({ url }, output.quiet ? url : `${url}\n  Ctrl-C ends it`);
  if (open) await openBrowser(url, output);
  return viewer;
}

export function finishedSource(events: readonly TimelineEvent[]): ViewerSource {
  return {
    run: null,
    async *events() {
      const { causeEvents } = await import('../../timeline/explain/cause.ts');
      yield [...events, ...causeEvents(events)];
    },
  };
}

/** A test while it runs. Its cause is that of the stored run, which has more than the timeline. */
export function runningSource(run: Run): ViewerSource {
  return {
    run: null,
    async *events(signal) {
      const { followRun } = await import('../../harness/runs/stored/run-timeline.ts');
      const { historyOf } = await import('../../harness/runs/stored/history-file.ts');
      const { explainedTimeline } = await import('../../harness/explain/checked-timeline.ts');
      const { causeEvents } = await import('../../timeline/explain/cause.ts');
      yield* followRun(run, signal);
      if (!signal.aborted) yield causeEvents(explainedTimeline(historyOf(run)));
    },
  };
}

/**
 * The flag for writing a page. An unwritable path is rejected before the work begins, and missing
 * directories are created.
 */
export const pageFlag = Flags.custom<string>({
  description: 'write a page that a browser can open offline',
  helpValue: 'FILE',
  parse: async (path) => {
    const exists = existsSync(path);
    const isFile = exists ? !statSync(path).isDirectory() : path !== '' && !path.endsWith('/');
    const why = isFile ? (exists ? null : whyUnwritable(dirname(path))) : 'it is not a file';
    if (why === null) return path;
    throw usageError(
      `cannot write ${JSON.stringify(path)}: ${why}`,
      'use a file in a directory that can be written or created, such as page.html',
    );
  },
});

/** A page is meant to be passed on, so secrets are masked, including those of `configuration`. */
export async function writePage(
  path: string,
  title: string,
  events: readonly TimelineEvent[],
  configuration?: unknown,
): Promise<void> {
  const { maskedPage } = await import('../../verification/artifacts/artifacts.ts');
  mkdirSync(dirname(path), { recursive: true });
  writeGivenFile(path, maskedPage(title, events, configuration), { isPrivate: true });
}

export function pageLines(path: string | undefined): readonly string[] {
  return path === undefined ? [] : [`PAGE    ${path}`];
}

/**
 * Opens the browser detached, so that it does not exit with dsys. Every user can see the arguments of a
 * process, so it gets a private file that redirects to the address with the token.
 */
async function openBrowser(url: string, output: Output): Promise<void> {
  const { TemporaryDirectory } = await import('../../foundation/temporary-directory.ts');
  const file = join(new TemporaryDirectory(join(tmpdir(), 'dsys-open-')).path, 'dsys.html');
  const redirect = `<!doctype html><meta http-equiv="refresh" content="0;url=${url}">\n`;
  writeGivenFile(file, redirect, { isPrivate: true });
  const program = process.platform === 'darwin' ? 'open' : 'xdg-open';
  const { execa } = await import('execa');
  const browser = execa(program, [file], { detached: true, stdio: 'ignore', reject: false });
  browser.nodeChildProcess
    .once('error', () => output.note(`! cannot open a browser: ${program} is missing`))
    .unref();
}
