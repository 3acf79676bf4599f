// Read-only access to real files. A simulated disk reaches them only through this module.

import fs from 'node:fs';
import { outside } from '../guest/guest.ts';
import { Errno } from './errors.ts';

export function realStats(path: string): fs.Stats | undefined {
  return reading(() => fs.lstatSync(path, { throwIfNoEntry: false }));
}

export function realNames(path: string): readonly string[] {
  return reading(() => fs.readdirSync(path));
}

export function realLinkTarget(path: string): string {
  return reading(() => fs.readlinkSync(path));
}

export function realContents(path: string): Buffer {
  return reading(() => fs.readFileSync(path));
}

export function readRealRange(path: string, target: Uint8Array, position: number): void {
  reading(() => {
    const fd = fs.openSync(path, 'r');
    try {
      fs.readSync(fd, target, 0, target.length, position);
    } finally {
      fs.closeSync(fd);
    }
  });
}

export function isRealDescriptor(fd: number): boolean {
  try {
    outside(() => fs.fstatSync(fd));
    return true;
  } catch {
    return false;
  }
}

function reading<Result>(read: () => Result): Result {
  try {
    return outside(read);
  } catch (error) {
    const { code, errno } = error as NodeJS.ErrnoException;
    throw code === undefined || errno === undefined ? error : new Errno(code);
  }
}
