// The thread of `readAllRows`. Answers each message with the next page, with an error, or with undefined at
// the end. Pages travel as JSON, which V8 writes and reads faster than it clones objects.

import { parentPort, workerData } from 'node:worker_threads';
import { DsysError } from '../../foundation/errors.ts';
import { readRows } from './table-rows.ts';

const pages = readRows(...(workerData as Parameters<typeof readRows>))[Symbol.asyncIterator]();

parentPort?.on('message', async () => {
  try {
    parentPort?.postMessage(JSON.stringify((await pages.next()).value));
  } catch (cause) {
    if (!(cause instanceof DsysError)) throw cause;
    const { code, message, hint, details } = cause;
    parentPort?.postMessage({ code, message, hint, details });
  }
});
