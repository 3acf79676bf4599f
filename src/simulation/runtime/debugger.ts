// Waits for a debugger, for `dsys replay --inspect`.

import { createRequire } from 'node:module';
import { runInThisContext } from 'node:vm';

/** Blocks until a debugger has attached. Node.js prints the address to attach to. */
export function awaitDebugger(port: number): void {
  // Some builds of Node.js lack this module.
  const inspector: typeof import('node:inspector') = createRequire(import.meta.url)(
    'node:inspector',
  );
  inspector.open(port, '127.0.0.1', true);
  runInThisContext('debugger; // Set your breakpoints, then continue.', 'dsys-replay.js');
}
