// The end of what a child process has printed, for the message if it fails.

import type { ChildProcess } from 'node:child_process';

/** Returns a function that gives the last characters so far. A failure to start counts as output. */
export function keepOutputTail(
  child: ChildProcess,
  lengthMax: number,
  streams = [child.stdout, child.stderr],
): () => string {
  let tail = '';
  const append = (text: unknown): void => {
    tail = `${tail}${text}`.slice(-lengthMax);
  };
  child.on('error', append);
  for (const stream of streams) stream?.setEncoding('utf8').on('data', append);
  return () => tail;
}
