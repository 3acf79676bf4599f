// The warnings of `node:fs`, worded as in Node.js. Each is emitted once per process.

import type { Guest } from '../../guest/guest.ts';

export const nodeMajor = Number.parseInt(process.versions.node, 10);

const warnings = {
  recursiveRmdir: [
    'In future versions of Node.js, fs.rmdir(path, { recursive: true }) will be removed. ' +
      'Use fs.rm(path, { recursive: true }) instead',
    { type: 'DeprecationWarning', code: 'DEP0147' },
  ],
  truncateDescriptor: [
    'Using fs.truncate with a file descriptor is deprecated. ' +
      'Please use fs.ftruncate with a file descriptor instead.',
    { type: 'DeprecationWarning', code: 'DEP0081' },
  ],
  templateWithX: [
    'mkdtemp() templates ending with X are not portable. For details see: https://nodejs.org/api/fs.html',
    {},
  ],
} as const;

const given = new WeakMap<Guest, Set<string>>();

export function warnOnce(guest: Guest, name: keyof typeof warnings): void {
  const known = given.get(guest) ?? new Set();
  if (known.has(name)) return;
  given.set(guest, known.add(name));
  const [message, options] = warnings[name];
  process.emitWarning(message, options);
}
