// What guests cannot use, because its result or its timing would not follow from the seed. This keeps honest
// programs from being failed by a false positive. It is no protection against hostile ones.

import { createHook } from 'node:async_hooks';
import childProcess from 'node:child_process';
import dgram from 'node:dgram';
import dns from 'node:dns';
import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import threads from 'node:worker_threads';
import { currentGuest } from './guest.ts';
import { type Call, replace } from './replacement.ts';

const hints = {
  sockets: 'pass the program a function that stands for the other side',
  processes: 'run the other program as a simulated one, or leave it out',
  exit: 'return from the program, or call crash()',
  early: 'import dsys/sim before the program, and all modules before the simulation begins',
};

export function refuseUnsupportedApis(): void {
  refuse('', globalThis, ['fetch'], hints.sockets);
  refuse('net.', net, ['connect', 'createConnection', 'createServer'], hints.sockets);
  refuse('socket.', net.Socket.prototype, ['connect'], hints.sockets);
  refuse('server.', net.Server.prototype, ['listen'], hints.sockets);
  refuse('http.', http, ['request', 'get', 'createServer'], hints.sockets);
  refuse('https.', https, ['request', 'get', 'createServer'], hints.sockets);
  refuse('dgram.', dgram, ['createSocket'], hints.sockets);
  refuse('dns.', dns, functionsOf(dns), hints.sockets);
  refuse('dns.promises.', dns.promises, functionsOf(dns.promises), hints.sockets);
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
    const what = guest && realWork.find(([types]) => types.test(type))?.[1];
    if (what) guest?.refuse(what, hints.early);
  },
});
