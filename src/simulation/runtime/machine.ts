// What a guest can measure of its machine and of the JavaScript engine. These values would differ in every
// run, so they are fixed: nothing uses the processor, and no garbage is collected.

import os from 'node:os';
import tty from 'node:tty';
import v8 from 'node:v8';
import vm from 'node:vm';
import { expectBoolean, integerOf } from '../files/node/arguments.ts';
import type { Guest } from '../guest/guest.ts';
import { type Call, replace } from '../guest/replacement.ts';
import { hasSockets, socketsOf } from '../network/process-sockets.ts';
import { exposesGc, setFlagsFromString } from './engine.ts';
import { nodeModule } from './modules/node-module.ts';

const mebibyte = 2 ** 20;
const [heapUsed, heapTotal, rss, free] = [16, 32, 64, 4096].map((count) => count * mebibyte);
const heap = {
  total_heap_size: heapTotal,
  total_physical_size: heapTotal,
  total_available_size: free,
  used_heap_size: heapUsed,
  heap_size_limit: free,
};

/** `module.constants.compileCacheStatus.DISABLED`. */
const cacheDisabled = 3;

export function replaceMachine(): void {
  replace(process.memoryUsage, { rss: () => rss });
  replace(process, {
    memoryUsage: () => ({ rss, heapTotal, heapUsed, external: 0, arrayBuffers: 0 }),
    availableMemory: () => free,
    setSourceMapsEnabled: (_, value: unknown) => expectBoolean('val', value ?? null),
  });
  replace(os, {
    freemem: () => Math.floor(os.totalmem() / 2),
    loadavg: () => [0, 0, 0],
    cpus: zeros,
    networkInterfaces,
    getPriority,
    setPriority,
  });
  replace(v8, {
    getHeapStatistics: (call) => ({ ...Object(zeros(call)), ...heap }),
    getHeapSpaceStatistics: zeros,
    getHeapCodeStatistics: zeros,
    getCppHeapStatistics: zeros,
    setFlagsFromString,
  });
  replace(nodeModule, {
    // Disable the compile cache, which would be written to the real disk.
    enableCompileCache: () => ({ status: cacheDisabled }),
    flushCompileCache: () => undefined,
    setSourceMapsSupport: () => undefined,
  });
  replace(tty, { isatty: () => false });
  replace(FinalizationRegistry.prototype, { register: () => undefined });
  replace(globalThis, { WeakRef: keepTarget });
  replace(vm, { createContext, runInNewContext });
  replace(vm.Script.prototype, {
    runInNewContext: (call, sandbox: unknown, options: unknown) =>
      call.real(contextFor(sandbox, options), options),
  });
}

/** The real result, with every number set to zero. */
function zeros({ real }: Call): unknown {
  return JSON.parse(JSON.stringify(real(), (_, value) => (typeof value === 'number' ? 0 : value)));
}

function networkInterfaces({ guest }: Call): ReturnType<typeof os.networkInterfaces> {
  const entry = (address: string, internal: boolean): os.NetworkInterfaceInfo[] => {
    const mac = '00:00:00:00:00:00';
    return [{ address, netmask: '255.0.0.0', family: 'IPv4', mac, internal, cidr: `${address}/8` }];
  };
  const lo = entry('127.0.0.1', true);
  if (!hasSockets(guest)) return { lo };
  return { lo, eth0: entry(socketsOf(guest, 'os.networkInterfaces').host.ip, false) };
}

/** The priority that each guest has set. It has no effect, because computation takes no simulated time. */
const priorities = new WeakMap<Guest, number>();

function getPriority({ guest, real }: Call, pid: unknown = 0): unknown {
  return pid === 0 || pid === process.pid ? (priorities.get(guest) ?? 0) : real(pid);
}

function setPriority({ guest }: Call, first: unknown, second: unknown): void {
  const [pid, given] = second === undefined ? [0, first] : [first, second];
  const isOwn = [0, process.pid].includes(integerOf('pid', pid, -(2 ** 31), 2 ** 31 - 1));
  const priority = integerOf('priority', given, -20, 19);
  if (!isOwn) throw guest.refuse('os.setPriority of another process', 'leave this call out');
  priorities.set(guest, priority);
}

const targets = new WeakMap<Guest, Set<unknown>>();

function keepTarget({ guest, real }: Call, target: unknown): unknown {
  if (!targets.has(guest)) guest.atEnd(() => targets.delete(guest));
  if (guest.isAlive) targets.set(guest, (targets.get(guest) ?? new Set()).add(target));
  return real(target);
}

/** Creates a `vm` context, and replaces its `Date` and `Math`, which would otherwise be the real ones. */
function createContext({ guest, real }: Call, ...given: unknown[]): unknown {
  const context = real(...given) as vm.Context;
  const inner: typeof globalThis = vm.runInContext('globalThis', context);
  if (exposesGc(guest)) Reflect.set(inner, 'gc', () => undefined);
  replace(Object(inner.Math), { random: () => Math.random() });
  replace(Object(inner.Date), { now: () => Date.now() });
  replace(inner, {
    Date: ({ isNew, real: construct }, ...parts: unknown[]) =>
      isNew ? construct(...(parts.length > 0 ? parts : [Date.now()])) : Date(),
  });
  return context;
}

function runInNewContext({ real }: Call, code: unknown, sandbox: unknown, options: unknown) {
  return real(code, contextFor(sandbox, options), options);
}

/** Creates the context explicitly, because Node.js would bypass the replaced `createContext`. */
function contextFor(sandbox: unknown, options: unknown): unknown {
  const { contextName, contextOrigin, contextCodeGeneration, microtaskMode } = Object(options);
  return vm.createContext(sandbox as vm.Context, {
    name: contextName,
    origin: contextOrigin,
    codeGeneration: contextCodeGeneration,
    microtaskMode,
  });
}
