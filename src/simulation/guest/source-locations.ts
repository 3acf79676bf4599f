// Finds the place in a user's program that a stack trace is about. It reads the text of the trace, because
// test runners apply their source maps to that.

import { join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../foundation/package.ts';
import { originOf } from './source-positions.ts';

const ownFolders = ['src', 'dist'].map((folder) => join(packageRoot(), folder, sep));
const framesMax = 40;

export function isOwnFile(path: string): boolean {
  return ownFolders.some((folder) => path.startsWith(folder));
}

/** Captures a stack trace cheaply: V8 formats `stack` only when it is first read. */
export function traceHere(frames = framesMax): Error {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = frames;
  const trace = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  return trace;
}

export function stackHere(): string {
  return traceHere().stack ?? '';
}

export interface Frame {
  /** Whose code the frame is in. `runtime` means Node.js or dsys. */
  readonly owner: 'user' | 'package' | 'runtime';
  readonly package: string | null;
  readonly path: string;
  readonly line: number;
  readonly column: number;
}

/** The prefix `dsys:` comes from code-coverage.ts. */
const framePattern =
  /^ +at (?:.*? \(|async )?(?:dsys:)?((?:file:\/\/|node:|\/).*):(\d+):(\d+)\)?$/gm;

/** Parses all frames of a stack trace, innermost first. */
function allFramesIn(stack: string): readonly Frame[] {
  return Array.from(stack.matchAll(framePattern), ([, file = '', line, column]) => {
    const path = file.startsWith('file:') ? fileURLToPath(file) : file;
    const name = /.*\/node_modules\/((@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? null;
    const isRuntime = isOwnFile(path) || path.startsWith('node:');
    const owner = isRuntime ? 'runtime' : name === null ? 'user' : 'package';
    const place = { path, line: Number(line), column: Number(column) };
    return { owner, package: isRuntime ? null : name, ...place };
  });
}

/** The calls that were in progress. Functions that only awaited them are left out. */
export function framesIn(stack: string): readonly Frame[] {
  return allFramesIn(stack.split(/^ +at (?:async |_?Scheduler\.)/m)[0] ?? '');
}

/** Returns the frames in the user's code and in packages. */
function programFramesIn(stack: string): readonly Frame[] {
  return allFramesIn(stack).filter(({ owner }) => owner !== 'runtime');
}

/** Returns a location such as `shop.js:12:5`. It is in a package only if no user code is on the stack. */
export function locationIn(stack: string): string | null {
  const frames = programFramesIn(stack);
  const frame = frames.find(isUsers) ?? frames[0];
  return frame === undefined ? null : locationOf(frame);
}

/**
 * Returns a location in the user's own code. With `innermost`, returns null if the innermost frame is in a
 * package.
 */
export function usersLocationIn(stack: string, which: 'any' | 'innermost'): string | null {
  const frame = programFramesIn(stack)
    .slice(0, which === 'any' ? undefined : 1)
    .find(isUsers);
  return frame === undefined ? null : locationOf(frame);
}

/** Returns the user's outermost call, which is a line of the test even if that calls a helper. */
export function outermostLocationIn(stack: string): string | null {
  const frame = allFramesIn(stack).findLast(isUsers);
  return frame === undefined ? null : locationOf(frame);
}

const usersFramesMax = 4;
/** A cache by the text of the stack trace. A program has only a few different ones. */
const usersStacks = new Map<string, readonly string[]>();

/**
 * Returns the innermost few locations in the user's code. One is not enough, because it is often a helper
 * such as `send`.
 */
export function usersStackHere(): readonly string[] {
  const stack = stackHere();
  const places =
    usersStacks.get(stack) ??
    allFramesIn(stack).filter(isUsers).slice(0, usersFramesMax).map(locationOf);
  usersStacks.set(stack, places);
  return places;
}

const quickFramesMax = 24;

/**
 * Returns the innermost line of the user's code, without applying source maps. That is fast, and calls no
 * function with which a program formats its stack traces, which could change the run.
 */
export function usersLineHere(): string | null {
  const { prepareStackTrace } = Error;
  Error.prepareStackTrace = (_, sites) => sites;
  const sites = traceHere(quickFramesMax).stack as unknown as readonly NodeJS.CallSite[];
  Error.prepareStackTrace = prepareStackTrace;
  for (const site of sites) {
    const file = site.getFileName() ?? '';
    if (!/^(file:|\/)/.test(file) || file.includes('/node_modules/')) continue;
    if (!isOwnFile(file.startsWith('file:') ? fileURLToPath(file) : file))
      return `${file}:${site.getLineNumber()}`;
  }
  return null;
}

function isUsers({ owner }: Frame): boolean {
  return owner === 'user';
}

/** The innermost package on the stack, other than dsys. */
export function packageIn(stack: string): string | null {
  return allFramesIn(stack).find((frame) => frame.package !== null)?.package ?? null;
}

/** Removes the frames of dsys and Node.js from a stack trace, because they say nothing about the program. */
export function withoutOwnFrames(stack: string): string {
  const isOwn = (line: string): boolean =>
    /^ +at /.test(line) && locationIn(line.replace(/ \{$/, '')) === null;
  return stack
    .split('\n')
    .filter((line) => !isOwn(line))
    .map(withOrigin)
    .join('\n');
}

/** Corrects the place in a line of a stack trace, if it is in compiled TypeScript. */
function withOrigin(text: string): string {
  const [frame] = allFramesIn(text);
  if (frame === undefined) return text;
  const { line, column } = originOf(frame.path, frame);
  return text.replace(/:\d+:\d+(?=\)?$)/, `:${line}:${column}`);
}

/** The real `process.cwd`, because a guest may have changed its own current directory. */
const realCwd = process.cwd.bind(process);

/** Formats a frame's location. Paths inside the current directory are made relative. */
function locationOf(frame: Frame): string {
  const { path } = frame;
  const { line, column } = originOf(path, frame);
  const short = relative(realCwd(), path);
  return `${short.startsWith('..') ? path : short}:${line}:${column}`;
}
