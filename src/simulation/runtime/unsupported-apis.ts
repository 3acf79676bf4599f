// What guests cannot use, because its result or its timing would not follow from the seed. This keeps honest
// programs from being failed by a false positive. It is no protection against hostile ones.

import { createHook } from 'node:async_hooks';
import childProcess from 'node:child_process';
import dgram from 'node:dgram';
import dns from 'node:dns';
import http2 from 'node:http2';
import threads from 'node:worker_threads';
import { setImmediate } from '../../foundation/real-time.ts';
import { currentGuest } from './guest.ts';
import { type Call, replace } from './replacement.ts';
import { stackHere } from './source-locations.ts';

const hints = {
  dns: 'use dns.lookup with the name of a program',
  processes: 'run the other program as a simulated one, or leave it out',
  exit: 'return from the program, or call crash()',
  early: 'import dsys/sim before the program, and all modules before the simulation begins',
};

export function refuseUnsupportedApis(): void {
  refuse('new ', globalThis, ['WebSocket', 'EventSource'], 'use a package such as ws');
  refuse('http2.', http2, ['connect', 'createServer', 'createSecureServer'], 'use HTTP/1.1');
  refuse('dgram.', dgram, ['createSocket', 'Socket'], 'use TCP');
  refuse('dns.', dns, [...queriesOf(dns), 'Resolver'], hints.dns);
  refuse('dns.promises.', dns.promises, [...queriesOf(dns.promises), 'Resolver'], hints.dns);
  refuse('child_process.', childProcess, functionsOf(childProcess), hints.processes);
  refuse('process.', process, ['kill'], hints.processes);
  refuse('process.', process, ['exit', 'abort'], hints.exit);
  for (const owner of [globalThis, threads])
    refuse('new ', owner, ['Worker', 'MessageChannel', 'BroadcastChannel'], hints.processes);
  refuse('Atomics.', Atomics, ['wait', 'waitAsync'], 'wait with a timer');
}

function functionsOf(owner: object): readonly string[] {
  return Object.keys(owner).filter((name) => /^[a-z]/.test(name));
}

/** Those that are simulated have been replaced before, and stay as they are. */
function queriesOf(owner: object): readonly string[] {
  return functionsOf(owner).filter((name) => /^(lookup|resolve|reverse|setServers)/.test(name));
}

function refuse(prefix: string, owner: object, names: readonly string[], hint: string): void {
  for (const name of names)
    replace(owner, {
      [name]: ({ guest }: Call) => {
        throw guest.refuse(`${prefix}${name}`, hint);
      },
    });
}

/** By the type of the resource in async_hooks. */
const realWork: readonly (readonly [RegExp, string])[] = [
  [/^(Timeout|Immediate)$/, 'a real timer'],
  [/^(FSREQ|FSEVENT|FILEHANDLE|STATWATCHER)/, 'access to a file'],
  [/^(TCP|UDP|PIPECONNECT|GETADDRINFO|QUERYWRAP)/, 'a socket'],
  [/^(PROCESSWRAP|WORKER$)/, 'another process or thread'],
];

/** Notices what has bypassed the replacements, for example with a reference from before them. */
export const realIoDetector = createHook({
  init(_, type) {
    if (type === 'PROMISE') return;
    const guest = currentGuest();
    // Node.js itself yields like this, for example in the stream of a Blob. Time waits until it goes on.
    if (guest && type === 'Immediate' && /\(node:timers:.*\n.*\(node:/.test(stackHere()))
      return void guest.waitFor(() => new Promise((resolve) => setImmediate(resolve)));
    const what = guest && realWork.find(([types]) => types.test(type))?.[1];
    if (what) guest?.refuse(what, hints.early);
  },
});
