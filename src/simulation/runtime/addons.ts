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
 * Returns the error for loading an addon. If the package then fails immediately with its own error, the
 * addon is blamed.
 */
export function declineAddon(guest: Guest, path: string): Error {
  const [folder = path] = /^.*\/node_modules\/(@[^/]+\/)?[^/]+\//.exec(path) ?? [];
  const triedMs = guest.uptimeMs();
  return guest.decline(`the native addon ${path}`, 'use a package in pure JavaScript', (error) =>
    inspect(error).includes(guest.uptimeMs() === triedMs ? folder : path),
  );
}
