// Removes a temporary directory however this process ends. No handler runs after SIGKILL, so that is left to
// a shell, which waits for the end of its input.

import { type ChildProcess, spawn } from 'node:child_process';

/**
 * Starts the shell. It removes `directory` when every process that holds its `stdin` has closed it or has
 * ended. It has its own process group, so that Ctrl-C does not reach it.
 */
export function spawnCleaner(directory: string): ChildProcess {
  return spawn('/bin/sh', ['-c', 'read -r _; rm -rf -- "$1"', 'dsys', directory], {
    detached: true,
    env: { PATH: '/usr/bin:/bin:/run/current-system/sw/bin' },
    stdio: ['pipe', 'ignore', 'ignore'],
  });
}
