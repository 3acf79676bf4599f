// The dispatcher behind `fetch` is undici's Agent, which Node.js contains but does not export. Node's own
// copy cannot serve guests, because all its timeouts share one real timer. So its source is evaluated once
// more, and that copy gets the timers of the guest that calls it. All other state is in the agents.

import process from 'node:process';
import { compileFunction } from 'node:vm';
import { assert } from '../../../core/model/assert.ts';

const sourceId = 'internal/deps/undici/undici';

/** The parts of the bundle that dsys uses. The contract tests show when one of these names changes. */
interface Undici {
  readonly Agent: new (options: object) => object;
  readonly setGlobalDispatcher: (dispatcher: object) => void;
  readonly timers: object;
  readonly connect: (client: object) => unknown;
  /** The member of a socket that holds its parser. */
  readonly parserKey: symbol;
}

const partsSource = `return {
  Agent: require_agent(),
  setGlobalDispatcher,
  timers: require_timers(),
  connect: require_client_h1(),
  parserKey: require_symbols().kParser,
};`;

let loaded: Undici | null = null;

/** Loads the guests' copy of undici. Must be called outside any guest, before the first one runs. */
export function loadUndici(): void {
  if (loaded !== null) return;
  // Load Node's own copy of undici now, outside any guest, because its first use starts real work and creates
  // the host's dispatcher.
  void globalThis.Response;
  const source: unknown = Reflect.get(process, 'binding')('natives')[sourceId];
  assert(typeof source === 'string', 'this version of Node.js has no undici');
  const variables = {
    require: process.getBuiltinModule,
    module: { exports: {} },
    WebAssembly: synchronousWebAssembly(),
    ...simulatedFunctions(),
  };
  const evaluate = compileFunction(`${source}\n${partsSource}`, Object.keys(variables), {
    filename: `node:${sourceId}`,
  });
  loaded = evaluate(...Object.values(variables)) as Undici;
  Object.assign(loaded.timers, exactTimers);
  void warmUp(loaded);
}

/** Gives the running process a global dispatcher of its own. */
export function installDispatcher(): void {
  loaded?.setGlobalDispatcher(new loaded.Agent({ connect: { isDsysFetch: true } }));
}

/** Were these `net.connect` options created by the agent behind `fetch`? */
export function isFetchOptions(options: object): boolean {
  return 'isDsysFetch' in options;
}

/** Frees the socket's parser explicitly, because its WebAssembly memory is not garbage collected. */
export function freeUndiciParserOf(socket: object): void {
  const parser = loaded && Reflect.get(socket, loaded.parserKey);
  if (parser?.ptr) parser.destroy();
}

/**
 * Makes undici load its HTTP parser now, by starting a connection attempt that fails at once. Otherwise only
 * the first run would wait for the parser, and its promises would settle in a different order than in later
 * runs.
 */
async function warmUp({ connect }: Undici): Promise<void> {
  await Promise.allSettled([(async () => connect({}))()]);
}

/**
 * Returns functions that forward to the simulated globals. Under Jest, dsys runs in its own context, and
 * the globals of the main context stay real.
 */
function simulatedFunctions(): object {
  const kinds = ['Timeout', 'Interval', 'Immediate'];
  const names = [...kinds.flatMap((kind) => [`set${kind}`, `clear${kind}`]), 'queueMicrotask'];
  const call =
    (name: string) =>
    (...given: unknown[]) =>
      Reflect.get(globalThis, name)(...given);
  return Object.fromEntries(names.map((name) => [name, call(name)]));
}

/** Compiles on this thread, so that the parser is ready before the next event. */
function synchronousWebAssembly(): object {
  const real = Reflect.get(globalThis, 'WebAssembly');
  return Object.assign(Object.create(real ?? null), {
    compile: (bytes: unknown) => new real.Module(bytes),
    instantiate: (module: unknown, imports: unknown) => new real.Instance(module, imports),
  });
}

/** Replaces undici's coarse timers, which poll twice a second and would cost 600 events in one long wait. */
const exactTimers = {
  setFastTimeout: (callback: (given: unknown) => void, ms: number, given: unknown) =>
    setTimeout(callback, Math.min(ms, 2 ** 31 - 1), given).unref(),
  clearFastTimeout: (timer: NodeJS.Timeout) => clearTimeout(timer),
};
