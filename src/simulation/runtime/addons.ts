// Native addons cannot be simulated. Many packages only try one and fall back to JavaScript, so loading it
// throws an error that they can catch.

import { inspect } from 'node:util';
import type { Guest } from './guest.ts';
import { replace } from './replacement.ts';

export function replaceAddons(): void {
  replace(process, {
    dlopen({ guest }, _: unknown, path: string) {
      throw declineAddon(guest, path);
    },
  });
}

/**
 * Returns the error to throw when a package loads a native addon. The package may catch it and go on. If the
 * program later fails with an error that names the addon, or at once with one that names the package, the
 * addon is reported as the reason.
 */
export function declineAddon(guest: Guest, path: string): Error {
  const [folder = path] = /^.*\/node_modules\/(@[^/]+\/)?[^/]+\//.exec(path) ?? [];
  const triedMs = guest.uptimeMs();
  return guest.decline(`the native addon ${path}`, 'use a package in pure JavaScript', (error) =>
    inspect(error).includes(guest.uptimeMs() === triedMs ? folder : path),
  );
}
