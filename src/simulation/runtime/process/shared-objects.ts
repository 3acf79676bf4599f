// All guests share the built-in modules and objects. A program that is a file changes them again at each
// start, as instrumentation does with `http` and Next.js with `Math`, so its changes are undone when the last
// such program has ended. Its subscriptions and hooks end with its own process.

import hooks from 'node:async_hooks';
import channels from 'node:diagnostics_channel';
import dns from 'node:dns';
import { EventEmitter } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import { namesIn } from '../../guest/built-ins.ts';
import type { Guest } from '../../guest/guest.ts';
import {
  type AnyFunction,
  type Call,
  isReplacement,
  type Replacement,
  replace,
} from '../../guest/replacement.ts';
import { isLoadingModule } from './host-process.ts';
import { scriptProcessOf } from './state.ts';

type Name = string | symbol;

/** The properties of an object at one moment. */
interface Snapshot {
  readonly owner: Record<Name, unknown>;
  readonly names: readonly Name[];
  /** The data properties. Getters are not called, because they may load a module. */
  readonly values: readonly (readonly [Name, PropertyDescriptor])[];
}

/** The snapshots of each module, keyed by its exports. They are reused until they are out of date. */
const snapshots = new WeakMap<object, readonly Snapshot[]>();
/** The modules that the running processes have loaded. */
const inUse = new Set<object>();
/** The listeners that modules such as `cluster` had before those processes loaded them. */
const earlierListeners = new Map<EventEmitter, ReadonlySet<unknown>>();
/** An emitter keeps its listeners here. Restoring these would bring back listeners that were removed. */
const emitterFields: readonly Name[] = ['_events', '_eventsCount'];
/** `Reflect` is left out, because the test's modules rely on the polyfill of whoever loads it first. */
const sharedGlobals =
  namesIn(`AbortController AbortSignal Array BigInt Buffer Crypto Date Error EventTarget
  Function Intl JSON Map Math Number Object Performance Promise RegExp Set String SubtleCrypto URL
  URLSearchParams crypto performance`);
let processes = 0;

/**
 * Called when a program that is a file starts. Restores the shared modules when the last such program ends.
 */
export function undoChangesAtEnd(guest: Guest): void {
  processes += 1;
  for (const name of sharedGlobals) preserve(Reflect.get(globalThis, name) ?? {});
  guest.atEnd(() => {
    if (--processes > 0) return;
    removeAddedListeners();
    for (const exports of inUse) for (const each of snapshots.get(exports) ?? []) restore(each);
    inUse.clear();
  });
}

/** A listener would keep all modules of its process in memory, as the one that log4js adds does. */
function removeAddedListeners(): void {
  for (const [emitter, earlier] of earlierListeners)
    for (const name of emitter.eventNames())
      for (const listener of emitter.rawListeners(name))
        if (!earlier.has(listener)) emitter.off(name, listener as AnyFunction);
  earlierListeners.clear();
}

/** Takes a snapshot of a module's exports before a program that is a file receives them. */
export function preserve(exports: object): void {
  if (inUse.has(exports) || processes === 0) return;
  inUse.add(exports);
  if (exports instanceof EventEmitter) {
    const listeners = exports.eventNames().flatMap((name) => exports.rawListeners(name));
    earlierListeners.set(exports, new Set(listeners));
  }
  // The stream classes are behind getters, so the snapshot of `fs` would miss them.
  if (exports === fs) for (const each of [fs.ReadStream, fs.WriteStream]) preserve(each);
  if (snapshots.get(exports)?.every(isCurrent)) return;
  const own = snapshotOf(exports);
  const prototypes = own.values.flatMap(([name, { value }]) =>
    /^(prototype|[A-Z].*)$/.test(String(name)) ? (value?.prototype ?? []) : [],
  );
  const all = new Set<object>([...prototypes, Reflect.get(exports, 'prototype') ?? {}]);
  snapshots.set(exports, [own, ...[...all].map(snapshotOf)]);
}

function snapshotOf(owner: object): Snapshot {
  const names = Reflect.ownKeys(owner);
  const values = names.flatMap((name) => {
    const descriptor = Object.getOwnPropertyDescriptor(owner, name) ?? {};
    return 'value' in descriptor && !emitterFields.includes(name)
      ? [[name, descriptor] as const]
      : [];
  });
  return { owner: owner as Snapshot['owner'], names, values };
}

function isCurrent({ owner, names, values }: Snapshot): boolean {
  return (
    values.every(([name, { value }]) => Object.is(owner[name], value)) &&
    Reflect.ownKeys(owner).length === names.length
  );
}

function restore(snapshot: Snapshot): void {
  if (isCurrent(snapshot)) return;
  const { owner, names, values } = snapshot;
  for (const [name, descriptor] of values)
    if (owner[name] !== descriptor.value && !isReplacement(owner[name]))
      Reflect.defineProperty(owner, name, descriptor);
  // Of the properties that were added since the snapshot, delete only functions, and the flags that say
  // "already patched". Other values may have been added by Node.js itself, and must stay.
  for (const name of Reflect.ownKeys(owner).filter((each) => !names.includes(each))) {
    const { value } = Object.getOwnPropertyDescriptor(owner, name) ?? {};
    if (value === true || (typeof value === 'function' && !isReplacement(value)))
      Reflect.deleteProperty(owner, name);
  }
}

let subscribedPrototype: object | undefined;

export function replaceSubscriptions(): void {
  subscribedPrototype ??= findSubscribedPrototype();
  replace(subscribedPrototype, { subscribe });
  replace(hooks, { AsyncLocalStorage: disabledAtEnd, createHook: disabledAtEnd });
  replace(net, {
    setDefaultAutoSelectFamily: resetAtEnd(net.getDefaultAutoSelectFamily),
    setDefaultAutoSelectFamilyAttemptTimeout: resetAtEnd(
      net.getDefaultAutoSelectFamilyAttemptTimeout,
    ),
  });
  for (const owner of [dns, dns.promises])
    replace(owner, { setDefaultResultOrder: resetAtEnd(dns.getDefaultResultOrder) });
}

/**
 * Creates a replacement for a function that sets a process-wide default. The default is restored when all
 * guests that set it have ended.
 */
function resetAtEnd(get: () => unknown): Replacement {
  let first: unknown;
  let changes = 0;
  return ({ guest, real }, value: unknown) => {
    const before = get();
    real(value);
    if (isLoadingModule(guest)) return;
    if (changes++ === 0) first = before;
    guest.atEnd(() => {
      if (--changes === 0) real(first);
    });
  };
}

/** Returns the prototype that a diagnostics channel switches to when it gets its first subscriber. */
function findSubscribedPrototype(): object {
  const channel = channels.channel(Symbol('dsys'));
  const ignore = (): void => undefined;
  channel.subscribe(ignore);
  const prototype = Object.getPrototypeOf(channel);
  channel.unsubscribe(ignore);
  return prototype;
}

function subscribe({ guest, self, real }: Call, subscriber: AnyFunction): void {
  real(subscriber);
  if (!isLoadingModule(guest))
    guest.atEnd(() => (self as channels.Channel).unsubscribe(subscriber));
}

/**
 * If the guest is a file, disables the created hook or storage when it ends. Node.js calls each enabled one
 * for every promise, which would slow down later runs.
 */
function disabledAtEnd({ guest, real }: Call, ...given: unknown[]): unknown {
  const made = real(...given) as { disable(): unknown };
  if (scriptProcessOf(guest) !== undefined) guest.atEnd(() => made.disable());
  return made;
}
