// Finds the place in a user's program that a stack trace is about. It reads the text of the trace, because
// test runners apply their source maps to that.

import { join, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { packageRoot } from '../../foundation/package.ts';

const ownFolders = ['src', 'dist'].map((folder) => join(packageRoot(), folder, sep));
const framesMax = 40;

export function stackHere(): string {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = framesMax;
  const { stack = '' } = new Error();
  Error.stackTraceLimit = stackTraceLimit;
  return stack;
}

/** For example `shop.js:12:5`. A package is named only if the program itself is not on the stack. */
export function locationIn(stack: string): string | null {
  const places = placesIn(stack);
  const place = places.find((each) => !each.includes(`${sep}node_modules${sep}`)) ?? places[0];
  return place === undefined ? null : nearby(place);
}

/** The innermost package on the stack, other than dsys. */
export function packageIn(stack: string): string | null {
  const names = placesIn(stack).map(
    (place) => /.*\/node_modules\/((@[^/]+\/)?[^/]+)/.exec(place)?.[1],
  );
  return names.find((name) => name !== undefined) ?? null;
}

function placesIn(stack: string): readonly string[] {
  return [...stack.matchAll(/^ +at (?:.*? \(|async )?((?:file:\/\/)?\/.*)(:\d+:\d+)\)?$/gm)]
    .map(([, file = '', position]) => `${file[0] === '/' ? file : fileURLToPath(file)}${position}`)
    .filter((place) => !ownFolders.some((folder) => place.startsWith(folder)));
}

/** The frames of dsys and of Node.js say nothing about the program. */
export function withoutOwnFrames(stack: string): string {
  const isOwn = (line: string): boolean =>
    /^ +at /.test(line) && locationIn(line.replace(/ \{$/, '')) === null;
  return stack
    .split('\n')
    .filter((line) => !isOwn(line))
    .join('\n');
}

/** Relative to the current directory, if it is inside of it. */
function nearby(path: string): string {
  const short = relative('.', path);
  return short.startsWith('..') ? path : short;
}
